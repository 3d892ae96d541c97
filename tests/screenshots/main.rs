//! Takes the screenshots for the manual: `screenshots BINARY FOLDER`. `cargo xtask screenshots` runs it.

#![expect(clippy::disallowed_methods, reason = "this program serves no requests, so it may block")]

mod console;

use std::path::Path;

use anyhow::{Context as _, Result, bail, ensure};
use keyraft_harness::{App, Browser, Keyraft, Window};
use serde_json::json;

/// The size limit of one image.
const MAX_BYTES: usize = 60 * 1024;

/// The size limit of an image of the admin console, which fills a desktop window.
const MAX_CONSOLE_BYTES: usize = 150 * 1024;

#[tokio::main]
async fn main() -> Result<()> {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let [binary, folder] = &arguments[..] else { bail!("usage: screenshots BINARY FOLDER") };
    let folder = Path::new(folder);
    let keyraft = Keyraft::start_with(binary, &["start-dev", "--proxy-headers=xforwarded"], &[]).await?;
    let realm = console::take_all(&keyraft, folder).await?;
    realm.change(json!({"rememberMe": true, "organizationsEnabled": false, "passwordPolicy": ""})).await?;
    let alice = realm.person_with_otp("alice").await?;
    let shop = App::start(&realm, "shop", json!({})).await?;

    for (name, window) in [
        ("sign-in", Window { size: (560, 560), ..Window::default() }),
        ("sign-in-dark", Window { size: (560, 560), dark: true, ..Window::default() }),
        ("sign-in-320", Window { size: (320, 560), ..Window::default() }),
    ] {
        let browser = open(window).await?;
        browser.go(&shop.sign_in()).await?;
        if name == "sign-in-320" {
            browser.fill("#username", "alice").await?;
            browser.fill("#password", "wrong").await?;
            browser.press("#kc-login").await?;
            browser.find("[role=alert]").await?;
        }
        save(&browser, folder, name).await?;
        if name == "sign-in" {
            browser.fill("#username", &alice.name).await?;
            browser.fill("#password", &alice.password).await?;
            browser.press("#kc-login").await?;
            browser.find("#otp").await?;
            save(&browser, folder, "one-time-code").await?;
        }
    }
    let browser = open(Window { size: (760, 480), ..Window::default() }).await?;
    browser.go(&format!("{}/account/devices", realm.issuer())).await?;
    browser.sign_in(&alice).await?;
    browser.find("#main").await?;
    save(&browser, folder, "account").await
}

async fn open(window: Window) -> Result<Browser> {
    Browser::open(window).await?.context("Chromium is not installed")
}

async fn save(browser: &Browser, folder: &Path, name: &str) -> Result<()> {
    let picture = browser.picture().await?;
    let limit = if name.starts_with("console-") { MAX_CONSOLE_BYTES } else { MAX_BYTES };
    ensure!(picture.len() <= limit, "{name}.png has {} bytes", picture.len());
    std::fs::create_dir_all(folder)?;
    Ok(std::fs::write(folder.join(format!("{name}.png")), picture)?)
}
