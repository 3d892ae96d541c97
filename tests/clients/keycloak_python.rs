//! `python-keycloak`, for Python: an administrator's scripts.

use std::process::Command;
use std::sync::Arc;

use anyhow::Result;
use keyraft_harness::{Keyraft, Mailbox, find_program, folder, python_with, skip};
use serde_json::{Value, json};

use crate::KEYRAFT;
use crate::recorder::Recorder;
use crate::script::{Script, managed};

/// Methods that this release answers with 501, one name per line.
const UNBUILT: &str = include_str!("python/unbuilt.txt");

/// Returns the calls that also fail on Keycloak: the client accepts only 200 for a created token (201), and the consent
/// and the user storage provider do not exist.
fn refused() -> Value {
    json!({ "create_initial_access_token": 201, "revoke_consent": 404, "sync_users": 404 })
}

// The mailbox is served while the program is waited for.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn python_keycloak_manages_the_server() -> Result<()> {
    if find_program("python3").is_none() {
        skip("python3 is not installed");
        return Ok(());
    }
    let source = folder().join("clients/python");
    let python = python_with("clients", &source.join("requirements.txt"))?;
    let keyraft = Keyraft::start(KEYRAFT).await?;
    let mailbox = Arc::new(Mailbox::start().await?);
    let recorder = Recorder::of(&keyraft, Some(&mailbox)).await?;
    let realm = keyraft.realm_to_be("python");

    let mut script = Script::start(Command::new(python).arg(source.join("keycloak_admin.py")))?;
    script.say(
        &json!({ "url": format!("{}/", recorder.url()), "realm": realm.name(), "smtp": mailbox.settings() }),
    )?;

    assert_eq!(script.hear()?, managed());
    let found = script.hear()?;
    assert_eq!(found["uncalled"], json!([]));
    if keyraft.is_own() {
        let unbuilt: Vec<&str> = UNBUILT.lines().filter(|line| !line.starts_with('#')).collect();
        assert_eq!(found["unbuilt"], json!(unbuilt));
        assert_eq!(found["refused"], refused());
        recorder.check("python/shown.txt").await?;
    }
    assert_eq!(mailbox.all().len(), 2);
    Ok(())
}
