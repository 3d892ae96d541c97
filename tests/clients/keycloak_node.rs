//! `@keycloak/keycloak-admin-client` for Node, the client that Keycloak's admin console uses.

use std::process::Command;
use std::sync::Arc;

use anyhow::Result;
use keyraft_harness::{Keyraft, Mailbox, find_program, folder, node_modules, skip};
use serde_json::{Map, Value, json};

use crate::KEYRAFT;
use crate::recorder::Recorder;
use crate::script::{Script, managed};

/// Methods that this release answers with 501, one name per line.
const UNBUILT: &str = include_str!("node/unbuilt.txt");
/// Methods that are refused otherwise: name and status.
const REFUSED: &str = include_str!("node/refused.txt");

fn lines(text: &str) -> impl Iterator<Item = &str> {
    text.lines().filter(|line| !line.is_empty() && !line.starts_with('#'))
}

/// Returns the expected error status of each failing method.
fn expected() -> Map<String, Value> {
    let unbuilt = lines(UNBUILT).map(|name| (name.to_owned(), json!(501)));
    let refused = lines(REFUSED).filter_map(|line| {
        let (name, status) = line.split_once(' ')?;
        Some((name.to_owned(), json!(status.parse::<u16>().ok()?)))
    });
    unbuilt.chain(refused).collect()
}

// The mailbox is served while the program is waited for.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn keycloak_admin_client_for_node_manages_the_server() -> Result<()> {
    let Some(node) = find_program("node").filter(|_| find_program("npm").is_some()) else {
        skip("node and npm are not installed");
        return Ok(());
    };
    let source = folder().join("clients/node");
    let packages = node_modules("clients", &source)?;
    for file in [
        "keycloak_admin.js",
        "keycloak_sweep.js",
        "keycloak_sweep_authorization.js",
        "keycloak_sweep_clients.js",
    ] {
        std::fs::copy(source.join(file), packages.join(file))?;
    }
    let keyraft = Keyraft::start(KEYRAFT).await?;
    let mailbox = Arc::new(Mailbox::start().await?);
    let recorder = Recorder::of(&keyraft, Some(&mailbox)).await?;
    let realm = keyraft.realm_to_be("console");

    let program = packages.join("keycloak_admin.js");
    let mut script = Script::start(Command::new(node).arg(program).current_dir(packages))?;
    script.say(&json!({
        "url": recorder.url(), "realm": realm.name(), "smtp": mailbox.settings(),
        "certificate": rcgen::generate_simple_self_signed(["shop".to_owned()])?.cert.pem(),
    }))?;

    assert_eq!(script.hear()?, managed());
    let found = script.hear()?;
    assert_eq!(found["uncalled"], json!([]));
    if keyraft.is_own() {
        assert_eq!(found["refused"], Value::Object(expected()));
        recorder.check("node/shown.txt").await?;
    }
    Ok(())
}
