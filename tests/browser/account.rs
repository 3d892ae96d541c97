//! The account pages.

use anyhow::Result;
use keyraft_harness::{App, Browser, Keyraft, Window, eventually, ready_if};
use serde_json::json;

use crate::{
    KEYRAFT,
    page::{accessible, fits},
};

#[tokio::test]
async fn account_page_signs_out_all_other_devices() -> Result<()> {
    let keyraft = Keyraft::reuse(KEYRAFT).await?;
    if keyraft.skip_unless_own() {
        return Ok(()); // Keycloak's account console is a separate application
    }
    let realm = keyraft.realm("devices", json!({})).await?;
    let alice = realm.person("alice").await?;
    let shop = App::start(&realm, "shop", json!({})).await?;
    let Some(desktop) = Browser::open(Window::default()).await? else { return Ok(()) };
    let Some(phone) = Browser::open(Window { size: (320, 640), ..Window::default() }).await? else {
        return Ok(());
    };
    for browser in [&phone, &desktop] {
        browser.go(&shop.sign_in()).await?;
        browser.sign_in(&alice).await?;
        browser.arrive(&shop.url).await?;
    }
    for browser in [&phone, &desktop] {
        for page in ["", "/devices"] {
            browser.go(&format!("{}/account{page}", realm.issuer())).await?;
            fits(browser).await?;
            accessible(browser).await?;
        }
    }

    desktop.press("[name=others]").await?;
    eventually(async || ready_if!(!desktop.has("[name=others]").await?, "another device is left")).await?;

    phone.go(&format!("{}/refresh", shop.url)).await?;
    assert!(phone.text("#error").await?.starts_with("invalid_grant"));
    phone.go(&shop.sign_in()).await?;
    phone.find("#password").await?;
    desktop.go(&format!("{}/refresh", shop.url)).await?;
    assert_eq!(desktop.text("#refreshed").await?, "alice");
    Ok(())
}

#[tokio::test]
async fn account_pages_are_accessible_in_english_and_arabic() -> Result<()> {
    let keyraft = Keyraft::reuse(KEYRAFT).await?;
    if keyraft.skip_unless_own() {
        return Ok(()); // Keycloak's account console is a separate application
    }
    let settings = json!({
        "internationalizationEnabled": true, "supportedLocales": ["en", "ar"], "eventsEnabled": true,
        "resetPasswordAllowed": true, "webAuthnPolicyPasswordlessPasskeysEnabled": true,
        "userManagedAccessAllowed": true,
    });
    let realm = keyraft.realm("pages", settings).await?;
    let alice = realm.person_with_otp("alice").await?;
    realm.client("wiki", json!({ "alwaysDisplayInConsole": true, "baseUrl": "https://wiki.test/" })).await?;
    let photos = json!({ "serviceAccountsEnabled": true, "authorizationServicesEnabled": true });
    let resources =
        format!("/clients/{}/authz/resource-server/resource", realm.client("photos", photos).await?);
    let diary =
        json!({ "name": "Diary", "owner": "alice", "ownerManagedAccess": true, "scopes": ["view", "edit"] });
    keyraft.admin(http::Method::POST, &realm.path(&resources), Some(diary)).await?;
    realm.person("bob").await?;
    let Some(browser) = Browser::open(Window { size: (320, 640), ..Window::default() }).await? else {
        return Ok(());
    };
    let home = format!("{}/account", realm.issuer());
    browser.go(&home).await?;
    browser.sign_in(&alice).await?;
    browser.arrive(&home).await?;
    let check = async || fits(&browser).await.and(accessible(&browser).await);

    for (tag, direction) in [("en", "ltr"), ("ar", "rtl")] {
        for page in ["/devices", "/applications", "/activity", "/data", "/", "/security"] {
            browser.go(&format!("{home}{page}?referrer=wiki&kc_locale={tag}")).await?;
            assert_eq!(browser.run("return document.documentElement.dir").await?, direction);
            check().await?;
        }
        browser.press("a[href*='rename=']").await?;
        browser.fill("#label", " ").await?;
        browser.press("#save-label").await?;
        browser.find("#input-error-label").await?;
        check().await?;

        browser.go(&format!("{home}/resources")).await?;
        check().await?;
        browser.press("a[href*='resource=']").await?;
        browser.fill("#username", "bob").await?;
        browser.press("#share").await?;
        browser.find("#input-error-scope").await?;
        check().await?;
        browser.tick("form.form [name=scope]").await?;
        browser.press("#share").await?;
        browser.find("[role=status]").await?;
        check().await?;
    }
    Ok(())
}
