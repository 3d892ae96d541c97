//! Unusual forms of a SAML provider's response.

use anyhow::Result;
use base64::{Engine as _, engine::general_purpose::STANDARD};
use keyraft_harness::saml::{post_form, redirect_url};
use serde_json::json;

use super::{broker::Broker, logout::sessions};
use crate::{federation::brokering::event_where, keyraft, login::flow_engine::assert_page};

#[crate::ci_test]
async fn saml_response_in_latin1_with_nameless_attributes_signs_in() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("saml-latin1", json!({})).await?;
    let config = json!({ "principalType": "FRIENDLY_ATTRIBUTE", "principalAttribute": "uid" });
    let broker = Broker::open(&realm, config, json!({})).await?;
    let link = json!({ "identityProvider": "corp", "userId": "Zoë", "userName": "zoe" });
    let zoe = realm.person_with("zoe", json!({ "federatedIdentities": [link] })).await?;
    let (mut agent, request) = broker.request(&[]).await?;
    let idp = &broker.idp;
    let id = request.id();
    let assertion = idp.assertion(Some(&id), "other", &[("", &["none"]), ("uid", &["Zoë"])]);
    let assertion = assertion.replace(r#"Name="uid""#, r#"FriendlyName="uid""#);
    let signed = idp.keys.sign(&idp.response(Some(&id), &assertion))?;
    let declared = format!(r#"<?xml version="1.0" encoding="ISO-8859-1"?>{signed}"#);
    let mut form = post_form(&idp.endpoint, &signed, request.relay_state.as_deref())?;
    form.fields[0].1 = STANDARD.encode(declared.chars().map(u8::try_from).collect::<Result<Vec<_>, _>>()?);

    assert_eq!(broker.id_claims(&agent.send(&form).await?).await?["sub"], zoe.id);
    Ok(())
}

#[crate::ci_test]
async fn saml_session_index_of_1024_bytes_signs_in_and_out() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("saml-long-index", json!({})).await?;
    let broker = Broker::open(&realm, json!({}), json!({})).await?;
    let idp = &broker.idp;
    let alice = broker.linked_person("alice").await?;
    let index = "x".repeat(1_024);
    let (mut agent, request) = broker.request(&[]).await?;
    let response =
        |index: &str| idp.keys.sign(&broker.response(&request, "alice").replace("session-alice", index));

    assert_eq!(broker.post(&mut agent, &request, &response(&format!("{index}x"))?).await?.status, 400);
    broker.post(&mut agent, &request, &response(&index)?).await?;
    assert_eq!(sessions(&realm, &alice).await?, 1);

    let names = format!("<saml:NameID>alice</saml:NameID><samlp:SessionIndex>{index}</samlp:SessionIndex>");
    let logout = idp.message("LogoutRequest", "", &names);
    agent.open(&redirect_url(&idp.endpoint, &logout, None, Some(&idp.keys))?).await?;
    assert_eq!(sessions(&realm, &alice).await?, 0);
    Ok(())
}

#[tokio::test]
async fn saml_key_transport_by_rsa_1_5_is_reported_as_a_fault_of_encryption() -> Result<()> {
    let keyraft = keyraft().await?;
    let kind = "IDENTITY_PROVIDER_RESPONSE_ERROR";
    let realm =
        keyraft.realm("saml-rsa15", json!({ "eventsEnabled": true, "enabledEventTypes": [kind] })).await?;
    let broker = Broker::open(&realm, json!({}), json!({})).await?;
    let (mut agent, request) = broker.request(&[]).await?;
    let xenc = "http://www.w3.org/2001/04/xmlenc#";
    let data = "<CipherData><CipherValue>AAAA</CipherValue></CipherData>";
    let encrypted = format!(
        r#"<saml:EncryptedAssertion xmlns="{xenc}">
<EncryptedData><EncryptionMethod Algorithm="{xenc}aes128-cbc"/>{data}</EncryptedData>
<EncryptedKey><EncryptionMethod Algorithm="{xenc}rsa-1_5"/>{data}</EncryptedKey></saml:EncryptedAssertion>"#
    );

    let response = broker.idp.response(Some(&request.id()), &encrypted);
    assert_page(&broker.post(&mut agent, &request, &response).await?, 400, "Invalid requester");

    let event = event_where(&realm, kind, |_| true).await?;
    let reason = event["details"]["reason"].as_str().unwrap_or_default();
    assert_eq!(event["error"], "invalid_saml_response");
    assert!(reason.contains("rsa-1_5") && reason.contains("AES and RSA-OAEP"), "{reason}");
    Ok(())
}
