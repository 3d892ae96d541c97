//! Exchanges for SAML assertions.

use anyhow::Result;
use base64::{Engine as _, engine::general_purpose::URL_SAFE_NO_PAD};
use keyraft_harness::saml::{Listener, Message, ServiceProvider};
use serde_json::json;

use super::{DENIED, exchange, keyraft, permit};
use crate::support::shop::Shop;

const SAML2: (&str, &str) = ("requested_token_type", "urn:ietf:params:oauth:token-type:saml2");

#[tokio::test]
async fn client_exchanges_a_token_for_a_saml_assertion_that_joins_its_session() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("assertions", json!({})).await?;
    let alice = realm.person("alice").await?;
    let shop = Shop::open(&realm, "shop").await?;
    let listener = Listener::start(|_| String::new()).await?;
    let attributes = json!({
        "saml.assertion.signature": "true", "saml.assertion.lifespan": "90", "saml_name_id_format": "transient",
        "saml_single_logout_service_url_post": listener.url,
    });
    let wiki =
        ServiceProvider::create(&realm, "wiki", attributes, json!({ "frontchannelLogout": false })).await?;
    let keyless =
        ServiceProvider::create(&realm, "keyless", json!({ "saml.encrypt": "true" }), json!({})).await?;
    let no_url = json!({ "saml_assertion_consumer_url_post": "" });
    let nowhere = ServiceProvider::create(&realm, "nowhere", no_url, json!({})).await?;
    let hers = shop.sign_in(&alice).await?;
    let token = ("subject_token", hers.text("access_token")?);
    let ask = async |audience: &str| exchange(&shop, &[token, SAML2, ("audience", audience)]).await;

    assert_eq!(ask(&wiki.entity_id).await?.refusal(), DENIED);
    for provider in [&wiki, &keyless, &nowhere] {
        permit(&realm, &format!("/clients/{}/management/permissions", provider.id), "token-exchange", &shop)
            .await?;
    }
    let issued = ask(&wiki.entity_id).await?;

    assert_eq!((issued.text("issued_token_type")?, &issued.body["expires_in"]), (SAML2.1, &json!(90)));
    let assertion =
        Message::from_xml(String::from_utf8(URL_SAFE_NO_PAD.decode(issued.text("access_token")?)?)?);
    assert!(assertion.name() == "Assertion" && assertion.signed() == ["Assertion"], "{}", assertion.xml);
    assert_eq!(assertion.texts("Audience"), [wiki.entity_id.as_str()]);
    assert_eq!(assertion.attribute("SubjectConfirmationData", "Recipient"), Some(wiki.consumer_url.clone()));
    assert_eq!(ask(&keyless.entity_id).await?.refusal(), (400, "invalid_request"));
    assert_eq!(ask(&nowhere.entity_id).await?.refusal(), (400, "invalid_client"));
    // Keycloak also issues assertions for OpenID Connect clients.
    if keyraft.is_own() {
        assert_eq!(ask("shop").await?.refusal(), (400, "invalid_request"));
    }

    shop.post("logout", &[("refresh_token", hers.text("refresh_token")?)]).await?;
    let logout = listener.wait_for(1).await?[0].message();
    assert!(
        logout.text("NameID").is_some() && logout.text("NameID") == assertion.text("NameID"),
        "{}",
        logout.xml
    );
    Ok(())
}
