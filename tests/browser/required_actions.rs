//! The pages that change a profile or an email address and delete a credential, in Arabic on a small screen.

use anyhow::{Context as _, Result};
use http::Method;
use keyraft_harness::{App, Browser, Keyraft, Window, code_now};
use serde_json::json;

use crate::{KEYRAFT, every_page::check_page, sign_in::ALERT};

#[tokio::test]
async fn account_action_pages_are_accessible_in_arabic() -> Result<()> {
    let keyraft = Keyraft::reuse(KEYRAFT).await?;
    if keyraft.skip_unless_own() {
        return Ok(()); // Keycloak's appearance is not tested
    }
    let settings = json!({ "internationalizationEnabled": true, "supportedLocales": ["en", "ar"], "defaultLocale": "ar" });
    let realm = keyraft.realm("own-account", settings).await?;
    let path = realm.path("/authentication/required-actions/UPDATE_EMAIL");
    let mut action = keyraft.read(&path).await?;
    action["enabled"] = json!(true);
    keyraft.admin(Method::PUT, &path, Some(action)).await?;
    let mut profile = keyraft.read(&realm.path("/users/profile")).await?;
    let controls =
        ["textarea", "select", "multiselect", "select-radiobuttons", "multiselect-checkboxes", "text"];
    profile["attributes"].as_array_mut().context("a list")?.extend(controls.map(|control| {
        json!({
            "name": control, "group": "user-metadata", "multivalued": control.starts_with("multi") || control == "text",
            "permissions": { "view": ["user"], "edit": ["user"] }, "validations": { "options": { "options": ["a", "b"] } },
            "annotations": { "inputType": control, "inputHelperTextAfter": "a, b" },
        })
    }));
    keyraft.admin(Method::PUT, &realm.path("/users/profile"), Some(profile)).await?;
    let alice = realm.person_with_otp("alice").await?;
    let shop = App::start(&realm, "shop", json!({})).await?;
    let held = keyraft.read(&realm.path(&format!("/users/{}/credentials", alice.id))).await?;
    let otp = held.as_array().context("a list")?.iter().find(|held| held["type"] == "otp");
    let otp = otp.and_then(|otp| otp["id"].as_str()).context("no OTP")?;
    let Some(browser) = Browser::open(Window { size: (320, 640), ..Window::default() }).await? else {
        return Ok(());
    };
    let ask = |action: &str| format!("{}?ui_locales=ar&kc_action={action}", shop.sign_in());

    browser.go(&ask("UPDATE_PROFILE")).await?;
    browser.fill("#username", &alice.name).await?;
    browser.fill("#password", &alice.password).await?;
    browser.press("#kc-login").await?;
    browser.fill("#otp", &code_now(&alice.otp_secret)).await?;
    browser.press("#kc-login").await?;
    browser.tick("#multiselect-checkboxes-b").await?;
    check_page(&keyraft, &browser).await?;
    browser.press("#kc-submit").await?;
    browser.arrive(&shop.url).await?;

    realm.person("bob").await?;
    browser.go(&ask("UPDATE_EMAIL")).await?;
    browser.fill("#email", "bob@example.com").await?;
    browser.press("#kc-submit").await?;
    browser.find(ALERT).await?;
    check_page(&keyraft, &browser).await?;

    browser.go(&ask(&format!("delete_credential:{otp}"))).await?;
    browser.find("#kc-delete-text").await?;
    assert_eq!(browser.run("return document.documentElement.dir").await?, "rtl");
    check_page(&keyraft, &browser).await?;
    browser.press("#kc-accept").await?;
    browser.arrive(&shop.url).await
}
