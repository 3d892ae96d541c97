//! Connecting applications, and rotating a secret.

use anyhow::{Context as _, Result};
use keyraft_harness::{
    Agent, Keyraft, Person, Realm, Rp,
    saml::{self, Message},
};
use serde_json::json;

use super::Task;
use crate::KEYRAFT;

/// Never requested: the code is read from the redirect.
const CALLBACK: &str = "https://shop.example/callback";

/// Signs in to the client `shop` with a secret, and returns the username in the ID token.
async fn sign_in(realm: &Realm<'_>, secret: &str, person: &Person) -> Result<String> {
    let application = Rp::discover(realm, "shop", Some(secret), CALLBACK).await?;
    let (url, pending) = application.begin();
    let callback = Agent::new(realm.keyraft()).sign_in(url.as_str(), person).await?;
    Ok(application.finish(&callback, pending).await?.name)
}

#[tokio::test]
async fn connect_a_web_application() -> Result<()> {
    let keyraft = Keyraft::start(KEYRAFT).await?;
    let realm = keyraft.realm("web", json!({})).await?;
    let Some(mut task) = Task::start(&keyraft, realm.name()).await? else { return Ok(()) };

    task.press("Add a client").await?;
    task.press("Choose Server-side web application").await?;
    task.fill("Client ID", "shop").await?;
    task.fill("Redirect URIs", CALLBACK).await?;
    task.press("Add client").await?;
    task.see("Now configure your application").await?;

    assert_eq!(task.read("Issuer").await?, realm.issuer());
    let secret = task.read("Client secret").await?;
    assert_eq!(sign_in(&realm, &secret, &realm.person("alice").await?).await?, "alice");
    task.took(3, 2)
}

#[tokio::test]
async fn connect_a_saml_application_with_email_and_name() -> Result<()> {
    let keyraft = Keyraft::start(KEYRAFT).await?;
    let realm = keyraft.realm("saml", json!({})).await?;
    let Some(mut task) = Task::start(&keyraft, realm.name()).await? else { return Ok(()) };
    let metadata = r#"<EntityDescriptor xmlns="urn:oasis:names:tc:SAML:2.0:metadata" entityID="wiki">
<SPSSODescriptor protocolSupportEnumeration="urn:oasis:names:tc:SAML:2.0:protocol"><AssertionConsumerService index="0"
 Binding="urn:oasis:names:tc:SAML:2.0:bindings:HTTP-POST" Location="https://wiki.example/acs"/>
</SPSSODescriptor></EntityDescriptor>"#;

    task.press("Add a client").await?;
    task.press("Choose SAML application").await?;
    task.fill("Or the metadata as text", metadata).await?;
    task.press("Add client").await?;
    task.press("Send email and name").await?;
    task.press("Add mappers").await?;
    task.see("BEGIN CERTIFICATE").await?;

    let endpoint = task.read("Sign-on and logout URL").await?;
    let mut agent = Agent::new(&keyraft);
    let request = saml::message("AuthnRequest", "wiki", &endpoint, "", "");
    let login = agent.open(&saml::redirect_url(&endpoint, &request, None, None)?).await?;
    let response =
        Message::of(&saml::complete_login(&mut agent, login, &realm.person("alice").await?).await?)?;
    for (label, value) in
        [("Email address", "alice@example.com"), ("First name", "Alice"), ("Last name", "Example")]
    {
        assert_eq!(response.values(&task.read(label).await?), [value]);
    }
    task.took(5, 1)
}

#[tokio::test]
async fn rotate_a_secret_without_downtime() -> Result<()> {
    let keyraft = Keyraft::start(KEYRAFT).await?;
    let realm = keyraft.realm("rotation", json!({})).await?;
    let alice = realm.person("alice").await?;
    let old = "the-old-secret";
    realm.client("shop", json!({"secret": old, "redirectUris": [CALLBACK]})).await?;
    let Some(mut task) = Task::start(&keyraft, realm.name()).await? else { return Ok(()) };

    task.press("Clients").await?;
    task.press("shop").await?;
    task.press("Credentials").await?;
    task.press("Rotate…").await?;
    task.press("Rotate secret").await?;
    task.took(5, 0)?;
    let new = task.browser.text("main pre").await?;
    for secret in [old, &new] {
        assert_eq!(sign_in(&realm, secret, &alice).await?, "alice");
    }

    task.press("Back to credentials").await?;
    task.click("End now…").await?;
    task.press("Delete rotated secret").await?;
    let refusal = sign_in(&realm, old, &alice).await.err().context("the old secret still works")?;
    assert!(refusal.to_string().contains("unauthorized_client"), "{refusal}");
    assert_eq!(sign_in(&realm, &new, &alice).await?, "alice");
    Ok(())
}
