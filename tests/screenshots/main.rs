//! Takes the screenshots for the manual: `screenshots BINARY FOLDER`. `cargo xtask screenshots` runs it.

#![expect(clippy::disallowed_methods, reason = "this program serves no requests, so it may block")]

use std::path::Path;

use anyhow::{Context as _, Result, bail, ensure};
use keyraft_harness::{Agent, App, Browser, Keyraft, Realm, Window};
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
    let keyraft = Keyraft::start(binary).await?;
    let month = 30 * 24 * 60 * 60;
    let settings = json!({
        "displayName": "Acme", "rememberMe": true, "resetPasswordAllowed": true,
        "eventsEnabled": true, "eventsExpiration": month, "adminEventsEnabled": true,
        "ssoSessionIdleTimeoutRememberMe": month, "ssoSessionMaxLifespanRememberMe": month,
    });
    let realm = keyraft.realm("acme", settings).await?;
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
    save(&browser, folder, "account").await?;
    drop(browser);
    console(&realm, folder).await
}

/// Adds clients and users, and signs the users in. Returns the id of the first client.
async fn populate(realm: &Realm<'_>) -> Result<String> {
    let names = ["billing", "wiki", "support"];
    let mut ids = Vec::new();
    let callback = |client: &str| format!("https://{client}.example.com/callback");
    for name in names {
        let settings = json!({"redirectUris": [callback(name)], "directAccessGrantsEnabled": false});
        ids.push(realm.client(name, settings).await?);
    }
    for (username, clients) in [("bob", 3), ("carol", 2), ("dave", 2), ("erin", 1), ("frank", 1)] {
        let person = realm.person(username).await?;
        for client in &names[..clients] {
            let endpoint = realm.endpoint("auth");
            let callback = callback(client);
            let url = format!(
                "{endpoint}?client_id={client}&response_type=code&scope=openid&redirect_uri={callback}"
            );
            Agent::new(realm.keyraft()).sign_in(&url, &person).await?;
        }
    }
    Ok(ids.swap_remove(0))
}

async fn console(realm: &Realm<'_>, folder: &Path) -> Result<()> {
    let keyraft = realm.keyraft();
    let client = populate(realm).await?;
    let base = format!("{}/admin/master/console/{}", keyraft.url(), realm.name());
    let browser = open(Window { size: (1280, 800), ..Window::default() }).await?;
    browser.go(&format!("{base}/home")).await?;
    browser.sign_in(&keyraft.administrator()).await?;
    browser.find("#nav").await?;
    save(&browser, folder, "console-home").await?;
    browser.go(&format!("{base}/help-desk")).await?;
    save(&browser, folder, "console-help-desk").await?;
    browser.go(&format!("{base}/clients/{client}/setup")).await?;
    save(&browser, folder, "console-setup").await?;

    // This one is last, because the browser asks before it leaves a form with unsaved changes.
    browser.go(&format!("{base}/clients/{client}")).await?;
    browser.fill("[name=name]", "Billing portal").await?;
    browser.fill("[name=description]", "Invoices and payments").await?;
    let shown = "[...document.querySelectorAll('#changes ins')].map(line => line.textContent).join()";
    let previewed = format!(
        "return new Promise(done => setInterval(() => {shown} === 'Billing portal,Invoices and payments' && done(), 50))"
    );
    browser.run(&previewed).await.context("the preview does not show both changes")?;
    browser.run("document.activeElement.blur(); scrollTo(0, 0)").await?;
    save(&browser, folder, "console-client").await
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
