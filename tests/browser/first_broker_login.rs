//! The pages of the first broker login flow.

use anyhow::Result;
use keyraft_harness::{
    App, Browser, Keyraft, Mailbox, Window,
    provider::{Provider, overridden, person},
};
use serde_json::json;

use crate::KEYRAFT;
use crate::every_page::check_page;

#[tokio::test]
async fn first_login_pages_are_accessible_and_link_an_account() -> Result<()> {
    let keyraft = Keyraft::reuse(KEYRAFT).await?;
    let mailbox = Mailbox::start().await?;
    let provider = Provider::start().await?;
    let settings = json!({
        "identityProviders": [provider.representation("partner", &json!({}))], "smtpServer": mailbox.settings(),
    });
    let realm = keyraft.realm("first-login", settings).await?;
    realm.person("alice").await?;
    provider.sign_in_as(overridden(person("alice"), &json!({ "family_name": null })));
    let shop = App::start(&realm, "shop", json!({})).await?;
    let Some(browser) = Browser::open(Window { size: (320, 640), ..Window::default() }).await? else {
        return Ok(());
    };

    browser.go(&shop.sign_in()).await?;
    browser.press("#social-partner").await?;
    browser.find("#kc-idp-review-profile-form").await?;
    check_page(&keyraft, &browser).await?;
    browser.fill("[name=lastName]", "Example").await?;
    browser.press("#kc-submit").await?;
    browser.find("#updateProfile").await?;
    check_page(&keyraft, &browser).await?;
    browser.press("#linkAccount").await?;
    browser.find("#kc-resend").await?;
    check_page(&keyraft, &browser).await?;
    browser.go(&mailbox.get(0).await?.link()?).await?;
    browser.arrive(&shop.url).await?;
    Ok(())
}
