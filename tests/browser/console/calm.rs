//! The console fits on one screen, interrupts no work, and uses the viewer's time zone.

use anyhow::Result;
use keyraft_harness::{Browser, Keyraft, Window, eventually, not_yet, ready_if};
use serde_json::json;

use super::sign_in;
use crate::KEYRAFT;

const DESKTOP: Window = Window { size: (1280, 800), dark: false, script: true };

async fn holds(browser: &Browser, condition: &str) -> Result<()> {
    eventually(async || {
        let result = browser.run(&format!("return {condition}")).await.map_err(not_yet)?;
        ready_if!(result == true, "{condition} is {result}")
    })
    .await
}

#[tokio::test]
async fn side_column_fits_into_the_window() -> Result<()> {
    let Some(browser) = Browser::open(DESKTOP).await? else { return Ok(()) };
    let keyraft = Keyraft::start_with(KEYRAFT, &["start-dev"], &[]).await?;
    keyraft.realm("acme", json!({"organizationsEnabled": true})).await?;
    let base = sign_in(&browser, &keyraft, "acme").await?;

    for page in ["home", "clients"] {
        browser.go(&format!("{base}{page}")).await?;
        holds(&browser, "(side => side.scrollHeight <= side.clientHeight)(document.querySelector('.side'))")
            .await?;
    }
    Ok(())
}

#[tokio::test]
async fn form_is_saved_after_the_sign_in_that_it_asks_for() -> Result<()> {
    let Some(browser) = Browser::open(DESKTOP).await? else { return Ok(()) };
    let keyraft = Keyraft::start_with(KEYRAFT, &["start-dev"], &[]).await?;
    let realm = keyraft.realm("acme", json!({"roles": {"realm": [{"id": "old", "name": "old"}]}})).await?;
    let base = sign_in(&browser, &keyraft, realm.name()).await?;

    // The clock of a server in its own process cannot be advanced, so the shortest period must really pass.
    let shortest = json!({"attributes": {"keyraft.console.fresh-sign-in": "60"}});
    keyraft.admin(http::Method::PATCH, "/admin/realms/master", Some(shortest)).await?;
    tokio::time::sleep(std::time::Duration::from_mins(1)).await;
    browser.go(&format!("{base}roles/old")).await?;
    browser.fill("[name=description]", "Typed before the sign-in").await?;
    browser.find("#submit").await?.click().await?;

    // Neither the sign-in of another user nor one that another tab asked for submits the form.
    let announce = "const channel = new BroadcastChannel('sign-in /admin/master');
        channel.postMessage({tab: 'other', user: document.body.dataset.user, seconds: 60, token: 'other'});
        channel.postMessage({tab: 'other', user: 'other', seconds: 60, token: 'other'})";
    browser.run(announce).await?;
    holds(
        &browser,
        "document.querySelector('dialog[open] [role=alert]')?.innerText.startsWith('Another user')",
    )
    .await?;

    eventually(async || browser.tab(1).await.map_err(not_yet)).await?;
    browser.fill("#password", &keyraft.administrator().password).await?;
    assert!(keyraft.read(&realm.path("/roles/old")).await?["description"].is_null());
    browser.find("#kc-login").await?.click().await?;

    browser.tab(0).await?;
    holds(&browser, "document.querySelector('#message')?.innerText === 'Your changes are saved.'").await?;
    assert_eq!(keyraft.read(&realm.path("/roles/old")).await?["description"], "Typed before the sign-in");
    Ok(())
}

#[tokio::test]
async fn time_from_the_calendar_is_stored_and_shown_in_the_browsers_zone() -> Result<()> {
    let Some(browser) = Browser::open(DESKTOP).await? else { return Ok(()) };
    let keyraft = Keyraft::start_with(KEYRAFT, &["start-dev"], &[]).await?;
    let realm = keyraft.realm("acme", json!({})).await?;
    let alice = realm.person("alice").await?;
    let base = sign_in(&browser, &keyraft, "acme").await?;
    let zone = json!({"timezoneId": "Europe/Berlin"});
    browser.driver().cdp().send_raw("Emulation.setTimezoneOverride", zone).await?;

    browser.go(&format!("{base}users/{}/end-dates/account", alice.id)).await?;
    holds(&browser, "document.readyState === 'complete' && document.body.dataset.zone === 'Europe/Berlin'")
        .await?;
    let choose = "const calendar = document.querySelector('[type=datetime-local]');
        calendar.value = '2099-01-31T17:00';
        calendar.dispatchEvent(new Event('input', {bubbles: true}))";
    browser.run(choose).await?;
    browser.press("#submit").await?;

    assert_eq!(browser.text("#message").await?, "alice has the account until 2099-01-31 17:00 GMT+1.");
    holds(&browser, "document.querySelector('time[datetime=\"2099-01-31T16:00:00Z\"]').innerText === '2099-01-31 17:00 GMT+1'").await
}

#[tokio::test]
async fn event_types_are_searched_and_a_chart_is_read_by_keyboard() -> Result<()> {
    let Some(browser) = Browser::open(DESKTOP).await? else { return Ok(()) };
    let keyraft = Keyraft::start_with(KEYRAFT, &["start-dev"], &[]).await?;
    let base = sign_in(&browser, &keyraft, "master").await?;

    browser.go(&format!("{base}settings/events#setting-enabledEventTypes")).await?;
    browser.fill("[type=search]", "logout error").await?;
    let shown = "[...document.querySelectorAll('.long label')].filter(label => label.checkVisibility())";
    holds(&browser, &format!("{shown}.map(label => label.control.value).join() === 'LOGOUT_ERROR'")).await?;

    browser.go(&format!("{base}events/usage")).await?;
    browser.run("document.querySelector('.chart').focus()").await?;
    holds(&browser, "/^[1-9]\\d* succeeded and 0 failed/.test(document.querySelector('output').innerText)")
        .await?;
    browser.driver().action_chain().send_keys(thirtyfour::Key::Left.value().to_string()).perform().await?;
    holds(&browser, "document.querySelector('output').innerText.startsWith('0 succeeded')").await
}
