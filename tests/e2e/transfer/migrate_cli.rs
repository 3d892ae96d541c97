//! The command line of `keyraft migrate`, its check, and sessions from the admin API. A Keyraft stands in for Keycloak.

mod admin_api;
mod check;
mod directory;
mod rehearsal;
mod scripts;

use anyhow::Result;
use serde_json::{Value, json};

use crate::operations::start_and_stop::{Folder, binary};

const PASSWORD: (&str, &str) = ("KEYRAFT_MIGRATE_PASSWORD", "admin");

/// A command that has ended.
#[derive(Debug)]
struct Ended {
    code: Option<i32>,
    stdout: String,
    stderr: String,
}

impl Ended {
    /// Checks the exit code, and returns the JSON report.
    fn report(&self, code: i32) -> Result<Value> {
        assert_eq!(self.code, Some(code), "{self:#?}");
        Ok(serde_json::from_str(&self.stdout)?)
    }

    fn assert_refused(&self, code: i32, reason: &str) {
        assert!(
            self.code == Some(code) && self.stdout.is_empty() && self.stderr.contains(reason),
            "{self:#?}"
        );
    }
}

/// Returns the smallest realm that counts as an export.
fn exported(name: &str) -> Value {
    let config = json!({"kid": ["k"], "secret": ["A".repeat(86)], "algorithm": ["HS512"]});
    let key = json!({"name": "hmac", "providerId": "hmac-generated", "config": config});
    json!({"id": name, "realm": name, "keycloakVersion": "26.7.3",
           "components": {"org.keycloak.keys.KeyProvider": [key]}})
}

/// Runs the binary in a folder.
async fn command(folder: &Folder, line: &str, variables: &[(&str, &str)]) -> Result<Ended> {
    let mut command = tokio::process::Command::from(binary());
    command.args(line.split_whitespace()).current_dir(folder.path()).stdin(std::process::Stdio::null());
    command.env("KEYRAFT_DATA_DIR", folder.path().join("data")).envs(variables.iter().copied());
    let output = command.output().await?;
    let stdout = String::from_utf8(output.stdout)?;
    let stderr = String::from_utf8(output.stderr)?;
    Ok(Ended { code: output.status.code(), stdout, stderr })
}

#[tokio::test]
async fn invalid_options_exit_with_2_and_show_no_secret() -> Result<()> {
    let folder = Folder::new()?;
    let silent = std::net::TcpListener::bind("127.0.0.1:0")?;
    let by_file = ("KEYRAFT_MIGRATE_PASSWORD_FILE", "missing");
    for (line, variables, reason) in [
        ("check", &[][..], "--export, --keycloak-url: neither is set"),
        ("run --export x", &[], "--keycloak-db, --keycloak-url: neither is set"),
        ("run --export x --keycloak-db mysql://kc:hunter2@HOST/kc", &[], "another kind of database"),
        ("check --keycloak-url http://admin:hunter2@HOST", &[], "is not a base URL"),
        ("check --keycloak-url http://HOST", &[], "KEYRAFT_MIGRATE_PASSWORD: is not set"),
        ("check --keycloak-url http://HOST --client-id a", &[PASSWORD], "CLIENT_SECRET: is not set"),
        ("check --keycloak-url http://HOST", &[by_file], "cannot be read"),
        ("check --keycloak-url http://HOST", &[PASSWORD, by_file], "Keep one of the two"),
        ("check", &[("KEYRAFT_MIGRATE_PASWORD", "hunter2")], "Did you mean KEYRAFT_MIGRATE_PASSWORD?"),
    ] {
        let line = line.replace("HOST", &silent.local_addr()?.to_string());

        let ended = command(&folder, &format!("migrate {line}"), variables).await?;

        ended.assert_refused(2, reason);
        assert!(!ended.stderr.contains("hunter2"), "{ended:#?}");
    }
    Ok(())
}
