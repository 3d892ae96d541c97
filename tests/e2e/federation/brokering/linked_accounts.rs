//! Linked accounts on the account pages and in the account REST API.

use anyhow::Result;
use http::Method;
use keyraft_harness::provider::person;
use serde_json::{Value, json};

use super::{ALIAS, Broker};
use crate::{
    keyraft,
    login::flow_engine::{assert_page, submit},
    support::shop::{Reply, reply},
};

async fn call(broker: &Broker<'_>, tokens: &Reply, method: Method, rest: &str) -> Result<Reply> {
    let url = format!("{}/account/linked-accounts{rest}", broker.realm.issuer());
    reply(broker.realm.keyraft().http().request(method, url).bearer_auth(tokens.text("access_token")?)).await
}

async fn aliases(broker: &Broker<'_>, tokens: &Reply, query: &str) -> Result<Value> {
    let list = call(broker, tokens, Method::GET, query).await?.body;
    Ok(list.as_array().into_iter().flatten().map(|one| one["providerAlias"].clone()).collect())
}

#[crate::ci_test]
async fn security_page_links_and_unlinks_an_account() -> Result<()> {
    let keyraft = keyraft().await?;
    if keyraft.skip_unless_own() {
        return Ok(()); // Keycloak's account console is a separate application
    }
    let realm = keyraft.realm("link-page", json!({ "eventsEnabled": true })).await?;
    let broker = Broker::open(&realm, json!({ "displayName": "<b>Partner" })).await?;
    let alice = realm.person("alice").await?;
    let mut agent = broker.browser_of(&alice).await?;

    let page = agent.open(&format!("{}/account/security", realm.issuer())).await?;
    assert!(page.body.contains("Partner") && !page.body.contains("<b>Partner"), "{}", page.body);
    let confirmation = agent.open(&page.link("idp_link")?).await?;
    assert!(!confirmation.body.contains("<b>Partner"), "{}", confirmation.body);
    let page = submit(&mut agent, &confirmation, &[]).await?;
    assert_page(&page, 200, "Your account has been updated.");

    assert_page(&submit(&mut agent, &page, &[("stateChecker", "forged")]).await?, 200, "out of date");
    assert_eq!(broker.subjects_of(&alice.id).await?, json!(["alice-upstream"]));
    assert!(submit(&mut agent, &page, &[]).await?.link("idp_link").is_ok());
    assert_eq!(broker.subjects_of(&alice.id).await?, json!([]));
    let details = broker.event("REMOVE_FEDERATED_IDENTITY").await?["details"].take();
    assert_eq!(
        details,
        json!({ "username": "alice", "identity_provider": ALIAS, "identity_provider_identity": "alice" })
    );
    Ok(())
}

#[tokio::test]
async fn account_api_lists_providers_and_keeps_the_last_way_to_sign_in() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("link-api", json!({})).await?;
    let broker = Broker::open(&realm, json!({ "config": { "guiOrder": "1" } })).await?;
    for (alias, more) in [
        ("second", json!({})),
        ("free", json!({})),
        ("off", json!({ "enabled": false })),
        ("never", json!({ "config": { "showInAccountConsole": "NEVER" } })),
        ("later", json!({ "config": { "showInAccountConsole": "WHEN_LINKED" } })),
    ] {
        broker.add(alias, more).await?;
    }
    let links = [ALIAS, "second", "off"]
        .map(|alias| json!({ "identityProvider": alias, "userId": "alice-upstream", "userName": "alice" }));
    let alice =
        realm.person_with("alice", json!({ "credentials": [], "federatedIdentities": links })).await?;
    let tokens = broker.tokens(&broker.sign_in(&mut broker.agent(), &[]).await?).await?;

    assert_eq!(aliases(&broker, &tokens, "").await?, json!([ALIAS, "free", "second"]));
    assert_eq!(aliases(&broker, &tokens, "?linked=false").await?, json!(["free"]));
    assert_eq!(aliases(&broker, &tokens, "?linked=true&first=1").await?, json!(["second"]));
    assert_eq!(
        call(&broker, &tokens, Method::GET, "?linked=true&search=up*").await?.body,
        json!([{
            "connected": true, "providerAlias": ALIAS, "providerName": ALIAS, "displayName": ALIAS,
            "linkedUsername": "alice", "social": false,
        }])
    );
    assert_eq!(call(&broker, &tokens, Method::GET, "/free").await?.status, 404);
    for alias in ["/unknown", "/free"] {
        assert_eq!(call(&broker, &tokens, Method::DELETE, alias).await?.status, 400, "{alias}");
    }

    let (one, other) = tokio::try_join!(
        call(&broker, &tokens, Method::DELETE, "/upstream"),
        call(&broker, &tokens, Method::DELETE, "/second"),
    )?;
    // Removing `upstream` ends the session that came from it, so the later request may already be unauthorized.
    let statuses = (one.status.min(other.status), one.status.max(other.status));
    assert!(matches!(statuses, (204, 400 | 401)), "{statuses:?}");
    // The link to the disabled provider remains too, and is no way to sign in.
    assert_eq!(broker.subjects_of(&alice.id).await?, json!(["alice-upstream", "alice-upstream"]));
    Ok(())
}

#[crate::ci_test]
async fn managed_member_can_neither_unlink_nor_link() -> Result<()> {
    let keyraft = keyraft().await?;
    let provider = keyraft_harness::provider::Provider::start().await?;
    let link = json!({ "identityProvider": "acme", "userId": "alice-upstream", "userName": "alice" });
    let user = json!({
        "username": "alice", "enabled": true, "email": "alice@example.com", "firstName": "A", "lastName": "B",
        "clientRoles": { "account": ["manage-account"] }, "federatedIdentities": [link],
        "credentials": [{ "type": "password", "value": "alice likes long walks" }],
    });
    let organization = json!({
        "name": "acme", "alias": "acme", "enabled": true, "identityProviders": [{ "alias": "acme" }],
        "members": [{ "username": "alice", "membershipType": "MANAGED" }],
    });
    let settings = json!({
        "organizationsEnabled": true, "users": [user], "organizations": [organization],
        "identityProviders": [provider.representation("acme", &json!({}))],
    });
    let realm = keyraft.realm("link-managed", settings).await?;
    let broker = Broker::open(&realm, json!({})).await?;
    provider.sign_in_as(person("alice"));
    let mut agent = broker.agent().following_to(&keyraft, provider.issuer());
    let back = agent.open(&broker.shop.authorize(&[("kc_idp_hint", "acme")])?).await?;
    let tokens = broker.tokens(&back).await?;

    assert_eq!(aliases(&broker, &tokens, "?linked=false").await?, json!([]));
    let refused = call(&broker, &tokens, Method::DELETE, "/acme").await?;
    assert!(refused.status == 400 && refused.text("errorMessage")?.contains("organization"), "{refused:?}");
    let page = agent.open(&broker.shop.authorize(&[("kc_action", "idp_link:upstream")])?).await?;
    assert_page(&page, 400, "organization");
    Ok(())
}
