//! Verifying a phone number and signing in with a code by SMS, in Chromium.

use anyhow::Result;
use keyraft_harness::{
    App, Browser, Keyraft, Window,
    sms::{self, Gateway},
};
use serde_json::json;

use crate::{KEYRAFT, every_page::check_page};

#[tokio::test]
async fn sms_pages_are_accessible_in_arabic_at_320_pixels() -> Result<()> {
    let keyraft = Keyraft::reuse(KEYRAFT).await?;
    if keyraft.skip_unless_own() {
        return Ok(()); // Keycloak does not have this authenticator
    }
    let realm =
        keyraft.realm("by-sms", sms::requiring(&["auth-username-password-form", "keyraft-sms-code"])).await?;
    realm
        .change(
            json!({ "internationalizationEnabled": true, "supportedLocales": ["ar"], "defaultLocale": "ar" }),
        )
        .await?;
    let gateway = Gateway::start(&realm).await?;
    let shop = App::start(&realm, "shop", json!({})).await?;
    let alice = realm.person("alice").await?;

    for (has_number, button) in [(false, "#kc-save"), (true, "#kc-login")] {
        let Some(browser) = Browser::open(Window { size: (320, 640), ..Window::default() }).await? else {
            return Ok(());
        };
        browser.go(&format!("{}?ui_locales=ar", shop.sign_in())).await?;
        browser.fill("#username", &alice.name).await?;
        browser.fill("#password", &alice.password).await?;
        browser.press("#kc-login").await?;
        if !has_number {
            browser.fill("#phoneNumber", "٠٧٧٠٠ ٩٠٠١٢٣").await?;
            check_page(&keyraft, &browser).await?;
            browser.press("#kc-send").await?;
        }
        browser.fill("#code", "1").await?;
        browser.press(button).await?;
        browser.find("#code[aria-invalid]").await?;
        check_page(&keyraft, &browser).await?;
        browser.fill("#code", &gateway.last("code")?).await?;
        browser.press(button).await?;

        browser.arrive(&shop.url).await?;
        assert_eq!(browser.text("#person").await?, "alice");
        assert_eq!(gateway.last("to")?, sms::NUMBER);
    }
    Ok(())
}
