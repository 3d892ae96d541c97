//! A client that is made from metadata accepts the requests that the metadata announces. Keycloak's does not.

use anyhow::{Context as _, Result};
use keyraft_harness::{
    Agent, Realm,
    saml::{Keys, Message, ServiceProvider, complete_login, redirect_url},
};
use serde_json::{Value, json};

use super::{artifacts::resolve, sso::change};
use crate::keyraft;

const SITE: &str = "https://wiki.example";

/// Metadata with the shared keys 0 and 1. A service has a binding and attributes, and its index as its path.
fn metadata(attributes: &str, services: &[(&str, &str)]) -> Result<String> {
    let mut parts = Vec::new();
    for number in 0..2 {
        parts.push(format!(
            r#"<KeyDescriptor use="signing"><KeyInfo xmlns="http://www.w3.org/2000/09/xmldsig#"><X509Data>
<X509Certificate>{}</X509Certificate></X509Data></KeyInfo></KeyDescriptor>"#,
            Keys::shared(number)?.certificate()
        ));
    }
    for (index, (binding, more)) in services.iter().enumerate() {
        parts.push(format!(
            r#"<AssertionConsumerService Binding="urn:oasis:names:tc:SAML:2.0:bindings:HTTP-{binding}"
Location="{SITE}/{index}" index="{index}" {more}/>"#
        ));
    }
    Ok(format!(
        r#"<EntityDescriptor xmlns="urn:oasis:names:tc:SAML:2.0:metadata" entityID="{SITE}">
<SPSSODescriptor {attributes}>{}</SPSSODescriptor></EntityDescriptor>"#,
        parts.concat()
    ))
}

async fn create(realm: &Realm<'_>, metadata: Vec<u8>) -> Result<ServiceProvider> {
    let keyraft = realm.keyraft();
    let url = format!("{}{}", keyraft.url(), realm.path("/client-description-converter"));
    let request = keyraft.http().post(url).bearer_auth(keyraft.token().await?);
    let response = request.header("content-type", "application/xml").body(metadata).send().await?;
    let client: Value = response.error_for_status()?.json().await?;
    Ok(ServiceProvider {
        entity_id: SITE.to_owned(),
        id: realm.create("/clients", client).await?,
        consumer_url: format!("{SITE}/0"),
        logout_url: String::new(),
        endpoint: format!("{}/protocol/saml", realm.issuer()),
        keys: Keys::shared(0)?,
    })
}

/// Whether a request gets the login page: without a signature, and with each of the shared keys 0 to 2.
async fn accepts(realm: &Realm<'_>, wiki: &ServiceProvider) -> Result<Vec<bool>> {
    let mut accepted = Vec::new();
    for number in [None, Some(0), Some(1), Some(2)] {
        let keys = number.map(Keys::shared).transpose()?;
        let url = redirect_url(&wiki.endpoint, &wiki.authn_request("", ""), None, keys.as_ref())?;
        accepted.push(Agent::new(realm.keyraft()).open(&url).await?.status == 200);
    }
    Ok(accepted)
}

#[crate::ci_test]
async fn unsigned_request_is_answered_at_the_service_that_it_selects() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("metadata-services", json!({})).await?;
    let services = [("POST", ""), ("POST", "isDefault='true'"), ("POST", ""), ("Artifact", "")];
    let wiki = create(&realm, metadata("", &services)?.into_bytes()).await?;
    let alice = realm.person("alice").await?;
    let mut agent = Agent::new(&keyraft);
    let request =
        |attributes: &str| redirect_url(&wiki.endpoint, &wiki.authn_request(attributes, ""), None, None);
    assert_eq!(accepts(&realm, &wiki).await?, [true, true, true, false]);

    for (attributes, index) in [
        ("AssertionConsumerServiceIndex='2'", 2),
        ("AssertionConsumerServiceIndex='0'", 0),
        ("AssertionConsumerServiceIndex='9'", 1),
        ("AssertionConsumerServiceURL='https://wiki.example/2'", 2),
        ("", 1),
    ] {
        let answer = agent.open(&request(attributes)?).await?;
        let response = Message::of(&complete_login(&mut agent, answer, &alice).await?)?;
        assert_eq!(response.target, format!("{SITE}/{index}"), "{attributes}");
        assert_eq!(response.status(), ["Success"]);
    }
    for attributes in
        ["AssertionConsumerServiceIndex='3'", "AssertionConsumerServiceURL='https://wiki.example/3'"]
    {
        let form = agent.open(&request(attributes)?).await?.form()?;
        let (_, artifact) = form.fields.iter().find(|(name, _)| name == "SAMLart").context("no artifact")?;
        assert_eq!(form.action.path(), "/3");
        assert_eq!(resolve(&keyraft, &wiki, artifact, false).await?.text("NameID"), None);
        assert_eq!(resolve(&keyraft, &wiki, artifact, true).await?.text("NameID").as_deref(), Some("alice"));
    }

    change(&realm, &wiki, json!({ "redirectUris": [wiki.consumer_url] })).await?;
    assert_eq!(agent.open(&request("AssertionConsumerServiceIndex='2'")?).await?.status, 400);
    Ok(())
}

#[tokio::test]
async fn both_keys_of_a_rollover_verify_until_the_certificate_is_replaced() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("metadata-keys", json!({})).await?;
    let wiki = create(&realm, metadata("AuthnRequestsSigned='1'", &[("POST", "")])?.into_bytes()).await?;
    assert_eq!(accepts(&realm, &wiki).await?, [false, true, true, false]);

    let attributes = json!({ "saml.signing.certificate": Keys::shared(2)?.certificate() });
    change(&realm, &wiki, json!({ "attributes": attributes })).await?;

    assert_eq!(accepts(&realm, &wiki).await?, [false, false, false, true]);
    Ok(())
}

#[crate::ci_test]
async fn utf16_metadata_with_only_a_redirect_service_gets_redirects() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("metadata-redirect", json!({})).await?;
    let text = format!("\u{feff}{}\r\n", metadata("", &[("Redirect", "")])?);
    let wiki = create(&realm, text.encode_utf16().flat_map(u16::to_le_bytes).collect()).await?;

    let response = wiki.sign_in(&mut Agent::new(&keyraft), &realm.person("alice").await?).await?;

    assert_eq!((response.is_redirect, response.target), (true, wiki.consumer_url));
    Ok(())
}
