//! Identity assertion grants that this server issues.

use anyhow::Result;
use http::Method;
use serde_json::{Value, json};

use super::{RULE, assertion, read, realm, send};
use crate::{
    console::Console,
    in_process,
    oidc::token_exchange::{ACCESS_TOKEN, REFRESH, exchange, service},
    support::shop::{Shop, claims},
    tokens::eligibility::{admin, put},
};

const RULES: &str = "keyraft.identity-assertions";

#[crate::ci_test]
async fn grant_has_only_the_audience_and_scopes_of_the_administrators_rule() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let realm = realm(&keyraft).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person("alice").await?;
    let tokens = shop.sign_in(&alice).await?;
    let id_token = tokens.text("id_token")?;
    assert_eq!(assertion(&shop, id_token, &[]).await?.refusal(), (400, "invalid_target"));
    let mut console = Console::of(&realm).await?;
    let rule = [
        ("resource", "https://mcp.test/"),
        ("audience", "https://as.test"),
        ("clientId", "there"),
        ("scope", "read write"),
    ];
    let tab = console.submit(&format!("clients/{}/agents/add", shop.uuid), &rule).await?;

    let grant =
        assertion(&shop, id_token, &[("scope", "read admin"), ("resource", "https://mcp.test")]).await?;

    let told = claims(grant.text("access_token")?)?;
    let shown = ["sub", "aud", "client_id", "resource", "scope"].map(|name| &told[name]);
    assert_eq!(shown, [&alice.id, "https://as.test", "there", "https://mcp.test/", "read"]);
    assert_eq!((grant.text("token_type")?, &grant.body["expires_in"]), ("N_A", &json!(300)));
    assert_eq!(shop.userinfo(grant.text("access_token")?).await?.status, 401);
    assert!(!shop.is_active(grant.text("access_token")?).await?);
    assert_eq!(
        read(&realm, "/events?type=TOKEN_EXCHANGE").await?[0]["details"]["resource"],
        "https://mcp.test/"
    );
    for (more, error) in [
        (("audience", "https://other.test"), "invalid_target"),
        (("resource", "https://mcp.test/other"), "invalid_target"),
        (("scope", "admin"), "invalid_scope"),
        (("subject_token", tokens.text("access_token")?), "invalid_grant"),
        (("subject_token_type", ACCESS_TOKEN), "invalid_request"),
    ] {
        assert_eq!(assertion(&shop, id_token, &[more]).await?.refusal(), (400, error), "{more:?}");
    }
    let question = console.follow(&tab, "Remove…").await?;
    console.post(&question, &[]).await?.ok()?;
    assert_eq!(assertion(&shop, id_token, &[]).await?.refusal(), (400, "invalid_target"));
    Ok(())
}

#[crate::ci_test]
async fn grant_needs_a_live_login_to_the_client_and_access_to_the_resource() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let realm = realm(&keyraft).await?;
    let shop = Shop::open_with(&realm, "shop", json!({"attributes": {RULES: RULE}})).await?;
    let other = Shop::open_with(&realm, "other", json!({"attributes": {RULES: RULE}})).await?;
    let alice = realm.person("alice").await?;
    let tokens = shop.sign_in(&alice).await?;
    let id_token = tokens.text("id_token")?;
    let by_refresh = [("subject_token_type", REFRESH.1)];
    assert_eq!(
        assertion(&shop, tokens.text("refresh_token")?, &by_refresh).await?.text("scope")?,
        "read write"
    );
    assert_eq!(assertion(&other, id_token, &[]).await?.refusal(), (400, "invalid_grant"));

    let restricted = json!({"resource_url": "https://mcp.test/", "keyraft.access.realm-roles": "reader"});
    let server = realm.client("mcp", json!({"attributes": restricted})).await?;
    assert_eq!(assertion(&shop, id_token, &[]).await?.body["access_token"], Value::Null);
    put(&realm, &format!("/clients/{server}"), json!({"attributes": {"keyraft.access.realm-roles": ""}}))
        .await?;
    assert_eq!(assertion(&shop, id_token, &[]).await?.status, 200);

    send(&realm, Method::POST, &format!("/users/{}/logout", alice.id)).await?;
    assert_eq!(assertion(&shop, id_token, &[]).await?.refusal(), (400, "invalid_grant"));
    Ok(())
}

#[crate::ci_test]
async fn malformed_rules_are_refused() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let realm = realm(&keyraft).await?;
    let twice = format!("{},{}", RULE.trim_end_matches(']'), RULE.trim_start_matches('['));
    for rules in ["{}", &RULE.replace("scope", "scopes"), &RULE.replace("https://as.test", "as"), &twice] {
        let client = json!({"clientId": "shop", "attributes": {RULES: rules}});
        assert_eq!(admin(&realm, Method::POST, "/clients", client).await?.status, 400, "{rules}");
    }
    Ok(())
}

#[tokio::test]
async fn client_that_joined_a_session_by_an_exchange_gets_no_grant() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let realm = realm(&keyraft).await?;
    let shop = service(&realm, "shop", &[]).await?;
    put(&realm, &format!("/clients/{}", shop.uuid), json!({"attributes": {RULES: RULE}})).await?;
    let tokens = service(&realm, "front", &["shop"]).await?.sign_in(&realm.person("alice").await?).await?;

    let joined = exchange(&shop, tokens.text("access_token")?, &[REFRESH, ("scope", "openid")]).await?;

    assert_eq!(assertion(&shop, joined.text("id_token")?, &[]).await?.refusal(), (400, "invalid_grant"));
    Ok(())
}
