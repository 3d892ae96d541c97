//! `keyraft apply` creates, changes and prunes the entities of a resource server.

use anyhow::Result;
use serde_json::json;

use super::apply;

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
