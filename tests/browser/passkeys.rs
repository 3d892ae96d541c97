//! Passkeys and security keys with Chromium's virtual authenticator.

use anyhow::{Context as _, Result};
use http::Method;
use keyraft_harness::{App, Browser, Keyraft, Realm, Window, eventually, ready_if};
use serde_json::{Value, json};

use crate::{KEYRAFT, every_page::check_page};

const SMALL: Window = Window { size: (320, 640), dark: false, script: true };
const BUTTON: &str = "#authenticateWebAuthnButton:not([hidden])";
const REGISTER: &str = "#registerWebAuthn:not([hidden])";

/// A virtual authenticator that verifies its user without a prompt.
pub(crate) struct Authenticator<'a> {
    browser: &'a Browser,
    id: Value,
}

impl<'a> Authenticator<'a> {
    pub(crate) async fn add(browser: &'a Browser) -> Result<Self> {
        let cdp = browser.driver().cdp();
        cdp.send_raw("WebAuthn.enable", json!({})).await?;
        let options = json!({
            "protocol": "ctap2", "transport": "internal", "hasResidentKey": true, "hasUserVerification": true,
            "isUserVerified": true,
        });
        let added = cdp.send_raw("WebAuthn.addVirtualAuthenticator", json!({ "options": options })).await?;
        Ok(Self { browser, id: added["authenticatorId"].clone() })
    }

    async fn send(&self, method: &str, mut parameters: Value) -> Result<Value> {
        parameters["authenticatorId"] = self.id.clone();
        Ok(self.browser.driver().cdp().send_raw(&format!("WebAuthn.{method}"), parameters).await?)
    }
}

pub(crate) async fn sign_out(realm: &Realm<'_>) -> Result<()> {
    realm.keyraft().admin(Method::POST, &realm.path("/logout-all"), None).await.map(drop)
}

/// The passwordless policy, which an update replaces as a whole.
pub(crate) fn policy(algorithm: &str, mediation: &str) -> Value {
    json!({
        "webAuthnPolicyPasswordlessRpEntityName": "Example", "webAuthnPolicyPasswordlessPasskeysEnabled": true,
        "webAuthnPolicyPasswordlessSignatureAlgorithms": [algorithm],
        "webAuthnPolicyPasswordlessMediation": mediation, "attributes": { "keyraft.offerPasskey": "true" },
    })
}

#[tokio::test]
async fn offered_passkey_signs_in_by_button_and_by_autofill_with_each_algorithm() -> Result<()> {
    let keyraft = Keyraft::reuse(KEYRAFT).await?;
    if keyraft.skip_unless_own() {
        return Ok(()); // Keycloak makes no offer
    }
    let realm = keyraft.realm("passkeys", json!({})).await?;
    let shop = App::start(&realm, "shop", json!({})).await?;
    let Some(browser) = Browser::open(SMALL).await? else { return Ok(()) };
    let authenticator = Authenticator::add(&browser).await?;

    let mut last = String::new();
    for algorithm in ["ES256", "RS256", "Ed25519"] {
        authenticator.send("clearCredentials", json!({})).await?;
        realm.change(policy(algorithm, "none")).await?;
        let person = realm.person(&algorithm.to_lowercase()).await?;
        browser.go(&shop.sign_in()).await?;
        browser.sign_in(&person).await?;
        browser.find(REGISTER).await?;
        check_page(&keyraft, &browser).await?;
        browser.press(REGISTER).await?;
        assert_eq!(browser.text("#person").await?, person.name);

        sign_out(&realm).await?;
        browser.go(&shop.sign_in()).await?;
        check_page(&keyraft, &browser).await?;
        browser.press(BUTTON).await?;
        assert_eq!(browser.text("#person").await?, person.name);

        // The virtual authenticator picks its passkey as soon as autofill offers it.
        sign_out(&realm).await?;
        realm.change(policy(algorithm, "conditional")).await?;
        browser.go(&shop.sign_in()).await?;
        assert_eq!(browser.text("#person").await?, person.name);
        sign_out(&realm).await?;
        last = person.id;
    }

    // The browser forgets a passkey that was removed from the account.
    let path = realm.path(&format!("/users/{last}/credentials"));
    let held = keyraft.read(&path).await?;
    keyraft
        .admin(Method::DELETE, &format!("{path}/{}", held[1]["id"].as_str().context("no passkey")?), None)
        .await?;
    realm.change(policy("ES256", "none")).await?;
    browser.go(&shop.sign_in()).await?;
    browser.press(BUTTON).await?;
    eventually(async || {
        let stored = authenticator.send("getCredentials", json!({})).await?;
        ready_if!(stored["credentials"] == json!([]), "the passkey is still there")
    })
    .await
}

#[tokio::test]
async fn security_key_pages_are_accessible_in_arabic_and_survive_a_cancelled_prompt() -> Result<()> {
    let keyraft = Keyraft::reuse(KEYRAFT).await?;
    if keyraft.skip_unless_own() {
        return Ok(()); // Keycloak's appearance is not tested
    }
    let steps = [("auth-username-password-form", 1), ("webauthn-authenticator", 2)].map(
        |(step, priority)| json!({ "authenticator": step, "requirement": "REQUIRED", "priority": priority }),
    );
    let flow = json!({ "alias": "key", "providerId": "basic-flow", "topLevel": true, "authenticationExecutions": steps });
    let settings = json!({
        "authenticationFlows": [flow], "browserFlow": "key",
        "webAuthnPolicyRpEntityName": "Example", "webAuthnPolicyUserVerificationRequirement": "required",
        "internationalizationEnabled": true, "supportedLocales": ["ar"], "defaultLocale": "ar",
    });
    let realm = keyraft.realm("keys", settings).await?;
    let alice = realm.person("alice").await?;
    let shop = App::start(&realm, "shop", json!({})).await?;
    let Some(browser) = Browser::open(SMALL).await? else { return Ok(()) };
    let authenticator = Authenticator::add(&browser).await?;

    browser.go(&shop.sign_in()).await?;
    browser.sign_in(&alice).await?;
    browser.find(REGISTER).await?;
    assert_eq!(browser.run("return document.documentElement.dir").await?, "rtl");
    check_page(&keyraft, &browser).await?;
    browser.press(REGISTER).await?;
    browser.arrive(&shop.url).await?;

    sign_out(&realm).await?;
    browser.go(&shop.sign_in()).await?;
    browser.sign_in(&alice).await?;
    authenticator.send("setUserVerified", json!({ "isUserVerified": false })).await?;
    browser.tick(BUTTON).await?;
    browser.find("#webauthn-status.wrong").await?;
    check_page(&keyraft, &browser).await?;

    authenticator.send("setUserVerified", json!({ "isUserVerified": true })).await?;
    authenticator.send("setResponseOverrideBits", json!({ "isBogusSignature": true })).await?;
    browser.press(BUTTON).await?;
    browser.find("#kc-error-credential-form").await?;
    check_page(&keyraft, &browser).await?;

    authenticator.send("setResponseOverrideBits", json!({})).await?;
    browser.press("#kc-try-again").await?;
    browser.press(BUTTON).await?;
    assert_eq!(browser.text("#person").await?, "alice");
    Ok(())
}
