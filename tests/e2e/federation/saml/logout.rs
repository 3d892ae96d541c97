//! Single logout across SAML and OpenID Connect, through the browser.

mod back_channel;
mod bindings;
mod guards;

use anyhow::Result;
use keyraft_harness::{
    Agent, Answer, Person, Realm, eventually, not_yet,
    saml::{Message, ServiceProvider, post_form},
};
use serde_json::{Value, json};
use url::Url;

use crate::{
    keyraft,
    support::shop::{REDIRECT, Shop},
};

/// Creates a service provider with front-channel logout.
pub(super) async fn provider(realm: &Realm<'_>, name: &str) -> Result<ServiceProvider> {
    ServiceProvider::create(realm, name, json!({}), json!({})).await
}

/// Counts a user's online sessions.
pub(super) async fn sessions(realm: &Realm<'_>, person: &Person) -> Result<usize> {
    let listed = realm.keyraft().read(&realm.path(&format!("/users/{}/sessions", person.id))).await?;
    Ok(listed.as_array().map_or(0, Vec::len))
}

/// Sends a message by a signed redirect.
pub(super) async fn send(agent: &mut Agent, sp: &ServiceProvider, xml: &str) -> Result<Answer> {
    agent.open(&sp.redirect(xml, Some("relay"))?).await
}

/// Asserts that a message is the `LogoutRequest` for the session that `login` started.
pub(super) fn assert_names(request: &Message, login: &Message) {
    assert!(request.text("NameID").is_some() && request.text("SessionIndex").is_some(), "{request:?}");
    assert_eq!(request.text("NameID"), login.text("NameID"));
    assert_eq!(request.attribute("NameID", "Format"), login.attribute("NameID", "Format"));
    assert_eq!(request.text("SessionIndex"), login.attribute("AuthnStatement", "SessionIndex"));
}

/// Waits for the newest stored event of a type.
pub(super) async fn event(realm: &Realm<'_>, kind: &str) -> Result<Value> {
    eventually(async || {
        let mut events = realm.keyraft().read(&realm.path(&format!("/events?type={kind}"))).await?;
        events.get_mut(0).map(Value::take).ok_or_else(|| not_yet(format!("no {kind} event")))
    })
    .await
}

/// Returns the logout URL of an OpenID Connect client that wants the browser back.
pub(super) fn oidc_logout(realm: &Realm<'_>, id_token: &str) -> Result<String> {
    let parameters = [("id_token_hint", id_token), ("post_logout_redirect_uri", REDIRECT), ("state", "bye")];
    Ok(Url::parse_with_params(&realm.endpoint("logout"), parameters)?.into())
}

#[crate::ci_test]
async fn saml_logout_ends_the_session_then_visits_each_client_and_answers_last() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("saml-logout", json!({ "eventsEnabled": true })).await?;
    let alice = realm.person("alice").await?;
    let first = provider(&realm, "first").await?;
    let attributes = json!({ "saml.force.post.binding": "false", "saml_name_id_format": "transient" });
    let by_redirect = ServiceProvider::create(&realm, "redirect", attributes, json!({})).await?;
    let by_post = provider(&realm, "post").await?;
    let framed = json!({ "frontchannelLogout": true, "attributes": { "frontchannel.logout.url": REDIRECT } });
    let shop = Shop::open_with(&realm, "shop", framed).await?;
    let mut agent = Agent::new(&keyraft);
    let tokens = shop.redeem(&shop.code(&mut agent, &alice).await?).await?;
    let login = first.sign_in(&mut agent, &alice).await?;
    let asks = format!(r#"AssertionConsumerServiceURL="{}""#, by_redirect.consumer_url);
    let mut others = vec![
        (
            &by_redirect,
            by_redirect.sign_in_with(&mut agent, &by_redirect.authn_request(&asks, ""), &alice).await?,
        ),
        (&by_post, by_post.sign_in(&mut agent, &alice).await?),
    ];

    let request = first.logout_request(&login);
    let frames = send(&mut agent, &first, &request).await?;

    assert_eq!(sessions(&realm, &alice).await?, 0);
    assert_eq!(shop.refresh(tokens.text("refresh_token")?).await?.refusal(), (400, "invalid_grant"));
    assert!(frames.body.contains(&format!("<iframe src=\"{REDIRECT}?sid=")), "{frames:?}");
    assert!(agent.cookies().iter().all(|(name, _)| !name.contains("identity")));
    // The rest needs none of the session's cookies.
    let mut agent = Agent::new(&keyraft);
    let next = frames.link("login-actions/logout")?;
    let mut message = Message::of(&agent.open(&next).await?)?;
    assert_eq!(agent.open(&next).await?.status, 400);
    while let Some(at) = others.iter().position(|(sp, _)| sp.logout_url == message.target) {
        let (sp, login) = others.remove(at);
        assert_names(&message, &login);
        assert_eq!((message.is_redirect, &message.relay_state), (sp.id == by_redirect.id, &None));
        assert_eq!(send(&mut agent, &first, &first.logout_response(&message)).await?.status, 400);
        if !others.is_empty() {
            // A client that answers without the browser must not get the next client's request.
            assert_eq!(send(&mut Agent::new(&keyraft), sp, &sp.logout_response(&message)).await?.status, 400);
        }
        let answer = send(&mut agent, sp, &sp.logout_response(&message)).await?;
        assert_eq!(send(&mut agent, sp, &sp.logout_response(&message)).await?.status, 400);
        message = Message::of(&answer)?;
    }
    assert!(others.is_empty(), "{message:?}");
    assert_eq!((message.name(), message.status()), ("LogoutResponse".into(), vec!["Success".into()]));
    assert_eq!((&message.target, message.relay_state.as_deref()), (&first.logout_url, Some("relay")));
    assert_eq!(message.attribute("LogoutResponse", "InResponseTo"), Some(Message::from_xml(request).id()));
    assert_eq!(message.signed(), ["LogoutResponse"]);
    let event = event(&realm, "LOGOUT").await?;
    assert_eq!((&event["clientId"], &event["userId"]), (&json!(first.entity_id), &json!(alice.id)));
    Ok(())
}

#[tokio::test]
async fn oidc_logout_visits_saml_clients_only_in_the_sessions_own_browser() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("saml-logout-oidc", json!({})).await?;
    let alice = realm.person("alice").await?;
    let sp = provider(&realm, "wiki").await?;
    let shop = Shop::open(&realm, "shop").await?;

    for is_own in [true, false] {
        let mut agent = Agent::new(&keyraft);
        let login = sp.sign_in(&mut agent, &alice).await?;
        let tokens = shop.redeem(&shop.code(&mut agent, &alice).await?).await?;
        if !is_own {
            agent = Agent::new(&keyraft);
        }
        let mut answer = agent.open(&oidc_logout(&realm, tokens.text("id_token")?)?).await?;
        assert_eq!(sessions(&realm, &alice).await?, 0);
        if is_own {
            let request = Message::of(&answer)?;
            assert_names(&request, &login);
            let response = sp.keys.sign(&sp.logout_response(&request))?;
            answer = agent.send(&post_form(&sp.endpoint, &response, None)?).await?;
        }
        assert_eq!(answer.url.as_str(), format!("{REDIRECT}?state=bye"));
    }
    Ok(())
}

#[crate::ci_test]
async fn saml_logout_is_partial_if_a_client_fails_or_cannot_be_visited() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("saml-logout-partial", json!({ "eventsEnabled": true })).await?;
    let alice = realm.person("alice").await?;
    let first = provider(&realm, "first").await?;
    let second = provider(&realm, "second").await?;

    for is_own in [true, false] {
        let mut agent = Agent::new(&keyraft);
        let login = first.sign_in(&mut agent, &alice).await?;
        second.sign_in(&mut agent, &alice).await?;
        if !is_own {
            agent = Agent::new(&keyraft);
        }
        let mut message = Message::of(&send(&mut agent, &first, &first.logout_request(&login)).await?)?;
        if is_own {
            let failure = second.logout_response(&message).replace("status:Success", "status:Responder");
            message = Message::of(&send(&mut agent, &second, &failure).await?)?;
        }
        assert_eq!(message.target, first.logout_url);
        assert_eq!(message.status(), ["Success", "PartialLogout"]);
        assert_eq!(sessions(&realm, &alice).await?, 0);
    }
    assert_eq!(event(&realm, "LOGOUT_ERROR").await?["error"], "logout_failed");
    Ok(())
}
