//! A `PgBouncer` with its default settings in front of a PostgreSQL server.

use std::net::TcpStream;
use std::path::PathBuf;
use std::process::Command;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, ensure};
use url::Url;

use crate::tools::find_program;
use crate::{child::Child, ports::free_port};

/// A running `PgBouncer`, which ends with the value.
#[derive(Debug)]
pub struct PgBouncer {
    pub(crate) child: Child,
    pub(crate) port: u16,
}

impl PgBouncer {
    /// The program that `KEYRAFT_TEST_PGBOUNCER` names, or else the installed one.
    pub fn program() -> Option<PathBuf> {
        std::env::var_os("KEYRAFT_TEST_PGBOUNCER").map(PathBuf::from).or_else(|| find_program("pgbouncer"))
    }

    /// Starts it in `session` or `transaction` mode for all databases of a server.
    pub(crate) fn start(server: &Url, mode: &str) -> Result<Self> {
        let folder = Child::folder("pgbouncer")?;
        let port = free_port()?;
        let password = server.password().map_or_default(|password| format!(" password={password}"));
        let settings = format!(
            "[databases]\n* = host={} port={} user={}{password}\n[pgbouncer]\nlisten_addr = 127.0.0.1\n\
             listen_port = {port}\nunix_socket_dir =\nauth_type = any\npool_mode = {mode}\n",
            server.host_str().unwrap_or("127.0.0.1"),
            server.port().unwrap_or(5432),
            server.username(),
        );
        let file = folder.join("pgbouncer.ini");
        std::fs::write(&file, settings)?;
        let mut command = Command::new(Self::program().context("pgbouncer is missing")?);
        if rustix::process::geteuid().is_root() {
            command.args(["--user", "nobody"]);
        }
        let mut child = Child::start("pgbouncer", folder, command.arg(file))?;
        let began = Instant::now();
        while TcpStream::connect(("127.0.0.1", port)).is_err() {
            child.still_runs()?;
            ensure!(began.elapsed() < Duration::from_mins(1), "pgbouncer does not listen:\n{}", child.log());
            std::thread::sleep(Duration::from_millis(10));
        }
        Ok(Self { child, port })
    }
}
