//! Two independent conformance testers against the SCIM server: the Python packages `scim2-tester` and `scim-sanity`.

use std::process::Command;

use anyhow::{Context as _, Result};
use keyraft_harness::{Keyraft, folder, scim_python};
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

use crate::{KEYRAFT, SECRET};

/// The result of one check, as both testers report it.
#[derive(Debug, Deserialize)]
struct Check {
    name: String,
    status: String,
    message: Option<String>,
}

/// The output of `scim-sanity probe`.
#[derive(Debug, Deserialize)]
struct Probe {
    results: Vec<Check>,
}

/// Creates a realm with SCIM, and returns its base URL and a service account's access token.
async fn endpoint(keyraft: &Keyraft, name: &str) -> Result<(String, String)> {
    let settings = json!({
        "scimApiEnabled": true, "editUsernameAllowed": true, "accessTokenLifespan": 1800,
        "clients": [{ "id": name, "clientId": "directory", "secret": SECRET, "serviceAccountsEnabled": true }],
        "users": [{
            "username": "service-account-directory", "enabled": true, "serviceAccountClientId": "directory",
            "clientRoles": { "realm-management": ["manage-users"] },
        }],
    });
    let realm = keyraft.realm(name, settings).await?;
    let url = format!("{}/scim/v2", realm.issuer());
    let audience = json!({
        "name": "scim", "protocol": "openid-connect", "protocolMapper": "oidc-audience-mapper",
        "config": { "included.custom.audience": url, "access.token.claim": "true" },
    });
    realm.create(&format!("/clients/{name}/protocol-mappers/models"), audience).await?;
    let form = [("grant_type", "client_credentials"), ("client_id", "directory"), ("client_secret", SECRET)];
    let tokens: Value = keyraft.http().post(realm.endpoint("token")).form(&form).send().await?.json().await?;
    Ok((url, tokens["access_token"].as_str().context("no access token")?.to_owned()))
}

fn report<T: DeserializeOwned>(command: &mut Command) -> Result<T> {
    let output = command.output()?;
    serde_json::from_slice(&output.stdout)
        .with_context(|| String::from_utf8_lossy(&output.stderr).into_owned())
}

/// Compares the number of passed checks, and the status and name of every other one, with a file in `scim/`.
fn assert_results(checks: &[Check], passed: &str, file: &str) -> Result<()> {
    let others: Vec<_> = checks.iter().filter(|check| check.status != passed).collect();
    let mut found = vec![format!("{passed} {}", checks.len() - others.len())];
    found.extend(others.iter().map(|check| format!("{} {}", check.status, check.name)));
    let expected = std::fs::read_to_string(folder().join("clients/scim").join(file))?;
    let expected: Vec<_> = expected.lines().filter(|line| !line.starts_with('#')).collect();
    let messages: Vec<_> = others.iter().filter_map(|check| check.message.as_deref()).collect();
    assert_eq!(found, expected, "{messages:#?}");
    Ok(())
}

#[tokio::test]
async fn scim2_tester_reports_only_the_listed_exceptions() -> Result<()> {
    let Some(python) = scim_python()? else { return Ok(()) };
    let keyraft = Keyraft::reuse(KEYRAFT).await?;
    let (url, token) = endpoint(&keyraft, "scim2-tester").await?;
    let program = folder().join("clients/python/scim_tester.py");
    let checks: Vec<Check> = report(Command::new(python).arg("-B").arg(program).args([url, token]))?;
    assert_results(&checks, "SUCCESS", "scim2-tester.txt")
}

#[tokio::test]
async fn scim_sanity_reports_only_the_listed_exceptions() -> Result<()> {
    let Some(python) = scim_python()? else { return Ok(()) };
    let keyraft = Keyraft::reuse(KEYRAFT).await?;
    let (url, token) = endpoint(&keyraft, "scim-sanity").await?;
    let arguments =
        ["probe", &url, "--token", &token, "--strict", "--json-output", "--i-accept-side-effects"];
    let probe: Probe = report(Command::new(python.with_file_name("scim-sanity")).args(arguments))?;
    assert_results(&probe.results, "pass", "scim-sanity.txt")
}
