//! Creating a safe realm, setting up a help desk, and requiring a second factor.

use anyhow::Result;
use keyraft_harness::{App, Browser, Keyraft, Person, Realm, code_now};
use serde_json::json;

use super::Task;
use crate::KEYRAFT;

fn console_of(realm: &Realm<'_>) -> String {
    format!("{}/admin/{}/console/", realm.keyraft().url(), realm.name())
}

/// Completes the page that sets up an OTP.
async fn enrol(browser: &Browser) -> Result<()> {
    let secret = browser.find("#kc-totp-secret-key").await?.prop("textContent").await?.unwrap_or_default();
    browser.fill("#totp", &code_now(&secret.replace(' ', ""))).await?;
    browser.press("#saveTOTPBtn").await
}

#[tokio::test]
async fn new_realm_refuses_the_password_1() -> Result<()> {
    let keyraft = Keyraft::reuse(KEYRAFT).await?;
    let Some(mut task) = Task::start(&keyraft, "master").await? else { return Ok(()) };
    let realm = keyraft.realm_to_be("safe");
    task.press("Realm: master").await?;
    task.press("Create realm").await?;
    task.fill("Name", realm.name()).await?;
    task.press("Create realm").await?;
    task.see("Nothing needs attention.").await?;
    task.took(3, 1)?;

    realm.change(json!({"registrationAllowed": true})).await?;
    let shop = App::start(&realm, "shop", json!({})).await?;
    task.browser.go(&shop.sign_in()).await?;
    task.browser.press("a[href*=registration]").await?;
    let erin = [
        ("#username", "erin"),
        ("#email", "erin@example.test"),
        ("#firstName", "Erin"),
        ("#lastName", "Low"),
    ];
    for (field, text) in erin.into_iter().chain([("#password", "1")]) {
        task.browser.fill(field, text).await?;
    }
    // The browser would refuse it before the server does.
    task.browser.run("document.getElementById('password').form.noValidate = true").await?;
    task.browser.press("#kc-register").await?;
    task.browser.find("#password[aria-invalid=true]").await?;
    task.browser.fill("#password", "erin collects stamps").await?;
    task.browser.press("#kc-register").await?;
    task.signed_in(&shop, "erin").await
}

#[tokio::test]
async fn member_of_a_new_help_desk_resets_a_password() -> Result<()> {
    let keyraft = Keyraft::reuse(KEYRAFT).await?;
    let realm = keyraft.realm("desk", json!({})).await?;
    let carl = realm.person("carl").await?;
    let bob = Person { password: "told on the phone".to_owned(), ..realm.person("bob").await? };
    let shop = App::start(&realm, "shop", json!({})).await?;
    let Some(mut task) = Task::start(&keyraft, realm.name()).await? else { return Ok(()) };
    task.press("Help desk").await?;
    task.fill("Members", "ca").await?;
    task.click("carl").await?;
    task.press("Set up help desk").await?;
    task.see("The help desk is ready.").await?;
    task.took(3, 1)?;

    task.browser.go(&task.read("They sign in at").await?).await?;
    task.browser.sign_in(&carl).await?;
    for link in ["Users", "bob", "Credentials", "Set password"] {
        task.press(link).await?;
    }
    task.fill("Password", &bob.password).await?;
    task.tick("Temporary").await?;
    task.press("Set password").await?;

    task.browser.go(&realm.endpoint("logout")).await?;
    task.browser.press("#kc-logout").await?;
    task.browser.go(&shop.sign_in()).await?;
    task.browser.sign_in(&bob).await?;
    task.signed_in(&shop, "bob").await
}

#[tokio::test]
async fn otp_is_required_in_the_rows_of_the_flow_editor() -> Result<()> {
    let keyraft = Keyraft::reuse(KEYRAFT).await?;
    let realm = keyraft.realm("rows", json!({})).await?;
    let alice = realm.person("alice").await?;
    let shop = App::start(&realm, "shop", json!({})).await?;
    let Some(mut task) = Task::start(&keyraft, realm.name()).await? else { return Ok(()) };
    task.press("Authentication").await?;
    task.press("browser").await?;
    for (step, outcome) in [
        ("OTP Form", "make that subflow required"),
        ("Browser - Conditional 2FA", "only a password sets up a second factor"),
    ] {
        task.choose(&format!("Requirement of {step}"), "Required").await?;
        task.press(&format!("Save Requirement of {step}")).await?;
        task.see(outcome).await?;
    }
    task.took(8, 0)?;

    task.browser.go(&shop.sign_in()).await?;
    task.browser.sign_in(&alice).await?;
    enrol(&task.browser).await?;
    task.signed_in(&shop, "alice").await
}

#[tokio::test]
async fn second_factor_is_required_of_administrators_only() -> Result<()> {
    let keyraft = Keyraft::reuse(KEYRAFT).await?;
    let admins = json!({"name": "admins", "clientRoles": {"realm-management": ["realm-admin"]}});
    let realm = keyraft.realm("admins", json!({"groups": [admins]})).await?;
    let helen = realm.person_with("helen", json!({"groups": ["/admins"]})).await?;
    let bob = realm.person("bob").await?;
    let shop = App::start(&realm, "shop", json!({})).await?;
    let Some(mut task) = Task::start(&keyraft, realm.name()).await? else { return Ok(()) };
    task.press("Authentication").await?;
    task.press("Second factor").await?;
    task.tick("Users with certain roles or groups").await?;
    task.fill("Client roles", "manage-users").await?;
    task.click("realm-management.manage-users").await?;
    task.see("at their next login: helen.").await?;
    task.press("Save changes").await?;
    task.took(5, 1)?;

    task.browser.go(&shop.sign_in()).await?;
    task.browser.sign_in(&bob).await?;
    task.signed_in(&shop, "bob").await?;
    task.browser.go(&realm.endpoint("logout")).await?;
    task.browser.press("#kc-logout").await?;
    task.browser.go(&console_of(&realm)).await?;
    task.browser.sign_in(&helen).await?;
    enrol(&task.browser).await?;
    task.browser.arrive(&format!("{}{}/home", console_of(&realm), realm.name())).await
}
