//! The account pages follow the user profile and their own client.

use anyhow::{Context as _, Result};
use keyraft_harness::Agent;
use serde_json::json;

use super::{log_in, person, put, realm};
use crate::keyraft;

#[tokio::test]
async fn account_pages_hide_admin_only_attributes_and_close_with_their_client() -> Result<()> {
    let keyraft = keyraft().await?;
    if keyraft.skip_unless_own() {
        return Ok(());
    }
    let user = json!({ "firstName": "Visible", "lastName": "Classified" });
    let realm = realm(&keyraft, "hidden", &[("alice", user)], json!({})).await?;
    let mut profile = keyraft.read(&realm.path("/users/profile")).await?;
    for attribute in profile["attributes"].as_array_mut().context("no attributes")? {
        if attribute["name"] == "lastName" || attribute["name"] == "email" {
            attribute["permissions"] = json!({ "view": ["admin"], "edit": ["admin"] });
        }
    }
    put(&realm, "/users/profile", profile).await?;
    let mut agent = Agent::new(&keyraft);
    let home = format!("{}/account/", realm.issuer());
    let login = agent.open(&home).await?;

    let page = log_in(&mut agent, &login, "alice", &person("alice").password).await?.body;
    assert!(
        page.contains("Visible") && !page.contains("Classified") && !page.contains("@example.com"),
        "{page}"
    );

    let found = keyraft.read(&realm.path("/clients?clientId=account-console")).await?;
    let client = format!("/clients/{}", found[0]["id"].as_str().context("no account-console")?);
    for (enabled, status) in [(false, 403), (true, 200)] {
        put(&realm, &client, json!({ "enabled": enabled })).await?;
        for url in [home.clone(), format!("{home}devices")] {
            assert_eq!(agent.open(&url).await?.status, status, "{url}");
        }
    }
    Ok(())
}
