//! `examples/single-page-app`, started as its README says, in Chromium.

use std::process::Command;

use anyhow::{Result, ensure};
use keyraft_harness::{
    Browser, Child, Person, Window, eventually, folder, free_port, ready_if, skip_without,
};

use crate::KEYRAFT;

/// Clicks a button that loads no page, and waits for an element to show `text`.
async fn click_for(browser: &Browser, button: &str, element: &str, text: &str) -> Result<()> {
    browser.find(button).await?.click().await?;
    until_shown(browser, element, text).await
}

async fn until_shown(browser: &Browser, element: &str, text: &str) -> Result<()> {
    eventually(async || {
        let shown = browser.text(element).await.unwrap_or_default();
        ready_if!(shown.contains(text), "{element} shows {shown:?} instead of {text:?}")
    })
    .await
}

#[tokio::test]
async fn single_page_example_signs_in_calls_its_api_and_signs_out() -> Result<()> {
    if skip_without(&["npm"]) {
        return Ok(());
    }
    let Some(browser) = Browser::open(Window::default()).await? else { return Ok(()) };
    let copy = Child::folder("example")?;
    let source = folder().join("../examples/single-page-app/.");
    ensure!(
        Command::new("cp").arg("-R").arg(source).arg(&copy).status()?.success(),
        "cannot copy the example"
    );
    let port = free_port()?;
    let mut start = Command::new("npm");
    start.arg("start").current_dir(&copy).env("KEYRAFT", KEYRAFT).env("APP_PORT", port.to_string());
    start.env("SSO_PORT", free_port()?.to_string()).env("API_PORT", free_port()?.to_string());
    let log = copy.join("log");
    let mut example = Child::start("example", copy, &mut start)?;
    example
        .wait_until(async || std::fs::read_to_string(&log).is_ok_and(|log| log.contains("Press Ctrl-C")))
        .await?;
    browser.go(&format!("http://localhost:{port}/")).await?;

    for (name, report) in [("alice", "200"), ("bob", "403")] {
        let password = format!("{name}-password");
        let person = Person { id: String::new(), name: name.to_owned(), password, otp_secret: String::new() };
        until_shown(&browser, "#sign-in", "Sign in").await?;
        browser.press("#sign-in").await?;
        browser.sign_in(&person).await?;
        until_shown(&browser, "#signed-in #username", name).await?;
        click_for(&browser, "#refresh", "#renewals", "1").await?;
        click_for(&browser, "#load-orders", "#api-body", "Desk lamp").await?;
        let body = if report == "200" { "revenue" } else { "You need the role manager." };
        click_for(&browser, "#load-report", "#api-body", body).await?;
        until_shown(&browser, "#api-status", report).await?;
        // The next user gets the login page only if this ends the session at Keyraft.
        browser.press("#sign-out").await?;
    }
    Ok(())
}
