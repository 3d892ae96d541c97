//! Finding out why a user cannot sign in, in a realm that stores no events.

use anyhow::Result;
use keyraft_harness::{App, Keyraft, Person};
use serde_json::json;

use super::Task;
use crate::KEYRAFT;

#[tokio::test]
async fn error_id_leads_to_the_fix_and_a_sign_in() -> Result<()> {
    let keyraft = Keyraft::reuse(KEYRAFT).await?;
    if keyraft.skip_unless_own() {
        return Ok(());
    }
    let realm = keyraft.realm("error-id", json!({ "eventsEnabled": false })).await?;
    let shop = App::start(&realm, "shop", json!({ "redirectUris": ["http://127.0.0.1/old"] })).await?;
    let alice = realm.person("alice").await?;
    let Some(mut task) = Task::start(&keyraft, realm.name()).await? else { return Ok(()) };
    let home = task.browser.url().await?;
    task.browser.go(&shop.sign_in()).await?;
    let id = task.read("Id").await?;
    task.browser.go(&home).await?;

    task.click("Find anything").await?;
    task.fill("Find anything", &id).await?;
    task.press("The redirect URI is missing or not registered").await?;
    let callback = format!("{}/callback", shop.url);
    task.see(&format!("Redirect URI: {callback}")).await?;
    task.press("Edit the redirect URIs").await?;
    task.fill("Redirect URIs", &callback).await?;
    task.press("Save").await?;
    task.see("Your changes are saved.").await?;

    task.browser.go(&shop.sign_in()).await?;
    task.browser.sign_in(&alice).await?;
    task.signed_in(&shop, "alice").await?;
    task.took(4, 2)
}

#[tokio::test]
async fn unknown_username_leads_to_its_refusal() -> Result<()> {
    let keyraft = Keyraft::reuse(KEYRAFT).await?;
    if keyraft.skip_unless_own() {
        return Ok(());
    }
    let realm = keyraft.realm("unknown-name", json!({ "eventsEnabled": false })).await?;
    let shop = App::start(&realm, "shop", json!({})).await?;
    let lena = Person { name: "lena".to_owned(), ..realm.person("magdalena").await? };
    let Some(mut task) = Task::start(&keyraft, realm.name()).await? else { return Ok(()) };
    let home = task.browser.url().await?;
    task.browser.go(&shop.sign_in()).await?;
    task.browser.sign_in(&lena).await?;
    task.see("Invalid username or password.").await?;
    task.browser.go(&home).await?;

    task.click("Find anything").await?;
    task.fill("Find anything", "lena").await?;
    task.press("No user has this name.").await?;
    task.see("The unknown user lena failed to sign in to shop.").await?;
    task.took(2, 1)
}
