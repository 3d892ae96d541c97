//! A database of a server's own, created with `psql` on the PostgreSQL or `CockroachDB` that the environment names.

use std::path::Path;
use std::process::Command;
use std::sync::LazyLock;

use anyhow::{Context as _, Result, anyhow, bail};
use tokio::runtime::{Builder, Runtime};
use url::Url;
use uuid::Uuid;

use crate::child::Child;
use crate::fault_proxy::{Condition, FaultProxy, Upstream};
use crate::pgbouncer::PgBouncer;
use crate::tools::postgres_program;

/// A database that goes away with the value.
#[derive(Debug)]
pub struct Database {
    server: Url,
    name: String,
    is_cockroach: bool,
    relay: Option<Relay>,
}

/// A proxy between Keyraft and its database.
#[derive(Debug)]
enum Relay {
    Pooler(PgBouncer),
    Proxy(FaultProxy),
}

impl Database {
    /// Makes one of the kind that `KEYRAFT_TEST_DB` names; `None` for SQLite, where it is absent.
    ///
    /// # Errors
    /// No server is named, or it refuses.
    pub fn of_this_test() -> Result<Option<Self>> {
        let Ok(kind) = std::env::var("KEYRAFT_TEST_DB") else { return Ok(None) };
        let postgres = || Self::on_postgres()?.context("KEYRAFT_TEST_PG_URL is not set");
        let database = match kind.as_str() {
            "pg" => postgres(),
            "pgbouncer-session" => postgres()?.behind_pgbouncer("session"),
            "pgbouncer-transaction" => postgres()?.behind_pgbouncer("transaction"),
            "crdb-proxy" => postgres()?.behind_cockroach_proxy(),
            "crdb" => Self::create(&std::env::var("KEYRAFT_TEST_CRDB_URL")?, true),
            _ => bail!("KEYRAFT_TEST_DB={kind} is unknown; docs/internals/testing.md lists the values"),
        };
        database.map(Some)
    }

    /// Makes one on PostgreSQL whatever the other tests use; `None` where no server is named.
    ///
    /// # Errors
    /// The server refuses.
    pub fn on_postgres() -> Result<Option<Self>> {
        std::env::var("KEYRAFT_TEST_PG_URL").ok().map(|server| Self::create(&server, false)).transpose()
    }

    fn create(server: &str, is_cockroach: bool) -> Result<Self> {
        let server = Url::parse(server)?;
        let name = format!("e2e_{}", Uuid::new_v4().simple());
        psql(&server, &format!("CREATE DATABASE {name}"))?;
        Ok(Self { server, name, is_cockroach, relay: None })
    }

    /// Makes [`Database::url`] lead through a `PgBouncer` in `session` or `transaction` mode.
    ///
    /// # Errors
    /// It does not start.
    pub fn behind_pgbouncer(mut self, mode: &str) -> Result<Self> {
        self.relay = Some(Relay::Pooler(PgBouncer::start(&self.server, mode)?));
        Ok(self)
    }

    /// Makes [`Database::url`] lead through the proxy that imitates CockroachDB.
    ///
    /// # Errors
    /// It does not start.
    pub fn behind_cockroach_proxy(mut self) -> Result<Self> {
        // A reused server outlives the runtime of the test that started it.
        static RUNTIME: LazyLock<std::io::Result<Runtime>> =
            LazyLock::new(|| Builder::new_multi_thread().worker_threads(1).enable_all().build());
        let runtime = RUNTIME.as_ref().map_err(|error| anyhow!("no runtime for the proxy: {error}"))?;
        let upstream = self.upstream();
        let started = std::thread::spawn(move || runtime.block_on(FaultProxy::start(upstream))).join();
        let proxy = started.map_err(|_| anyhow!("the proxy panicked"))??;
        proxy.set(Condition::Cockroach);
        self.relay = Some(Relay::Proxy(proxy));
        Ok(self)
    }

    /// Whether it is on a real `CockroachDB`, which has no template databases and reads no dump of PostgreSQL.
    pub fn is_cockroach(&self) -> bool {
        self.is_cockroach
    }

    /// The URL for Keyraft.
    pub fn url(&self) -> String {
        match &self.relay {
            None => self.direct_url().into(),
            Some(Relay::Pooler(pooler)) => self.url_at(pooler.port),
            Some(Relay::Proxy(proxy)) => self.url_through(proxy),
        }
    }

    fn direct_url(&self) -> Url {
        let mut url = self.server.clone();
        url.set_path(&self.name);
        url
    }

    /// The process of its `PgBouncer`, if it has one.
    pub(crate) fn pooler(&self) -> Option<&Child> {
        if let Some(Relay::Pooler(pooler)) = &self.relay { Some(&pooler.child) } else { None }
    }

    /// The rows that a query finds, their columns separated by `|`.
    ///
    /// # Errors
    /// The server refuses.
    pub fn rows(&self, query: &str) -> Result<Vec<String>> {
        let said = psql(&self.direct_url(), query)?;
        Ok(said.lines().map(str::to_owned).collect())
    }

    /// Loads a plain SQL dump, stopping at the first error.
    ///
    /// # Errors
    /// `psql` is missing, or a statement fails.
    pub fn restore(&self, dump: &Path) -> Result<()> {
        let done = Command::new(postgres_program("psql")?)
            .args(["--no-psqlrc", "--quiet", "--single-transaction", "--set", "ON_ERROR_STOP=1", "--file"])
            .arg(dump)
            .arg(self.direct_url().as_str())
            .output()?;
        if !done.status.success() {
            bail!("restoring {}: {}", dump.display(), String::from_utf8_lossy(&done.stderr));
        }
        Ok(())
    }

    /// Makes a backup copy. There must be no other connections.
    ///
    /// # Errors
    /// The server refuses.
    pub fn back_up(&self) -> Result<()> {
        psql(&self.server, &format!("CREATE DATABASE {0}_copy TEMPLATE {0}", self.name)).map(drop)
    }

    /// Replaces the database with its backup copy.
    ///
    /// # Errors
    /// The server refuses; there is no copy.
    pub fn put_back(&self) -> Result<()> {
        psql(&self.server, &format!("DROP DATABASE {} WITH (FORCE)", self.name))?;
        psql(&self.server, &format!("ALTER DATABASE {0}_copy RENAME TO {0}", self.name)).map(drop)
    }

    /// Makes the database read-only or writable again, and ends all connections.
    ///
    /// # Errors
    /// The server refuses.
    pub fn refuse_writes(&self, refuse: bool) -> Result<()> {
        let name = &self.name;
        psql(&self.server, &format!("ALTER DATABASE {name} SET default_transaction_read_only = {refuse}"))?;
        let all = format!("SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE datname = '{name}'");
        psql(&self.server, &all).map(drop)
    }

    /// The command that drops it.
    pub(crate) fn drop_command(&self) -> Result<Command> {
        let option = if self.is_cockroach { "CASCADE" } else { "WITH (FORCE)" };
        psql_command(&self.server, &format!("DROP DATABASE {} {option}", self.name))
    }

    /// Returns the server's address.
    pub fn upstream(&self) -> Upstream {
        let host = self.server.host_str().unwrap_or("127.0.0.1");
        Upstream::Tcp(host.to_owned(), self.server.port().unwrap_or(5432))
    }

    /// Returns the URL through a proxy.
    pub fn url_through(&self, proxy: &FaultProxy) -> String {
        self.url_at(proxy.port())
    }

    fn url_at(&self, port: u16) -> String {
        let user = Some(self.server.username()).filter(|user| !user.is_empty()).unwrap_or("postgres");
        let password = self.server.password().map_or_default(|password| format!(":{password}"));
        let name = &self.name;
        format!("postgres://{user}{password}@127.0.0.1:{port}/{name}?sslmode=disable")
    }
}

impl Drop for Database {
    fn drop(&mut self) {
        // The whole server goes away after the tests: what stays behind costs little.
        let _ = self.drop_command().map(|mut command| command.output());
    }
}

fn psql_command(server: &Url, statement: &str) -> Result<Command> {
    let mut command = Command::new(postgres_program("psql")?);
    command.args(["--no-psqlrc", "--quiet", "--no-align", "--tuples-only", "--command", statement]);
    command.arg(server.as_str());
    Ok(command)
}

fn psql(server: &Url, statement: &str) -> Result<String> {
    let said = psql_command(server, statement)?.output()?;
    if !said.status.success() {
        bail!("{statement}: {}", String::from_utf8_lossy(&said.stderr));
    }
    Ok(String::from_utf8(said.stdout)?)
}
