//! Creates databases and runs scripts on a PostgreSQL server, with `psql`.

use std::{
    io::{self, Read},
    process::{Command, Stdio},
};

use anyhow::{Context as _, Result, ensure};
use url::Url;

/// Runs a script with variables, and stops at its first error.
pub(crate) fn psql(url: &Url, variables: &[(&str, u64)], mut script: impl Read) -> Result<()> {
    let mut command = Command::new("psql");
    command.args(["--no-psqlrc", "--quiet", "--set=ON_ERROR_STOP=1", "--dbname", url.as_str()]);
    command.args(variables.iter().map(|(name, value)| format!("--set={name}={value}")));
    let mut child =
        command.stdin(Stdio::piped()).stdout(Stdio::null()).spawn().context("failed to run psql")?;
    let copied = io::copy(&mut script, &mut child.stdin.take().context("psql has no input")?);
    ensure!(child.wait()?.success(), "psql failed");
    Ok(copied.map(drop)?)
}

/// A database that is dropped with the value.
pub(crate) struct Database<'a> {
    server: &'a Url,
    name: String,
    pub(crate) url: Url,
}

impl<'a> Database<'a> {
    pub(crate) fn create(server: &'a Url, purpose: &str) -> Result<Self> {
        let name = format!("bench_{purpose}_{}", std::process::id());
        let mut url = server.clone();
        psql(server, &[], format!("CREATE DATABASE {name}").as_bytes())?;
        url.set_path(&name);
        Ok(Self { server, name, url })
    }
}

impl Drop for Database<'_> {
    fn drop(&mut self) {
        // psql has printed the reason for a failure.
        let _ = psql(self.server, &[], format!("DROP DATABASE {} WITH (FORCE)", self.name).as_bytes());
    }
}
