//! Signing in with an emailed code and link, in Chromium.

use anyhow::Result;
use keyraft_harness::{App, Browser, Keyraft, Mailbox, Window};
use serde_json::json;

use crate::{KEYRAFT, every_page::check_page};

#[tokio::test]
async fn email_code_and_link_pages_are_accessible_in_arabic_at_320_pixels() -> Result<()> {
    let keyraft = Keyraft::reuse(KEYRAFT).await?;
    let mailbox = Mailbox::start().await?;
    if keyraft.skip_unless_own() {
        return Ok(()); // Keycloak does not have these authenticators
    }
    let steps = [("auth-username-form", 1), ("keyraft-email-code", 2), ("keyraft-email-link", 3)].map(
        |(step, priority)| json!({ "authenticator": step, "requirement": "REQUIRED", "priority": priority }),
    );
    let flow = json!({ "alias": "email", "providerId": "basic-flow", "topLevel": true, "authenticationExecutions": steps });
    let settings = json!({
        "smtpServer": mailbox.settings(), "authenticationFlows": [flow], "browserFlow": "email",
        "internationalizationEnabled": true, "supportedLocales": ["en", "ar"], "defaultLocale": "ar",
    });
    let realm = keyraft.realm("by-email", settings).await?;
    let shop = App::start(&realm, "shop", json!({})).await?;
    realm.person("alice").await?;
    let Some(browser) = Browser::open(Window { size: (320, 640), ..Window::default() }).await? else {
        return Ok(());
    };

    browser.go(&format!("{}?ui_locales=ar", shop.sign_in())).await?;
    browser.fill("#username", "alice").await?;
    browser.press("#kc-login").await?;
    browser.find("#code").await?;
    assert_eq!(browser.run("return document.documentElement.dir").await?, "rtl");
    check_page(&keyraft, &browser).await?;
    browser.fill("#code", "1").await?;
    browser.press("#kc-login").await?;
    browser.find("#code[aria-invalid]").await?;
    check_page(&keyraft, &browser).await?;
    browser.fill("#code", &mailbox.get(0).await?.code()?).await?;
    browser.press("#kc-login").await?;
    browser.find("#kc-email-link-sent").await?;
    check_page(&keyraft, &browser).await?;
    browser.go(&mailbox.get(1).await?.link()?).await?;

    browser.arrive(&shop.url).await?;
    assert_eq!(browser.text("#person").await?, "alice");
    Ok(())
}
