//! The admin console in Chromium.

mod calm;
mod day;
mod every_page;
mod scim;
mod scripts;
mod tasks;
#[path = "../fixtures/console_tour.rs"]
mod tour;

use anyhow::Result;
use keyraft_harness::{Browser, Keyraft};

/// Signs in as the server's first administrator, and returns the URL of a realm's pages.
async fn sign_in(browser: &Browser, keyraft: &Keyraft, realm: &str) -> Result<String> {
    let base = format!("{}/admin/master/console/{realm}/", keyraft.url());
    browser.go(&format!("{base}home")).await?;
    browser.sign_in(&keyraft.administrator()).await?;
    browser.arrive(&base).await?;
    Ok(base)
}
