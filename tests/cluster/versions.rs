//! A rolling upgrade to the next release, a rollback, and the rejection of incompatible nodes afterwards.

use std::time::Instant;

use anyhow::{Result, ensure};
use keyraft_harness::{Nodes, Setup};

use super::reports;
use super::{all_stay_signed_in, is_healthy, ran, sign_in_everywhere, skipped, until_logged};

/// The number of releases by which a build pretends to be ahead.
const AHEAD: &str = "KEYRAFT_TEST_AHEAD";

/// Stops a node and starts it as a build so many releases ahead.
async fn upgrade(nodes: &mut Nodes, place: usize, ahead: &str) -> Result<()> {
    nodes.terminate(place).await?;
    nodes.set(place, AHEAD, ahead);
    nodes.start_again(place)
}

#[tokio::test(flavor = "multi_thread")]
async fn cluster_version_rises_with_full_support_and_rejects_incompatible_nodes() -> Result<()> {
    let began = Instant::now();
    // Evicting ended sessions would raise the version.
    let setup = Setup::three().with("KEYRAFT_TEST_EVICT", "0");
    let Some(mut nodes) = Nodes::start_as(env!("CARGO_BIN_EXE_keyraft"), &setup).await? else {
        skipped();
        return Ok(());
    };
    let tokens = sign_in_everywhere(&nodes).await?;
    let version = |status: &serde_json::Value| status["clusterVersion"].as_u64();
    nodes.until(0, "it has the version of a new installation", |status| version(status) == Some(3)).await?;

    // Upgrades two of three and rolls one back, which works because no new feature is in use yet.
    for (place, ahead) in [(0, "1"), (1, "1"), (0, "0"), (0, "1")] {
        upgrade(&mut nodes, place, ahead).await?;
        nodes.ready(place).await?;
        let status = nodes.until(place, "all are well", is_healthy).await?;
        ensure!(version(&status) == Some(3), "it rose before all support it: {status:#}");
        all_stay_signed_in(&nodes, place, &tokens).await?;
    }
    for place in 0..3 {
        ensure!(!nodes.log(place).contains("of the next release"), "proposed too early at node {place}");
    }

    upgrade(&mut nodes, 2, "1").await?;
    nodes.ready(2).await?;
    for place in 0..3 {
        nodes.until(place, "the version has risen", |status| version(status) == Some(6)).await?;
        all_stay_signed_in(&nodes, place, &tokens).await?;
    }
    let leader = nodes.leader().await?;
    until_logged(&nodes, leader, "a command of the next release was applied").await?;
    reports::show_stopped_nodes(&nodes).await?;
    ran("a rolling upgrade with mixed versions, and a way back", began);

    let began = Instant::now();
    let late = (leader + 1) % 3;
    for (ahead, why) in [("0", "the cluster has version 6"), ("3", "speaks protocols")] {
        upgrade(&mut nodes, late, ahead).await?;
        until_logged(&nodes, late, why).await?;
        ensure!(!nodes.is_ready(late).await, "it serves all the same");
        all_stay_signed_in(&nodes, leader, &tokens).await?;
    }
    // A node without cluster state is rejected when it tries to join.
    nodes.terminate(late).await?;
    nodes.wipe(late)?;
    nodes.set(late, AHEAD, "0");
    nodes.start_again(late)?;
    until_logged(&nodes, late, "waiting for the cluster: the cluster has version 6").await?;
    upgrade(&mut nodes, late, "1").await?;
    nodes.ready(late).await?;
    nodes.until(leader, "all are well", is_healthy).await?;
    all_stay_signed_in(&nodes, late, &tokens).await?;
    reports::show_stopped_nodes(&nodes).await?;
    ran("a build that is too old, and one that is too new, refused with a reason", began);
    Ok(())
}
