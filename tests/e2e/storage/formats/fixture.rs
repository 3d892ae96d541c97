//! Unpacks a fixture and runs the current binary on it.

use std::{
    path::{Path, PathBuf},
    process::Command,
    time::{Duration, UNIX_EPOCH},
};

use anyhow::{Context as _, Result, ensure};
use keyraft_harness::{Agent, Child, Database, Keyraft, eventually, folder, free_port, ready_if};
use url::Url;

use super::manifest::{Manifest, Strings};
use crate::support::shop::{Reply, reply};

const BINARY: &str = env!("CARGO_BIN_EXE_keyraft");
const REFORM_INTERVAL: Duration = Duration::from_millis(200);

/// Whether the node still has its Raft log, snapshot and disk cache.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Disk {
    Kept,
    Lost,
}

/// The way from a fixture to this run's database. A backup is always one of the SQLite fixture.
#[derive(Clone, Copy)]
pub(super) enum Route<'a> {
    Direct,
    NewBackup,
    RecordedBackup(&'a Path),
}

/// A server that runs on a copy of a fixture. The fields drop in order: the server stops first.
pub(super) struct Fixture {
    pub(super) keyraft: Keyraft,
    pub(super) manifest: Manifest,
    /// The number of the format.
    pub(super) number: u32,
    pub(super) disk: Disk,
    /// Unix seconds just before the server was started.
    pub(super) started: u64,
    settings: Strings,
    pub(super) work: WorkFolder,
    _database: Option<Database>,
}

/// A folder that is removed with the value.
pub(super) struct WorkFolder(pub(super) PathBuf);

impl Drop for WorkFolder {
    fn drop(&mut self) {
        let _ = std::fs::remove_dir_all(&self.0);
    }
}

/// The folders `format-1`, `format-2` and so on.
pub(super) fn formats() -> Result<Vec<PathBuf>> {
    let mut formats = Vec::new();
    for entry in std::fs::read_dir(folder().join("fixtures"))? {
        let entry = entry?;
        if entry.file_name().to_string_lossy().starts_with("format-") {
            formats.push(entry.path());
        }
    }
    ensure!(!formats.is_empty(), "tests/fixtures has no format-* folder");
    formats.sort();
    Ok(formats)
}

impl Fixture {
    /// Starts the server in production mode on the format's fixture for this run's database.
    pub(super) async fn open(format: &Path, disk: Disk) -> Result<Self> {
        Self::open_from(format, disk, Route::Direct).await
    }

    /// Like [`Self::open`], on data that has taken this route.
    pub(super) async fn open_from(format: &Path, disk: Disk, route: Route<'_>) -> Result<Self> {
        let database = Database::of_this_test()?;
        let is_dump = database.is_some() && matches!(route, Route::Direct);
        let source = format.join(if is_dump { "postgres" } else { "sqlite" });
        let manifest: Manifest = serde_json::from_slice(&gunzip(&source.join("manifest.json.gz"))?)?;
        let work = WorkFolder(Child::folder("format")?);
        output(Command::new("tar").arg("-xzf").arg(source.join("data.tar.gz")).current_dir(&work.0))?;
        let data = work.0.join("data");
        if disk == Disk::Lost {
            remove_all_but_sqlite(&data)?;
        }
        if let Some(database) = database.as_ref().filter(|_| is_dump) {
            let dump = work.0.join("dump.sql");
            std::fs::write(&dump, gunzip(&source.join("dump.sql.gz"))?)?;
            database.restore(&dump)?;
        }

        let mut settings = manifest.settings.clone();
        settings.extend(local_settings(&data, is_dump)?);
        let written = work.0.join("backup");
        if matches!(route, Route::NewBackup) {
            run(&settings, &["backup", "--file", &written.to_string_lossy()])?;
        }
        settings.extend(database.iter().map(|database| ("KEYRAFT_DB_URL".to_owned(), database.url())));
        let backup = match route {
            Route::Direct => None,
            Route::NewBackup => Some(written.as_path()),
            Route::RecordedBackup(file) => Some(file),
        };
        if let Some(backup) = backup {
            std::fs::remove_dir_all(&data)?;
            run(&settings, &["restore", "--file", &backup.to_string_lossy()])?;
        }
        let pairs: Vec<_> = settings.iter().map(|(name, value)| (name.as_str(), value.as_str())).collect();
        let needs_reform = disk == Disk::Lost && is_dump;
        let started = UNIX_EPOCH.elapsed()?.as_secs();
        let keyraft = tokio::select! {
            started = Keyraft::start_with(BINARY, &["start"], &pairs) => started?,
            never = reform(&settings), if needs_reform => match never {},
        };
        let number = format.to_string_lossy().rsplit('-').next().unwrap_or_default().parse()?;
        let fixture = Self { keyraft, manifest, number, disk, started, settings, work, _database: database };
        fixture.wait_until_ready().await?;
        Ok(fixture)
    }

    /// Kills the server and starts it again.
    pub(super) async fn restart(&self) -> Result<()> {
        self.keyraft.crash().await?;
        self.wait_until_ready().await
    }

    async fn wait_until_ready(&self) -> Result<()> {
        let url = format!("http://127.0.0.1:{}/health/ready", self.settings["KC_HTTP_MANAGEMENT_PORT"]);
        eventually(async || {
            let status = self.keyraft.http().get(&url).send().await?.status();
            ready_if!(status.is_success(), "not ready: {status}")
        })
        .await
        .with_context(|| self.keyraft.log())
    }

    /// Runs another command with the server's settings.
    pub(super) fn run(&self, arguments: &[&str]) -> Result<()> {
        run(&self.settings, arguments)
    }

    /// A browser with these cookies.
    pub(super) fn browser(&self, cookies: &Strings) -> Result<Agent> {
        let server = Url::parse(self.keyraft.url())?;
        let mut agent = Agent::new(&self.keyraft);
        for (name, value) in cookies {
            agent.plant(server.host_str().context("the server's URL has no host")?, name, value);
        }
        Ok(agent)
    }

    pub(super) fn client<'a>(&'a self, realm: &'a str, client_id: &'a str) -> Client<'a> {
        Client { fixture: self, realm, id: client_id, secret: &self.manifest.accounts.client_secret }
    }

    /// The client that most of the recorded tokens belong to.
    pub(super) fn web(&self) -> Client<'_> {
        self.client("shop", "web")
    }
}

/// The settings that differ from run to run.
fn local_settings(data: &Path, is_cluster: bool) -> Result<Strings> {
    let mut settings = vec![
        ("KEYRAFT_DATA_DIR", data.display().to_string()),
        ("KC_HTTP_ENABLED", "true".to_owned()),
        ("KC_HTTP_MANAGEMENT_PORT", free_port()?.to_string()),
        ("KC_SHUTDOWN_DELAY", "0s".to_owned()),
    ];
    if is_cluster {
        let port = free_port()?;
        settings.extend([
            ("KEYRAFT_CLUSTER_LISTEN", "127.0.0.1".to_owned()),
            ("KEYRAFT_CLUSTER_PORT", port.to_string()),
            ("KEYRAFT_CLUSTER_NODES", format!("127.0.0.1:{port}")),
        ]);
    }
    Ok(settings.into_iter().map(|(name, value)| (name.to_owned(), value)).collect())
}

/// Runs `cluster reform` once the node listens. Without it, a node with an empty disk waits for a minute.
async fn reform(settings: &Strings) -> std::convert::Infallible {
    loop {
        tokio::time::sleep(REFORM_INTERVAL).await;
        if run(settings, &["cluster", "reform"]).is_ok() {
            std::future::pending::<()>().await;
        }
    }
}

fn remove_all_but_sqlite(data: &Path) -> Result<()> {
    for entry in std::fs::read_dir(data)? {
        let entry = entry?;
        if entry.file_type()?.is_dir() {
            std::fs::remove_dir_all(entry.path())?;
        } else if !entry.file_name().to_string_lossy().starts_with("keyraft.db") {
            std::fs::remove_file(entry.path())?;
        }
    }
    Ok(())
}

fn run(settings: &Strings, arguments: &[&str]) -> Result<()> {
    output(Command::new(BINARY).env_clear().envs(settings).args(arguments)).map(drop)
}

fn gunzip(file: &Path) -> Result<Vec<u8>> {
    output(Command::new("gzip").arg("-dc").arg(file))
}

fn output(command: &mut Command) -> Result<Vec<u8>> {
    let done = command.output().with_context(|| format!("starting {command:?}"))?;
    ensure!(done.status.success(), "{command:?}: {}", String::from_utf8_lossy(&done.stderr));
    Ok(done.stdout)
}

/// A confidential client of the fixture.
pub(super) struct Client<'a> {
    fixture: &'a Fixture,
    realm: &'a str,
    id: &'a str,
    pub(super) secret: &'a str,
}

impl Client<'_> {
    pub(super) fn endpoint(&self, name: &str) -> String {
        format!("{}/realms/{}/protocol/openid-connect/{name}", self.fixture.keyraft.url(), self.realm)
    }

    /// An authorization request for the code flow.
    pub(super) fn authorization_url(&self, more: &[(&str, &str)]) -> Result<String> {
        let redirect_uri = self.fixture.manifest.accounts.redirect_uri.as_str();
        let query = [("client_id", self.id), ("response_type", "code"), ("redirect_uri", redirect_uri)];
        Ok(Url::parse_with_params(&self.endpoint("auth"), query.iter().chain(more))?.into())
    }

    async fn post(&self, endpoint: &str, form: &[(&str, &str)]) -> Result<Reply> {
        let request = self.fixture.keyraft.http().post(self.endpoint(endpoint));
        reply(request.basic_auth(self.id, Some(self.secret)).form(form)).await
    }

    pub(super) async fn grant(&self, grant_type: &str, form: &[(&str, &str)]) -> Result<Reply> {
        self.post("token", &[&[("grant_type", grant_type)], form].concat()).await
    }

    /// Uses the password grant.
    pub(super) async fn sign_in(&self, username: &str, more: &[(&str, &str)]) -> Result<Reply> {
        let password = self.fixture.manifest.accounts.password.as_str();
        self.grant("password", &[&[("username", username), ("password", password)], more].concat()).await
    }

    pub(super) async fn redeem(&self, code: &str) -> Result<Reply> {
        let redirect_uri = self.fixture.manifest.accounts.redirect_uri.as_str();
        self.grant("authorization_code", &[("code", code), ("redirect_uri", redirect_uri)]).await
    }

    pub(super) async fn refresh(&self, token: &str) -> Result<Reply> {
        self.grant("refresh_token", &[("refresh_token", token)]).await
    }

    /// Introspects a token.
    pub(super) async fn is_active(&self, token: &str) -> Result<bool> {
        let reply = self.post("token/introspect", &[("token", token)]).await?;
        reply.body["active"].as_bool().with_context(|| format!("introspection failed: {reply:?}"))
    }
}
