//! Schemathesis: requests generated from the served `OpenAPI` description. None may get a server error or an
//! undocumented status.

use std::fmt::Write as _;
use std::process::Command;

use anyhow::{Context as _, Result, bail};
use http::Method;
use keyraft_harness::{Keyraft, find_program, folder, python_with, skip};
use serde_json::json;

use crate::KEYRAFT;

/// Requests for each operation.
const EXAMPLES: &str = "2";
const SEED: &str = "7";
/// The time limit of the run.
const SECONDS: &str = "25";
/// Excluded paths: those that would break the other requests, and those that need a mail server.
const EXCEPT: &str = "^/admin/realms(/\\{realm\\})?$|Email|-email$|testSMTPConnection";

#[tokio::test]
async fn generated_admin_requests_cause_no_server_error() -> Result<()> {
    if find_program("python3").is_none() {
        skip("python3 is not installed");
        return Ok(());
    }
    let python = python_with("clients", &folder().join("clients/python/requirements.txt"))?;
    let keyraft = Keyraft::start(KEYRAFT).await?;
    if keyraft.inside().is_none() {
        skip("only Keyraft describes itself");
        return Ok(());
    }
    // The token lasts as long as the run.
    let longer = json!({ "realm": "master", "accessTokenLifespan": 3600 });
    keyraft.admin(Method::PUT, "/admin/realms/master", Some(longer)).await?;
    let token = Keyraft::at(keyraft.url(), "admin", "admin")?.token().await?;
    let realm = keyraft.realm("described", json!({})).await?;
    let alice = realm.person("alice").await?;
    let shop = realm.client("shop", json!({ "secret": "kept by the shop" })).await?;
    let group = realm.create("/groups", json!({ "name": "staff" })).await?;
    let scope =
        realm.create("/client-scopes", json!({ "name": "parcel", "protocol": "openid-connect" })).await?;

    let there = [
        ("realm", realm.name()),
        ("user-id", &alice.id),
        ("userId", &alice.id),
        ("client-uuid", &shop),
        ("client", &shop),
        ("client-id", &shop),
        ("group-id", &group),
        ("groupId", &group),
        ("client-scope-id", &scope),
        ("clientScopeId", &scope),
        ("flowAlias", "browser"),
    ];
    let mut config = "[parameters]\n".to_owned();
    for (name, value) in there {
        writeln!(config, "\"path.{name}\" = \"{value}\"")?;
    }
    let (_, home) = keyraft.inside().context("the server is not this test's own")?;
    std::fs::write(home.join("schemathesis.toml"), config)?;
    let output = Command::new(python)
        .args(["-m", "schemathesis.cli", "--config-file"])
        .arg(home.join("schemathesis.toml"))
        .args(["run", &format!("{}/admin/openapi.json", keyraft.url())])
        .args(["-H", &format!("Authorization: Bearer {token}")])
        .args(["--exclude-by", "/x-keyraft-built == false", "--exclude-path-regex", EXCEPT])
        .args(["-c", "not_a_server_error,status_code_conformance", "--phases", "fuzzing"])
        .args(["-n", EXAMPLES, "--seed", SEED, "--continue-on-failure", "--no-shrink", "--max-time", SECONDS])
        .current_dir(&home)
        .output()?;
    let said = String::from_utf8_lossy(&output.stdout);
    if !output.status.success() {
        bail!("{said}\n{}\n{}", String::from_utf8_lossy(&output.stderr), keyraft.log());
    }
    assert!(said.contains("Tested: "), "{said}");
    Ok(())
}
