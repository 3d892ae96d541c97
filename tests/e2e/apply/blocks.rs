//! A file enables only the users whom `apply` itself has disabled, or whose block has no record.

use anyhow::Result;
use http::Method;
use keyraft_harness::Realm;
use serde_json::{Value, json};

use super::Tool;
use crate::tokens::eligibility::admin;

const OTHER_PARTIES: [&str; 6] =
    ["administrator", "end-date", "organization-scim", "scim", "workflow", "workflow-deletion"];

fn file(realm: &Realm<'_>, names: &[&str], enabled: bool) -> Value {
    let users: Value = names
        .iter()
        .map(|name| json!({ "username": name, "enabled": enabled, "firstName": "Applied" }))
        .collect();
    json!({ "realm": realm.name(), "users": users })
}

async fn user(realm: &Realm<'_>, id: &str) -> Result<Value> {
    realm.keyraft().read(&realm.path(&format!("/users/{id}?disabledBy=true"))).await
}

#[crate::ci_test]
async fn apply_reports_the_blocks_of_other_parties_and_lifts_them_only_with_its_flag() -> Result<()> {
    let keyraft = crate::keyraft().await?;
    let disabled = |name: &str, attributes: Value| json!({ "id": name, "username": name, "enabled": false, "attributes": attributes });
    let mut users =
        OTHER_PARTIES.map(|party| disabled(party, json!({ "keyraft.disabled-by": [party] }))).to_vec();
    users.push(disabled("lockout", json!({ "disabledReason": ["permanentLockout"] })));
    users.push(disabled("unrecorded", json!({})));
    let realm = keyraft.realm("applied-blocks", json!({ "users": users })).await?;
    let blocked = [&OTHER_PARTIES[..], &["lockout"]].concat();
    let all = file(&realm, &[&blocked[..], &["unrecorded"]].concat(), true);
    let tool = Tool::start(keyraft.url()).await?;

    let dry = tool.apply(&all, &["--dry-run"]).await?;
    let run = tool.settle(&all, &[]).await?;

    assert_eq!(user(&realm, "unrecorded").await?["enabled"], true);
    for party in &blocked {
        let warning = format!("warning: user {party} stays disabled (disabled by: {party})");
        assert!(dry.output.contains(&warning) && run.output.contains(&warning), "{}", run.output);
        let stored = user(&realm, party).await?;
        assert_eq!((&stored["enabled"], &stored["firstName"]), (&json!(false), &json!("Applied")), "{party}");
        // The server refuses too, in case the block was set after the read.
        let path = format!("/users/{party}?party=apply");
        let late = admin(&realm, Method::PUT, &path, json!({ "enabled": true })).await?;
        assert_eq!(late.status, 400, "{party}");
    }

    tool.settle(&all, &["--lift-blocks"]).await?;
    for party in &blocked {
        assert_eq!(user(&realm, party).await?["enabled"], true, "{party}");
    }
    Ok(())
}

#[tokio::test]
async fn apply_lifts_its_own_block_unless_an_administrator_has_confirmed_it() -> Result<()> {
    let keyraft = crate::keyraft().await?;
    let names = ["ann", "bob"];
    let users = names.map(|name| json!({ "id": name, "username": name, "enabled": true }));
    let realm = keyraft.realm("own-blocks", json!({ "users": users })).await?;
    let tool = Tool::start(keyraft.url()).await?;

    tool.settle(&file(&realm, &names, false), &[]).await?;
    assert_eq!(user(&realm, "ann").await?["disabledBy"], "apply");
    admin(&realm, Method::PUT, "/users/bob", json!({ "enabled": false })).await?;
    tool.settle(&file(&realm, &names, true), &[]).await?;

    assert_eq!(user(&realm, "ann").await?["enabled"], true);
    assert_eq!(user(&realm, "bob").await?["enabled"], false);
    Ok(())
}
