//! The download size of the login page.

use anyhow::{Context as _, Result};
use keyraft_harness::{App, Browser, Keyraft, Window};
use keyraft_model::locale::LOCALES;
use serde_json::{Value, json};

use crate::KEYRAFT;

/// The maximum size in bytes, including all resources.
const MAX_BYTES: u64 = 20 * 1024;
/// The maximum number of requests.
const MAX_REQUESTS: usize = 4;

#[tokio::test]
async fn login_page_is_small_and_loads_no_third_party_resources() -> Result<()> {
    check_weight(json!({ "rememberMe": true, "resetPasswordAllowed": true }), "#kc-form-login").await
}

#[tokio::test]
async fn login_page_with_passkeys_is_small_too() -> Result<()> {
    let settings = json!({
        "rememberMe": true, "resetPasswordAllowed": true,
        "webAuthnPolicyPasswordlessRpEntityName": "Example", "webAuthnPolicyPasswordlessPasskeysEnabled": true,
    });
    check_weight(settings, "#webauth:not([hidden])").await
}

#[tokio::test]
async fn login_page_with_every_language_is_small_too() -> Result<()> {
    let settings = json!({
        "rememberMe": true, "resetPasswordAllowed": true,
        "webAuthnPolicyPasswordlessRpEntityName": "Example", "webAuthnPolicyPasswordlessPasskeysEnabled": true,
        "internationalizationEnabled": true, "supportedLocales": LOCALES.to_vec(), "defaultLocale": "en",
    });
    check_weight(settings, "#kc-locale select").await
}

#[tokio::test]
async fn login_page_with_passkeys_and_three_identity_providers_is_small_too() -> Result<()> {
    let provider =
        |id| json!({ "alias": id, "providerId": id, "config": { "clientId": "c", "clientSecret": "s" } });
    let settings = json!({
        "rememberMe": true, "resetPasswordAllowed": true,
        "webAuthnPolicyPasswordlessRpEntityName": "Example", "webAuthnPolicyPasswordlessPasskeysEnabled": true,
        "identityProviders": (["google", "github", "microsoft"].map(provider)),
    });
    check_weight(settings, "#social-microsoft").await
}

/// Checks the first page of a realm with these settings, which must show `form`.
async fn check_weight(settings: Value, form: &str) -> Result<()> {
    let keyraft = Keyraft::reuse(KEYRAFT).await?;
    if keyraft.skip_unless_own() {
        return Ok(()); // Keycloak's page is fifty times as large
    }
    let realm = keyraft.realm("weight", settings).await?;
    let shop = App::start(&realm, "shop", json!({})).await?;
    let Some(browser) = Browser::open(Window::default()).await? else { return Ok(()) };

    browser.go(&shop.sign_in()).await?;
    browser.find(form).await?;
    let fetched = browser
        .run(
            "return [...performance.getEntriesByType('navigation'), ...performance.getEntriesByType('resource')]
                .map(e => [e.name, e.encodedBodySize])",
        )
        .await?;
    let mut fetched: Vec<(String, u64)> = serde_json::from_value(fetched)?;
    // A window that shows no icon does not fetch it; others do.
    let icon = browser.run("return document.querySelector('link[rel=icon]').href").await?;
    let icon = icon.as_str().context("no icon")?.to_owned();
    if !fetched.iter().any(|(url, _)| *url == icon) {
        let body = keyraft.http().get(&icon).header("accept-encoding", "gzip").send().await?.bytes().await?;
        fetched.push((icon, body.len() as u64));
    }

    let total: u64 = fetched.iter().map(|(_, bytes)| bytes).sum();
    assert!(total <= MAX_BYTES, "{total} bytes: {fetched:#?}");
    assert!(fetched.iter().all(|(_, bytes)| *bytes > 0), "not measured: {fetched:#?}");
    assert!(fetched.len() <= MAX_REQUESTS, "{fetched:#?}");
    assert!(fetched.iter().all(|(url, _)| url.starts_with(keyraft.url())), "{fetched:#?}");
    Ok(())
}
