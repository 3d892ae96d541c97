//! Logout at the identity provider, and back-channel logout from it.

use anyhow::Result;
use http::Method;
use keyraft_harness::{
    Agent, App, eventually,
    provider::{CLIENT_ID, overridden, person},
    ready_if,
};
use serde_json::{Value, json};
use url::Url;

use super::{ALIAS, Broker};
use crate::{
    keyraft,
    login::flow_engine::submit,
    support::shop::{REDIRECT, Reply, claims, parameter, reply},
};

const EVENT: &str = "http://schemas.openid.net/event/backchannel-logout";

impl Broker<'_> {
    /// Sets the provider's `logoutUrl` and further keys of its configuration.
    async fn with_logout(&self, more: &Value) -> Result<()> {
        let config = json!({ "logoutUrl": format!("{}/logout", self.provider.issuer()) });
        self.configure(json!({ "config": overridden(config, more) })).await
    }

    /// Signs `alice` in through the provider, where her session has the id `sid`.
    async fn session(&self, sid: &str, more: &[(&str, &str)]) -> Result<(Agent, Reply)> {
        self.provider.sign_in_as(overridden(person("alice"), &json!({ "sid": sid })));
        let mut agent = self.agent();
        let tokens = self.tokens(&self.sign_in(&mut agent, more).await?).await?;
        Ok((agent, tokens))
    }

    fn logout_url(&self, tokens: &Reply, more: &[(&str, &str)]) -> Result<String> {
        let usual = [
            ("id_token_hint", tokens.text("id_token")?),
            ("post_logout_redirect_uri", REDIRECT),
            ("state", "bye"),
        ];
        Ok(Url::parse_with_params(&self.realm.endpoint("logout"), [&usual[..], more].concat())?.into())
    }

    async fn is_signed_in(&self, tokens: &Reply) -> Result<bool> {
        Ok(self.shop.refresh(tokens.text("refresh_token")?).await?.status == 200)
    }

    fn logout_token(&self, more: &Value) -> Result<String> {
        self.provider.sign(&overridden(json!({ "events": { EVENT: {} } }), more))
    }

    async fn post_logout_token(&self, token: &str) -> Result<Reply> {
        let request = self.realm.keyraft().http().post(self.realm.endpoint("logout/backchannel-logout"));
        reply(request.form(&[("logout_token", token)])).await
    }
}

#[tokio::test]
async fn browser_logout_visits_the_provider_after_ending_the_session() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("logout-up", json!({})).await?;
    let broker = Broker::open(&realm, json!({})).await?;
    broker.linked_person("alice").await?;
    broker.with_logout(&json!({})).await?;

    let (mut agent, tokens) = broker.session("one", &[]).await?;
    let back = agent.open(&broker.logout_url(&tokens, &[])?).await?;
    assert_eq!(back.url.as_str(), format!("{REDIRECT}?state=bye"));
    let sent = broker.provider.last("/logout")?;
    assert_eq!(claims(sent.get("id_token_hint").unwrap_or_default())?["sid"], "one");
    let response = format!("{}/broker/{ALIAS}/endpoint/logout_response", realm.issuer());
    assert_eq!((sent.get("post_logout_redirect_uri"), sent.get("client_id")), (Some(&*response), None));
    for query in ["", "?state=forged"] {
        assert_eq!(agent.open(&format!("{response}{query}")).await?.status, 400);
    }

    broker.with_logout(&json!({ "sendIdTokenOnLogout": "false", "sendClientIdOnLogout": "true" })).await?;
    let (mut agent, tokens) = broker.session("two", &[]).await?;
    broker.provider.script(|script| script.failure = Some(503));
    assert_eq!(agent.open(&broker.logout_url(&tokens, &[])?).await?.status, 503);
    assert!(!broker.is_signed_in(&tokens).await?);
    let sent = broker.provider.last("/logout")?;
    assert_eq!((sent.get("id_token_hint"), sent.get("client_id")), (None, Some(CLIENT_ID)));

    let (mut agent, tokens) = broker.session("three", &[]).await?;
    let page = agent.open(&format!("{}?initiating_idp={ALIAS}", realm.endpoint("logout"))).await?;
    assert_eq!(submit(&mut agent, &page, &[]).await?.status, 200);
    assert!(!broker.is_signed_in(&tokens).await?);
    assert_eq!(broker.provider.requests("/logout").len(), 2);

    realm.change(json!({ "attributes": { "keyraft.keycloak-release": "26.8" } })).await?;
    let (mut agent, tokens) = broker.session("four", &[]).await?;
    agent.open(&broker.logout_url(&tokens, &[("initiating_idp", ALIAS)])?).await?;
    assert_eq!(broker.provider.requests("/logout").len(), 3, "Keycloak 26.8 ignores the parameter");
    Ok(())
}

#[crate::ci_test]
async fn every_logout_calls_a_provider_with_a_back_channel() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("logout-back", json!({})).await?;
    let broker = Broker::open(&realm, json!({})).await?;
    let alice = broker.linked_person("alice").await?;
    broker.with_logout(&json!({ "backchannelSupported": "true" })).await?;

    let (mut agent, tokens) = broker.session("browser", &[]).await?;
    assert_eq!(parameter(&agent.open(&broker.logout_url(&tokens, &[])?).await?.url, "state")?, "bye");
    let (_, tokens) = broker.session("client", &[]).await?;
    broker.provider.script(|script| script.failure = Some(500));
    assert_eq!(
        broker.shop.post("logout", &[("refresh_token", tokens.text("refresh_token")?)]).await?.status,
        204
    );
    let (_, tokens) = broker.session("session", &[]).await?;
    keyraft
        .admin(Method::DELETE, &realm.path(&format!("/sessions/{}", tokens.text("session_state")?)), None)
        .await?;
    broker.session("user", &[]).await?;
    broker.shop.sign_in(&alice).await?;
    keyraft.admin(Method::POST, &realm.path(&format!("/users/{}/logout", alice.id)), None).await?;

    let mut ended = Vec::new();
    for sent in broker.provider.requests("/logout") {
        assert_eq!(sent.get("post_logout_redirect_uri"), None);
        ended.push(claims(sent.get("id_token_hint").unwrap_or_default())?["sid"].take());
    }
    assert_eq!(ended, ["browser", "client", "session", "user"]);
    Ok(())
}

#[crate::ci_test]
async fn logout_token_ends_only_the_named_sessions_of_its_provider_once() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("logout-in", json!({ "eventsEnabled": true })).await?;
    let broker = Broker::open(&realm, json!({})).await?;
    let alice = broker.linked_person("alice").await?;
    broker.with_logout(&json!({ "backchannelSupported": "true" })).await?;
    let app = App::start(&realm, "app", json!({})).await?;
    app.enable_back_channel_logout(&realm).await?;
    let local = broker.shop.sign_in(&alice).await?;
    let (mut agent, one) = broker.session("one", &[]).await?;
    let callback = format!("{}/callback", app.url);
    let joined =
        agent.open(&broker.shop.authorize(&[("client_id", "app"), ("redirect_uri", &callback)])?).await?;
    parameter(&joined.url, "code")?;
    let (_, two) = broker.session("two", &[]).await?;
    let (_, offline) = broker.session("three", &[("scope", "openid offline_access")]).await?;

    let valid = broker.logout_token(&json!({ "sid": "one" }))?;
    let unsigned = format!("{}.AAAA", valid.rsplit_once('.').unwrap_or_default().0);
    let mut invalid = vec!["junk".to_owned(), unsigned, broker.logout_token(&json!({}))?];
    for wrong in [
        json!({ "iss": "other" }),
        json!({ "aud": "other" }),
        json!({ "nonce": "n" }),
        json!({ "events": {} }),
    ] {
        invalid.push(broker.logout_token(&overridden(wrong, &json!({ "sid": "one" })))?);
    }
    for token in invalid {
        assert_eq!(broker.post_logout_token(&token).await?.refusal(), (400, "invalid_request"), "{token}");
    }
    // Another provider of the realm names the same ids.
    let stranger = keyraft_harness::provider::Provider::start().await?;
    realm.create("/identity-provider/instances", stranger.representation("stranger", &json!({}))).await?;
    let foreign =
        stranger.sign(&json!({ "events": { EVENT: {} }, "sid": "one", "sub": "alice-upstream" }))?;
    assert_eq!(broker.post_logout_token(&foreign).await?.status, 200);
    assert!(broker.is_signed_in(&one).await?);

    assert_eq!(broker.post_logout_token(&valid).await?.status, 200);
    assert_eq!(broker.post_logout_token(&valid).await?.status, 400);
    assert!(!broker.is_signed_in(&one).await? && broker.is_signed_in(&two).await?);
    assert_eq!(broker.event("LOGOUT").await?["sessionId"], one.text("session_state")?);
    eventually(async || ready_if!(!app.told().is_empty(), "no logout token arrived")).await?;

    broker.post_logout_token(&broker.logout_token(&json!({ "sub": "alice-upstream" }))?).await?;
    assert!(!broker.is_signed_in(&two).await? && broker.is_signed_in(&offline).await?);
    let revoking = json!({ "sub": "alice-upstream", "events": { EVENT: {}, "revoke_offline_access": true } });
    broker.post_logout_token(&broker.logout_token(&revoking)?).await?;
    assert!(!broker.is_signed_in(&offline).await?);
    assert!(broker.provider.requests("/logout").is_empty());

    let (_, last) = broker.session("four", &[]).await?;
    keyraft
        .admin(Method::DELETE, &realm.path(&format!("/identity-provider/instances/{ALIAS}")), None)
        .await?;
    assert!(!broker.is_signed_in(&last).await? && broker.is_signed_in(&local).await?);
    Ok(())
}
