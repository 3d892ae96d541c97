//! A logo, and a webhook.

use anyhow::Result;
use keyraft_harness::{App, Keyraft, WebhookReceiver};
use serde_json::json;

use super::Task;
use crate::{KEYRAFT, page::accessible};

const LOGO: &str = r##"<svg xmlns="http://www.w3.org/2000/svg" width="123" height="40"><path d="M0 0h123v40z" fill="#5b21b6"/></svg>"##;

#[tokio::test]
async fn uploaded_logo_is_shown_at_sign_in() -> Result<()> {
    let keyraft = Keyraft::start_with(KEYRAFT, &["start-dev"], &[]).await?;
    let realm = keyraft.realm("acme", json!({})).await?;
    let shop = App::start(&realm, "shop", json!({})).await?;
    let alice = realm.person("alice").await?;
    let file = concat!(env!("CARGO_TARGET_TMPDIR"), "/acme-logo.svg");
    std::fs::write(file, LOGO)?;
    let Some(mut task) = Task::start(&keyraft, "acme").await? else { return Ok(()) };

    task.press("Realm settings").await?;
    task.press("Branding").await?;
    task.fill("Accent colour", "5b21b6").await?;
    task.fill("Upload: Logo", file).await?;
    task.see(&format!("acme-logo.svg ({} bytes)", LOGO.len())).await?;
    task.press("Save changes").await?;
    assert_eq!(task.read("Accent colour").await?, "#5b21b6");

    task.browser.go(&shop.sign_in()).await?;
    assert_eq!(task.browser.run("return document.querySelector('.logo').naturalWidth").await?, 123);
    task.browser.sign_in(&alice).await?;
    task.signed_in(&shop, "alice").await?;
    task.took(3, 2)
}

#[tokio::test]
async fn new_webhook_receives_a_sign_in() -> Result<()> {
    let Some(receiver) = WebhookReceiver::start().await? else { return Ok(()) };
    let keyraft = Keyraft::start_with(KEYRAFT, &["start-dev"], &[]).await?;
    let realm = keyraft.realm("acme", json!({})).await?;
    let shop = App::start(&realm, "shop", json!({})).await?;
    let alice = realm.person("alice").await?;
    let Some(mut task) = Task::start(&keyraft, "acme").await? else { return Ok(()) };

    task.press("Webhooks").await?;
    task.press("Create webhook").await?;
    task.fill("Name", "CRM").await?;
    task.fill("URL", &receiver.url("crm")).await?;
    task.fill("Types", "login").await?;
    task.see("user.client_login").await?;
    accessible(&task.browser).await?;
    task.click("user.login").await?;
    task.press("Create webhook").await?;
    receiver.set("crm", &task.browser.text("pre").await?, "accept").await?;

    task.browser.go(&shop.sign_in()).await?;
    task.browser.sign_in(&alice).await?;
    let message = &receiver.until("crm", 204, 1).await?[0]["payload"];
    assert_eq!([&message["type"], &message["data"]["userId"]], ["user.login", &alice.id]);
    task.took(4, 3)
}
