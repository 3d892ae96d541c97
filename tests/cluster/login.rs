//! Kills the leader at each step of a login, which must continue on another node.
//!
//! Each step runs twice: the leader is killed after its response, and just before it. The outcome of a request in
//! flight is unknown, so it is repeated and must take effect at most once.

mod stage;

use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, ensure};
use keyraft_harness::{Agent, Answer, LoadBalancer, Nodes, Setup, Silence};
use serde_json::json;

use self::stage::{Cut, Fate, Stage, code, opened};
use super::shop::Shop;
use super::{ran, skipped};

/// Kills the leader at the login page; the password goes to another node. Like all steps, returns whether a request was
/// lost.
async fn at_the_page(stage: &mut Stage<'_>, cut: Cut) -> Result<bool> {
    let node = stage.begin().await?;
    let url = stage.request()?;
    let mut browser = Agent::new(stage.realm.keyraft());
    let mut first = browser.clone();
    let (page, others) =
        stage.ask(node, cut, async { first.open(&url).await.map(|page| (page, first)) }).await?;
    let is_lost = page.is_none();
    let page = match page {
        Some((page, cookies)) => {
            browser = cookies;
            page
        }
        None => opened(&mut browser, &url).await?,
    };
    let back = sent(stage, &mut browser, &page).await?;
    let code = code(&back).with_context(|| format!("no code: {back:?}"))?;
    let tokens = stage.redeem(others, &code, Fate::Known).await?.context("a fresh code is good")?;
    stage.refresh(others, &tokens).await?;
    stage.mend(node).await?;
    Ok(is_lost)
}

/// Submits the password to the current node.
async fn sent(stage: &Stage<'_>, browser: &mut Agent, page: &Answer) -> Result<Answer> {
    let mut form = page.form()?;
    form.fill("username", &stage.alice.name);
    form.fill("password", &stage.alice.password);
    browser.send(&form).await
}

/// Kills the leader at the password check: code and session both exist, or neither.
async fn at_the_password(stage: &mut Stage<'_>, cut: Cut) -> Result<bool> {
    let node = stage.begin().await?;
    let url = stage.request()?;
    let before = stage.sessions().await?;
    let mut browser = Agent::new(stage.realm.keyraft());
    let page = browser.open(&url).await?;
    let mut form = page.form()?;
    form.fill("username", &stage.alice.name);
    form.fill("password", &stage.alice.password);
    let mut first = browser.clone();
    let (back, others) =
        stage.ask(node, cut, async { first.send(&form).await.map(|back| (back, first)) }).await?;
    let is_lost = back.is_none();
    if let Some((back, cookies)) = back {
        browser = cookies;
        let code = code(&back).with_context(|| format!("no code: {back:?}"))?;
        let tokens = stage.redeem(others, &code, Fate::Known).await?.context("a fresh code is good")?;
        stage.refresh(others, &tokens).await?;
    } else {
        let was_done = stage.sessions().await? > before;
        let back = sent(stage, &mut browser, &page).await?;
        let code = code(&back);
        ensure!(back.status == 0 && code.is_some() != was_done, "done before: {was_done}, then: {back:?}");
        if let Some(code) = code {
            let tokens = stage.redeem(others, &code, Fate::Known).await?.context("a fresh code is good")?;
            stage.refresh(others, &tokens).await?;
        } else {
            // The code was lost with the node, so the user signs in again.
            browser.sign_in(&url, stage.alice).await?;
        }
        ensure!(stage.sessions().await? <= before + 1 + usize::from(was_done), "a session too many");
    }
    stage.is_in(&mut browser, others).await?;
    stage.mend(node).await?;
    Ok(is_lost)
}

/// Kills the leader at the code exchange: at most one set of tokens is issued, and no new login is needed.
async fn at_the_code(stage: &mut Stage<'_>, cut: Cut) -> Result<bool> {
    let node = stage.begin().await?;
    let url = stage.request()?;
    let mut browser = Agent::new(stage.realm.keyraft());
    let back = browser.sign_in(&url, stage.alice).await?;
    let code = back.query_pairs().find(|(name, _)| name == "code").context("a code")?.1.into_owned();
    let shop = stage.shop;
    let (reply, others) = stage.ask(node, cut, shop.redeem(node, &code)).await?;
    let is_lost = reply.is_none();
    let tokens = match reply.filter(|reply| reply.status == 200) {
        Some(tokens) => Some(tokens),
        None => stage.redeem(others, &code, Fate::Unknown).await?,
    };
    if let Some(tokens) = &tokens {
        stage.refresh(others, tokens).await?;
    }
    stage.is_in(&mut browser, others).await?;
    let again = shop.redeem(others[1], &code).await?;
    ensure!(matches!(again.status, 400 | 503), "a second set of tokens for one code: {again:?}");
    stage.mend(node).await?;
    Ok(is_lost)
}

/// Kills the leader at the refresh: the same token works on another node.
async fn at_the_refresh(stage: &mut Stage<'_>, cut: Cut) -> Result<bool> {
    let node = stage.begin().await?;
    let url = stage.request()?;
    let mut browser = Agent::new(stage.realm.keyraft());
    let back = browser.sign_in(&url, stage.alice).await?;
    let code = back.query_pairs().find(|(name, _)| name == "code").context("a code")?.1.into_owned();
    let tokens = stage.redeem([node; 2], &code, Fate::Known).await?.context("a fresh code is good")?;
    let shop = stage.shop;
    let token = tokens.text("refresh_token")?;
    let (reply, others) = stage.ask(node, cut, shop.refresh(node, token)).await?;
    let is_lost = reply.is_none();
    stage.refresh(others, &tokens).await?;
    if let Some(fresh) = reply.filter(|reply| reply.status == 200) {
        stage.refresh(others, &fresh).await?;
    }
    stage.is_in(&mut browser, others).await?;
    stage.mend(node).await?;
    Ok(is_lost)
}

#[tokio::test(flavor = "multi_thread")]
async fn login_survives_a_leader_crash_at_every_step() -> Result<()> {
    let began = Instant::now();
    let front = LoadBalancer::start().await?;
    let setup = Setup { silence: Silence::Usual, ..Setup::three() }.with("KC_HOSTNAME", &front.url());
    let Some(mut nodes) = Nodes::start_as(env!("CARGO_BIN_EXE_keyraft"), &setup).await? else {
        skipped();
        return Ok(());
    };
    nodes.lead(&front, 0)?;
    let server = nodes.in_public()?;
    let realm = server.realm("killed", json!({})).await?;
    let shop = Shop::open(&nodes, &realm, "shop", json!({})).await?;
    let alice = realm.person("alice").await?;
    let mut stage = Stage { nodes: &mut nodes, front: &front, realm: &realm, shop: &shop, alice: &alice };

    for (step, asked) in [("page", 1), ("password", 14), ("code", 3), ("refresh", 2)] {
        for cut in [Cut::Answered, Cut::Asked(Duration::from_millis(asked))] {
            let began = Instant::now();
            let done = match step {
                "page" => at_the_page(&mut stage, cut).await,
                "password" => at_the_password(&mut stage, cut).await,
                "code" => at_the_code(&mut stage, cut).await,
                _ => at_the_refresh(&mut stage, cut).await,
            };
            let is_lost = done.with_context(|| format!("killed at the {step}, {cut:?}"))?;
            let how = if is_lost { "with its answer" } else { "behind its answer" };
            ran(&format!("kill -9 the leader at the {step} of a login, {how}"), began);
        }
    }
    ran("kill -9 the leader at each step of a login", began);
    Ok(())
}
