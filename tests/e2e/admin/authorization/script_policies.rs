//! Policies that are deployed scripts.

use anyhow::{Context as _, Result};
use http::Method;
use keyraft_harness::{Keyraft, Realm};
use serde_json::{Value, json};

use super::uma_grant::{GRANT, ask};
use crate::{
    console::Console,
    federation::brokering::event_where,
    support::shop::Shop,
    tokens::{eligibility::admin, script_providers::Scripts},
};

const SCRIPT: &str = "var permission = $evaluation.getPermission(), name = permission.getResource().getName();
if (name == 'broken') throw new Error('no answer');
permission.addClaim('seen', name);
if (name == 'open' && $evaluation.getContext().getIdentity().hasRealmRole('offline_access')) $evaluation.grant();";

async fn start() -> Result<Keyraft> {
    Scripts::new().policy("door.js", SCRIPT).start().await
}

/// A resource server whose resources are all decided by the script, through an aggregate.
async fn api<'a>(realm: &'a Realm<'a>, logic: &str) -> Result<Shop<'a>> {
    let resources = ["open", "shut", "broken"].map(|name| json!({ "name": name, "type": "door" }));
    let policies = json!([
        { "name": "script", "type": "script-door.js", "logic": logic, "config": { "code": "$evaluation.grant();" } },
        { "name": "all", "type": "aggregate", "config": { "applyPolicies": r#"["script"]"# } },
        { "name": "doors", "type": "resource", "config": { "defaultResourceType": "door", "applyPolicies": r#"["all"]"# } },
    ]);
    let settings = json!({ "resources": resources, "policies": policies });
    Shop::open_with(
        realm,
        logic,
        json!({ "authorizationServicesEnabled": true, "authorizationSettings": settings }),
    )
    .await
}

#[tokio::test]
async fn script_policy_decides_each_resource_and_a_failure_denies_whatever_the_logic() -> Result<()> {
    let keyraft = start().await?;
    let events = json!({ "eventsEnabled": true, "enabledEventTypes": ["PERMISSION_TOKEN_ERROR"] });
    let realm = keyraft.realm("doors", events).await?;
    for (logic, expected) in [("POSITIVE", "open"), ("NEGATIVE", "shut")] {
        let api = api(&realm, logic).await?;

        let granted = api
            .token(&[("grant_type", GRANT), ("audience", logic), ("response_mode", "permissions")])
            .await?;
        let path = format!("/clients/{}/authz/resource-server/policy/evaluate", api.uuid);
        let trial = admin(&realm, Method::POST, &path, json!({})).await?;

        for permissions in [&granted.body, &trial.body["rpt"]["authorization"]["permissions"]] {
            assert_eq!(permissions[0]["rsname"], expected, "{permissions}");
            assert_eq!(
                (&permissions[0]["claims"], &permissions[1]),
                (&json!({ "seen": [expected] }), &Value::Null)
            );
        }
    }
    let event =
        event_where(&realm, "PERMISSION_TOKEN_ERROR", |event| event["error"] == "script_failed").await?;
    assert!(event["details"]["script_error"].to_string().contains("door.js:2: "), "{event}");
    Ok(())
}

#[crate::ci_test]
async fn script_policy_reads_the_bearer_token() -> Result<()> {
    let script = "var session = $evaluation.authorizationProvider.keycloakSession;
        var bearer = org.keycloak.authorization.util.Tokens.getAccessToken(session);
        if (bearer !== null && bearer.otherClaims.client_id == 'POSITIVE') $evaluation.grant();";
    let keyraft = Scripts::new().policy("door.js", script).start().await?;
    let realm = keyraft.realm("doors", json!({})).await?;
    let tokens = api(&realm, "POSITIVE").await?.token(&[("grant_type", "client_credentials")]).await?;

    let granted = ask(&realm, &format!("bearer={}&audience=POSITIVE", tokens.text("access_token")?)).await?;

    assert_eq!(granted.status, 200, "{}", granted.body);
    Ok(())
}

#[crate::ci_test]
async fn script_policy_is_managed_and_exported_but_not_for_admin_permissions() -> Result<()> {
    let keyraft = start().await?;
    let realm = keyraft.realm("doors", json!({ "adminPermissionsEnabled": true })).await?;
    let api = api(&realm, "POSITIVE").await?;
    let base = format!("/clients/{}/authz/resource-server", api.uuid);
    let providers = keyraft.read(&realm.path(&format!("{base}/policy/providers"))).await?;
    assert!(providers.to_string().contains("script-door.js"));

    let mut console = Console::of(&realm).await?;
    let list = format!("clients/{}/authorization/policies", api.uuid);
    let id =
        console.submit(&format!("{list}/new/script-door.js"), &[("name", "typed")]).await?.last_segment();
    console.submit(&format!("{list}/{id}"), &[("logic", "NEGATIVE")]).await?;
    assert!(!console.open(&list).await?.text().contains("Always denies"));
    let exported = keyraft.read(&realm.path(&format!("{base}/settings"))).await?;
    let typed =
        exported["policies"].as_array().into_iter().flatten().find(|policy| policy["name"] == "typed");
    assert!(
        typed.is_some_and(|it| it["type"] == "script-door.js" && it["logic"] == "NEGATIVE"),
        "{exported}"
    );
    assert_eq!(admin(&realm, Method::POST, &format!("{base}/import"), exported).await?.status, 204);

    let found = keyraft.read(&realm.path("/clients?clientId=admin-permissions")).await?;
    for (client, status) in [(api.uuid.as_str(), 201), (found[0]["id"].as_str().context("no client")?, 400)] {
        let path = format!("/clients/{client}/authz/resource-server/policy/script-door.js");
        assert_eq!(admin(&realm, Method::POST, &path, json!({ "name": "posted" })).await?.status, status);
    }
    Ok(())
}
