//! Checks that apply to every page.

use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use keyraft_harness::{Browser, Wait, folder, node_modules, ready_if};
use serde_json::Value;

/// Runs all rules of the axe accessibility checker and fails on any finding.
pub(crate) async fn accessible(browser: &Browser) -> Result<()> {
    let axe =
        node_modules("browser", &folder().join("browser/node"))?.join("node_modules/axe-core/axe.min.js");
    browser.run(&std::fs::read_to_string(axe)?).await?;
    let script = "const done = arguments[0]; axe.run(document).then(
        found => done(found.violations.map(v => v.id + ': ' + v.nodes.map(n => n.html).join(' | '))),
        error => done(['axe failed: ' + error]))";
    let found = browser.driver().execute_async(script, Vec::new()).await?.json().clone();
    let found = found.as_array().context("axe says nothing")?;
    ensure!(found.is_empty(), "axe on {}: {found:#?}", browser.url().await?);
    Ok(())
}

/// Fails when a page has to be scrolled sideways.
pub(crate) async fn fits(browser: &Browser) -> Result<()> {
    let wide = "return [...document.querySelectorAll('body *')].filter(e => e.getBoundingClientRect().right > innerWidth + 0.5
        || e.getBoundingClientRect().left < -0.5 && e.getBoundingClientRect().right > 0)
        .map(e => e.outerHTML.slice(0, 120))";
    let sideways = browser.run("return document.documentElement.scrollWidth > innerWidth").await?;
    let wide = browser.run(wide).await?;
    ensure!(sideways == Value::Bool(false), "{} scrolls sideways: {wide:#}", browser.url().await?);
    Ok(())
}

/// Follows the page's continue links until the browser is at `url`.
pub(crate) async fn continue_to(browser: &Browser, url: &str) -> Result<()> {
    for _ in 0..3 {
        let has_arrived = async || ready_if!(browser.url().await?.starts_with(url), "not at {url}");
        if Wait::within(Duration::from_secs(2)).until(has_arrived).await.is_ok() {
            return Ok(());
        }
        browser.press("#loginContinueLink, main a.primary, #kc-form-login [name=login], a").await?;
    }
    browser.arrive(url).await
}
