//! Unimplemented, unknown or unreadable policy parts reject the request and are named in the error. Keycloak behaves
//! differently, so these tests skip it.

use anyhow::Result;
use http::Method;
use serde_json::json;

use super::{CLIENT_CREDENTIALS, admin, any_client, authorize, create, enforce, outcome, set_policy};
use crate::{keyraft, support::shop::Shop};

#[track_caller]
fn assert_names(outcome: &str, name: &str) {
    assert!(outcome.contains("invalid_request") && outcome.contains(name), "{name}: {outcome}");
}

#[crate::ci_test]
async fn client_policy_parts_that_are_not_built_refuse_only_where_they_would_act() -> Result<()> {
    let keyraft = keyraft().await?;
    if keyraft.skip_unless_own() {
        return Ok(());
    }
    let realm = keyraft.realm("policy-unbuilt", json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;

    enforce(&realm, "auth-flow-enforcer", json!({ "auth-flow-alias": "deleted" })).await?;
    assert_names(&authorize(&shop, &[]).await?, "deleted");

    set_policy(
        &realm,
        json!({ "conditions": [any_client()], "profiles": ["saml-security-profile", "fapi-ciba"] }),
    )
    .await?;
    assert_eq!(create(&realm, json!({})).await?, "ok");
    assert_eq!(outcome(&shop.token(&CLIENT_CREDENTIALS).await?), "ok");
    Ok(())
}

#[tokio::test]
async fn client_policies_that_cannot_be_read_refuse_until_they_are_replaced() -> Result<()> {
    let keyraft = keyraft().await?;
    if keyraft.skip_unless_own() {
        return Ok(());
    }
    let realm = keyraft.realm("policy-unreadable", json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let pkce = json!({ "executor": "pkce-enforcer", "configuration": {} });
    let invalid = json!({ "executor": "pkce-enforcer", "configuration": { "auto-configure": "maybe" } });

    // A realm update stores policies without the checks of `client-policies`, as an import does.
    for (condition, executor, name) in [
        (json!({ "condition": "custom-condition" }), &pkce, "custom-condition"),
        (json!({ "configuration": {} }), &pkce, "do not parse"),
        (any_client(), &json!({ "executor": "custom-executor" }), "custom-executor"),
        (any_client(), &invalid, "auto-configure"),
    ] {
        let policy = json!({ "name": "q", "enabled": true, "conditions": [condition], "profiles": ["p"] });
        let profiles = json!({ "profiles": [{ "name": "p", "executors": [executor] }] });
        realm
            .change(json!({ "clientPolicies": { "policies": [policy] }, "clientProfiles": profiles }))
            .await?;
        assert_names(&outcome(&shop.token(&CLIENT_CREDENTIALS).await?), name);
    }

    let profiles = json!({ "profiles": [{ "name": "p", "executors": [invalid] }] });
    assert!(admin(&realm, Method::PUT, "/client-policies/profiles", &profiles).await?.starts_with("400"));
    assert_eq!(
        admin(&realm, Method::PUT, "/client-policies/policies", &json!({ "policies": [] })).await?,
        "ok"
    );
    assert_eq!(outcome(&shop.token(&CLIENT_CREDENTIALS).await?), "ok");
    Ok(())
}
