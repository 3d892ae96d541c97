//! Linking an account with `kc_action=idp_link`, and through the deprecated endpoint.

use anyhow::Result;
use base64::{Engine as _, engine::general_purpose::URL_SAFE_NO_PAD};
use http::Method;
use keyraft_harness::{Agent, Answer, Person, provider::person};
use serde_json::{Value, json};
use url::Url;

use super::{ALIAS, Broker};
use crate::{
    keyraft,
    login::{
        flow_engine::{assert_page, submit},
        step_up::{climbing, give_code},
    },
    support::shop::{REDIRECT, Shop, parameter},
};

const ACTION: (&str, &str) = ("kc_action", "idp_link:upstream");

impl Broker<'_> {
    /// Returns a browser in which a user has signed in with a password.
    pub(super) async fn browser_of(&self, user: &Person) -> Result<Agent> {
        let mut agent = self.agent();
        self.shop.code(&mut agent, user).await?;
        Ok(agent)
    }

    /// Returns the ids at the providers that a user is linked to.
    pub(super) async fn subjects_of(&self, id: &str) -> Result<Value> {
        let links =
            self.realm.keyraft().read(&self.realm.path(&format!("/users/{id}/federated-identity"))).await?;
        Ok(links.as_array().into_iter().flatten().map(|link| link["userId"].clone()).collect())
    }

    /// Requests the action and confirms it.
    pub(super) async fn confirm_link(&self, agent: &mut Agent) -> Result<Answer> {
        let page = agent.open(&self.shop.authorize(&[ACTION])?).await?;
        assert_page(&page, 200, "kc-link-text");
        submit(agent, &page, &[]).await
    }
}

fn status(back: &Answer) -> Result<String> {
    parameter(&back.url, "kc_action_status")
}

#[crate::ci_test]
async fn idp_link_links_after_confirmation_and_never_takes_over_a_link() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("linking", json!({ "eventsEnabled": true })).await?;
    let broker = Broker::open(&realm, json!({})).await?;
    let alice = realm.person("alice").await?;
    let bob = realm.person("bob").await?;
    let mut agent = broker.browser_of(&alice).await?;

    let page = agent.open(&broker.shop.authorize(&[ACTION])?).await?;
    // The form as it stands includes the cancel button.
    assert_eq!(status(&agent.send(&page.form()?).await?)?, "cancelled");
    assert!(broker.provider.requests("/auth").is_empty());
    broker.provider.script(|script| script.error = Some("access_denied".into()));
    assert_eq!(status(&broker.confirm_link(&mut agent).await?)?, "cancelled");
    broker.provider.script(|script| script.error = Some("server_error".into()));
    assert_eq!(broker.confirm_link(&mut agent).await?.status, 400);
    assert_eq!(broker.subjects_of(&alice.id).await?, json!([]));

    broker.provider.sign_in_as(person("alice"));
    for _ in 0..2 {
        let back = broker.confirm_link(&mut agent).await?;
        assert_eq!(status(&back)?, "success");
        assert_eq!(broker.id_claims(&back).await?["sub"], alice.id);
    }
    let event = broker.event("FEDERATED_IDENTITY_LINK").await?;
    assert_eq!((&event["userId"], &event["details"]["identity_provider"]), (&json!(alice.id), &json!(ALIAS)));
    assert_eq!(broker.id_claims(&broker.sign_in(&mut broker.agent(), &[]).await?).await?["sub"], alice.id);

    let taken = broker.confirm_link(&mut broker.browser_of(&bob).await?).await?;
    assert_page(&taken, 400, "already linked to another user");
    broker.provider.sign_in_as(person("carol"));
    assert_page(&broker.confirm_link(&mut agent).await?, 400, "already linked to another upstream account");
    assert_eq!(broker.subjects_of(&alice.id).await?, json!(["alice-upstream"]));
    assert_eq!(broker.subjects_of(&bob.id).await?, json!([]));
    Ok(())
}

#[crate::ci_test]
async fn idp_link_needs_a_provider_a_role_and_a_recent_login() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("link-checks", json!({ "eventsEnabled": true })).await?;
    let broker = Broker::open(&realm, json!({ "linkOnly": true })).await?;
    broker.add("off", json!({ "enabled": false })).await?;
    let narrow = Shop::open_with(&realm, "narrow", json!({ "fullScopeAllowed": false })).await?;
    let alice = realm.person("alice").await?;
    let mut agent = broker.browser_of(&alice).await?;

    for action in ["idp_link", "idp_link:unknown", "idp_link:off"] {
        let back = agent.open(&broker.shop.authorize(&[("kc_action", action)])?).await?;
        assert_eq!(status(&back)?, "error", "{action}");
    }
    assert_eq!(status(&agent.open(&narrow.authorize(&[ACTION])?).await?)?, "error");
    broker.event_where("FEDERATED_IDENTITY_LINK_ERROR", |event| event["error"] == "not_allowed").await?;

    // An impersonated session has presented no credential.
    let path = realm.path(&format!("/users/{}/impersonation", alice.id));
    let answer = keyraft.admin(Method::POST, &path, None).await?;
    let mut impersonator = broker.agent();
    let url = Url::parse(&realm.issuer())?;
    for line in answer.headers().get_all(http::header::SET_COOKIE) {
        let (name, rest) = line.to_str()?.split_once('=').unwrap_or_default();
        impersonator.plant(
            url.host_str().unwrap_or_default(),
            name,
            rest.split(';').next().unwrap_or_default(),
        );
    }
    assert!(parameter(&impersonator.open(&broker.shop.authorize(&[])?).await?.url, "code").is_ok());
    assert!(impersonator.open(&broker.shop.authorize(&[ACTION])?).await?.form()?.has("password"));

    assert_eq!(status(&broker.confirm_link(&mut agent).await?)?, "success");
    Ok(())
}

#[crate::ci_test]
async fn password_alone_links_no_account_that_would_bypass_a_second_factor() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = climbing(&keyraft, 600).await?;
    let broker = Broker::open(&realm, json!({})).await?;
    let alice = realm.person_with_otp("alice").await?;
    let flows = keyraft.read(&realm.path("/authentication/flows")).await?;
    let plain = flows.as_array().into_iter().flatten().find(|flow| flow["alias"] == "plain").cloned();
    let overrides =
        json!({ "authenticationFlowBindingOverrides": { "browser": plain.unwrap_or_default()["id"] } });
    let weak = Shop::open_with(&realm, "weak", overrides).await?;

    assert_eq!(broker.agent().sign_in_to(&weak.authorize(&[ACTION])?, &alice).await?.status, 403);

    let mut agent = broker.browser_of(&alice).await?;
    let page = agent.open(&broker.shop.authorize(&[ACTION])?).await?;
    assert!(page.form()?.has("otp"), "{}", page.body);
    let page = give_code(&mut agent, &page, &alice).await?;
    assert_eq!(status(&submit(&mut agent, &page, &[]).await?)?, "success");
    Ok(())
}

#[tokio::test]
async fn deprecated_link_endpoint_checks_the_hash_and_runs_the_action() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("old-link", json!({})).await?;
    let broker = Broker::open(&realm, json!({})).await?;
    let alice = realm.person("alice").await?;
    let mut agent = broker.agent();
    let sid = parameter(&agent.sign_in(&broker.shop.authorize(&[])?, &alice).await?, "session_state")?;
    let url = |alias: &str, sid: &str, redirect: &str| -> Result<String> {
        let hash =
            aws_lc_rs::digest::digest(&aws_lc_rs::digest::SHA256, format!("n{sid}shop{alias}").as_bytes());
        let hash = URL_SAFE_NO_PAD.encode(hash);
        let query = [("client_id", "shop"), ("redirect_uri", redirect), ("nonce", "n"), ("hash", &hash)];
        Ok(Url::parse_with_params(&format!("{}/broker/{alias}/link", realm.issuer()), query)?.into())
    };

    assert_eq!(agent.open(&url(ALIAS, "another", REDIRECT)?).await?.status, 400);
    assert_eq!(agent.open(&url(ALIAS, &sid, "http://127.0.0.1:9/other")?).await?.status, 400);
    let back = broker.agent().open(&url(ALIAS, &sid, REDIRECT)?).await?;
    assert_eq!(parameter(&back.url, "link_error")?, "not_logged_in");
    let back = agent.open(&url("unknown", &sid, REDIRECT)?).await?;
    assert_eq!(parameter(&back.url, "link_error")?, "unknown_identity_provider");

    let page = agent.open(&url(ALIAS, &sid, REDIRECT)?).await?;
    let back = submit(&mut agent, &page, &[]).await?;
    assert_eq!(status(&back)?, "success");
    assert!(back.url.as_str().starts_with(REDIRECT) && parameter(&back.url, "code").is_err(), "{}", back.url);
    assert_eq!(broker.subjects_of(&alice.id).await?, json!(["alice-upstream"]));
    Ok(())
}
