//! The post broker login flow, and levels of authentication after a brokered login.

use anyhow::Result;
use http::Method;
use keyraft_harness::{Keyraft, Person, Realm, code_now};
use serde_json::json;

use super::{ALIAS, Broker};
use crate::{
    keyraft,
    login::flow_engine::{assert_page, has_code, realm_with, submit},
    support::shop::Shop,
};

/// The alias of the flow that [`realm_for`] adds. No test uses the binding that carries it.
const POST: &str = "dockerAuthenticationFlow-top";

async fn realm_for<'a>(keyraft: &'a Keyraft, tree: &str) -> Result<Realm<'a>> {
    let browser = "A cookie, A redirector, A { C { R loa1, R up }, C { R loa2, R otp } }";
    let flows = [("browserFlow", browser), ("dockerAuthenticationFlow", tree)];
    realm_with(keyraft, &flows, json!({ "eventsEnabled": true })).await
}

async fn alice_with_otp(broker: &Broker<'_>) -> Result<Person> {
    let alice = broker.realm.person_with_otp("alice").await?;
    broker.link(&alice).await?;
    Ok(alice)
}

#[crate::ci_test]
async fn post_broker_login_flow_asks_for_an_otp_and_its_cookie_cannot_be_replayed() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = realm_for(&keyraft, "R otp, C { R scope, R deny }").await?;
    let broker = Broker::open(&realm, json!({ "postBrokerLoginFlowAlias": POST })).await?;
    let alice = alice_with_otp(&broker).await?;
    let otp = code_now(&alice.otp_secret);
    let mut agent = broker.agent();

    let page = broker.sign_in(&mut agent, &[]).await?;
    assert!(page.url.path().ends_with("/login-actions/post-broker-login"), "{page:?}");
    let skipping = page.url.as_str().replace("post-broker-login", "required-action");
    assert!(agent.open(&skipping).await?.form()?.has("otp"));
    assert!(submit(&mut agent, &page, &[("otp", "00000")]).await?.form()?.has("otp"));
    let failure = broker.event("IDENTITY_PROVIDER_POST_LOGIN_ERROR").await?;
    assert_eq!(failure["details"]["identity_provider"], ALIAS);
    let mut copy = agent.clone();
    assert_eq!(broker.id_claims(&submit(&mut agent, &page, &[("otp", &otp)]).await?).await?["sub"], alice.id);
    assert!(!has_code(&submit(&mut copy, &page, &[("otp", &otp)]).await?));

    let mut agent = broker.agent();
    let page = broker.sign_in(&mut agent, &[("scope", "openid phone")]).await?;
    assert_page(&submit(&mut agent, &page, &[("otp", &otp)]).await?, 401, "Access denied");

    // The answer counts only while its provider is enabled and its link exists.
    let mut agent = broker.agent();
    let page = broker.sign_in(&mut agent, &[]).await?;
    broker.configure(json!({ "postBrokerLoginFlowAlias": POST, "enabled": false })).await?;
    assert_page(&submit(&mut agent, &page, &[("otp", &otp)]).await?, 400, "Login timeout");
    broker.configure(json!({ "postBrokerLoginFlowAlias": POST })).await?;
    let link = realm.path(&format!("/users/{}/federated-identity/{ALIAS}", alice.id));
    keyraft.admin(Method::DELETE, &link, None).await?;
    assert_page(&submit(&mut agent, &page, &[("otp", &otp)]).await?, 400, "Login timeout");
    // A link to another account of the provider does not revive it.
    let other = json!({ "identityProvider": ALIAS, "userId": "another", "userName": "another" });
    keyraft.admin(Method::POST, &link, Some(other)).await?;
    assert_page(&submit(&mut agent, &page, &[("otp", &otp)]).await?, 400, "Login timeout");
    Ok(())
}

#[tokio::test]
async fn brokered_login_reaches_a_required_level_only_through_the_post_broker_login_flow() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = realm_for(&keyraft, "C { R loa1, R allow }, C { R loa2, R otp }").await?;
    let broker = Broker::open(&realm, json!({})).await?;
    let alice = alice_with_otp(&broker).await?;
    let bank = Shop::open_with(&realm, "bank", json!({ "attributes": { "minimum.acr.value": "2" } })).await?;
    let essential = json!({ "id_token": { "acr": { "essential": true, "values": ["2"] } } }).to_string();

    for url in [
        bank.authorize(&[("kc_idp_hint", ALIAS)])?,
        broker.shop.authorize(&[("kc_idp_hint", ALIAS), ("claims", &essential)])?,
    ] {
        assert_page(&broker.agent().open(&url).await?, 400, "Authentication requirements not fulfilled");
    }
    let wished = broker.sign_in(&mut broker.agent(), &[("acr_values", "2")]).await?;
    assert_eq!(broker.id_claims(&wished).await?["acr"], "1");

    broker.configure(json!({ "postBrokerLoginFlowAlias": POST })).await?;
    let mut signed_in = broker.agent();
    assert_eq!(broker.id_claims(&broker.sign_in(&mut signed_in, &[]).await?).await?["acr"], "1");
    // A new browser steps up in the post broker login flow, and a signed-in one in the browser flow.
    for (mut agent, hint) in [(broker.agent(), ALIAS), (signed_in, "")] {
        let page =
            agent.open(&broker.shop.authorize(&[("kc_idp_hint", hint), ("claims", &essential)])?).await?;
        let back = submit(&mut agent, &page, &[("otp", &code_now(&alice.otp_secret))]).await?;
        assert_eq!(broker.id_claims(&back).await?["acr"], "2");
    }
    Ok(())
}

#[crate::ci_test]
async fn brokered_login_runs_required_actions_and_consent() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("actions", json!({ "eventsEnabled": true })).await?;
    let broker = Broker::open(&realm, json!({})).await?;
    let alice = realm.person_with("alice", json!({ "requiredActions": ["UPDATE_PASSWORD"] })).await?;
    broker.link(&alice).await?;
    let partner = Shop::open_with(&realm, "partner", json!({ "consentRequired": true })).await?;
    let mut agent = broker.agent();

    let page = agent.open(&partner.authorize(&[("kc_idp_hint", ALIAS)])?).await?;
    let password = "alice prefers short walks";
    let consent =
        submit(&mut agent, &page, &[("password-new", password), ("password-confirm", password)]).await?;
    let mut form = consent.form()?;
    form.fields.retain(|(name, _)| name != "cancel");

    assert!(consent.url.as_str().contains("OAUTH_GRANT"), "{consent:?}");
    assert!(has_code(&agent.send(&form).await?));
    assert_eq!(broker.event("LOGIN").await?["details"]["identity_provider"], ALIAS);
    Ok(())
}
