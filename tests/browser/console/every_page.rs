//! Visits every page of the console: axe finds nothing, nothing scrolls sideways, and markup in names stays text.
//!
//! axe takes long, so by default it checks only the pages that have a kind of element that no earlier page had.
//! `cargo xtask test --full` checks all of them.

use std::collections::HashSet;

use anyhow::{Result, anyhow, ensure};
use keyraft_harness::{Browser, Keyraft, Window};

use super::{
    sign_in,
    tour::{Tour, furnished_realm},
};
use crate::{
    KEYRAFT,
    page::{accessible, fits},
};

/// Returns the page's links, and each element with its classes and its parent's.
const SURVEY: &str = "const kind = e => e.tagName + (e.type ?? '') + e.getAttribute('class');
    return [
        [...document.querySelectorAll('a, [formaction]')].map(e => e.getAttribute('href') ?? e.getAttribute('formaction')),
        [...document.querySelectorAll('main *')].map(e => kind(e.parentElement) + '>' + kind(e)),
    ]";

/// Whether a tab is below the first.
const TABS_WRAP: &str =
    "const tabs = [...document.querySelectorAll('.tabs > *')].map(e => e.getBoundingClientRect());
    return tabs.some(tab => tab.top > tabs[0].top + tabs[0].height / 2)";

const WIDE_LIGHT: Window = Window { size: (1280, 800), dark: false, script: true };
const NARROW_DARK: Window = Window { size: (320, 640), dark: true, script: true };

#[tokio::test]
async fn every_console_page_is_accessible_in_light_and_in_dark_at_320_px() -> Result<()> {
    let Some(browser) = Browser::open(WIDE_LIGHT).await? else { return Ok(()) };
    let keyraft = Keyraft::start_with(KEYRAFT, &["start-dev"], &[]).await?;
    let realm = furnished_realm(&keyraft).await?;
    let base = sign_in(&browser, &keyraft, realm.name()).await?;
    let is_full = std::env::var_os("KEYRAFT_TEST_FULL").is_some();
    let mut tour = Tour::new(&base);
    let mut kinds = HashSet::new();
    let mut wrong = Vec::new();
    let mut visited = 0;
    while let Some((_, path)) = tour.next_page() {
        browser.go(&format!("{base}{path}")).await?;
        let (links, elements): (Vec<String>, Vec<String>) =
            serde_json::from_value(browser.run(SURVEY).await?)?;
        tour.add(links);
        ensure!(!elements.iter().any(|kind| kind.contains("X-MARKUP")), "a name became markup at {path}");
        if browser.run(TABS_WRAP).await? == true {
            wrong.push(anyhow!("{path} has a second row of tabs"));
        }
        let known = kinds.len();
        kinds.extend(elements);
        for window in [NARROW_DARK, WIDE_LIGHT] {
            browser.set_window(window).await?;
            wrong.extend(fits(&browser).await.err());
            if is_full || kinds.len() > known {
                wrong.extend(accessible(&browser).await.err());
            }
        }
        visited += 1;
    }
    ensure!(
        wrong.is_empty(),
        "{}",
        wrong.iter().map(|error| format!("{error:#}")).collect::<Vec<_>>().join("\n")
    );
    ensure!(visited > 100, "only {visited} pages");
    Ok(())
}
