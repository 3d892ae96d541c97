//! The first start of a correctly configured cluster: its log, and its listeners on IPv6.

use anyhow::{Result, ensure};
use keyraft_harness::{Nodes, Setup, skip};

use super::{all_stay_signed_in, is_healthy, sign_in_everywhere, skipped};

#[tokio::test(flavor = "multi_thread")]
async fn a_healthy_first_start_logs_no_warning() -> Result<()> {
    let setup = Setup { spare: 2, ..Setup::three() };
    let Some(mut nodes) = Nodes::start_as(env!("CARGO_BIN_EXE_keyraft"), &setup).await? else {
        skipped();
        return Ok(());
    };
    nodes.until(0, "all are healthy", is_healthy).await?;
    sign_in_everywhere(&nodes).await?;
    // With five replicas, two nodes join the three founders at once.
    (3..5).try_for_each(|place| nodes.start_again(place))?;
    nodes.until(0, "five nodes vote", |status| status["canLose"] == 2).await?;

    for place in 0..5 {
        let log = nodes.log(place);
        ensure!(!log.contains(" WARN ") && !log.contains(" ERROR "), "node {place}:\n{log}");
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn nodes_form_a_cluster_over_ipv6_with_the_default_listener() -> Result<()> {
    if std::net::TcpListener::bind("[::1]:0").is_err() {
        skip("this machine has no IPv6");
        return Ok(());
    }
    // An empty variable is unset.
    let setup = Setup { peer_host: "[::1]", ..Setup::three() }.with("KEYRAFT_CLUSTER_LISTEN", "");
    let Some(nodes) = Nodes::start_as(env!("CARGO_BIN_EXE_keyraft"), &setup).await? else {
        skipped();
        return Ok(());
    };

    let status = nodes.until(0, "all are healthy", is_healthy).await?;

    ensure!(status.to_string().contains("[::1]:"), "{status:#}");
    all_stay_signed_in(&nodes, 0, &sign_in_everywhere(&nodes).await?).await
}
