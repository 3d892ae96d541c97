//! The device authorization grant (RFC 8628).

use std::time::Duration;

use anyhow::{Context as _, Result};
use keyraft_harness::{Agent, Answer, Person, Realm};
use serde_json::json;

use crate::{
    keyraft,
    support::shop::{Reply, Shop, claims},
};

const GRANT: &str = "urn:ietf:params:oauth:grant-type:device_code";

/// Creates a client whose devices may poll without a delay.
pub(crate) async fn television<'a>(realm: &'a Realm<'a>, lifespan: &str) -> Result<Shop<'a>> {
    let attributes = json!({
        "oauth2.device.authorization.grant.enabled": "true", "oauth2.device.code.lifespan": lifespan,
        "oauth2.device.polling.interval": "1",
    });
    Shop::open_with(realm, "television", json!({ "attributes": attributes })).await
}

pub(crate) async fn begin(shop: &Shop<'_>, more: &[(&str, &str)]) -> Result<(String, String)> {
    let begun = shop.post("auth/device", more).await?;
    assert_eq!(begun.status, 200, "{}", begun.body);
    Ok((begun.text("device_code")?.to_owned(), begun.text("user_code")?.to_owned()))
}

pub(crate) async fn poll(shop: &Shop<'_>, code: &str, more: &[(&str, &str)]) -> Result<Reply> {
    shop.token(&[&[("grant_type", GRANT), ("device_code", code)], more].concat()).await
}

/// Enters a user code and submits every form that follows.
pub(crate) async fn enter(
    agent: &mut Agent,
    shop: &Shop<'_>,
    code: &str,
    alice: &Person,
    answer: &str,
) -> Result<Answer> {
    let mut page = agent.open(&format!("{}/device", shop.realm.issuer())).await?;
    let mut form = page.form()?;
    form.fill("device_user_code", code);
    page = agent.send(&form).await?;
    for _ in 0..3 {
        let Ok(mut form) = page.form() else { break };
        form.fill("username", &alice.name);
        form.fill("password", &alice.password);
        let other = if answer == "accept" { "cancel" } else { "accept" };
        form.fields.retain(|(name, _)| name != other);
        page = agent.send(&form).await?;
    }
    Ok(page)
}

#[crate::ci_test]
async fn device_gets_tokens_only_after_approval() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("television", json!({})).await?;
    let shop = television(&realm, "600").await?;
    let alice = realm.person("alice").await?;
    let mut agent = Agent::new(&keyraft);

    let (device, user) = begin(&shop, &[("scope", "openid"), ("nonce", "n-1")]).await?;
    assert_eq!(poll(&shop, &device, &[]).await?.refusal(), (400, "authorization_pending"));
    assert_eq!(poll(&shop, &device, &[]).await?.refusal(), (400, "slow_down"));
    // The user code as a user might type it.
    let typed = user.to_lowercase().replace('-', " ");
    let page = enter(&mut agent, &shop, &typed, &alice, "accept").await?;
    assert!(page.url.path().ends_with("/device/status"), "{} {}", page.url, page.body);

    let tokens = poll(&shop, &device, &[]).await?;
    assert_eq!(tokens.status, 200, "{}", tokens.body);
    assert_eq!(claims(tokens.text("id_token")?)?["nonce"], "n-1");
    assert!(
        claims(tokens.text("access_token")?)?["jti"].as_str().is_some_and(|id| id.starts_with("onrtdg:"))
    );
    assert_eq!(shop.refresh(tokens.text("refresh_token")?).await?.status, 200);
    assert_eq!(poll(&shop, &device, &[]).await?.refusal(), (400, "invalid_grant"), "it is told once");
    Ok(())
}

#[crate::ci_test]
async fn device_approval_is_required_of_a_signed_in_user_and_can_be_denied() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("no-television", json!({})).await?;
    let shop = television(&realm, "600").await?;
    let alice = realm.person("alice").await?;
    let mut agent = Agent::new(&keyraft);
    shop.code(&mut agent, &alice).await?;

    let (device, user) = begin(&shop, &[]).await?;
    let link = format!("{}/device?user_code={user}", realm.issuer());
    let page = agent.open(&link).await?;
    let form = page.form().context("a link alone lets the device in")?;
    assert!(form.fields.iter().any(|(name, _)| name == "cancel"), "{}", page.body);
    assert_eq!(poll(&shop, &device, &[]).await?.refusal(), (400, "authorization_pending"));

    let page = enter(&mut agent, &shop, &user, &alice, "cancel").await?;
    assert!(page.url.as_str().ends_with("/device/status?error=access_denied"), "{}", page.url);
    assert_eq!(poll(&shop, &device, &[]).await?.refusal(), (400, "access_denied"));
    assert_eq!(poll(&shop, &device, &[]).await?.refusal(), (400, "invalid_grant"));
    Ok(())
}

#[crate::ci_test]
async fn device_code_is_bound_to_its_client_verifier_and_lifespan() -> Result<()> {
    let keyraft = crate::in_process(&[]).await?;
    let realm = keyraft.realm("proofs", json!({})).await?;
    let shop = television(&realm, "600").await?;
    let alice = realm.person("alice").await?;
    let mut agent = Agent::new(&keyraft);
    // RFC 7636 appendix B.
    let challenge = [
        ("code_challenge", "E9Melhoa2OwvFrEMTJguCHaoeK1t8URWbuGJSstw-cM"),
        ("code_challenge_method", "S256"),
    ];
    let verifier = [("code_verifier", "dBjftJeZ4CVP-mB92K27uhbUJU1p1r_wW1gFWFOEjXk")];

    let (device, user) = begin(&shop, &challenge).await?;
    enter(&mut agent, &shop, &user, &alice, "accept").await?;
    assert_eq!(poll(&shop, &device, &[]).await?.refusal(), (400, "invalid_grant"), "without the proof");
    let stripped = device.rsplit_once('.').context("no proof in the code")?.0;
    assert_eq!(poll(&shop, stripped, &[]).await?.refusal(), (400, "invalid_grant"), "the proof cut off");
    assert_eq!(poll(&shop, &device, &verifier).await?.status, 200);

    let wrong = enter(&mut agent, &shop, "BBBB-BBBB", &alice, "accept").await?;
    assert!(wrong.body.contains("Invalid code"), "{}", wrong.body);

    let realm = keyraft.realm("brief", json!({})).await?;
    let shop = television(&realm, "1").await?;
    let (device, _) = begin(&shop, &[]).await?;
    keyraft.advance(Duration::from_millis(1_100)).await?;
    assert_eq!(poll(&shop, &device, &[]).await?.refusal(), (400, "expired_token"));
    Ok(())
}

#[tokio::test]
async fn a_consent_that_adds_nothing_is_not_stored_again() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("second-television", json!({})).await?;
    let shop = television(&realm, "600").await?;
    let alice = realm.person("alice").await?;
    let mut dates = Vec::new();

    for _ in 0..2 {
        let (device, user) = begin(&shop, &[]).await?;
        enter(&mut Agent::new(&keyraft), &shop, &user, &alice, "accept").await?;
        assert_eq!(poll(&shop, &device, &[]).await?.status, 200);
        let given = keyraft.read(&realm.path(&format!("/users/{}/consents", alice.id))).await?;
        dates.push(given[0]["lastUpdatedDate"].as_i64().context("a date")?);
    }

    assert_eq!(dates[0], dates[1]);
    Ok(())
}
