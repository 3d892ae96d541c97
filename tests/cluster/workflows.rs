//! Every step of a workflow takes effect once while the leader and then each other node is killed.

use std::{collections::HashSet, time::Instant};

use anyhow::{Context as _, Result};
use http::Method;
use keyraft_harness::{Nodes, Realm, Setup, Wait, ready_if};
use serde_json::{Value, json};

use super::{is_healthy, ran, retry, skipped};

const USERS: usize = 20;
/// The changes of each user.
const STEPS: usize = 3;

/// Waits for at least that many changes of a group's members, and returns their admin events.
async fn changes(
    nodes: &Nodes,
    place: usize,
    realm: &Realm<'_>,
    group: &str,
    count: usize,
) -> Result<Vec<Value>> {
    let path = realm.path(&format!("/admin-events?resourcePath=users/*/groups/{group}*&max=1000"));
    let server = nodes.server(place)?;
    Wait::timeouts(2)
        .until(async || {
            let events = retry(async || server.read(&path).await).await?;
            let events = events.as_array().context("no list")?;
            ready_if!(events.len() >= count, "{} of {count} changes", events.len())?;
            Ok(events.clone())
        })
        .await
        .with_context(|| nodes.log(place))
}

#[tokio::test(flavor = "multi_thread")]
async fn workflow_steps_take_effect_once_when_nodes_are_killed() -> Result<()> {
    let began = Instant::now();
    let Some(mut nodes) = Nodes::start_as(env!("CARGO_BIN_EXE_keyraft"), &Setup::three()).await? else {
        skipped();
        return Ok(());
    };
    nodes.until(0, "all are healthy", is_healthy).await?;
    let server = nodes.server(0)?;
    let groups = ["a", "a-done", "b", "b-done", "c", "c-done"].map(|name| json!({"id": name, "name": name}));
    let users: Vec<_> = (0..USERS).map(|n| json!({"username": format!("user-{n}")})).collect();
    let realm =
        server.realm("staff", json!({"adminEventsEnabled": true, "groups": groups, "users": users})).await?;
    let leader = nodes.leader().await?;

    for (round, group) in ["a", "b", "c"].into_iter().enumerate() {
        let killed = (leader + round) % 3;
        let survivor = (leader + round + 1) % 3;
        // The second step undoes the first, so that a repeated first step would change something again.
        let steps = json!([
            {"uses": "join-group", "with": {"group": group}},
            {"uses": "leave-group", "with": {"group": group}},
            {"uses": "join-group", "after": "3s", "with": {"group": format!("{group}-done")}},
        ]);
        let condition = format!("not is-member-of({group}-done)");
        let workflow = json!({"name": group, "schedule": {"after": "1s"}, "if": condition, "steps": steps});
        nodes.server(survivor)?.admin(Method::POST, &realm.path("/workflows"), Some(workflow)).await?;
        changes(&nodes, survivor, &realm, group, 1).await?;

        nodes.kill(killed)?;

        changes(&nodes, survivor, &realm, &format!("{group}-done"), USERS).await?;
        nodes.start_again(killed)?;
        nodes.ready(killed).await?;
        nodes.until(survivor, "all are healthy", is_healthy).await?;
        let events = changes(&nodes, killed, &realm, group, 0).await?;
        let distinct: HashSet<_> =
            events.iter().map(|event| (&event["operationType"], &event["resourcePath"])).collect();
        assert_eq!((events.len(), distinct.len()), (USERS * STEPS, USERS * STEPS));
    }
    ran("kill -9 during the steps of a workflow", began);
    Ok(())
}
