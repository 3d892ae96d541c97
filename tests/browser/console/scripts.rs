//! The console by keyboard alone, its scripts, and its weight.

use anyhow::{Context as _, Result, bail, ensure};
use keyraft_harness::{Browser, Keyraft, Window, eventually, not_yet, ready_if};
use serde_json::json;
use thirtyfour::Key;

use super::sign_in;
use crate::{KEYRAFT, page::accessible};

const WIDE: Window = Window { size: (1280, 800), dark: false, script: true };

/// Types at the element that has the focus.
async fn keys(browser: &Browser, text: &str) -> Result<()> {
    Ok(browser.driver().action_chain().send_keys(text).perform().await?)
}

async fn key(browser: &Browser, key: Key) -> Result<()> {
    keys(browser, &key.value().to_string()).await
}

/// Presses Tab until an element has the focus, which must be visible.
async fn tab_to(browser: &Browser, css: &str) -> Result<()> {
    browser.find(css).await?;
    let script = format!(
        "const e = document.activeElement; return e.matches({}) && getComputedStyle(e).outlineStyle",
        json!(css)
    );
    for _ in 0..80 {
        if let Some(outline) = browser.run(&script).await?.as_str() {
            ensure!(outline != "none", "{css} has no focus ring");
            return Ok(());
        }
        key(browser, Key::Tab).await?;
    }
    bail!("Tab does not reach {css}")
}

async fn shows(browser: &Browser, css: &str, text: &str) -> Result<()> {
    let script = format!("return document.querySelector({})?.textContent ?? ''", json!(css));
    eventually(async || {
        let found = browser.run(&script).await.map_err(not_yet)?;
        ready_if!(found.to_string().contains(text), "{css} shows {found}, not {text}")
    })
    .await
}

#[tokio::test]
async fn role_is_created_found_edited_and_deleted_by_keyboard_alone() -> Result<()> {
    let Some(browser) = Browser::open(WIDE).await? else { return Ok(()) };
    let keyraft = Keyraft::start_with(KEYRAFT, &["start-dev"], &[]).await?;
    let realm = keyraft.realm("keys", json!({})).await?;
    let base = sign_in(&browser, &keyraft, "keys").await?;

    keys(&browser, "gr").await?;
    tab_to(&browser, "a[href$='/roles/new']").await?;
    key(&browser, Key::Enter).await?;
    tab_to(&browser, "[name=name]").await?;
    keys(&browser, "proofreader").await?;
    shows(&browser, "#api-call", "proofreader").await?;
    key(&browser, Key::Enter).await?;
    shows(&browser, "#message", "is created").await?;
    let url = browser.url().await?;

    browser.go(&format!("{base}home")).await?;
    keys(&browser, "/proofread").await?;
    shows(&browser, "#found [aria-selected=true]", "proofreader").await?;
    accessible(&browser).await?;
    key(&browser, Key::Enter).await?;
    browser.arrive(&url).await?;

    tab_to(&browser, "[name=description]").await?;
    keys(&browser, "Checks texts").await?;
    shows(&browser, "#changes ins", "Checks texts").await?;
    shows(&browser, "#change-count", "1 change not saved").await?;
    ensure!(keyraft.read(&realm.path("/roles/proofreader")).await?["description"].is_null());
    accessible(&browser).await?;
    key(&browser, Key::Enter).await?;
    shows(&browser, "#message", "saved").await?;
    assert_eq!(keyraft.read(&realm.path("/roles/proofreader")).await?["description"], "Checks texts");

    tab_to(&browser, "a[href$='/delete']").await?;
    key(&browser, Key::Enter).await?;
    shows(&browser, "dialog[open] h2", "Delete the role proofreader?").await?;
    accessible(&browser).await?;
    key(&browser, Key::Escape).await?;
    assert_eq!(browser.run("return document.activeElement.matches('[data-dialog]')").await?, true);
    key(&browser, Key::Enter).await?;
    tab_to(&browser, "dialog[open] .grave").await?;
    key(&browser, Key::Enter).await?;
    shows(&browser, "#message", "is deleted").await?;
    assert_eq!(keyraft.read(&realm.path("/roles?search=proofreader")).await?, json!([]));

    keys(&browser, "j").await?;
    assert_eq!(browser.run("return document.activeElement.matches('tbody tr:first-child a')").await?, true);
    keys(&browser, "?").await?;
    tab_to(&browser, "#shortcuts input").await?;
    keys(&browser, " ").await?;
    key(&browser, Key::Escape).await?;
    keys(&browser, "/").await?;
    ensure!(!browser.has("dialog[open]").await?, "shortcuts are switched off");
    Ok(())
}

#[tokio::test]
async fn link_opens_a_fold_and_a_picker_works_by_keyboard() -> Result<()> {
    let Some(browser) = Browser::open(WIDE).await? else { return Ok(()) };
    let keyraft = Keyraft::start_with(KEYRAFT, &["start-dev"], &[]).await?;
    let realm = keyraft.realm("picks", json!({})).await?;
    let client = realm.client("shop", json!({})).await?;
    let base = sign_in(&browser, &keyraft, "picks").await?;

    browser.go(&format!("{base}settings/tokens#setting-oauth2DeviceCodeLifespan")).await?;
    shows(&browser, ".fold[open] summary", "Device authorization grant").await?;

    browser.go(&format!("{base}clients/{client}/mappers/new?type=oidc-hardcoded-role-mapper")).await?;
    browser.fill("[name=name]", "profile").await?;
    tab_to(&browser, "[name='config/role']").await?;
    keys(&browser, "view-prof").await?;
    shows(&browser, ".picker li:only-child", "account.view-profile").await?;
    key(&browser, Key::Down).await?;
    accessible(&browser).await?;
    key(&browser, Key::Enter).await?;
    key(&browser, Key::Enter).await?;
    shows(&browser, "#message", "is added").await?;
    let mappers = keyraft.read(&realm.path(&format!("/clients/{client}/protocol-mappers/models"))).await?;
    assert_eq!(mappers[0]["config"]["role"], "account.view-profile");
    Ok(())
}

#[tokio::test]
async fn edit_without_scripts_is_reviewed_before_it_is_saved() -> Result<()> {
    let Some(browser) = Browser::open(Window { script: false, ..WIDE }).await? else { return Ok(()) };
    let keyraft = Keyraft::start_with(KEYRAFT, &["start-dev"], &[]).await?;
    let realm = keyraft.realm("plain", json!({})).await?;
    let base = sign_in(&browser, &keyraft, "plain").await?;

    browser.go(&format!("{base}settings")).await?;
    browser.fill("[name=displayName]", "Plain").await?;
    browser.press("#submit").await?;
    assert_eq!(browser.text("#changes ins").await?, "Plain");
    ensure!(keyraft.read(&realm.path("")).await?["displayName"].is_null());
    browser.press("#submit").await?;
    browser.find("#message").await?;
    assert_eq!(keyraft.read(&realm.path("")).await?["displayName"], "Plain");
    Ok(())
}

#[tokio::test]
async fn first_list_page_transfers_at_most_60_kb() -> Result<()> {
    let Some(browser) = Browser::open(WIDE).await? else { return Ok(()) };
    let keyraft = Keyraft::start_with(KEYRAFT, &["start-dev"], &[]).await?;
    let user = |n| json!({"username": format!("user-{n}"), "email": format!("user-{n}@example.test"), "enabled": true});
    keyraft.realm("heavy", json!({"users": (0..60).map(user).collect::<Vec<_>>()})).await?;
    let base = sign_in(&browser, &keyraft, "heavy").await?;
    browser.driver().cdp().send_raw("Network.clearBrowserCache", json!({})).await?;

    browser.go(&format!("{base}users")).await?;

    let sizes = "return ['navigation', 'resource'].flatMap(type => performance.getEntriesByType(type)).map(e => e.transferSize)";
    let sizes: Vec<u64> = serde_json::from_value(browser.run(sizes).await?)?;
    let rows = browser
        .run("return document.querySelectorAll('tbody tr').length")
        .await?
        .as_u64()
        .context("no count")?;
    ensure!(rows == 25 && sizes.iter().filter(|size| **size > 1_000).count() >= 4, "{rows} rows, {sizes:?}");
    ensure!(sizes.iter().sum::<u64>() <= 60_000, "{sizes:?}");
    Ok(())
}
