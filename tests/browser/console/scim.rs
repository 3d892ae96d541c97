//! An administrator connects an organization's directory in the console.

use anyhow::Result;
use keyraft_harness::{Browser, Keyraft, Window};
use serde_json::json;

use super::sign_in;
use crate::{
    KEYRAFT,
    page::{accessible, fits},
};

#[tokio::test]
async fn scim_token_of_an_organization_is_issued_on_accessible_pages() -> Result<()> {
    let Some(browser) = Browser::open(Window { size: (320, 640), dark: false, script: true }).await? else {
        return Ok(());
    };
    let keyraft = Keyraft::start_with(KEYRAFT, &["start-dev"], &[]).await?;
    let realm =
        keyraft.realm("tenants", json!({"scimApiEnabled": true, "organizationsEnabled": true})).await?;
    let acme =
        realm.create("/organizations", json!({"name": "Acme", "domains": [{"name": "acme.test"}]})).await?;
    let base = sign_in(&browser, &keyraft, realm.name()).await?;
    let check = async || accessible(&browser).await.and(fits(&browser).await);

    browser.go(&format!("{base}organizations/{acme}")).await?;
    browser.press("main a[href*='scim/tokens']").await?;
    browser.press("main a[href*='scim/tokens/new']").await?;
    check().await?;
    browser.fill("main [name=name]", "Acme's Okta").await?;
    browser.press("#submit").await?;
    check().await?;

    let url = browser.text("main dd code").await?;
    let token = browser.text("main pre").await?;
    assert_eq!(keyraft.http().get(format!("{url}/Users")).bearer_auth(&token).send().await?.status(), 200);
    assert_eq!(keyraft.read(&realm.path("/scim-tokens")).await?[0]["organizationId"], acme);
    for page in ["scim", "scim/tokens", "scim/attributes", "scim/history"] {
        browser.go(&format!("{base}{page}")).await?;
        check().await?;
        assert!(!browser.words().await?.contains(&token), "{page}");
    }
    Ok(())
}
