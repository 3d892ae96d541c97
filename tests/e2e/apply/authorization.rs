//! `keyraft apply` creates, changes and prunes the entities of a resource server.

use anyhow::Result;
use http::Method;
use serde_json::{Value, json};

use super::apply;
use crate::tokens::eligibility::admin;

#[tokio::test]
async fn authorization_settings_are_applied_after_the_users_and_groups_that_they_name() -> Result<()> {
    let keyraft = crate::keyraft().await?;
    let realm = keyraft.realm("applied-authz", json!({})).await?;
    let staff = json!({ "name": "staff", "type": "group", "config": { "groups": r#"[{"path":"/staff"}]"# } });
    let ada = json!({ "name": "ada", "type": "user", "config": { "users": r#"["ada"]"# } });
    let permission = |applied: &str| json!({ "name": "orders", "type": "resource", "config": { "resources": r#"["orders"]"#, "applyPolicies": applied } });
    let mut file = json!({
        "realm": realm.name(), "groups": [{ "name": "staff" }], "users": [{ "username": "ada" }],
        "clients": [{ "clientId": "api", "authorizationSettings": {
            "decisionStrategy": "AFFIRMATIVE",
            "resources": [{ "name": "orders", "uri": "/orders", "scopes": [{ "name": "view" }] }],
            "policies": [permission(r#"["staff","ada"]"#), staff, ada],
        } }],
    });

    let (said, good) = apply(&keyraft, &file, &[]).await?;
    assert!(good && said.contains("+ authorization of client api: policy orders"), "{said}");
    let (said, good) = apply(&keyraft, &file, &["--prune"]).await?;
    assert!(good && said.trim() == "Nothing to change.", "{said}");

    file["clients"][0]["authorizationSettings"]["policies"] = json!([permission(r#"["staff"]"#), staff]);
    let (said, good) = apply(&keyraft, &file, &["--prune"]).await?;
    assert!(good && said.contains("- authorization of client api: policy ada"), "{said}");
    let (said, good) = apply(&keyraft, &file, &["--prune"]).await?;
    assert!(good && said.trim() == "Nothing to change.", "{said}");
    Ok(())
}

#[crate::ci_test]
async fn clients_whose_policies_name_each_others_roles_are_pruned_in_any_order() -> Result<()> {
    let keyraft = crate::keyraft().await?;
    let roles = r#"[{"id":"aaa/banned","required":true},{"id":"zzz/banned","required":true}]"#;
    let policies = json!([
        { "name": "clean", "type": "role", "logic": "NEGATIVE", "config": { "roles": roles } },
        { "name": "page", "type": "resource", "config": { "resources": r#"["page"]"#, "applyPolicies": r#"["clean"]"# } },
    ]);
    let mid = json!({
        "clientId": "mid", "serviceAccountsEnabled": true, "authorizationServicesEnabled": true,
        "authorizationSettings": { "resources": [{ "name": "page" }], "policies": policies },
    });
    let banned = json!([{ "name": "banned" }]);
    let settings = json!({
        "clients": [{ "clientId": "aaa" }, mid, { "id": "zzz", "clientId": "zzz" }],
        "roles": { "client": { "aaa": banned, "zzz": banned } },
    });
    let realm = keyraft.realm("pruned-rules", settings).await?;
    assert_eq!(admin(&realm, Method::DELETE, "/clients/zzz", Value::Null).await?.status, 400);

    let (said, good) =
        apply(&keyraft, &json!({ "realm": realm.name(), "clients": [] }), &["--prune"]).await?;

    assert!(
        good && ["aaa", "mid", "zzz"].iter().all(|name| said.contains(&format!("- client {name}"))),
        "{said}"
    );
    Ok(())
}
