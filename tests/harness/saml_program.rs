//! Runs the programs of `tests/clients/saml`, in which third-party SAML software uses a server.

use std::{ffi::OsStr, process::Command};

use anyhow::{Context as _, Result, ensure};
use serde_json::json;

use crate::{
    Wait,
    child::Child,
    keyraft::Keyraft,
    not_yet,
    skip::skip,
    tools::{find_program, folder, python_with},
};

/// A Python program that sets up its own realms, and fails if a check does.
#[derive(Debug)]
pub struct SamlProgram {
    command: Command,
}

impl SamlProgram {
    /// Prepares the program `name`, or skips the test (`None`) without Python or xmlsec1.
    ///
    /// # Errors
    /// The Python packages cannot be installed.
    pub fn new(name: &str) -> Result<Option<Self>> {
        if find_program("python3").is_none() || find_program("xmlsec1").is_none() {
            skip("python3 and xmlsec1 are not installed");
            return Ok(None);
        }
        let source = folder().join("clients/saml");
        let mut command = Command::new(python_with("saml", &source.join("requirements.txt"))?);
        command.arg("-B").arg(source.join(name)).env_remove("PYTHONOPTIMIZE");
        Ok(Some(Self { command }))
    }

    /// Adds an argument.
    #[must_use]
    pub fn arg(mut self, argument: impl AsRef<OsStr>) -> Self {
        self.command.arg(argument);
        self
    }

    /// Describes a server in an environment variable. If there are `nodes`, each request goes to the next of them.
    #[must_use]
    pub fn server(mut self, variable: &str, server: &Keyraft, nodes: &[&str]) -> Self {
        let admin = server.administrator();
        let settings = json!({
            "url": server.url(), "admin": admin.name, "password": admin.password, "nodes": nodes,
            "is_keyraft": server.is_own(),
        });
        self.command.env(variable, settings.to_string());
        self
    }

    /// Runs the program in an empty folder.
    ///
    /// # Errors
    /// It fails or hangs; the error carries its output.
    pub async fn run(mut self) -> Result<()> {
        let folder = Child::folder("saml")?;
        self.command.current_dir(&folder);
        let mut program = Child::start("python", folder, &mut self.command)?;
        let status = Wait::timeouts(10)
            .until(async || program.exit_status()?.ok_or_else(|| not_yet("the program hangs")))
            .await
            .with_context(|| program.whole_log())?;
        ensure!(status.success(), "{}", program.whole_log());
        Ok(())
    }
}
