//! A real browser moves between nodes and survives the loss of one.

use std::time::Instant;

use anyhow::{Result, ensure};
use keyraft_harness::{App, Browser, LoadBalancer, Nodes, Setup, Window};
use serde_json::json;

use super::{ran, skipped};

#[tokio::test(flavor = "multi_thread")]
async fn browser_login_continues_on_another_node_after_a_crash() -> Result<()> {
    let began = Instant::now();
    let front = LoadBalancer::start().await?;
    let setup = Setup::three().with("KC_HOSTNAME", &front.url());
    let Some(mut nodes) = Nodes::start_as(env!("CARGO_BIN_EXE_keyraft"), &setup).await? else {
        skipped();
        return Ok(());
    };
    let Some(browser) = Browser::open(Window::default()).await? else { return Ok(()) };
    let first = nodes.leader().await?;
    let second = (first + 1) % 3;
    let third = (first + 2) % 3;
    nodes.lead(&front, first)?;
    let server = nodes.in_public()?;
    let realm = server.realm("across", json!({})).await?;
    let alice = realm.person("alice").await?;
    let shop = App::start(&realm, "shop", json!({})).await?;
    let bank = App::start(&realm, "bank", json!({})).await?;

    // The page is the leader's; the password goes to another, because the leader is dead.
    browser.go(&shop.sign_in()).await?;
    browser.find("#password").await?;
    nodes.kill(first)?;
    nodes.lead(&front, second)?;
    super::signed_in(&nodes, second).await?;
    browser.sign_in(&alice).await?;
    browser.arrive(&shop.url).await?;
    ensure!(browser.text("#person").await? == "alice");
    browser.go(&format!("{}/refresh", shop.url)).await?;
    ensure!(browser.text("#refreshed").await? == "alice", "the code was redeemed, and its session is known");

    // Single sign-on at the third, which has never seen this browser.
    nodes.lead(&front, third)?;
    browser.go(&bank.sign_in()).await?;
    ensure!(browser.text("#person").await? == "alice");
    ensure!(browser.url().await?.starts_with(&bank.url), "nobody asked for a password");

    // Sign out at the third node; the second sees it at once.
    browser.go(&format!("{}/sign-out", bank.url)).await?;
    browser.find("#in").await?;
    nodes.lead(&front, second)?;
    browser.go(&format!("{}/refresh", shop.url)).await?;
    let said = browser.text("#error").await?;
    ensure!(said.starts_with("invalid_grant"), "{said}");
    browser.go(&format!("{}?prompt=none", shop.sign_in())).await?;
    ensure!(browser.text("#error").await? == "login_required");

    // So does the node that was down at the time.
    nodes.start_again(first)?;
    nodes.ready(first).await?;
    nodes.lead(&front, first)?;
    browser.go(&format!("{}/refresh", shop.url)).await?;
    ensure!(browser.text("#error").await?.starts_with("invalid_grant"));
    ran("a browser across nodes, its own killed before the password", began);
    Ok(())
}
