//! A PostgreSQL primary with a streaming standby, both of the test's own.

use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Result, ensure};

use crate::tools::postgres_program;
use crate::{child::Child, ports::free_port};

/// Two servers. Replication is synchronous, so a promoted standby has every committed write.
#[derive(Debug)]
pub struct Replication {
    primary: Server,
    standby: Server,
}

#[derive(Debug)]
struct Server {
    child: Child,
    port: u16,
}

impl Replication {
    /// Starts both; `None` without PostgreSQL's server programs.
    ///
    /// # Errors
    /// One of the programs fails.
    pub async fn start() -> Result<Option<Self>> {
        if postgres_program("initdb").is_err() {
            return Ok(None);
        }
        let folder = owned_folder("primary")?;
        let options =
            ["--auth=trust", "--username=postgres", "--encoding=UTF8", "--locale=C", "--no-sync", "-D"];
        run(unprivileged("initdb", &folder)?.args(options).arg("data"))?;
        let primary = Server::start(folder).await?;
        let folder = owned_folder("standby")?;
        let options = ["--write-recovery-conf", "--checkpoint=fast", "--no-sync", "-D", "data", "--dbname"];
        run(unprivileged("pg_basebackup", &folder)?.args(options).arg(primary.url()))?;
        let standby = Server::start(folder).await?;
        primary.sql(&["ALTER SYSTEM SET synchronous_standby_names = '*'", "SELECT pg_reload_conf()"])?;
        Ok(Some(Self { primary, standby }))
    }

    /// The ports of the first primary and of the first standby on 127.0.0.1. User and database are `postgres`.
    pub fn ports(&self) -> (u16, u16) {
        (self.primary.port, self.standby.port)
    }

    /// Stops the primary as a crash would.
    ///
    /// # Errors
    /// `pg_ctl` fails.
    pub fn crash_primary(&self) -> Result<()> {
        self.primary.stop()
    }

    /// Leaves the primary running, read-only, with its connections open.
    ///
    /// # Errors
    /// `psql` fails.
    pub fn fence_primary(&self) -> Result<()> {
        self.primary.sql(&[
            "ALTER SYSTEM SET default_transaction_read_only = on",
            "SELECT pg_reload_conf()",
            // Sessions apply the setting when they get the signal.
            "SELECT pg_sleep(0.5)",
            "ALTER SYSTEM RESET synchronous_standby_names",
            "SELECT pg_reload_conf()",
        ])
    }

    /// Whether a query returns a row on the standby.
    ///
    /// # Errors
    /// `psql` fails.
    pub fn standby_has(&self, query: &str) -> Result<bool> {
        let mut command = Command::new(postgres_program("psql")?);
        command.args(["--no-psqlrc", "--tuples-only", "--no-align", "--command", query]);
        let output = command.arg(self.standby.url()).output()?;
        ensure!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
        Ok(!output.stdout.trim_ascii().is_empty())
    }

    /// Promotes the standby and waits until it accepts writes.
    ///
    /// # Errors
    /// `psql` fails.
    pub fn promote(&self) -> Result<()> {
        self.standby.sql(&["SELECT pg_promote()"])
    }
}

impl Server {
    async fn start(folder: PathBuf) -> Result<Self> {
        let port = free_port()?;
        let mut command = unprivileged("postgres", &folder)?;
        command.args(["-D", "data", "-h", "127.0.0.1", "-k", "", "-F", "-p", &port.to_string()]);
        let mut child = Child::start("postgres", folder, &mut command)?;
        let mut is_ready = Command::new(postgres_program("pg_isready")?);
        is_ready.args(["-h", "127.0.0.1", "-U", "postgres", "-p", &port.to_string()]);
        child.wait_until(async || run(&mut is_ready).is_ok()).await?;
        Ok(Self { child, port })
    }

    fn url(&self) -> String {
        format!("postgres://postgres@127.0.0.1:{}/postgres", self.port)
    }

    fn sql(&self, statements: &[&str]) -> Result<()> {
        let mut command = Command::new(postgres_program("psql")?);
        command.args(["--no-psqlrc", "--set", "ON_ERROR_STOP=1"]);
        run(command.args(statements.iter().flat_map(|statement| ["--command", statement])).arg(self.url()))
    }

    fn stop(&self) -> Result<()> {
        run(unprivileged("pg_ctl", self.child.path())?.args([
            "stop",
            "-D",
            "data",
            "--mode=immediate",
            "--no-wait",
        ]))
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        // SIGTERM would wait for all clients to leave. A server that has stopped already makes this fail.
        let _ = self.stop();
    }
}

/// A folder that the user of [`unprivileged`] may write to.
fn owned_folder(name: &str) -> Result<PathBuf> {
    let folder = Child::folder(name)?;
    if rustix::process::geteuid().is_root() {
        run(Command::new("chown").arg("nobody").arg(&folder))?;
    }
    Ok(folder)
}

/// One of PostgreSQL's programs, which refuse to run as root.
fn unprivileged(name: &str, folder: &Path) -> Result<Command> {
    let program = postgres_program(name)?;
    let mut command = if rustix::process::geteuid().is_root() {
        let mut command = Command::new("setpriv");
        command.args(["--reuid", "nobody", "--clear-groups", "--"]).arg(program);
        command
    } else {
        Command::new(program)
    };
    command.current_dir(folder);
    Ok(command)
}

fn run(command: &mut Command) -> Result<()> {
    let output = command.output()?;
    ensure!(output.status.success(), "{command:?}: {}", String::from_utf8_lossy(&output.stderr));
    Ok(())
}
