//! Runs a temporary PostgreSQL for one run, in a temporary folder and on a free port.

use std::{
    fs::File,
    net::TcpListener,
    path::{Path, PathBuf},
    process::{Child, Command, Stdio},
    thread::sleep,
    time::{Duration, Instant},
};

use anyhow::{Context as _, Result, bail};

use crate::{
    command::{self, print_line},
    needs,
};

/// A PostgreSQL for tests: the one that `KEYRAFT_TEST_PG_URL` names, or a temporary one.
pub(crate) enum Server {
    Named(String),
    Own(Postgres),
}

impl Server {
    /// Returns the named server, if there is one.
    pub(crate) fn named() -> Option<Self> {
        std::env::var("KEYRAFT_TEST_PG_URL").ok().map(Self::Named)
    }

    /// Finds or starts a server; `None` if PostgreSQL is not installed.
    pub(crate) fn find() -> Result<Option<Self>> {
        let start = || needs::postgres_binaries().map(|binaries| Postgres::start(&binaries).map(Self::Own));
        Self::named().map(Ok).or_else(start).transpose()
    }

    /// Like [`Server::find`], for a task that cannot do without a server.
    pub(crate) fn require() -> Result<Self> {
        match Self::named() {
            Some(server) => Ok(server),
            None => Postgres::start(&needs::postgres().map_err(anyhow::Error::msg)?).map(Self::Own),
        }
    }

    /// Returns the connection URL.
    pub(crate) fn url(&self) -> String {
        match self {
            Self::Named(url) => url.clone(),
            Self::Own(postgres) => postgres.url(),
        }
    }
}

/// A temporary server, which is stopped on drop.
pub(crate) struct Postgres {
    server: Child,
    folder: PathBuf,
    port: u16,
}

impl Postgres {
    /// Starts a server for tests, which need no fsync.
    pub(crate) fn start(binaries: &Path) -> Result<Self> {
        // Make statements outside a transaction as strict as transactions, which set their isolation level themselves.
        Self::start_with(binaries, &["-c", "default_transaction_isolation=serializable", "-c", "fsync=off"])
    }

    /// Starts a server with PostgreSQL's default durability and isolation, for benchmarks.
    pub(crate) fn start_durable(binaries: &Path) -> Result<Self> {
        Self::start_with(binaries, &[])
    }

    /// Creates a data folder and starts a server on it. Its superuser is `postgres`, without a password.
    fn start_with(binaries: &Path, settings: &[&str]) -> Result<Self> {
        let folder = std::env::temp_dir().join(format!("keyraft-postgres-{}", std::process::id()));
        std::fs::create_dir_all(&folder)?;
        let user = user();
        if let Some(user) = user {
            command::run(Command::new("chown").arg(user).arg(&folder))?;
        }
        let data = folder.join("data");
        let mut initdb = unprivileged(user, &binaries.join("initdb"));
        initdb.args([
            "--auth=trust",
            "--username=postgres",
            "--encoding=UTF8",
            "--locale=C",
            "--no-sync",
            "-D",
        ]);
        command::output(initdb.arg(&data).current_dir(&folder))?;
        let port = TcpListener::bind("127.0.0.1:0")?.local_addr()?.port();
        let log = File::create(folder.join("log"))?;
        let mut postgres = unprivileged(user, &binaries.join("postgres"));
        postgres.arg("-D").arg(&data).args(["-p", &port.to_string(), "-c", "listen_addresses=127.0.0.1"]);
        // Tests need many connections, because each test has its own database.
        postgres.args(["-c", "unix_socket_directories=", "-c", "max_connections=400"]).args(settings);
        let server = postgres
            .current_dir(&folder)
            .stdin(Stdio::null())
            .stdout(log.try_clone()?)
            .stderr(log)
            .spawn()
            .context("cannot start postgres")?;
        let started = Self { server, folder, port };
        started.wait()
    }

    /// Returns the superuser's connection URL.
    pub(crate) fn url(&self) -> String {
        format!("postgres://postgres@127.0.0.1:{}/postgres?sslmode=disable", self.port)
    }

    /// Returns the id of the main process, whose children are the backends.
    pub(crate) fn pid(&self) -> u32 {
        self.server.id()
    }

    fn wait(mut self) -> Result<Self> {
        let began = Instant::now();
        while began.elapsed() < Duration::from_secs(30) {
            let log = std::fs::read_to_string(self.folder.join("log")).unwrap_or_default();
            if log.contains("ready to accept connections") {
                print_line(&format!("started PostgreSQL: {}", self.url()));
                return Ok(self);
            }
            if self.server.try_wait()?.is_some() {
                bail!("postgres exited: {log}");
            }
            sleep(Duration::from_millis(50));
        }
        bail!("postgres did not start within 30 s")
    }
}

impl Drop for Postgres {
    fn drop(&mut self) {
        // SIGINT is its fast shutdown; SIGKILL would leave its shared memory behind.
        let _ = Command::new("sh").args(["-c", &format!("kill -INT {}", self.server.id())]).status();
        let _ = self.server.wait();
        let _ = std::fs::remove_dir_all(&self.folder);
    }
}

/// Returns the user to run PostgreSQL as, which refuses to run as root: that of its Debian package, or `nobody`.
fn user() -> Option<&'static str> {
    if !needs::is_root() {
        return None;
    }
    let known = command::output(Command::new("id").args(["-u", "postgres"])).is_ok();
    Some(if known { "postgres" } else { "nobody" })
}

fn unprivileged(user: Option<&str>, program: &Path) -> Command {
    match user {
        None => Command::new(program),
        Some(user) => {
            let mut command = Command::new("setpriv");
            command.args(["--reuid", user, "--clear-groups", "--"]).arg(program);
            command
        }
    }
}
