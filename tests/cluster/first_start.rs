//! The first start of a cluster: its log, its listeners on IPv6, and its interruption.

use std::fs;

use anyhow::{Context as _, Result, ensure};
use keyraft_harness::{Condition, Nodes, Setup, Wait, ready_if, skip};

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

/// Waits until any node has logged `text`.
async fn until_logged(nodes: &Nodes, text: &str) -> Result<()> {
    let is_logged = || (0..nodes.count()).any(|place| nodes.log(place).contains(text));
    Wait::timeouts(2)
        .until(async || ready_if!(is_logged(), "no node logs {text:?}"))
        .await
        .with_context(|| nodes.log(0))
}

fn restart_without_database(nodes: &mut Nodes) -> Result<()> {
    (0..3).try_for_each(|place| nodes.kill_if_running(place))?;
    nodes.set_database_condition(Condition::Broken);
    (0..3).try_for_each(|place| nodes.start_again(place))
}

fn drop_tables(nodes: &Nodes) -> Result<()> {
    let tables = nodes.database().rows("SELECT tablename FROM pg_tables WHERE schemaname = 'public'")?;
    nodes.database().rows(&format!("DROP TABLE {} CASCADE", tables.join(", "))).map(drop)
}

#[tokio::test(flavor = "multi_thread")]
async fn an_interrupted_first_start_finishes_when_the_database_returns() -> Result<()> {
    let Some(mut nodes) = Nodes::start_behind_proxy(env!("CARGO_BIN_EXE_keyraft"), 3).await? else {
        skipped();
        return Ok(());
    };
    // Begins again from nothing, with an import that fails.
    let import = nodes.folder(0).join("realms");
    fs::create_dir(&import)?;
    fs::write(import.join("shop.json"), "{")?;
    for place in 0..3 {
        nodes.kill(place)?;
        fs::remove_dir_all(nodes.folder(place).join("data"))?;
        nodes.set(place, "KEYRAFT_IMPORT_DIR", &import.to_string_lossy());
        nodes.add_argument(place, "--import-realm");
    }
    drop_tables(&nodes)?;
    (0..3).try_for_each(|place| nodes.start_again(place))?;
    until_logged(&nodes, "shop.json").await?;

    restart_without_database(&mut nodes)?;
    fs::write(import.join("shop.json"), r#"{ "realm": "shop", "enabled": true }"#)?;
    until_logged(&nodes, "the realm master is missing").await?;
    for place in 0..3 {
        ensure!(!nodes.is_ready(place).await, "node {place} is ready without master");
    }
    nodes.set_database_condition(Condition::Clear);
    for place in 0..3 {
        nodes.ready(place).await?;
        nodes.server(place)?.read("/admin/realms/shop").await?;
    }
    let tokens = sign_in_everywhere(&nodes).await?;
    all_stay_signed_in(&nodes, 0, &tokens).await?;

    // With `master` in their disk caches, the nodes are ready without the database.
    restart_without_database(&mut nodes)?;
    for place in 0..3 {
        nodes.ready(place).await?;
    }

    // Nothing is sealed into another database with the keys of the previous one.
    drop_tables(&nodes)?;
    nodes.set_database_condition_at(0, Condition::Clear);
    until_logged(&nodes, "the database is not the one that this node used before").await?;
    ensure!(!nodes.is_ready(0).await, "ready on an empty database");

    // Nor does it serve a `master` that a restarted peer has sealed with new keys.
    nodes.kill(1)?;
    nodes.set_database_condition_at(1, Condition::Clear);
    nodes.start_again(1)?;
    nodes.ready(1).await?;
    let attempts = || nodes.log(0).matches("failed to finish the start").count();
    let before = attempts();
    Wait::timeouts(2)
        .until(async || ready_if!(attempts() != before, "no further attempt"))
        .await
        .with_context(|| nodes.log(0))?;
    ensure!(!nodes.is_ready(0).await, "ready with the keys of another database");
    Ok(())
}
