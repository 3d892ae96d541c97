//! Voters are spread over zones, and the cluster survives the loss of one.

use std::time::Instant;

use anyhow::{Result, ensure};
use keyraft_harness::{Nodes, Setup};
use serde_json::Value;

use super::{all_stay_signed_in, ran, reports, sign_in_everywhere, signed_in, skipped};

fn zones_of_voters(status: &Value) -> Vec<&str> {
    let voters = status["nodes"].as_array().into_iter().flatten().filter(|node| node["role"] != "learner");
    let mut zones: Vec<_> = voters.map(|node| node["zone"].as_str().unwrap_or("none")).collect();
    zones.sort_unstable();
    zones
}

#[tokio::test(flavor = "multi_thread")]
async fn voters_move_to_new_zones_and_survive_the_loss_of_the_first() -> Result<()> {
    let began = Instant::now();
    let setup = Setup { spare: 2, ..Setup::three() }.with("KEYRAFT_CLUSTER_ZONE", "a");
    let Some(mut nodes) = Nodes::start_as(env!("CARGO_BIN_EXE_keyraft"), &setup).await? else {
        skipped();
        return Ok(());
    };
    let tokens = sign_in_everywhere(&nodes).await?;
    ensure!(nodes.status(0)?["canLoseZone"].is_null(), "one zone is no claim to survive its loss");

    nodes.set(3, "KEYRAFT_CLUSTER_ZONE", "b");
    nodes.start_again(3)?;
    nodes.ready(3).await?;
    let status = nodes.until(3, "zone b votes", |status| zones_of_voters(status) == ["a", "a", "b"]).await?;
    ensure!(status["canLoseZone"] == false, "{status:#}");
    let report = nodes.doctor(3)?;
    ensure!(report.contains("You cannot lose zone a.") && report.contains("three zones"), "{report}");

    nodes.set(4, "KEYRAFT_CLUSTER_ZONE", "c");
    nodes.start_again(4)?;
    nodes.ready(4).await?;
    let status = nodes.until(4, "any zone can be lost", |status| status["canLoseZone"] == true).await?;
    ensure!(zones_of_voters(&status) == ["a", "b", "c"], "{status:#}");
    let text = nodes.command(4, &["status"])?;
    ensure!(text.contains("You can lose any one zone.") && text.contains("zone c"), "{text}");

    for place in 0..3 {
        nodes.kill(place)?;
    }
    signed_in(&nodes, 3).await?;
    all_stay_signed_in(&nodes, 4, &tokens).await?;

    reports::show_stopped_nodes(&nodes).await?;
    ensure!(nodes.status(4)?["canLoseZone"] == false);
    ensure!(reports::gauge(&nodes.metrics(4).await?, "keyraft_cluster_can_lose_zone")? == "0");
    ran("a zone with three of five nodes is lost", began);
    Ok(())
}
