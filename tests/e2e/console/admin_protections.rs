//! The page that switches the admin protections on.

use anyhow::Result;
use serde_json::json;

use super::Console;
use crate::keyraft;

#[tokio::test]
async fn refused_clients_are_listed_until_they_are_given_the_scope() -> Result<()> {
    let keyraft = keyraft().await?;
    let robot = json!({"username": "service-account-robot", "enabled": true, "serviceAccountClientId": "robot",
                       "clientRoles": {"realm-management": ["view-users"]}});
    let clients = json!([
        {"id": "robot", "clientId": "robot", "serviceAccountsEnabled": true, "standardFlowEnabled": false},
        {"clientId": "full"},
        {"clientId": "narrow", "fullScopeAllowed": false},
    ]);
    let realm = keyraft.realm("console-protections", json!({"clients": clients, "users": [robot]})).await?;
    let mut console = Console::of(&realm).await?;
    let page = "settings/admin-protections";
    assert!(console.open("home").await?.texts(".rows").concat().contains("Protect administration"));
    assert_eq!(console.open(page).await?.texts("tbody th a"), ["robot", "full"]);

    console
        .submit(page, &[("attributes/keyraft.admin-protections", "true"), ("admittedClients", "robot")])
        .await?;

    assert_eq!(console.open(page).await?.texts("tbody th a"), ["full"]);
    assert_eq!(keyraft.read(&realm.path("")).await?["attributes"]["keyraft.admin-protections"], "true");
    assert!(!console.open("home").await?.texts(".rows").concat().contains("Protect administration"));
    Ok(())
}
