//! The search for refusals asks every node.

use std::time::Instant;

use anyhow::{Result, ensure};
use http::Method;
use keyraft_harness::{Agent, Keyraft, LoadBalancer, Nodes, Setup};
use serde_json::json;

use super::{is_healthy, ran, signed_in, skipped};

pub(super) const NOT_ASKED: &str = "1 node could not be asked";

/// Fails one login of the unknown user `lena` on each node.
pub(super) async fn refuse_on_every_node(nodes: &Nodes) -> Result<()> {
    let form =
        [("grant_type", "password"), ("client_id", "admin-cli"), ("username", "lena"), ("password", "x")];
    for place in 0..nodes.count() {
        let node = nodes.server(place)?;
        let url = format!("{}/realms/master/protocol/openid-connect/token", node.url());
        let status = node.http().post(url).form(&form).send().await?.status();
        ensure!(status.is_client_error(), "node {place} answered {status}");
    }
    Ok(())
}

/// Signs in to the console, and returns the page with the refusals of `lena`.
pub(super) async fn search(server: &Keyraft) -> Result<String> {
    let mut agent = Agent::new(server);
    let administrator = server.administrator();
    let console = format!("{}/admin/master/console/", server.url());
    let mut form = agent.open(&console).await?.form()?;
    form.fill("username", &administrator.name);
    form.fill("password", &administrator.password);
    agent.send(&form).await?;
    Ok(agent.open(&format!("{console}master/events/refusals?q=lena")).await?.body)
}

#[tokio::test(flavor = "multi_thread")]
async fn refusals_are_gathered_from_all_nodes_and_a_lost_node_is_reported() -> Result<()> {
    let began = Instant::now();
    let front = LoadBalancer::start().await?;
    let setup = Setup::three().with("KC_HOSTNAME", &front.url());
    let Some(mut nodes) = Nodes::start_as(env!("CARGO_BIN_EXE_keyraft"), &setup).await? else {
        skipped();
        return Ok(());
    };
    nodes.until(0, "all are healthy", is_healthy).await?;
    let leader = nodes.leader().await?;
    let asking = (leader + 1) % 3;
    let lost = (leader + 2) % 3;
    nodes.lead(&front, asking)?;
    signed_in(&nodes, asking).await?;
    // The search would find a lost node's refusal among the stored events.
    let no_events = json!({"eventsEnabled": false});
    nodes.in_public()?.admin(Method::PUT, "/admin/realms/master/events/config", Some(no_events)).await?;
    refuse_on_every_node(&nodes).await?;

    let page = search(&nodes.in_public()?).await?;
    ensure!(page.contains("3 refusals were found.") && !page.contains(NOT_ASKED), "{page}");

    nodes.kill(lost)?;
    signed_in(&nodes, asking).await?;
    let page = search(&nodes.in_public()?).await?;
    ensure!(page.contains("2 refusals were found.") && page.contains(NOT_ASKED), "{page}");
    ran("refusals from three nodes, then from two", began);
    Ok(())
}
