//! Sign-in through a SAML identity provider, and the helpers of such a login.

use std::sync::{Arc, Mutex};

use anyhow::{Context as _, Result, ensure};
use http::{HeaderMap, HeaderValue, Method, header};
use keyraft_harness::{
    Agent, Answer, Person, Realm,
    saml::{
        self, IdentityProvider, Keys, Listener, Message, ServiceProvider, complete_login, post_form,
        redirect_url,
    },
};
use serde_json::{Value, json};

use crate::{
    federation::brokering::event_where,
    keyraft,
    login::flow_engine::{assert_page, has_code, submit},
    support::shop::{Shop, claims, parameter},
    tokens::eligibility::{put, with},
};

/// A realm's client `shop` and its SAML provider `corp`.
pub(super) struct Broker<'a> {
    pub(super) realm: &'a Realm<'a>,
    pub(super) shop: Shop<'a>,
    pub(super) idp: IdentityProvider,
}

impl<'a> Broker<'a> {
    pub(super) async fn open(realm: &'a Realm<'a>, config: Value, settings: Value) -> Result<Self> {
        let idp = IdentityProvider::create(realm, "corp", config, settings).await?;
        Ok(Self { realm, shop: Shop::open(realm, "shop").await?, idp })
    }

    /// Changes one key of the provider's configuration.
    pub(super) async fn configure(&self, key: &str, value: &str) -> Result<()> {
        let keyraft = self.realm.keyraft();
        let path = self.realm.path("/identity-provider/instances/corp");
        let mut provider = keyraft.read(&path).await?;
        provider["config"][key] = json!(value);
        keyraft.admin(Method::PUT, &path, Some(provider)).await.map(drop)
    }

    /// Creates a user who is linked to the provider's user of the same name.
    pub(super) async fn linked_person(&self, name: &str) -> Result<Person> {
        let link = json!({ "identityProvider": "corp", "userId": name, "userName": name });
        self.realm.person_with(name, json!({ "federatedIdentities": [link] })).await
    }

    /// Starts a login in a new browser, and returns the request to the provider.
    pub(super) async fn request(&self, more: &[(&str, &str)]) -> Result<(Agent, Message)> {
        let mut agent = Agent::new(self.realm.keyraft());
        let answer = agent.open(&self.shop.authorize(&[&[("kc_idp_hint", "corp")], more].concat())?).await?;
        Ok((agent, Message::of(&answer)?))
    }

    /// Writes the unsigned response to a request.
    pub(super) fn response(&self, request: &Message, name: &str) -> String {
        let id = request.id();
        self.idp.response(Some(&id), &self.idp.assertion(Some(&id), name, &[]))
    }

    /// Posts a response with the `RelayState` of a request.
    pub(super) async fn post(&self, agent: &mut Agent, request: &Message, xml: &str) -> Result<Answer> {
        agent.send(&post_form(&self.idp.endpoint, xml, request.relay_state.as_deref())?).await
    }

    /// The claims of the ID token of a finished login.
    pub(super) async fn id_claims(&self, back: &Answer) -> Result<Value> {
        ensure!(has_code(back), "no code: {} {} {}", back.status, back.url, back.body);
        claims(self.shop.redeem(&parameter(&back.url, "code")?).await?.text("id_token")?)
    }
}

#[crate::ci_test]
async fn saml_request_follows_the_settings_and_its_response_signs_a_linked_user_in() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("saml-broker", json!({ "eventsEnabled": true })).await?;
    let broker = Broker::open(&realm, json!({}), json!({ "storeToken": true })).await?;
    let idp = &broker.idp;
    let alice = broker.linked_person("alice").await?;
    let mapper = json!({
        "name": "read", "protocol": "openid-connect", "protocolMapper": "oidc-hardcoded-role-mapper",
        "config": { "role": "broker.read-token" },
    });
    realm.create(&format!("/clients/{}/protocol-mappers/models", broker.shop.uuid), mapper).await?;

    let (mut agent, plain) = broker.request(&[("login_hint", "ann")]).await?;
    assert!(plain.is_redirect && !plain.parameters.contains_key("Signature"));
    assert_eq!(
        (plain.target.as_str(), plain.text("Issuer")),
        ("https://corp.example/sso", Some(realm.issuer()))
    );
    assert_eq!(plain.attributes("*", "AssertionConsumerServiceURL"), [idp.endpoint.as_str()]);
    assert_eq!(
        [plain.attributes("*", "ForceAuthn"), plain.attributes("*", "AllowCreate")],
        [["false"], ["true"]]
    );
    assert!(
        plain.text("NameID").is_none() && plain.relay_state.as_ref().is_some_and(|state| state.len() <= 80)
    );

    let signed = idp.keys.sign(&broker.response(&plain, "alice"))?;
    let form = post_form(&idp.endpoint, &signed, plain.relay_state.as_deref())?;
    let back = agent.send(&form).await?;
    let tokens = broker.shop.redeem(&parameter(&back.url, "code")?).await?;
    assert_eq!(claims(tokens.text("id_token")?)?["sub"], alice.id);
    let details = event_where(&realm, "LOGIN", |_| true).await?["details"].take();
    assert_eq!(details["identity_provider_broker_session_id"], "corp.session-alice");
    let stored = keyraft.http().get(format!("{}/broker/corp/token", realm.issuer()));
    assert_eq!(
        stored.bearer_auth(tokens.text("access_token")?).send().await?.text().await?,
        form.fields[0].1
    );

    for (key, value) in [
        ("postBindingAuthnRequest", "true"),
        ("wantAuthnRequestsSigned", "true"),
        ("loginHint", "true"),
        ("allowCreate", "false"),
        ("attributeConsumingServiceIndex", "3"),
        ("authnContextClassRefs", r#"["urn:gold"]"#),
        ("authnContextComparisonType", "minimum"),
    ] {
        broker.configure(key, value).await?;
    }
    let (mut agent, full) = broker.request(&[("login_hint", "a<n"), ("prompt", "login")]).await?;
    assert_eq!((full.is_redirect, full.signed()), (false, vec!["AuthnRequest".to_owned()]));
    assert_eq!([full.texts("NameID"), full.texts("AuthnContextClassRef")], [["a<n"], ["urn:gold"]]);
    let named = ["ForceAuthn", "AttributeConsumingServiceIndex", "Comparison", "AllowCreate"];
    assert_eq!(named.map(|name| full.attributes("*", name).concat()), ["true", "3", "minimum", "false"]);
    let response = broker.response(&full, "alice");
    let url = redirect_url(&idp.endpoint, &response, full.relay_state.as_deref(), Some(&idp.keys))?;
    assert_eq!(broker.id_claims(&agent.open(&url).await?).await?["sub"], alice.id);
    Ok(())
}

#[crate::ci_test]
async fn saml_response_without_cookies_is_posted_again_from_the_server() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("saml-repost", json!({})).await?;
    let broker = Broker::open(&realm, json!({}), json!({})).await?;
    broker.linked_person("alice").await?;
    let (mut agent, request) = broker.request(&[]).await?;
    let response = broker.idp.keys.sign(&broker.response(&request, "alice"))?;
    let origin = HeaderMap::from_iter([(header::ORIGIN, HeaderValue::from_static("https://corp.example"))]);
    let mut cross_site = Agent::new(&keyraft).with_headers(origin);

    let form = broker.post(&mut cross_site, &request, &response).await?.form()?;

    assert_eq!((form.action.as_str(), cross_site.cookies()), (broker.idp.endpoint.as_str(), Vec::new()));
    assert_eq!(cross_site.send(&form).await?.status, 400, "a browser without cookies must not loop");
    assert!(has_code(&agent.send(&form).await?));
    Ok(())
}

#[crate::ci_test]
async fn saml_provider_initiates_a_login_to_a_client_once() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("saml-unsolicited", json!({})).await?;
    let broker = Broker::open(&realm, json!({}), json!({})).await?;
    let alice = broker.linked_person("alice").await?;
    let attributes = json!({ "saml_idp_initiated_sso_url_name": "wiki" });
    let wiki = ServiceProvider::create(&realm, "wiki", attributes, json!({})).await?;
    let form = |name: &str, in_assertion: Option<&str>| {
        let idp = IdentityProvider {
            endpoint: format!("{}/clients/{name}", broker.idp.endpoint),
            ..broker.idp.clone()
        };
        let assertion = idp.keys.sign(&idp.assertion(in_assertion, "alice", &[]))?;
        post_form(&idp.endpoint, &idp.response(None, &assertion), None)
    };
    let valid = form("wiki", None)?;

    let login = Message::of(&Agent::new(&keyraft).send(&valid).await?)?;

    assert_eq!((&login.target, login.texts("NameID")), (&wiki.consumer_url, vec!["alice".to_owned()]));
    assert_page(&Agent::new(&keyraft).send(&valid).await?, 400, "Login timeout");
    assert_page(
        &Agent::new(&keyraft).send(&form("wiki", Some("_solicited"))?).await?,
        400,
        "Invalid requester",
    );
    assert_page(&Agent::new(&keyraft).send(&form("unknown", None)?).await?, 400, "Client not found");

    let provider = "/identity-provider/instances/corp";
    let client = format!("/clients/{}", wiki.id);
    let sessions = realm.path(&format!("/users/{}/sessions", alice.id));
    for (path, change) in [
        (provider, json!({ "enabled": false })),
        (provider, json!({ "linkOnly": true })),
        (&client, json!({ "enabled": false })),
    ] {
        let before = keyraft.read(&realm.path(path)).await?;
        put(&realm, path, with(before.clone(), change.clone())).await?;
        assert!(Agent::new(&keyraft).send(&form("wiki", None)?).await?.status >= 400, "{path} {change}");
        assert_eq!(keyraft.read(&sessions).await?.as_array().map(Vec::len), Some(1), "{path} {change}");
        put(&realm, path, before).await?;
    }
    Ok(())
}

#[crate::ci_test]
async fn saml_account_is_linked_to_the_signed_in_user() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("saml-link", json!({})).await?;
    let broker = Broker::open(&realm, json!({}), json!({ "linkOnly": true })).await?;
    let alice = realm.person("alice").await?;
    let mut agent = Agent::new(&keyraft);

    let page = agent.open(&broker.shop.authorize(&[("kc_action", "idp_link:corp")])?).await?;
    let page = complete_login(&mut agent, page, &alice).await?;
    let request = Message::of(&submit(&mut agent, &page, &[]).await?)?;
    assert!(has_code(&broker.idp.answer(&mut agent, &request, "A-1", &[]).await?));

    let links = keyraft.read(&realm.path(&format!("/users/{}/federated-identity", alice.id))).await?;
    assert_eq!(links, json!([{ "identityProvider": "corp", "userId": "A-1", "userName": "a-1" }]));
    Ok(())
}

#[crate::ci_test]
async fn saml_artifact_is_resolved_and_its_answer_must_name_the_request() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("saml-broker-artifact", json!({})).await?;
    let held = Arc::new(Mutex::new((String::new(), true)));
    let keys = Keys::shared(1)?;
    let shared = Arc::clone(&held);
    let service = Listener::start(move |call| {
        let (response, is_named) = shared.lock().expect("no test panics with it").clone();
        let answers =
            format!(r#"InResponseTo="{}""#, if is_named { call.message().id() } else { saml::new_id() });
        let content = [saml::status(saml::SUCCESS), response].concat();
        let outer = saml::message("ArtifactResponse", "https://corp.example", "urn:any", &answers, &content);
        saml::soap_envelope(&keys.sign(&outer).expect("signs"))
    })
    .await?;
    let config = json!({ "artifactBindingResponse": "true", "artifactResolutionServiceUrl": service.url });
    let broker = Broker::open(&realm, config, json!({})).await?;
    broker.linked_person("alice").await?;
    let artifact = format!("AAQA{}", "A".repeat(55));

    for is_named in [true, false] {
        let (mut agent, request) = broker.request(&[]).await?;
        *held.lock().expect("no test panics with it") = (broker.response(&request, "alice"), is_named);
        let state = request.relay_state.context("no RelayState")?;
        let answer =
            agent.open(&format!("{}?SAMLart={artifact}%3D&RelayState={state}", broker.idp.endpoint)).await?;

        assert_eq!(
            (has_code(&answer), answer.status),
            (is_named, if is_named { 0 } else { 400 }),
            "{}",
            answer.body
        );
    }
    assert_eq!(service.calls()[0].message().text("Artifact"), Some(format!("{artifact}=")));
    Ok(())
}

#[tokio::test]
async fn realm_brokers_another_realm_with_signatures_and_encryption_in_every_binding() -> Result<()> {
    let keyraft = keyraft().await?;
    // The metadata URL supplies the certificate; the configured one is the mock's, which the upstream realm lacks.
    let up = keyraft.realm("saml-up", json!({})).await?;
    let down = keyraft.realm("saml-down", json!({})).await?;
    let sso = format!("{}/protocol/saml", up.issuer());
    let config = json!({
        "idpEntityId": up.issuer(), "singleSignOnServiceUrl": sso, "artifactResolutionServiceUrl": format!("{sso}/resolve"),
        "useMetadataDescriptorUrl": "true", "metadataDescriptorUrl": format!("{sso}/descriptor"),
        "nameIDPolicyFormat": "urn:oasis:names:tc:SAML:1.1:nameid-format:unspecified",
        "wantAuthnRequestsSigned": "true", "wantAssertionsSigned": "true", "wantAssertionsEncrypted": "true",
    });
    let broker = Broker::open(&down, config, json!({})).await?;
    let keys = keyraft.read(&down.path("/keys")).await?;
    let certificate = |algorithm: &str| {
        let mut all = keys["keys"].as_array().into_iter().flatten();
        all.find(|key| key["algorithm"] == algorithm).map(|key| key["certificate"].clone())
    };
    let attributes = json!({
        "saml.signing.certificate": certificate("RS256"), "saml.encryption.certificate": certificate("RSA-OAEP"),
        "saml.encrypt": "true", "saml.assertion.signature": "true", "saml.force.post.binding": "false",
    });
    let client =
        json!({ "protocol": "saml", "redirectUris": [broker.idp.endpoint], "attributes": attributes });
    up.client(&down.issuer(), client).await?;
    let upstream = up.person("alice").await?;
    let local = broker.linked_person("alice").await?;

    for (key, value) in [
        ("postBindingAuthnRequest", "true"),
        ("postBindingResponse", "false"),
        ("artifactBindingResponse", "true"),
    ] {
        broker.configure(key, value).await?;
        let answer = Agent::new(&keyraft)
            .sign_in_to(&broker.shop.authorize(&[("kc_idp_hint", "corp")])?, &upstream)
            .await?;

        assert_eq!(broker.id_claims(&answer).await.context(key)?["sub"], local.id);
    }
    Ok(())
}
