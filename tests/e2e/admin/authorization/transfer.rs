//! Resource servers survive an export and both kinds of import.

use anyhow::{Context as _, Result};
use http::Method;
use keyraft_harness::Realm;
use serde_json::{Value, json};

use super::lifecycle::names;

/// Returns the client `api` of a realm's export.
async fn exported(realm: &Realm<'_>) -> Result<Value> {
    let path = realm.path("/partial-export?exportClients=true");
    let export: Value = realm.keyraft().admin(Method::POST, &path, None).await?.json().await?;
    let mut clients = export["clients"].as_array().into_iter().flatten();
    clients.find(|client| client["clientId"] == "api").cloned().context("no client")
}

#[tokio::test]
async fn exported_resource_server_is_imported_unchanged() -> Result<()> {
    let keyraft = crate::keyraft().await?;
    let settings = json!({
        "policyEnforcementMode": "PERMISSIVE", "decisionStrategy": "AFFIRMATIVE",
        "resources": [{ "name": "orders", "uris": ["/orders/*"], "scopes": [{ "name": "view" }] }],
        "policies": [
            { "name": "view orders", "type": "scope",
              "config": { "resources": r#"["orders"]"#, "scopes": r#"["view"]"#, "applyPolicies": r#"["ada","clerks"]"# } },
            { "name": "ada", "type": "user", "config": { "users": r#"["ada"]"# } },
            { "name": "clerks", "type": "role", "config": { "roles": r#"[{"id":"clerk","required":true}]"# } },
            { "name": "script", "type": "js", "config": { "code": "$evaluation.deny();" } },
        ],
    });
    let mut file = json!({ "users": [{ "username": "ada" }], "roles": { "realm": [{ "name": "clerk" }] } });
    let copy = keyraft.realm("authz-copy", file.clone()).await?;
    file["clients"] = json!([{ "clientId": "api", "authorizationSettings": settings }]);
    let original = keyraft.realm("authz-original", file).await?;

    let client = exported(&original).await?;
    let import = json!({ "ifResourceExists": "FAIL", "clients": [client] });
    keyraft.admin(Method::POST, &copy.path("/partialImport"), Some(import)).await?;

    let settings = &client["authorizationSettings"];
    assert_eq!(names(&settings["policies"]), ["ada", "clerks", "script", "view orders"]);
    assert_eq!(settings["policies"][0]["config"]["users"], r#"["ada"]"#);
    assert_eq!(settings["policyEnforcementMode"], "PERMISSIVE");
    assert_eq!(&exported(&copy).await?["authorizationSettings"], settings);
    Ok(())
}
