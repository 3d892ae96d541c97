//! The page for a user whom the client does not admit.

use anyhow::Result;
use keyraft_harness::{App, Browser, Keyraft, Window};
use serde_json::json;

use crate::KEYRAFT;
use crate::every_page::check_page;

#[tokio::test]
async fn refused_user_gets_an_accessible_page_and_signs_in_as_another() -> Result<()> {
    let keyraft = Keyraft::reuse(KEYRAFT).await?;
    if keyraft.skip_unless_own() {
        return Ok(());
    }
    let settings = json!({
        "groups": [{ "name": "staff" }], "internationalizationEnabled": true, "supportedLocales": ["en", "ar"],
    });
    let realm = keyraft.realm("admitted", settings).await?;
    let shop =
        App::start(&realm, "shop", json!({ "attributes": { "keyraft.access.groups": "/staff" } })).await?;
    let alice = realm.person_with("alice", json!({ "groups": ["/staff"] })).await?;
    let bob = realm.person("bob").await?;
    let Some(browser) = Browser::open(Window { size: (320, 640), ..Window::default() }).await? else {
        return Ok(());
    };

    for locale in ["ar", "en"] {
        browser.go(&format!("{}?ui_locales={locale}", shop.sign_in())).await?;
        browser.sign_in(&bob).await?;
        browser.find("#kc-switch-user").await?;
        check_page(&keyraft, &browser).await?;
    }
    browser.press("#kc-switch-user").await?;
    browser.sign_in(&alice).await?;
    browser.arrive(&shop.url).await?;
    Ok(())
}
