//! Restores of `keyraft backup` for a cluster, and its sign-in links.

use anyhow::{Result, ensure};
use keyraft_harness::{Agent, Nodes};

use super::{all_stay_signed_in, is_healthy, retry, sign_in_everywhere, signed_in, three};

fn empty_the_database(nodes: &Nodes) -> Result<()> {
    retry_deadlock(|| nodes.database().rows("DROP SCHEMA public CASCADE; CREATE SCHEMA public")).map(drop)
}

/// The nodes' transactions lock the same tables in another order.
fn retry_deadlock<T>(run: impl Fn() -> Result<T>) -> Result<T> {
    run().or_else(|_| run()).or_else(|_| run())
}

#[tokio::test(flavor = "multi_thread")]
async fn backup_is_restored_under_running_nodes_and_for_a_new_cluster() -> Result<()> {
    let Some(mut nodes) = three().await? else { return Ok(()) };
    if nodes.database().is_cockroach() {
        keyraft_harness::skip("the database is emptied with commands of PostgreSQL");
        return Ok(());
    }
    let file = nodes.folder(0).join("keyraft.backup").display().to_string();
    let tokens = sign_in_everywhere(&nodes).await?;
    let ended_later = signed_in(&nodes, 0).await?;
    nodes.run(1, &["backup", "--file", &file])?;
    nodes.client().sign_out(0, &ended_later).await?;
    let later = [signed_in(&nodes, 2).await?];

    empty_the_database(&nodes)?;
    nodes.run(0, &["restore", "--file", &file])?;
    retry(async || {
        let live = nodes.database().rows("SELECT sid FROM user_session WHERE NOT ended")?;
        let ended = nodes.database().rows("SELECT sid FROM user_session WHERE ended")?;
        ensure!(
            (live.len(), ended.len()) == (4, 1),
            "the nodes write what the backup lacks: {live:?} {ended:?}"
        );
        Ok(())
    })
    .await?;
    all_stay_signed_in(&nodes, 1, &[&tokens[..], &later].concat()).await?;
    ensure!(nodes.refresh(1, &ended_later).await? == Err(400));

    // Other names would otherwise need `keyraft cluster reform`.
    for place in 0..3 {
        nodes.kill(place)?;
        nodes.wipe(place)?;
        nodes.set(place, "KEYRAFT_CLUSTER_NAME", "copy");
        nodes.set(place, "KEYRAFT_CLUSTER_NODE_NAME", &format!("copy-{place}"));
    }
    empty_the_database(&nodes)?;
    nodes.run(0, &["restore", "--file", &file])?;
    (0..3).try_for_each(|place| nodes.start_again(place))?;
    nodes.until(0, "the new cluster has formed", is_healthy).await?;
    nodes.ready(2).await?;
    all_stay_signed_in(&nodes, 2, &tokens).await
}

#[tokio::test(flavor = "multi_thread")]
async fn sign_in_link_works_once_among_all_nodes() -> Result<()> {
    let Some(nodes) = three().await? else { return Ok(()) };
    let link = nodes.run(0, &["bootstrap-admin", "link"])?;
    let servers = [nodes.server(0)?, nodes.server(1)?, nodes.server(2)?];
    let form = Agent::new(&servers[0]).open(link.trim()).await?.form()?;

    let uses = servers.iter().map(async |server| anyhow::Ok(Agent::new(server).send(&form).await?.status));
    let mut statuses = futures::future::try_join_all(uses).await?;

    statuses.sort_unstable();
    ensure!(statuses == [200, 403, 403], "{statuses:?}");
    Ok(())
}
