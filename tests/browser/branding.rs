//! A page with a theme and a branding, in both colour schemes.

use anyhow::{Context as _, Result};
use http::Method;
use keyraft_harness::{App, Browser, Keyraft, Window, eventually, ready_if};
use serde_json::{Value, json};

use crate::{
    KEYRAFT,
    page::{accessible, fits},
};

const THEMES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs/examples/themes");
const BACKGROUND: &str =
    r#"<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 1 1"><path d="M0 0h1v1z"/></svg>"#;

/// Returns the colour of the main button, and the scheme, of each preview frame.
const SAMPLES: &str =
    "return [...document.querySelectorAll('#samples iframe')].map(({ contentWindow: sample }) =>
    sample.document.querySelector('.primary') && [
        sample.getComputedStyle(sample.document.querySelector('.primary')).backgroundColor,
        sample.matchMedia('(prefers-color-scheme: dark)').matches])";

#[tokio::test]
async fn branded_page_is_accessible_and_previewed_in_both_schemes() -> Result<()> {
    let Some(browser) = Browser::open(Window::default()).await? else { return Ok(()) };
    let keyraft = Keyraft::start_with(KEYRAFT, &["start-dev"], &[("KEYRAFT_THEMES_DIR", THEMES)]).await?;
    let realm = keyraft.realm("branded", json!({"loginTheme": "acme", "resetPasswordAllowed": true})).await?;
    let shop = App::start(&realm, "shop", json!({})).await?;
    let upload = keyraft.http().post(format!("{}{}", keyraft.url(), realm.path("/branding/images")));
    let image: Value =
        upload.bearer_auth(keyraft.token().await?).body(BACKGROUND).send().await?.json().await?;
    let attributes = json!({
        "keyraft.branding.accent": "#5b21b6", "keyraft.branding.paper": "#faf5ff",
        "keyraft.branding.background": image["id"],
    });
    keyraft.admin(Method::PATCH, &realm.path(""), Some(json!({"attributes": attributes}))).await?;

    let mut buttons = Vec::new();
    for dark in [false, true] {
        browser.set_window(Window { dark, ..Window::default() }).await?;
        browser.go(&shop.sign_in()).await?;
        accessible(&browser).await?;
        fits(&browser).await?;
        assert_eq!(browser.run("return document.querySelector('.logo').naturalWidth").await?, 40);
        let background = browser.run("return getComputedStyle(document.body).backgroundImage").await?;
        let url = background.as_str().and_then(|value| value.split('"').nth(1)).context("no background")?;
        assert_eq!(keyraft.http().get(url).send().await?.text().await?, BACKGROUND);
        buttons.push(
            browser
                .run("return getComputedStyle(document.querySelector('.primary')).backgroundColor")
                .await?,
        );
    }
    assert_eq!(buttons[0], "rgb(91, 33, 182)");
    assert_ne!(buttons[0], buttons[1]);

    let page = format!("{}/admin/master/console/{}/settings/branding", keyraft.url(), realm.name());
    browser.go(&page).await?;
    browser.sign_in(&keyraft.administrator()).await?;
    browser.arrive(&page).await?;
    let shows =
        async |expected: &Value, frame: usize| anyhow::Ok(browser.run(SAMPLES).await?[frame] == *expected);
    eventually(async || ready_if!(shows(&json!([buttons[1], true]), 1).await?, "no dark sample")).await?;
    // An emulated preference applies to every frame, whatever its `color-scheme`.
    browser.set_window(Window::default()).await?;
    browser.fill("[name='attributes/keyraft.branding.accent']", "#9a3412").await?;
    let accent = json!(["rgb(154, 52, 18)", false]);
    eventually(async || ready_if!(shows(&accent, 0).await?, "the typed accent is not shown")).await
}

#[tokio::test]
async fn example_layout_is_accessible_and_keeps_the_forms_script() -> Result<()> {
    let Some(browser) = Browser::open(Window::default()).await? else { return Ok(()) };
    let keyraft = Keyraft::start_with(KEYRAFT, &["start-dev"], &[("KEYRAFT_THEMES_DIR", THEMES)]).await?;
    let realm = keyraft.realm("wide", json!({"loginTheme": "acme-wide"})).await?;
    let shop = App::start(&realm, "shop", json!({})).await?;

    for window in [Window::default(), Window { dark: true, size: (320, 640), ..Window::default() }] {
        browser.set_window(window).await?;
        browser.go(&shop.sign_in()).await?;
        browser.find(".wide [data-show]:not([hidden])").await?;
        accessible(&browser).await?;
        fits(&browser).await?;
    }
    Ok(())
}
