//! The Kerberos challenge in a browser that has no ticket.

use anyhow::Result;
use keyraft_harness::{App, Browser, Keyraft, Window, kerberos};
use serde_json::json;

use crate::KEYRAFT;

#[tokio::test]
async fn kerberos_challenge_leads_to_the_login_form_with_and_without_script() -> Result<()> {
    let keyraft = Keyraft::reuse(KEYRAFT).await?;
    let realm = keyraft.realm("kerberos", json!({})).await?;
    realm.create("/components", kerberos::provider(&json!({ "kerberosRealm": kerberos::REALM }))).await?;
    let alice = realm.person("alice").await?;
    let shop = App::start(&realm, "shop", json!({})).await?;

    for script in [true, false] {
        let Some(browser) = Browser::open(Window { script, ..Window::default() }).await? else {
            return Ok(());
        };
        browser.go(&shop.sign_in()).await?;
        if !script {
            browser.press("#kc-negotiate-form button").await?;
        }
        browser.find("#kc-form-login").await?;
        browser.sign_in(&alice).await?;
        browser.arrive(&shop.url).await?;
    }
    Ok(())
}
