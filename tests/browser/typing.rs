//! Typing aids, and field attributes for password managers and keyboards.

use anyhow::Result;
use keyraft_harness::{App, Browser, Keyraft, Window};
use serde_json::{Value, json};

use crate::KEYRAFT;

/// `type`, `autocomplete` and `inputmode` of a field.
async fn input_attributes(browser: &Browser, field: &str) -> Result<Value> {
    let script = "return ['type', 'autocomplete', 'inputMode'].map(name => field[name])";
    browser.run(&format!("const field = document.querySelector('{field}'); {script}")).await
}

#[tokio::test]
async fn a_password_can_be_shown_and_is_hidden_again_when_it_is_sent() -> Result<()> {
    let keyraft = Keyraft::reuse(KEYRAFT).await?;
    if keyraft.skip_unless_own() {
        return Ok(()); // Keycloak's page has different elements
    }
    let realm = keyraft.realm("typing", json!({})).await?;
    let shop = App::start(&realm, "shop", json!({})).await?;
    let Some(browser) = Browser::open(Window::default()).await? else { return Ok(()) };
    browser.go(&shop.sign_in()).await?;
    browser.fill("#username", "alice").await?;
    browser.fill("#password", "a secret").await?;

    browser.find("[data-show]").await?.click().await?;
    assert_eq!(input_attributes(&browser, "#password").await?[0], "text");
    assert_eq!(browser.text("[data-show] span").await?, "Hide");

    // The page stays, so that it can be looked at.
    browser.run("document.forms[0].addEventListener('submit', event => event.preventDefault())").await?;
    browser.find("#kc-login").await?.click().await?;
    assert_eq!(input_attributes(&browser, "#password").await?[0], "password");
    assert!(browser.find("#kc-login[aria-busy=true]").await?.is_enabled().await?);
    Ok(())
}

#[tokio::test]
async fn fields_have_input_hints_and_a_caps_lock_warning() -> Result<()> {
    let keyraft = Keyraft::reuse(KEYRAFT).await?;
    if keyraft.skip_unless_own() {
        return Ok(()); // Keycloak's page has different elements
    }
    let realm = keyraft.realm("typing", json!({})).await?;
    let alice = realm.person_with_otp("alice").await?;
    let shop = App::start(&realm, "shop", json!({})).await?;
    let Some(browser) = Browser::open(Window::default()).await? else { return Ok(()) };
    browser.go(&shop.sign_in()).await?;

    for is_on in [true, false] {
        let key = format!("new KeyboardEvent('keyup', {{ key: 'a', modifierCapsLock: {is_on} }})");
        browser.run(&format!("document.querySelector('#password').dispatchEvent({key})")).await?;
        assert_eq!(browser.words().await?.contains("Caps Lock"), is_on);
    }

    assert_eq!(input_attributes(&browser, "#username").await?, json!(["text", "username", ""]));
    assert_eq!(input_attributes(&browser, "#password").await?, json!(["password", "current-password", ""]));
    browser.fill("#username", &alice.name).await?;
    browser.fill("#password", &alice.password).await?;
    browser.press("#kc-login").await?;
    assert_eq!(input_attributes(&browser, "#otp").await?, json!(["text", "one-time-code", "numeric"]));
    Ok(())
}
