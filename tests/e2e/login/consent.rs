//! The consent page.

use std::time::Duration;

use anyhow::Result;
use http::Method;
use keyraft_harness::{Agent, Realm};
use serde_json::json;

use crate::{
    keyraft,
    login::page::try_password,
    support::shop::{Shop, parameter},
};

/// A client that needs consent, with these client scopes and no others.
async fn asking<'a>(
    realm: &'a Realm<'a>,
    name: &str,
    scopes: &[&str],
    attributes: serde_json::Value,
) -> Result<Shop<'a>> {
    let more = json!({
        "consentRequired": true, "defaultClientScopes": scopes, "optionalClientScopes": [],
        "attributes": attributes,
    });
    Shop::open_with(realm, name, more).await
}

#[crate::ci_test]
async fn consent_page_is_skipped_when_it_would_be_empty() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("quiet", json!({})).await?;
    let quiet = asking(&realm, "quiet", &["basic", "acr"], json!({})).await?;
    let loud = asking(&realm, "loud", &["basic", "profile"], json!({})).await?;
    let alice = realm.person("alice").await?;
    let mut agent = Agent::new(&keyraft);

    let tokens = quiet.redeem(&quiet.code(&mut agent, &alice).await?).await?;
    let silent = agent.open(&quiet.authorize(&[("prompt", "none")])?).await?;
    let asked = agent.open(&loud.authorize(&[("prompt", "none")])?).await?;

    assert_eq!(quiet.refresh(tokens.text("refresh_token")?).await?.status, 200);
    assert!(parameter(&silent.url, "code").is_ok(), "{}", silent.url);
    assert_eq!(parameter(&asked.url, "error")?, "interaction_required");
    Ok(())
}

#[crate::ci_test]
async fn consent_is_required_for_a_client_shown_on_the_consent_screen() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("itself", json!({})).await?;
    let shown = json!({ "display.on.consent.screen": "true", "consent.screen.text": "Water your plants" });
    let shop = asking(&realm, "shop", &["basic"], shown).await?;
    let alice = realm.person("alice").await?;
    let mut agent = Agent::new(&keyraft);

    let page = agent.open(&shop.authorize(&[])?).await?;
    let page = crate::login::page::try_password(&mut agent, &page, "alice", &alice.password).await?;
    assert!(page.body.contains("Water your plants"), "{} {}", page.status, page.body);
    let mut form = page.form()?;
    form.fields.retain(|(name, _)| name != "cancel");
    let back = agent.send(&form).await?;

    let tokens = shop.redeem(&parameter(&back.url, "code")?).await?;
    let given = keyraft.read(&realm.path(&format!("/users/{}/consents", alice.id))).await?;
    assert_eq!(given[0]["grantedClientScopes"], json!(["shop"]), "{given}");
    assert!(parameter(&agent.open(&shop.authorize(&[])?).await?.url, "code").is_ok(), "asked again");
    // Consent can be revoked.
    let path = realm.path(&format!("/users/{}/consents/shop", alice.id));
    keyraft.admin(Method::DELETE, &path, None).await?;
    assert_eq!(shop.refresh(tokens.text("refresh_token")?).await?.status, 400);
    Ok(())
}

#[crate::ci_test]
async fn consent_page_has_the_lifespan_of_an_action_page() -> Result<()> {
    let keyraft = crate::in_process(&[]).await?;
    if keyraft.skip_unless_own() {
        return Ok(()); // Keycloak renews the page on each view, regardless of cookies
    }
    let realm = keyraft.realm("late", json!({ "accessCodeLifespanUserAction": 30 })).await?;
    let shop = asking(&realm, "shop", &["basic", "profile"], json!({})).await?;
    let alice = realm.person("alice").await?;
    let mut agent = Agent::new(&keyraft);
    let page = agent.open(&shop.authorize(&[])?).await?;
    let shown = try_password(&mut agent, &page, "alice", &alice.password).await?;
    let mut form = shown.form()?;
    form.fields.push(("accept".into(), "yes".into()));

    // A view of the page does not renew it.
    for is_shown in [true, false] {
        keyraft.advance(Duration::from_secs(16)).await?;
        assert_eq!(agent.clone().open(shown.url.as_str()).await?.form()?.has("code"), is_shown);
    }
    let late = agent.send(&form).await?;

    assert!(late.form()?.has("password"), "{}", late.body);
    assert_eq!(keyraft.read(&realm.path(&format!("/users/{}/consents", alice.id))).await?, json!([]));
    Ok(())
}

#[tokio::test]
async fn a_client_inherits_no_consent_with_the_id_of_a_deleted_one() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("heir", json!({})).await?;
    let shop = asking(&realm, "shop", &["profile"], json!({})).await?;
    let alice = realm.person("alice").await?;
    let mut agent = Agent::new(&keyraft);
    let page = agent.open(&shop.authorize(&[])?).await?;
    let mut form = try_password(&mut agent, &page, "alice", &alice.password).await?.form()?;
    form.fields.retain(|(name, _)| name != "cancel");
    agent.send(&form).await?;
    let silent = shop.authorize(&[("prompt", "none")])?;
    parameter(&agent.open(&silent).await?.url, "code")?;

    keyraft.admin(Method::DELETE, &realm.path(&format!("/clients/{}", shop.uuid)), None).await?;
    let heir = json!({ "id": shop.uuid, "consentRequired": true, "defaultClientScopes": ["profile"] });
    assert_eq!(Shop::open_with(&realm, "shop", heir).await?.uuid, shop.uuid);

    assert_eq!(keyraft.read(&realm.path(&format!("/users/{}/consents", alice.id))).await?, json!([]));
    assert_eq!(parameter(&agent.open(&silent).await?.url, "error")?, "interaction_required");
    Ok(())
}

#[crate::ci_test]
async fn consent_page_shows_the_shared_data() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("shown", json!({})).await?;
    let shop = asking(&realm, "shop", &["profile", "email", "offline_access"], json!({})).await?;
    let names = json!({ "firstName": "Alice", "lastName": "Berg", "email": "berg@example.com" });
    let alice = realm.person_with("alice", names).await?;
    let mut agent = Agent::new(&keyraft);

    let page = agent.open(&shop.authorize(&[])?).await?;
    let page = try_password(&mut agent, &page, "alice", &alice.password).await?;

    for shown in ["Alice Berg · alice", "berg@example.com", "while you are away"] {
        assert!(page.body.contains(shown), "{shown}: {}", page.body);
    }
    Ok(())
}
