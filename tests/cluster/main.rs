//! The cluster suite: three real processes over one PostgreSQL database, under faults.
//!
//! Each test covers scenarios of `rows.toml` and prints them with `--nocapture`. Without PostgreSQL the tests report that
//! they were skipped.

#![expect(
    clippy::disallowed_methods,
    reason = "tests read their files themselves; nothing here serves requests"
)]

mod abuse_limits;
mod account;
mod agents;
mod assertions;
mod authorization;
mod automatic;
mod backup;
mod branding;
mod brokering;
mod browser;
mod ciba;
mod client_policies;
mod clock;
mod console;
mod data;
mod database;
mod directory;
mod directory_sync;
mod eligibility;
mod email_code;
mod eviction;
mod extensions;
mod failover;
mod faults;
mod first_start;
mod flows;
mod forward_auth;
mod hooks;
mod keystore_keys;
mod load;
mod login;
mod members;
mod metadata_documents;
mod migration;
mod mtls;
mod names;
mod nine_nodes;
mod operators;
mod outage;
mod overload;
mod ownership;
mod partitions;
mod passkeys;
mod provisioning;
mod races;
mod read_leases;
mod recovery_codes;
mod refusals;
mod reports;
mod saml_libraries;
mod saml_names;
mod scim;
mod scim_tokens;
mod self_service;
mod shop;
mod sms;
mod upgrade;
mod user_jobs;
mod user_store;
mod vault;
mod versions;
mod webhooks;
mod workflows;
mod zones;

use std::{
    collections::BTreeSet,
    time::{Duration, Instant},
};

use anyhow::{Context as _, Result, bail, ensure};
use keyraft_harness::{Nodes, Wait, eventually, not_yet, ready_if, skip};

/// Starts three nodes; without PostgreSQL, reports a skip and returns `None`.
async fn three() -> Result<Option<Nodes>> {
    let nodes = Nodes::start(env!("CARGO_BIN_EXE_keyraft"), 3).await?;
    if nodes.is_none() {
        skipped();
    }
    Ok(nodes)
}

/// Reports a skipped test and the reason.
fn skipped() {
    skip("a cluster needs PostgreSQL: KEYRAFT_TEST_DB=pg and KEYRAFT_TEST_PG_URL");
}

/// Prints a scenario that has run, with its duration.
fn ran(row: &str, began: Instant) {
    #[expect(clippy::print_stdout, reason = "the suite reports its rows")]
    {
        println!("ROW: {row}: {} s", began.elapsed().as_secs());
    }
}

/// Waits until a node has written something.
async fn until_logged(nodes: &Nodes, place: usize, what: &str) -> Result<()> {
    eventually(async || {
        let log = nodes.log(place);
        ready_if!(log.contains(what), "not logged: {what}\n{log}")
    })
    .await
}

/// A refresh token from each node.
async fn sign_in_everywhere(nodes: &Nodes) -> Result<Vec<String>> {
    let mut tokens = Vec::new();
    for place in 0..nodes.count() {
        tokens.push(signed_in(nodes, place).await?);
    }
    Ok(tokens)
}

/// Retries an operation until it succeeds or times out.
async fn retry<T>(ask: impl AsyncFn() -> Result<T>) -> Result<T> {
    Wait::timeouts(1).every(Duration::from_millis(100)).until(async || ask().await.map_err(not_yet)).await
}

/// Signs in at a node, once there is a majority again.
async fn signed_in(nodes: &Nodes, place: usize) -> Result<String> {
    Wait::timeouts(2)
        .every(Duration::from_millis(100))
        .until(async || match nodes.sign_in(place).await.map_err(not_yet)? {
            Ok(token) => Ok(token),
            Err(503) => Err(not_yet("status 503")),
            Err(status) => bail!("status {status}"),
        })
        .await
        .with_context(|| format!("signing in at node {place}"))
}

/// Checks that all tokens work at a node. Retries on 503, because a busy machine may be electing a leader.
async fn all_stay_signed_in(nodes: &Nodes, place: usize, tokens: &[String]) -> Result<()> {
    let wait = Wait::within(Duration::from_secs(10));
    for token in tokens {
        let refreshed = wait.until(async || match nodes.refresh(place, token).await? {
            Ok(_) => Ok(()),
            Err(503) => Err(not_yet("status 503")),
            Err(status) => bail!("status {status}"),
        });
        refreshed.await.with_context(|| format!("refreshing at node {place}:\n{}", nodes.log(place)))?;
    }
    Ok(())
}

fn is_healthy(status: &serde_json::Value) -> bool {
    status["canLose"] == 1 && status["nodes"].as_array().is_some_and(|nodes| nodes.len() == 3)
}

#[tokio::test(flavor = "multi_thread")]
async fn three_processes_form_one_cluster_and_each_serves() -> Result<()> {
    let began = Instant::now();
    let Some(nodes) = three().await? else { return Ok(()) };

    let mut leaders = BTreeSet::new();
    for place in 0..3 {
        let status = nodes.until(place, "all are healthy", is_healthy).await?;
        ensure!(status["summary"] == "3 of 3 nodes healthy. You can lose 1.", "{status:#}");
        leaders.insert(status["leader"].to_string());
    }

    ensure!(leaders.len() == 1, "{leaders:?}");
    let tokens = sign_in_everywhere(&nodes).await?;
    for place in 0..3 {
        all_stay_signed_in(&nodes, place, &tokens).await?;
    }
    ensure!(nodes.command(0, &["status"])?.starts_with("3 of 3 nodes healthy. You can lose 1."));
    reports::show_stopped_nodes(&nodes).await?;
    ran("three nodes started at once", began);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn leader_crash_loses_no_session_and_the_node_rejoins() -> Result<()> {
    let began = Instant::now();
    let Some(mut nodes) = three().await? else { return Ok(()) };
    let tokens = sign_in_everywhere(&nodes).await?;
    let leader = nodes.leader().await?;

    nodes.kill(leader)?;

    let other = (leader + 1) % 3;
    signed_in(&nodes, other).await?;
    all_stay_signed_in(&nodes, other, &tokens).await?;
    reports::show_stopped_nodes(&nodes).await?;
    let refusal = nodes.command(other, &["transfer", "--to", nodes.name(leader)]);
    ensure!(refusal.is_err(), "leadership was offered to the dead node");
    nodes.start_again(leader)?;
    nodes.ready(leader).await?;
    all_stay_signed_in(&nodes, leader, &tokens).await?;
    nodes.until(other, "it is back", is_healthy).await?;
    reports::show_stopped_nodes(&nodes).await?;
    ran("kill -9 the leader", began);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn quorum_loss_returns_503_and_recovers_automatically() -> Result<()> {
    let began = Instant::now();
    let Some(mut nodes) = three().await? else { return Ok(()) };
    let tokens = sign_in_everywhere(&nodes).await?;
    let survivor = nodes.leader().await?;
    let lost = [(survivor + 1) % 3, (survivor + 2) % 3];

    for place in lost {
        nodes.kill(place)?;
    }

    tokio::time::sleep(Duration::from_secs(4)).await;
    ensure!(nodes.sign_in(survivor).await? == Err(503), "nobody may sign in without a majority");
    ensure!(nodes.refresh(survivor, &tokens[0]).await? == Err(503), "what cannot be known is 503, never no");
    reports::show_impaired(&nodes, &[survivor]).await?;
    for place in lost {
        nodes.start_again(place)?;
    }
    for place in 0..3 {
        nodes.ready(place).await?;
        all_stay_signed_in(&nodes, place, &tokens).await?;
    }
    reports::show_stopped_nodes(&nodes).await?;
    ran("kill -9 two of three", began);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn sessions_survive_a_full_crash_and_any_start_order() -> Result<()> {
    let began = Instant::now();
    let Some(mut nodes) = three().await? else { return Ok(()) };
    let tokens = sign_in_everywhere(&nodes).await?;

    for order in [[0, 1, 2], [0, 2, 1], [1, 0, 2], [1, 2, 0], [2, 0, 1], [2, 1, 0]] {
        for place in 0..3 {
            nodes.kill(place)?;
        }
        for place in order {
            nodes.start_again(place)?;
            tokio::time::sleep(Duration::from_millis(500)).await;
        }
        for place in 0..3 {
            nodes.ready(place).await?;
            all_stay_signed_in(&nodes, place, &tokens).await?;
        }
    }
    reports::show_stopped_nodes(&nodes).await?;
    ran("kill -9 all, started in every order", began);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn node_with_a_wiped_disk_rejoins_as_a_new_member() -> Result<()> {
    let began = Instant::now();
    let Some(mut nodes) = three().await? else { return Ok(()) };
    let tokens = sign_in_everywhere(&nodes).await?;
    let leader = nodes.leader().await?;
    let wiped = (leader + 1) % 3;
    let id = |status: &serde_json::Value| {
        let name = format!("keyraft-{wiped}");
        let nodes = status["nodes"].as_array().cloned().unwrap_or_default();
        nodes.into_iter().find(|node| node["name"] == name.as_str()).and_then(|node| node["id"].as_u64())
    };
    let before = id(&nodes.status(leader)?);

    nodes.kill(wiped)?;
    reports::show_stopped_nodes(&nodes).await?;
    nodes.wipe(wiped)?;
    nodes.start_again(wiped)?;
    nodes.ready(wiped).await?;

    let status = nodes.until(leader, "the new disk votes", is_healthy).await?;
    ensure!(id(&status) > before, "{status:#}");
    all_stay_signed_in(&nodes, wiped, &tokens).await?;
    reports::show_stopped_nodes(&nodes).await?;
    ran("one disk wiped", began);
    Ok(())
}
