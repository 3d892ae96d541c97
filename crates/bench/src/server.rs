//! Starts Keyraft in its own folder and measures its startup time.

use std::{
    path::{Path, PathBuf},
    process::{Child, Command, Stdio},
    time::{Duration, Instant},
};

use anyhow::{Context as _, Result, bail};
use keyraft_crypto::{encoding, random};

use crate::{
    http::{Http, HttpRequest},
    peer::Peer,
    ports::free_port,
    process, setup,
};

/// The time allowed for a start.
const TIMEOUT: Duration = Duration::from_secs(30);

/// A running server. It is stopped on drop.
pub(crate) struct Server {
    process: Child,
    folder: PathBuf,
    port: u16,
}

/// The time from process start to the first admin access token.
#[derive(Clone, Copy, Debug)]
pub(crate) struct StartUp {
    /// With an empty folder, including the creation of the database and keys.
    pub(crate) first: Duration,
    /// With existing data.
    pub(crate) restart: Duration,
}

/// The times from the start of the process.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Restart {
    /// Until the server answers HTTP requests.
    pub(crate) listening: Duration,
    /// Until the administrator has an access token.
    pub(crate) first_token: Duration,
}

impl Server {
    /// Starts the binary in an empty folder, stops it, and starts it again.
    pub(crate) async fn start(binary: &Path, admin: (&str, &str)) -> Result<(Self, StartUp)> {
        Self::start_twice(binary, "start-dev", &[], admin).await
    }

    /// Like [`Server::start`], in production mode on an empty database.
    pub(crate) async fn start_on(
        binary: &Path,
        database: &str,
        admin: (&str, &str),
    ) -> Result<(Self, StartUp)> {
        let key = encoding::base64(&random::bytes::<32>());
        let variables = [
            ("KEYRAFT_DB_URL", database),
            ("KEYRAFT_MASTER_KEY", &key),
            ("KC_HTTP_ENABLED", "true"),
            ("KC_HOSTNAME", "127.0.0.1"),
        ];
        Self::start_twice(binary, "start", &variables, admin).await
    }

    /// Like [`Server::start`], with a command and environment variables.
    pub(crate) async fn start_twice(
        binary: &Path,
        command: &str,
        variables: &[(&str, &str)],
        admin: (&str, &str),
    ) -> Result<(Self, StartUp)> {
        let folder = std::env::temp_dir().join(format!("keyraft-bench-{}", std::process::id()));
        std::fs::create_dir_all(&folder)?;
        let port = free_port()?;
        let launch = || launch(binary, command, &folder, port, admin, variables);
        let began = Instant::now();
        let mut server = Self { process: launch()?, folder: folder.clone(), port };
        server.first_token(admin).await?;
        let first = began.elapsed();
        process::end(&mut server.process);
        let began = Instant::now();
        server.process = launch()?;
        server.first_token(admin).await?;
        Ok((server, StartUp { first, restart: began.elapsed() }))
    }

    /// Starts the binary on an existing folder with the given environment variables, and waits until it serves
    /// requests.
    pub(crate) async fn start_in(
        binary: &Path,
        folder: PathBuf,
        variables: &[(&str, &str)],
        admin: (&str, &str),
    ) -> Result<Self> {
        let port = free_port()?;
        let mut server =
            Self { process: launch(binary, "start-dev", &folder, port, admin, variables)?, folder, port };
        server.first_token(admin).await?;
        Ok(server)
    }

    /// Stops the server if it is running, and keeps its folder.
    pub(crate) fn stop(&mut self) {
        if matches!(self.process.try_wait(), Ok(None)) {
            process::end(&mut self.process);
        }
    }

    /// Stops the server and starts it again.
    pub(crate) async fn restart(
        &mut self,
        binary: &Path,
        variables: &[(&str, &str)],
        admin: (&str, &str),
    ) -> Result<Restart> {
        self.stop();
        let began = Instant::now();
        let url = url::Url::parse(&format!("{}/robots.txt", self.peer().url))?;
        self.process = launch(binary, "start-dev", &self.folder, self.port, admin, variables)?;
        while Http::default().get(&url, HttpRequest::plain()).await.is_err() && began.elapsed() < TIMEOUT {
            tokio::time::sleep(Duration::from_millis(2)).await;
        }
        let listening = began.elapsed();
        self.first_token(admin).await?;
        Ok(Restart { listening, first_token: began.elapsed() })
    }

    /// Returns the server as a provider to measure.
    pub(crate) fn peer(&self) -> Peer {
        let url = format!("http://127.0.0.1:{}", self.port);
        Peer { name: "Keyraft".to_owned(), url, pid: self.process.id() }
    }

    async fn first_token(&mut self, admin: (&str, &str)) -> Result<()> {
        let began = Instant::now();
        let base = format!("http://127.0.0.1:{}", self.port);
        while let Err(error) = setup::admin_token(&mut Http::default(), &base, admin).await {
            if let Some(status) = self.process.try_wait()? {
                bail!("the server exited: {status}; see {}", self.folder.join("log").display());
            }
            if began.elapsed() > TIMEOUT {
                return Err(error.context("the server does not respond"));
            }
            tokio::time::sleep(Duration::from_millis(2)).await;
        }
        Ok(())
    }
}

#[expect(clippy::disallowed_methods, reason = "the benchmark may wait for files")]
fn launch(
    binary: &Path,
    command: &str,
    folder: &Path,
    port: u16,
    admin: (&str, &str),
    variables: &[(&str, &str)],
) -> Result<Child> {
    Command::new(binary)
        .args([command, "--http-host=127.0.0.1", "--health-enabled=false", "--metrics-enabled=false"])
        .arg(format!("--http-port={port}"))
        .arg(format!("--data-dir={}", folder.display()))
        .arg(format!("--bootstrap-admin-username={}", admin.0))
        .arg(format!("--bootstrap-admin-password={}", admin.1))
        .envs(variables.iter().copied())
        .stdin(Stdio::null())
        .stdout(Stdio::null())
        .stderr(std::fs::File::create(folder.join("log"))?)
        .spawn()
        .with_context(|| format!("cannot start {}", binary.display()))
}

impl Drop for Server {
    fn drop(&mut self) {
        process::end(&mut self.process);
        let _ = std::fs::remove_dir_all(&self.folder);
    }
}
