//! Single logout with upstream identity providers.

use anyhow::Result;
use http::Method;
use keyraft_harness::{
    Agent, Answer, Person, Realm,
    saml::{IdentityProvider, Listener, Message, SUCCESS, post_form, redirect_url, status, time},
};
use serde_json::{Value, json};

use super::logout::{assert_names, event, oidc_logout, provider, send, sessions};
use crate::{
    federation::brokering::Broker,
    keyraft,
    support::shop::{REDIRECT, Shop, parameter},
};

/// A realm whose user `alice` is linked to the name `anna` at the SAML provider `corp`.
struct Setup<'a> {
    realm: &'a Realm<'a>,
    shop: Shop<'a>,
    idp: IdentityProvider,
    alice: Person,
}

impl<'a> Setup<'a> {
    async fn open(realm: &'a Realm<'a>, config: Value) -> Result<Self> {
        let idp = IdentityProvider::create(realm, "corp", config, json!({})).await?;
        let alice = realm.person("alice").await?;
        let link = json!({ "identityProvider": "corp", "userId": "anna", "userName": "anna" });
        let path = realm.path(&format!("/users/{}/federated-identity/corp", alice.id));
        realm.keyraft().admin(Method::POST, &path, Some(link)).await?;
        Ok(Self { realm, shop: Shop::open(realm, "shop").await?, idp, alice })
    }

    /// Signs in through the provider in a new browser, and returns it with its ID token.
    async fn sign_in(&self) -> Result<(Agent, String)> {
        let mut agent = Agent::new(self.realm.keyraft());
        let request = Message::of(&agent.open(&self.shop.authorize(&[("kc_idp_hint", "corp")])?).await?)?;
        let back = self.idp.answer(&mut agent, &request, "anna", &[]).await?;
        let tokens = self.shop.redeem(&parameter(&back.url, "code")?).await?;
        Ok((agent, tokens.text("id_token")?.to_owned()))
    }

    fn request(&self, attributes: &str, name: &str, index: Option<&str>) -> String {
        let index = index.map_or_default(|index| format!("<samlp:SessionIndex>{index}</samlp:SessionIndex>"));
        self.idp.message("LogoutRequest", attributes, &format!("<saml:NameID>{name}</saml:NameID>{index}"))
    }

    fn response(&self, id: &str) -> String {
        self.idp.message("LogoutResponse", &format!(r#"InResponseTo="{id}""#), &status(SUCCESS))
    }

    async fn send(&self, agent: &mut Agent, xml: &str) -> Result<Answer> {
        agent.open(&redirect_url(&self.idp.endpoint, xml, Some("relay"), Some(&self.idp.keys))?).await
    }
}

fn assert_upstream_names(request: &Message) {
    assert_eq!(request.text("NameID").as_deref(), Some("anna"), "{request:?}");
    assert_eq!(request.text("SessionIndex").as_deref(), Some("session-anna"));
}

#[tokio::test]
async fn browser_logout_visits_the_saml_provider_before_the_initiator() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("saml-logout-up", json!({})).await?;
    let setup = Setup::open(&realm, json!({ "wantAuthnRequestsSigned": "true" })).await?;
    let sp = provider(&realm, "wiki").await?;

    let (mut agent, id_token) = setup.sign_in().await?;
    let request = Message::of(&agent.open(&oidc_logout(&realm, &id_token)?).await?)?;
    assert_eq!(sessions(&realm, &setup.alice).await?, 0);
    assert_upstream_names(&request);
    assert_eq!((request.target.as_str(), request.is_redirect), ("https://corp.example/logout", false));
    assert_eq!(request.signed(), ["LogoutRequest"]);
    let response = setup.response(&request.id());
    assert_eq!(agent.send(&post_form(&setup.idp.endpoint, &response, None)?).await?.status, 400);
    assert_eq!(setup.send(&mut agent, &setup.response("_other")).await?.status, 400);
    assert_eq!(send(&mut agent, &sp, &sp.logout_response(&request)).await?.status, 400);
    assert_eq!(setup.send(&mut agent, &response).await?.url.as_str(), format!("{REDIRECT}?state=bye"));
    assert_eq!(setup.send(&mut agent, &response).await?.status, 400);

    let (mut agent, _) = setup.sign_in().await?;
    let login = sp.sign_in(&mut agent, &setup.alice).await?;
    let request = Message::of(&send(&mut agent, &sp, &sp.logout_request(&login)).await?)?;
    assert_upstream_names(&request);
    let answer = Message::of(&setup.send(&mut agent, &setup.response(&request.id())).await?)?;
    assert_eq!((answer.status(), &answer.target), (vec!["Success".to_owned()], &sp.logout_url));
    Ok(())
}

#[crate::ci_test]
async fn every_logout_posts_to_a_saml_provider_with_a_back_channel() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("saml-logout-up-back", json!({})).await?;
    let listener = Listener::start(|_| String::new()).await?;
    let config = json!({ "backchannelSupported": "true", "singleLogoutServiceUrl": listener.url });
    let setup = Setup::open(&realm, config).await?;

    let (mut agent, id_token) = setup.sign_in().await?;
    assert_eq!(parameter(&agent.open(&oidc_logout(&realm, &id_token)?).await?.url, "state")?, "bye");
    setup.sign_in().await?;
    keyraft.admin(Method::POST, &realm.path(&format!("/users/{}/logout", setup.alice.id)), None).await?;

    let calls = listener.wait_for(2).await?;
    assert_eq!(calls.len(), 2);
    for call in calls {
        assert_upstream_names(&call.message());
        assert_eq!(call.message().text("Issuer"), Some(realm.issuer()));
    }
    Ok(())
}

#[crate::ci_test]
async fn saml_provider_logout_ends_only_its_named_sessions_once() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("saml-logout-down", json!({ "eventsEnabled": true })).await?;
    let setup = Setup::open(&realm, json!({ "postBindingLogout": "false" })).await?;
    let sp = provider(&realm, "wiki").await?;
    setup.shop.sign_in(&setup.alice).await?;
    let (mut agent, _) = setup.sign_in().await?;
    let login = sp.sign_in(&mut agent, &setup.alice).await?;

    let valid = setup.request("", "anna", Some("session-anna"));
    assert_eq!(agent.open(&redirect_url(&setup.idp.endpoint, &valid, None, None)?).await?.status, 400);
    let expired = setup.request(&format!(r#"NotOnOrAfter="{}""#, time(-120)), "anna", None);
    assert_eq!(setup.send(&mut agent, &expired).await?.status, 400);
    for other in [setup.request("", "bert", None), setup.request("", "anna", Some("other"))] {
        assert_eq!(Message::of(&setup.send(&mut agent, &other).await?)?.status(), ["Success"]);
    }
    assert_eq!(sessions(&realm, &setup.alice).await?, 2);

    let visit = Message::of(&setup.send(&mut agent, &valid).await?)?;
    assert_eq!(sessions(&realm, &setup.alice).await?, 1);
    assert_names(&visit, &login);
    let answer = Message::of(&send(&mut agent, &sp, &sp.logout_response(&visit)).await?)?;
    assert_eq!((answer.name(), answer.status()), ("LogoutResponse".into(), vec!["Success".into()]));
    assert_eq!((answer.is_redirect, answer.relay_state.as_deref()), (true, Some("relay")));
    assert_eq!(answer.attribute("LogoutResponse", "InResponseTo"), Some(Message::from_xml(&valid).id()));
    assert_eq!(event(&realm, "LOGOUT").await?["userId"], setup.alice.id);

    setup.sign_in().await?;
    setup.sign_in().await?;
    assert_eq!(setup.send(&mut agent, &valid).await?.status, 400);
    assert_eq!(sessions(&realm, &setup.alice).await?, 3);
    setup.send(&mut agent, &setup.request("", "anna", None)).await?;
    assert_eq!(sessions(&realm, &setup.alice).await?, 1);
    Ok(())
}

#[crate::ci_test]
async fn saml_logout_returns_from_an_openid_connect_provider() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("saml-logout-up-oidc", json!({})).await?;
    let broker = Broker::open(&realm, json!({})).await?;
    broker
        .configure(json!({ "config": { "logoutUrl": format!("{}/logout", broker.provider.issuer()) } }))
        .await?;
    let alice = broker.linked_person("alice").await?;
    let sp = provider(&realm, "wiki").await?;
    let mut agent = broker.agent();
    broker.sign_in(&mut agent, &[]).await?;
    let login = sp.sign_in(&mut agent, &alice).await?;

    let answer = Message::of(&send(&mut agent, &sp, &sp.logout_request(&login)).await?)?;

    assert_eq!((answer.status(), &answer.target), (vec!["Success".to_owned()], &sp.logout_url));
    assert_eq!(broker.provider.requests("/logout").len(), 1);
    Ok(())
}

#[crate::ci_test]
async fn saml_provider_logout_with_a_shared_index_ends_only_the_named_user() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("saml-logout-shared", json!({})).await?;
    let setup = Setup::open(&realm, json!({})).await?;
    let link = json!({ "identityProvider": "corp", "userId": "bert", "userName": "bert" });
    let bob = realm.person("bob").await?;
    let path = realm.path(&format!("/users/{}/federated-identity/corp", bob.id));
    keyraft.admin(Method::POST, &path, Some(link)).await?;
    let idp = &setup.idp;

    // The sessions of `anna` and `bert` after each request. A long index that only one user has needs no name.
    for (index, steps) in [
        ("1", [("carl", [1, 1]), ("anna", [0, 1]), ("anna", [0, 1]), ("bert", [0, 0])]),
        ("a-long-index", [("carl", [1, 1]), ("anna", [0, 1]), ("other", [0, 0]), ("bert", [0, 0])]),
    ] {
        for name in ["anna", "bert"] {
            let mut agent = Agent::new(&keyraft);
            let request =
                Message::of(&agent.open(&setup.shop.authorize(&[("kc_idp_hint", "corp")])?).await?)?;
            let id = request.id();
            let assertion = idp.assertion(Some(&id), name, &[]).replace(&format!("session-{name}"), index);
            let response = idp.keys.sign(&idp.response(Some(&id), &assertion))?;
            agent.send(&post_form(&idp.endpoint, &response, request.relay_state.as_deref())?).await?;
        }
        for (name, expected) in steps {
            setup.send(&mut Agent::new(&keyraft), &setup.request("", name, Some(index))).await?;
            let left = [sessions(&realm, &setup.alice).await?, sessions(&realm, &bob).await?];
            assert_eq!(left, expected, "{index} {name}");
        }
    }
    Ok(())
}
