//! Creating and unlocking a user, a workflow, and what users do for themselves.

use anyhow::Result;
use keyraft_harness::{Agent, App, Keyraft, Mailbox, Person};
use serde_json::json;

use super::Task;
use crate::{KEYRAFT, page::accessible};

#[tokio::test]
async fn locked_out_user_is_found_and_unlocked() -> Result<()> {
    let keyraft = Keyraft::reuse(KEYRAFT).await?;
    if keyraft.skip_unless_own() {
        return Ok(());
    }
    let settings = json!({"bruteForceProtected": true, "failureFactor": 1, "waitIncrementSeconds": 900});
    let realm = keyraft.realm("task-unlock", settings).await?;
    let alice = realm.person("alice").await?;
    let shop = App::start(&realm, "shop", json!({})).await?;
    let account = format!("{}/account", realm.issuer());
    let mistyped = Person { password: "wrong".to_owned(), ..alice.clone() };
    for (person, is_refused) in [(&alice, false), (&mistyped, true), (&alice, true)] {
        let refusal = Agent::new(&keyraft).sign_in_to(&account, person).await.err();
        assert_eq!(
            refusal.map(|error| error.to_string().contains("Invalid username or password.")),
            is_refused.then_some(true)
        );
    }
    let Some(mut task) = Task::start(&keyraft, realm.name()).await? else { return Ok(()) };

    task.press("Users").await?;
    task.press("Locked out").await?;
    task.press("alice").await?;
    task.press("Unlock").await?;
    task.see("alice is unlocked.").await?;

    task.browser.go(&shop.sign_in()).await?;
    task.browser.sign_in(&alice).await?;
    task.signed_in(&shop, "alice").await?;
    task.took(4, 0)
}

#[tokio::test]
async fn user_is_created_with_a_password_and_a_group() -> Result<()> {
    let keyraft = Keyraft::reuse(KEYRAFT).await?;
    if keyraft.skip_unless_own() {
        return Ok(());
    }
    let realm = keyraft.realm("task-new-user", json!({"groups": [{"name": "staff"}]})).await?;
    let shop = App::start(&realm, "shop", json!({"attributes": {"keyraft.access.groups": "/staff"}})).await?;
    let Some(mut task) = Task::start(&keyraft, realm.name()).await? else { return Ok(()) };

    task.press("Users").await?;
    task.press("Create user").await?;
    task.fill("Username", "nora").await?;
    task.fill("Email", "nora@example.com").await?;
    task.fill("First name", "Nora").await?;
    task.fill("Last name", "North").await?;
    task.fill("Password", "nora likes the sea").await?;
    task.tick("Temporary").await?;
    task.fill("Groups", "sta").await?;
    task.click("/staff").await?;
    task.press("Create user").await?;
    task.see("nora can sign in.").await?;
    task.took(5, 6)?;

    task.browser.go(&shop.sign_in()).await?;
    task.fill("Username", "nora").await?;
    task.fill("Password", "nora likes the sea").await?;
    task.press("Sign In").await?;
    task.signed_in(&shop, "nora").await?;
    Ok(())
}

#[tokio::test]
async fn user_confirms_the_address_and_opens_an_application() -> Result<()> {
    let keyraft = Keyraft::reuse(KEYRAFT).await?;
    let mailbox = Mailbox::start().await?;
    if keyraft.skip_unless_own() {
        return Ok(());
    }
    let realm = keyraft.realm("task-own-account", json!({"smtpServer": mailbox.settings()})).await?;
    let alice = realm.person_with("alice", json!({"emailVerified": false})).await?;
    let shop = App::start(&realm, "shop", json!({})).await?;
    let listed = json!({"name": "Shop", "description": "Order supplies", "baseUrl": shop.sign_in(), "alwaysDisplayInConsole": true});
    keyraft.admin(http::Method::PATCH, &realm.path(&format!("/clients/{}", shop.id)), Some(listed)).await?;
    let Some(mut task) = Task::start(&keyraft, realm.name()).await? else { return Ok(()) };
    let zone = json!({"timezoneId": "Asia/Tokyo"});
    task.browser.driver().cdp().send_raw("Emulation.setTimezoneOverride", zone).await?;
    task.browser.go(&format!("{}/account", realm.issuer())).await?;
    task.browser.sign_in(&alice).await?;

    task.see("Not confirmed").await?;
    task.press("Confirm this address").await?;
    task.press("Send the email").await?;
    task.browser.go(&mailbox.get(0).await?.link()?).await?;
    task.see("Confirmed").await?;
    task.press("Applications").await?;
    task.press("Shop").await?;
    task.signed_in(&shop, "alice").await?;
    task.took(4, 0)?;

    task.browser.go(&format!("{}/account/applications", realm.issuer())).await?;
    task.see("GMT+9").await
}

#[tokio::test]
async fn workflow_for_inactive_users_is_previewed_and_scheduled() -> Result<()> {
    let keyraft = Keyraft::start_with(KEYRAFT, &["start-dev"], &[]).await?;
    let realm = keyraft.realm("acme", json!({})).await?;
    realm.person("alice").await?;
    let Some(mut task) = Task::start(&keyraft, "acme").await? else { return Ok(()) };

    task.press("Workflows").await?;
    task.press("Disable inactive users").await?;
    task.press("Show who is affected").await?;
    task.see("By name: alice.").await?;
    accessible(&task.browser).await?;
    task.press("Create workflow").await?;
    task.took(4, 0)?;

    task.press("Start for…").await?;
    task.fill("Username", "alice").await?;
    task.press("Start workflow").await?;
    accessible(&task.browser).await?;
    task.press("alice").await?;
    task.see("1. disable-user").await?;
    accessible(&task.browser).await
}
