//! Linking and unlinking an account on the security page.

use anyhow::Result;
use keyraft_harness::{Browser, Keyraft, Window, provider::Provider};
use serde_json::json;

use crate::KEYRAFT;
use crate::every_page::check_page;

#[tokio::test]
async fn linking_pages_are_accessible_and_link_and_unlink_an_account() -> Result<()> {
    let keyraft = Keyraft::reuse(KEYRAFT).await?;
    if keyraft.skip_unless_own() {
        return Ok(()); // Keycloak's account console is a separate application
    }
    let provider = Provider::start().await?;
    let partner = provider.representation("partner", &json!({ "displayName": "Partner" }));
    let realm = keyraft.realm("linked", json!({ "identityProviders": [partner] })).await?;
    let alice = realm.person("alice").await?;
    let Some(browser) = Browser::open(Window { size: (320, 640), ..Window::default() }).await? else {
        return Ok(());
    };

    browser.go(&format!("{}/account/security", realm.issuer())).await?;
    browser.sign_in(&alice).await?;
    browser.find("#linkedAccounts").await?;
    check_page(&keyraft, &browser).await?;
    browser.press("a[href*='idp_link']").await?;
    assert!(browser.text("#kc-link-text").await?.contains("Partner"));
    check_page(&keyraft, &browser).await?;
    browser.press("#kc-continue").await?;
    browser.find("[name=unlink]").await?;
    check_page(&keyraft, &browser).await?;
    browser.press("[name=unlink]").await?;
    browser.find("a[href*='idp_link']").await.map(drop)
}
