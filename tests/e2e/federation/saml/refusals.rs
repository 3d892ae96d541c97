//! The requests that the SAML endpoint refuses, and the logins that end without an assertion.

use anyhow::Result;
use http::Method;
use keyraft_harness::{
    Agent, Realm, eventually, ready_if,
    saml::{self, Keys, Message, ServiceProvider, complete_login, post_form, redirect_url, soap_envelope},
};
use serde_json::json;

use super::sso::change;
use crate::{keyraft, support::shop::Shop};

/// Waits for a `LOGIN_ERROR` with this error, whose reason contains a text.
async fn expect_event(realm: &Realm<'_>, error: &str, reason: &str) -> Result<()> {
    eventually(async || {
        let events = realm.keyraft().read(&realm.path("/events?type=LOGIN_ERROR")).await?;
        let found = events.as_array().into_iter().flatten().any(|event| {
            event["error"] == error
                && event["details"]["reason"].as_str().is_some_and(|text| text.contains(reason))
        });
        ready_if!(found, "no {error} with {reason}: {events}")
    })
    .await
}

/// Replaces the `IssueInstant` with a time that is `secs` seconds from now.
fn issued(xml: &str, secs: i64) -> String {
    xml.replace(&Message::from_xml(xml).attribute("*", "IssueInstant").unwrap_or_default(), &saml::time(secs))
}

#[tokio::test]
async fn invalid_authn_request_gets_an_error_page_and_an_event_with_its_reason() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("refusals", json!({ "eventsEnabled": true })).await?;
    let wiki = ServiceProvider::create(&realm, "wiki", json!({}), json!({})).await?;
    Shop::open(&realm, "shop").await?;
    ServiceProvider::create(&realm, "off", json!({}), json!({ "enabled": false })).await?;
    ServiceProvider::create(&realm, "closed", json!({}), json!({ "standardFlowEnabled": false })).await?;
    let plain = wiki.authn_request("", "");
    let endpoint = wiki.endpoint.as_str();
    let signed = |xml: &str| wiki.redirect(xml, None);
    let from = |issuer| signed(&plain.replace(&wiki.entity_id, issuer));
    let to = |url| signed(&wiki.authn_request(&format!(r#"AssertionConsumerServiceURL="{url}""#), ""));
    let invalid = "Invalid Request";
    let requester = "Invalid requester";
    let uri = "Invalid redirect uri";
    let no_destination = plain.replace(&format!(r#"Destination="{endpoint}""#), "");
    let kerberos = r#"<samlp:NameIDPolicy Format="urn:oasis:names:tc:SAML:2.0:nameid-format:kerberos"/>"#;
    let cases = [
        (endpoint.to_owned(), invalid, "saml_token_not_found", "SAMLRequest"),
        (signed(&format!("<!DOCTYPE x>{plain}"))?, invalid, "invalid_token", "malformed"),
        (wiki.redirect(&plain, Some(&"x".repeat(4_097)))?, invalid, "invalid_token", "RelayState"),
        (from("nobody")?, invalid, "client_not_found", "nobody"),
        (from("shop")?, "Wrong client protocol.", "invalid_client", "not SAML"),
        (from("https://off.example")?, "Login requester not enabled", "client_disabled", "disabled"),
        (from("https://closed.example")?, "Standard flow is disabled", "not_allowed", "standard flow"),
        (redirect_url(endpoint, &plain, None, None)?, requester, "invalid_signature", "not signed"),
        (
            redirect_url(endpoint, &plain, None, Some(&Keys::shared(1)?))?,
            requester,
            "invalid_signature",
            "invalid",
        ),
        (format!("{}&RelayState=added", signed(&plain)?), requester, "invalid_signature", "invalid"),
        (signed(&no_destination)?, invalid, "invalid_request", "missing_required_destination"),
        (
            signed(&plain.replace(endpoint, "https://a.example/"))?,
            invalid,
            "invalid_authn_request",
            "a.example",
        ),
        (signed(&issued(&plain, -25 * 3_600))?, invalid, "invalid_authn_request", "past"),
        (signed(&issued(&plain, 25 * 3_600))?, invalid, "invalid_authn_request", "future"),
        (to("https://wiki.example.test/acs")?, uri, "invalid_redirect_uri", "wiki.example.test"),
        (to("https://wiki.example/acs?SAMLResponse=x")?, uri, "invalid_redirect_uri", "parameter"),
        (to("https://wiki.example/acs?SigAlg=x")?, uri, "invalid_redirect_uri", "parameter"),
        (
            signed(&wiki.authn_request("", kerberos))?,
            "Unsupported NameIDFormat",
            "invalid_authn_request",
            "kerberos",
        ),
    ];

    for (url, sentence, error, _) in &cases {
        let page = Agent::new(&keyraft).open(url).await?;
        assert!(page.status == 400 && page.body.contains(sentence), "{error}: {} {}", page.status, page.body);
    }
    for (_, _, error, reason) in cases {
        expect_event(&realm, error, reason).await?;
    }
    let altered = wiki.keys.sign(&plain)?.replace(" Version=", r#" ForceAuthn="false" Version="#);
    assert!(Agent::new(&keyraft).send(&post_form(endpoint, &altered, None)?).await?.body.contains(requester));
    change(&realm, &wiki, json!({ "attributes": { "saml.allow.ecp.flow": "true" } })).await?;
    let ecp = keyraft.http().post(endpoint).header("content-type", "text/xml");
    let ecp = ecp.body(soap_envelope(&wiki.keys.sign(&plain)?)).send().await?;
    assert!(ecp.status() == 500 && ecp.text().await?.contains("ECP"));

    assert_eq!(Agent::new(&keyraft).open(&signed(&issued(&plain, -14 * 3_600))?).await?.status, 200);
    change(&realm, &wiki, json!({ "attributes": { "saml.client.signature": "false" } })).await?;
    let bookmark = redirect_url(endpoint, &issued(&no_destination, -400 * 86_400), None, None)?;
    assert_eq!(Agent::new(&keyraft).open(&bookmark).await?.status, 200);
    Ok(())
}

#[crate::ci_test]
async fn saml_login_ends_with_an_error_status_without_a_name_or_consent() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("statuses", json!({})).await?;
    let wiki = ServiceProvider::create(&realm, "wiki", json!({}), json!({})).await?;
    let alice = realm.person("alice").await?;
    let mut agent = Agent::new(&keyraft);
    let email = "urn:oasis:names:tc:SAML:1.1:nameid-format:emailAddress";
    let config = json!({ "mapper.nameid.format": email, "user.attribute": "absent" });
    let mapper = json!({
        "name": "name", "protocol": "saml", "protocolMapper": "saml-user-attribute-nameid-mapper", "config": config,
    });
    realm.create(&format!("/clients/{}/protocol-mappers/models", wiki.id), mapper).await?;

    let request = wiki.authn_request("", &format!(r#"<samlp:NameIDPolicy Format="{email}"/>"#));
    let nameless = wiki.sign_in_with(&mut agent, &request, &alice).await?;
    assert_eq!(nameless.status(), ["Responder", "InvalidNameIDPolicy"]);
    assert_eq!((nameless.text("Assertion"), nameless.signed()), (None, vec!["Response".to_owned()]));

    change(&realm, &wiki, json!({ "consentRequired": true })).await?;
    let passive = agent.open(&wiki.redirect(&wiki.authn_request(r#"IsPassive="true""#, ""), None)?).await?;
    assert_eq!(Message::of(&passive)?.status(), ["Responder", "NoPassive"]);
    let mut consent = agent.open(&wiki.redirect(&wiki.authn_request("", ""), Some("back"))?).await?.form()?;
    consent.fields.retain(|(name, _)| name != "accept");
    let denied = Message::of(&agent.send(&consent).await?)?;
    assert_eq!(denied.status(), ["Responder", "RequestDenied"]);
    assert_eq!(denied.relay_state.as_deref(), Some("back"));
    Ok(())
}

#[crate::ci_test]
async fn saml_client_is_checked_again_when_the_login_finishes() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("changes", json!({})).await?;
    let alice = realm.person("alice").await?;
    for (name, fields, expected) in [
        ("url", json!({ "redirectUris": ["https://url.example/other"] }), "Invalid redirect uri"),
        ("flow", json!({ "standardFlowEnabled": false }), "RequestDenied"),
        ("signature", json!({ "attributes": { "saml.client.signature": "true" } }), "AuthnFailed"),
        ("protocol", json!({ "protocol": "openid-connect" }), "Invalid Request"),
        ("key", json!({ "attributes": { "saml.encrypt": "true" } }), "Failed to process response"),
    ] {
        let unsigned = json!({ "saml.client.signature": "false" });
        let provider = ServiceProvider::create(&realm, name, unsigned, json!({})).await?;
        let url = format!(r#"AssertionConsumerServiceURL="{}/own""#, provider.entity_id);
        let mut agent = Agent::new(&keyraft);
        let page = agent
            .open(&redirect_url(&provider.endpoint, &provider.authn_request(&url, ""), None, None)?)
            .await?;

        change(&realm, &provider, fields).await?;

        let answer = complete_login(&mut agent, page, &alice).await?;
        let text = Message::of(&answer).map_or_else(|_| answer.body.clone(), |response| response.xml);
        assert!(text.contains(expected) && !text.contains("AuthnStatement"), "{name}: {text}");
    }

    let named = json!({ "saml_idp_initiated_sso_url_name": "saved" });
    let saved = ServiceProvider::create(&realm, "saved", named, json!({})).await?;
    let scope = realm.create("/client-scopes", json!({ "name": "later", "protocol": "saml" })).await?;
    let mut agent = Agent::new(&keyraft);
    let page = agent.open(&saved.redirect(&saved.authn_request("", ""), None)?).await?;
    let path = realm.path(&format!("/clients/{}/default-client-scopes/{scope}", saved.id));
    keyraft.admin(Method::PUT, &path, None).await?;
    let answer = complete_login(&mut agent, page, &alice).await?;
    assert_eq!(Message::of(&answer)?.status(), ["Responder", "AuthnFailed"]);

    let mut agent = Agent::new(&keyraft);
    let page = agent.open(&format!("{}/clients/saved", saved.endpoint)).await?;
    change(&realm, &saved, json!({ "attributes": { "saml_idp_initiated_sso_url_name": "" } })).await?;
    assert_eq!(complete_login(&mut agent, page, &alice).await?.status, 400);
    Ok(())
}
