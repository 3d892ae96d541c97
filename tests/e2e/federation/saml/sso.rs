//! Single sign-on of SAML clients: bindings, request options, step-up and keys.

use anyhow::Result;
use http::Method;
use keyraft_harness::{
    Agent, Realm,
    saml::{Keys, Listener, Message, ServiceProvider, complete_login, post_form, redirect_url},
};
use serde_json::{Value, json};

use crate::{
    keyraft,
    login::step_up::{self, give_code},
    support::shop::{Shop, claims, parameter, reply},
};

const BINDINGS: &str = "urn:oasis:names:tc:SAML:2.0:bindings";

/// Changes fields of a service provider's client.
pub(super) async fn change(realm: &Realm<'_>, provider: &ServiceProvider, fields: Value) -> Result<()> {
    let path = realm.path(&format!("/clients/{}", provider.id));
    realm.keyraft().admin(Method::PUT, &path, Some(fields)).await.map(drop)
}

fn context(comparison: &str, class: &str) -> String {
    format!(
        r#"<samlp:RequestedAuthnContext Comparison="{comparison}"><saml:AuthnContextClassRef>{class}</saml:AuthnContextClassRef></samlp:RequestedAuthnContext>"#
    )
}

#[crate::ci_test]
async fn saml_response_follows_the_request_and_its_binding() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("bindings", json!({})).await?;
    let redirected = "https://wiki.example/get";
    let attributes =
        json!({ "saml.force.post.binding": "false", "saml_assertion_consumer_url_redirect": redirected });
    let wiki = ServiceProvider::create(&realm, "wiki", attributes, json!({})).await?;
    let alice = realm.person("alice").await?;
    let mut agent = Agent::new(&keyraft);
    let subject = "<saml:Subject><saml:NameID>alice</saml:NameID></saml:Subject>";
    let request = wiki.authn_request("", subject);
    let state = format!("\"><b>&ü{}", "x".repeat(2_000));

    let page = agent.send(&post_form(&wiki.endpoint, &wiki.keys.sign(&request)?, Some(&state))?).await?;
    assert!(page.url.path().ends_with("/login-actions/authenticate"), "{}", page.body);
    assert!(page.form()?.fields.contains(&("username".to_owned(), "alice".to_owned())));
    let answer = complete_login(&mut agent, page, &alice).await?;

    let response = Message::of(&answer)?;
    assert!(answer.body.contains(r#"<form name="saml-post-binding" "#) && !answer.body.contains("<b>"));
    assert_eq!((&response.target, response.signed()), (&wiki.consumer_url, vec!["Response".to_owned()]));
    assert_eq!(response.attribute("Response", "InResponseTo"), Some(Message::from_xml(request).id()));
    assert_eq!(response.text("NameID").as_deref(), Some("alice"));
    assert!(response.relay_state.is_some_and(|text| text.ends_with(&state[state.len() - 2_002..])));

    let default_class = context("exact", "urn:oasis:names:tc:SAML:2.0:ac:classes:PasswordProtectedTransport");
    for (attributes, target, is_redirect) in [
        (String::new(), redirected, true),
        (format!(r#"ProtocolBinding="{BINDINGS}:HTTP-POST""#), wiki.consumer_url.as_str(), false),
        (
            r#"AssertionConsumerServiceURL="https://wiki.example/x""#.to_owned(),
            "https://wiki.example/x",
            true,
        ),
    ] {
        let url = wiki.redirect(&wiki.authn_request(&attributes, &default_class), Some("back"))?;
        let response = Message::of(&agent.open(&url).await?)?;
        assert_eq!((response.target.as_str(), response.is_redirect), (target, is_redirect));
        assert_eq!(response.status(), ["Success"]);
        assert_eq!(response.relay_state.as_deref(), Some("back"));
        assert_eq!(response.parameters.contains_key("Signature"), is_redirect);
    }
    Ok(())
}

#[crate::ci_test]
async fn saml_and_openid_connect_share_a_session_but_not_their_clients() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("both", json!({})).await?;
    let open = json!({ "publicClient": true, "directAccessGrantsEnabled": true });
    let wiki = ServiceProvider::create(&realm, "wiki", json!({}), open).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person("alice").await?;
    let mut first = Agent::new(&keyraft);
    let mut second = Agent::new(&keyraft);
    let request = |attributes| wiki.redirect(&wiki.authn_request(attributes, ""), None);
    let passive = request(r#"IsPassive="true""#)?;
    assert_eq!(Message::of(&first.open(&passive).await?)?.status(), ["Responder", "NoPassive"]);

    let index = wiki.sign_in(&mut first, &alice).await?.attribute("AuthnStatement", "SessionIndex");
    let back = first.open(&shop.authorize(&[("prompt", "none")])?).await?;
    let tokens = shop.redeem(&parameter(&back.url, "code")?).await?;
    let sid = claims(tokens.text("id_token")?)?["sid"].as_str().map(|sid| format!("{sid}::{}", wiki.id));
    assert!(sid.is_some() && index == sid, "{index:?} {sid:?}");

    shop.code(&mut second, &alice).await?;
    assert_eq!(Message::of(&second.open(&passive).await?)?.status(), ["Success"]);
    assert!(second.open(&request(r#"ForceAuthn="true""#)?).await?.form()?.has("password"));
    let both = second.open(&request(r#"ForceAuthn="true" IsPassive="true""#)?).await?;
    assert_eq!(Message::of(&both)?.status(), ["Responder", "NoPassive"]);

    let as_wiki = [("client_id", wiki.entity_id.as_str()), ("redirect_uri", wiki.consumer_url.as_str())];
    let page = first.open(&shop.authorize(&as_wiki)?).await?;
    assert!(page.status == 400 && page.body.contains("Wrong client protocol."), "{}", page.body);
    let form = [
        as_wiki[0],
        ("grant_type", "password"),
        ("username", "alice"),
        ("password", alice.password.as_str()),
    ];
    let refused = reply(keyraft.http().post(realm.endpoint("token")).form(&form)).await?;
    assert_eq!(refused.refusal(), (400, "invalid_client"));
    Ok(())
}

#[tokio::test]
async fn idp_initiated_login_finds_its_client_by_the_current_url_name() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("portal", json!({})).await?;
    let named = |name: &str| json!({ "saml_idp_initiated_sso_url_name": name });
    let wiki = ServiceProvider::create(&realm, "wiki", named("start"), json!({})).await?;
    change(&realm, &wiki, json!({ "attributes": { "saml_idp_initiated_sso_relay_state": "home" } })).await?;
    let alice = realm.person("alice").await?;
    let mut agent = Agent::new(&keyraft);
    let url = format!("{}/clients/start", wiki.endpoint);

    let page = agent.open(&url).await?;
    let response = Message::of(&complete_login(&mut agent, page, &alice).await?)?;
    assert_eq!((&response.target, response.relay_state.as_deref()), (&wiki.consumer_url, Some("home")));
    assert_eq!(
        (response.status(), response.attribute("*", "InResponseTo")),
        (vec!["Success".to_owned()], None)
    );
    let response = Message::of(&agent.open(&format!("{url}?RelayState=page")).await?)?;
    assert_eq!(response.relay_state.as_deref(), Some("page"));

    change(&realm, &wiki, json!({ "attributes": named("other") })).await?;
    assert!(agent.open(&url).await?.body.contains("Client not found."));
    let blog = ServiceProvider::create(&realm, "blog", named("start"), json!({})).await?;
    assert_eq!(Message::of(&agent.open(&url).await?)?.target, blog.consumer_url);
    change(&realm, &blog, json!({ "enabled": false })).await?;
    assert!(agent.open(&url).await?.body.contains("Client disabled."));
    Ok(())
}

#[crate::ci_test]
async fn requested_authn_context_steps_up_and_the_minimum_binds_every_login() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = step_up::climbing(&keyraft, 600).await?;
    let attributes =
        json!({ "acr.loa.map": r#"{"urn:one":1,"urn:two":2}"#, "saml_idp_initiated_sso_url_name": "bank" });
    let bank = ServiceProvider::create(&realm, "bank", attributes, json!({})).await?;
    let alice = realm.person_with_otp("alice").await?;
    let mut agent = Agent::new(&keyraft);
    let request = |comparison, class| bank.authn_request("", &context(comparison, class));

    let unknown = agent.open(&bank.redirect(&request("exact", "urn:other"), None)?).await?;
    assert_eq!(Message::of(&unknown)?.status(), ["Responder", "NoAuthnContext"]);
    let first = bank.sign_in_with(&mut agent, &request("exact", "urn:one"), &alice).await?;
    assert_eq!(first.text("AuthnContextClassRef").as_deref(), Some("urn:one"));
    let mut at_first_level = agent.clone();
    change(&realm, &bank, json!({ "attributes": { "minimum.acr.value": "urn:two" } })).await?;
    assert!(at_first_level.open(&format!("{}/clients/bank", bank.endpoint)).await?.form()?.has("otp"));

    let page = agent.open(&bank.redirect(&request("minimum", "urn:one"), None)?).await?;
    let second = Message::of(&give_code(&mut agent, &page, &alice).await?)?;
    assert_eq!(second.text("AuthnContextClassRef").as_deref(), Some("urn:two"));
    Ok(())
}

#[crate::ci_test]
async fn saml_descriptor_lists_a_new_key_before_it_signs() -> Result<()> {
    let keyraft = keyraft().await?;
    let attributes =
        json!({ "saml.signature.algorithm": "RSA_SHA256", "saml.descriptor.cache.seconds": "3700" });
    let realm = keyraft.realm("rotation", json!({ "attributes": attributes })).await?;
    let wiki = ServiceProvider::create(&realm, "wiki", json!({}), json!({})).await?;
    let alice = realm.person("alice").await?;
    let mut agent = Agent::new(&keyraft);
    let descriptor = async || {
        let response = keyraft.http().get(format!("{}/descriptor", wiki.endpoint)).send().await?;
        anyhow::Ok(Message::from_xml(response.text().await?))
    };
    let before = descriptor().await?;
    assert_eq!(before.attribute("EntityDescriptor", "entityID"), Some(realm.issuer()));
    assert_eq!(before.attribute("*", "cacheDuration").as_deref(), Some("P0Y0M0DT1H1M40.000S"));
    assert_eq!(before.signed(), ["EntityDescriptor"]);
    let old = before.text("KeyName");

    let mut key = json!({
        "name": "next", "providerId": "rsa-generated", "providerType": "org.keycloak.keys.KeyProvider",
        "config": { "priority": ["200"], "active": ["false"] },
    });
    let path = realm.path(&format!("/components/{}", realm.create("/components", key).await?));
    let new = descriptor().await?.texts("KeyName").pop();
    assert_ne!(new, old);
    assert_eq!(wiki.sign_in(&mut agent, &alice).await?.text("KeyName"), old);

    key = keyraft.read(&path).await?;
    key["config"]["active"] = json!(["true"]);
    keyraft.admin(Method::PUT, &path, Some(key)).await?;
    assert_eq!(wiki.sign_in(&mut agent, &alice).await?.text("KeyName"), new);
    assert_eq!(descriptor().await?.texts("KeyName").pop(), old, "the old key stays listed");
    Ok(())
}

#[crate::ci_test]
async fn saml_client_certificates_come_from_its_own_entity_in_the_metadata() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("metadata", json!({})).await?;
    let own = Keys::shared(1)?;
    let other = Keys::shared(0)?;
    let entity = |id: &str, keys: &Keys| {
        let certificate = keys.certificate();
        format!(
            r#"<EntityDescriptor entityID="{id}"><SPSSODescriptor protocolSupportEnumeration="urn:oasis:names:tc:SAML:2.0:protocol">
<KeyDescriptor><KeyInfo xmlns="http://www.w3.org/2000/09/xmldsig#"><X509Data><X509Certificate>{certificate}</X509Certificate>
</X509Data></KeyInfo></KeyDescriptor></SPSSODescriptor></EntityDescriptor>"#
        )
    };
    let metadata = format!(
        r#"<EntitiesDescriptor xmlns="urn:oasis:names:tc:SAML:2.0:metadata">{}{}</EntitiesDescriptor>"#,
        entity("https://other.example", &other),
        entity("https://wiki.example", &own)
    );
    let listener = Listener::start(move |_| metadata.clone()).await?;
    let attributes =
        json!({ "saml.useMetadataDescriptorUrl": "true", "saml.metadataDescriptorUrl": listener.url });
    let wiki = ServiceProvider::create(&realm, "wiki", attributes, json!({})).await?;

    for (keys, status) in [(&own, 200), (&other, 400)] {
        let url = redirect_url(&wiki.endpoint, &wiki.authn_request("", ""), None, Some(keys))?;
        assert_eq!(Agent::new(&keyraft).open(&url).await?.status, status);
    }
    Ok(())
}
