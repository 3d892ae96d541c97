//! The responses of a SAML provider that sign no user in.

use anyhow::Result;
use keyraft_harness::{
    Agent,
    saml::{self, Keys, Message, post_form, redirect_url},
};
use serde_json::json;

use super::broker::Broker;
use crate::{
    federation::brokering::event_where,
    keyraft,
    login::flow_engine::{assert_page, has_code},
    support::shop::parameter,
};

const REQUESTER: &str = "Invalid requester";
const SIGNATURE: &str = "Invalid signature in response";
const TIMEOUT: &str = "Login timeout";

#[crate::ci_test]
async fn signed_saml_response_is_refused_for_each_fault_and_consumes_nothing() -> Result<()> {
    let keyraft = keyraft().await?;
    let events = json!({ "eventsEnabled": true, "enabledEventTypes": ["IDENTITY_PROVIDER_RESPONSE_ERROR"] });
    let realm = keyraft.realm("saml-faults", events).await?;
    let broker = Broker::open(&realm, json!({}), json!({})).await?;
    broker.linked_person("alice").await?;
    let (mut agent, request) = broker.request(&[]).await?;
    let valid = broker.response(&request, "alice");
    let another =
        "<saml:AudienceRestriction><saml:Audience>urn:other</saml:Audience></saml:AudienceRestriction>";

    for (old, new, text) in [
        ("Destination=\"", "Destination=\"x", "Invalid Request"),
        ("</saml:Issuer><samlp:Status>", "/other</saml:Issuer><samlp:Status>", REQUESTER),
        ("</saml:Issuer>\n", "/other</saml:Issuer>", REQUESTER),
        ("InResponseTo=\"", "InResponseTo=\"x", REQUESTER),
        ("Data InResponseTo=\"", "Data InResponseTo=\"x", REQUESTER),
        ("Recipient=\"", "Recipient=\"x", REQUESTER),
        ("cm:bearer", "cm:holder-of-key", REQUESTER),
        (">alice<", "> <", REQUESTER),
        ("NotBefore=\"20", "NotBefore=\"21", TIMEOUT),
        ("</saml:Conditions>", format!("{another}</saml:Conditions>").as_str(), TIMEOUT),
        ("</saml:Conditions>", "<saml:Condition/></saml:Conditions>", TIMEOUT),
        ("</saml:Conditions>", r#"<saml:ProxyRestriction Count="0"/></saml:Conditions>"#, TIMEOUT),
    ] {
        assert!(valid.contains(old), "{old}");
        let response = broker.idp.keys.sign(&valid.replacen(old, new, 1))?;
        assert_page(&broker.post(&mut agent, &request, &response).await?, 400, text);
    }

    let is_about_audience = |event: &serde_json::Value| {
        event["details"]["reason"].as_str().is_some_and(|reason| reason.contains("Audience is \"urn:other\""))
    };
    let event = event_where(&realm, "IDENTITY_PROVIDER_RESPONSE_ERROR", is_about_audience).await?;
    assert_eq!(event["error"], "invalid_saml_response");
    assert!(has_code(&broker.post(&mut agent, &request, &broker.idp.keys.sign(&valid)?).await?));
    Ok(())
}

#[crate::ci_test]
async fn saml_response_needs_the_signatures_and_encryption_that_the_provider_requires() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("saml-protection", json!({})).await?;
    let broker = Broker::open(&realm, json!({}), json!({})).await?;
    let idp = &broker.idp;
    broker.linked_person("alice").await?;
    let (mut agent, request) = broker.request(&[]).await?;
    let id = request.id();
    let unsigned = broker.response(&request, "alice");
    let of_mallory = idp.keys.sign(&idp.assertion(Some(&id), "mallory", &[]))?;
    let forged = idp.assertion(Some(&id), "alice", &[]);

    for response in [
        unsigned.clone(),
        idp.response(Some(&id), ""),
        Keys::shared(0)?.sign(&unsigned)?,
        idp.response(Some(&id), &of_mallory.replace("mallory", "alice")),
    ] {
        assert_page(&broker.post(&mut agent, &request, &response).await?, 400, SIGNATURE);
    }
    let url = redirect_url(&idp.endpoint, &unsigned, request.relay_state.as_deref(), None)?;
    assert_page(&agent.open(&url).await?, 400, SIGNATURE);
    for response in [idp.response(Some(&id), &[forged, of_mallory].concat()), "<samlp:Response ".to_owned()] {
        assert_eq!(broker.post(&mut agent, &request, &response).await?.status, 400);
    }
    for (key, text) in [("wantAssertionsSigned", SIGNATURE), ("wantAssertionsEncrypted", REQUESTER)] {
        broker.configure(key, "true").await?;
        assert_page(&broker.post(&mut agent, &request, &idp.keys.sign(&unsigned)?).await?, 400, text);
        broker.configure(key, "false").await?;
    }

    broker.configure("validateSignature", "").await?;
    assert_eq!(broker.post(&mut agent, &request, &unsigned).await?.status, 400, "it has a certificate");
    broker.configure("validateSignature", "false").await?;
    assert!(has_code(&broker.post(&mut agent, &request, &unsigned).await?), "as in Keycloak");
    Ok(())
}

#[crate::ci_test]
async fn saml_assertion_serves_only_its_own_login_and_only_once() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("saml-replay", json!({})).await?;
    let broker = Broker::open(&realm, json!({}), json!({})).await?;
    let idp = &broker.idp;
    broker.linked_person("alice").await?;
    let (mut agent, request) = broker.request(&[]).await?;
    let (mut other, second) = broker.request(&[]).await?;
    let id = request.id();
    let other_id = second.id();
    let assertion = idp.assertion(Some(&id), "alice", &[]);
    let response = idp.response(Some(&id), &idp.keys.sign(&assertion)?);

    assert_eq!(broker.post(&mut other, &request, &response).await?.status, 400);
    assert_eq!(other.send(&post_form(&idp.endpoint, &response, None)?).await?.status, 400);
    for stolen in [&assertion, &idp.assertion(None, "alice", &[])] {
        let moved = idp.response(Some(&other_id), &idp.keys.sign(stolen)?);
        assert_page(&broker.post(&mut other, &second, &moved).await?, 400, REQUESTER);
    }

    let mut replay = agent.clone();
    assert!(has_code(&broker.post(&mut agent, &request, &response).await?));
    let again = broker.post(&mut replay, &request, &response).await?;
    assert_eq!(parameter(&again.url, "error_description")?, "authentication_expired");
    let same_id = idp.response(Some(&other_id), &idp.keys.sign(&assertion.replace(&id, &other_id))?);
    assert_page(&broker.post(&mut other, &second, &same_id).await?, 400, TIMEOUT);
    Ok(())
}

#[tokio::test]
async fn failed_saml_status_shows_the_login_page_and_a_timeout_is_retried_once() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("saml-status", json!({})).await?;
    let broker = Broker::open(&realm, json!({}), json!({})).await?;
    let fail = async |agent: &mut Agent, request: &Message, message: &str| {
        let status = saml::status("urn:oasis:names:tc:SAML:2.0:status:Responder")
            .replace("/>", &format!("/><samlp:StatusMessage>{message}</samlp:StatusMessage>"));
        let response =
            broker.idp.message("Response", &format!(r#"InResponseTo="{}""#, request.id()), &status);
        broker.post(agent, request, &broker.idp.keys.sign(&response)?).await
    };

    let (mut agent, request) = broker.request(&[]).await?;
    let page = fail(&mut agent, &request, "Call this number").await?;
    assert_page(&page, 200, "Unexpected error when authenticating with identity provider");
    assert!(page.form()?.has("password") && !page.body.contains("Call this number"));

    let (mut agent, request) = broker.request(&[]).await?;
    let retried = Message::of(&fail(&mut agent, &request, "authentication_expired").await?)?;
    assert_ne!(retried.id(), request.id());
    assert_page(&fail(&mut agent, &retried, "authentication_expired").await?, 200, "Unexpected error");
    Ok(())
}

#[crate::ci_test]
async fn saml_redirect_with_an_encoded_parameter_name_uses_only_the_signed_message() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("saml-encoded-name", json!({})).await?;
    let broker = Broker::open(&realm, json!({}), json!({})).await?;
    broker.linked_person("alice").await?;
    let mallory = broker.linked_person("mallory").await?;
    let encoded = |query: &str| query.replace("SAMLResponse=", "SAML%52esponse=");

    for (is_signed_encoded, is_signed_first) in [(false, true), (false, false), (true, true), (true, false)] {
        let (mut agent, request) = broker.request(&[]).await?;
        let state = request.relay_state.as_deref();
        let keys = Some(&broker.idp.keys);
        let signed = redirect_url("", &broker.response(&request, "mallory"), state, keys)?.split_off(1);
        let forged = redirect_url("", &broker.response(&request, "alice"), None, None)?.split_off(1);
        let mut parts =
            if is_signed_encoded { [encoded(&signed), forged] } else { [signed, encoded(&forged)] };
        if !is_signed_first {
            parts.reverse();
        }

        let answer = agent.open(&format!("{}?{}", broker.idp.endpoint, parts.join("&"))).await?;

        if is_signed_encoded {
            assert_page(&answer, 400, SIGNATURE);
        } else {
            assert_eq!(broker.id_claims(&answer).await?["sub"], mallory.id);
        }
    }
    Ok(())
}
