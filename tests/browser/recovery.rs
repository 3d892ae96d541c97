//! Password reset and required actions emailed by an administrator, in Chromium.

use anyhow::Result;
use keyraft_harness::{App, Browser, Keyraft, Mailbox, Window, eventually, ready_if};
use serde_json::json;

use crate::{KEYRAFT, every_page::check_page};

/// A phone of 2010, and a page at 400 % on a laptop.
const SMALL: (u32, u32) = (320, 640);

#[tokio::test]
async fn password_reset_is_accessible_at_320_pixels() -> Result<()> {
    forgotten(Window { size: SMALL, ..Window::default() }).await
}

#[tokio::test]
async fn password_reset_is_accessible_in_dark_mode() -> Result<()> {
    forgotten(Window { dark: true, ..Window::default() }).await
}

async fn forgotten(window: Window) -> Result<()> {
    let keyraft = Keyraft::reuse(KEYRAFT).await?;
    let mailbox = Mailbox::start().await?;
    let settings = json!({
        "registrationAllowed": true, "resetPasswordAllowed": true, "smtpServer": mailbox.settings(),
    });
    let realm = keyraft.realm("recovery", settings).await?;
    let shop = App::start(&realm, "shop", json!({})).await?;
    realm.person("alice").await?;
    let Some(browser) = Browser::open(window).await? else { return Ok(()) };

    browser.go(&shop.sign_in()).await?;
    browser.press("a[href*=reset-credentials]").await?;
    browser.find("#kc-reset-password-form").await?;
    check_page(&keyraft, &browser).await?;
    browser.fill("#username", "alice").await?;
    browser.press("#kc-form-buttons").await?;
    browser.find("#password").await?;
    check_page(&keyraft, &browser).await?;
    assert_eq!(mailbox.get(0).await?.to, ["alice@example.com"]);
    Ok(())
}

#[tokio::test]
async fn recovery_works_without_script() -> Result<()> {
    let keyraft = Keyraft::reuse(KEYRAFT).await?;
    let mailbox = Mailbox::start().await?;
    let settings = json!({ "resetPasswordAllowed": true, "smtpServer": mailbox.settings() });
    let realm = keyraft.realm("plain", settings).await?;
    let shop = App::start(&realm, "shop", json!({})).await?;
    let bob = realm.person("bob").await?;
    let Some(browser) = Browser::open(Window { script: false, ..Window::default() }).await? else {
        return Ok(());
    };

    browser.go(&shop.sign_in()).await?;
    browser.press("a[href*=reset-credentials]").await?;
    browser.fill("#username", &bob.name).await?;
    browser.press("#kc-form-buttons").await?;
    browser.find("#password").await?;
    let mail = mailbox.get(0).await?;
    browser.go(&mail.link()?).await?;
    browser.fill("#password-new", "bob likes the sea").await?;
    browser.press("#kc-submit").await?;

    browser.arrive(&shop.url).await?;
    assert_eq!(browser.text("#person").await?, "bob");
    Ok(())
}

#[tokio::test]
async fn execute_actions_link_leads_through_the_requested_actions() -> Result<()> {
    let keyraft = Keyraft::reuse(KEYRAFT).await?;
    let mailbox = Mailbox::start().await?;
    let realm = keyraft.realm("asked", json!({ "smtpServer": mailbox.settings() })).await?;
    let shop = App::start(&realm, "shop", json!({})).await?;
    let carol = realm.person("carol").await?;
    let Some(browser) = Browser::open(Window { size: SMALL, ..Window::default() }).await? else {
        return Ok(());
    };
    let path = realm.path(&format!("/users/{}/execute-actions-email?client_id=shop", carol.id));
    keyraft.admin(http::Method::PUT, &path, Some(json!(["UPDATE_PASSWORD"]))).await?;

    browser.go(&mailbox.get(0).await?.link()?).await?;
    browser.find("#kc-proceed").await?;
    check_page(&keyraft, &browser).await?;
    browser.press("#kc-proceed").await?;
    browser.fill("#password-new", "carol likes the sea").await?;
    browser.press("#kc-submit").await?;
    browser.find("#kc-info-message").await?;
    check_page(&keyraft, &browser).await?;

    eventually(async || ready_if!(browser.has("main a.primary").await?, "the page offers no way on")).await?;
    browser.go(&shop.sign_in()).await?;
    browser.find("#password").await?;
    Ok(())
}
