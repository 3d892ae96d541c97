//! First use: start the server, open the printed URL, and sign in with the printed credentials.

use std::process::Command;

use anyhow::{Context as _, Result, ensure};
use keyraft_harness::{Browser, Child, Person, Window, eventually, free_port, ready_if};

use crate::KEYRAFT;

/// `keyraft start-dev` on an empty folder, with no setting but free ports.
async fn newcomer() -> Result<(Child, String, Person)> {
    let folder = Child::folder("welcome")?;
    let mut command = Command::new(KEYRAFT);
    for (name, _) in
        std::env::vars().filter(|(name, _)| name.starts_with("KC_") || name.starts_with("KEYRAFT_"))
    {
        command.env_remove(name);
    }
    command
        .arg("start-dev")
        .env("KC_HTTP_PORT", free_port()?.to_string())
        .env("KC_HTTP_MANAGEMENT_PORT", free_port()?.to_string())
        .env("KEYRAFT_DATA_DIR", folder.join("data"))
        .current_dir(&folder);
    let mut child = Child::start("keyraft", folder.clone(), &mut command)?;
    // The banner is printed last, and is all that a new user has.
    let printed = || std::fs::read_to_string(folder.join("log")).unwrap_or_default();
    child.wait_until(async || printed().contains("  Data: ")).await?;
    let log = printed();
    let after = |words: &str| {
        let rest = log.split_once(words).with_context(|| format!("no {words:?} in {log}"))?.1;
        Ok::<_, anyhow::Error>(rest.split_whitespace().next().unwrap_or_default().to_owned())
    };
    let person = Person {
        id: String::new(),
        name: after("Sign in as ")?,
        password: after("with the password ")?,
        otp_secret: String::new(),
    };
    Ok((child, after("for development: ")?, person))
}

#[tokio::test]
async fn welcome_page_leads_to_sign_in_account_and_sign_out() -> Result<()> {
    let Some(browser) = Browser::open(Window::default()).await? else { return Ok(()) };
    let (_server, place, administrator) = newcomer().await?;

    // The profile page.
    browser.go(&place).await?;
    browser.press("a[href$='/account']").await?;
    browser.sign_in(&administrator).await?;
    browser.arrive(&format!("{place}realms/master/account")).await?;
    ensure!(browser.text("header .meta").await? == administrator.name, "{}", browser.words().await?);
    ensure!(browser.value("#username").await? == administrator.name, "{}", browser.words().await?);

    // My sessions: this one.
    browser.press("nav a[href$='/devices']").await?;
    ensure!(browser.driver().find_all(thirtyfour::By::Css("ul.rows > li")).await?.len() == 1);
    ensure!(browser.has("ul.rows .state").await?, "{}", browser.words().await?);

    // After signing out, the account page requires a login again.
    browser.press("header .line a").await?;
    if browser.has("#kc-logout").await? {
        browser.press("#kc-logout").await?;
    }
    eventually(async || {
        browser.go(&format!("{place}realms/master/account/")).await?;
        ready_if!(browser.has("#password").await?, "the account page is still open")
    })
    .await
}
