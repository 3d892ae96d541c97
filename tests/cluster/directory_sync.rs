//! One sync of an LDAP provider runs at a time in a cluster.

use anyhow::{Result, ensure};
use futures::{StreamExt as _, stream::FuturesUnordered};
use keyraft_harness::ldap::OpenLdap;
use reqwest::Method;
use serde_json::{Value, json};

use super::three;

#[tokio::test(flavor = "multi_thread")]
async fn directory_sync_runs_on_one_node_at_a_time() -> Result<()> {
    let (Some(ldap), Some(nodes)) = (OpenLdap::start().await?, three().await?) else { return Ok(()) };
    ldap.person("alice")?;
    let servers = [nodes.server(0)?, nodes.server(1)?, nodes.server(2)?];
    let realm = servers[0].realm("directory-sync", json!({})).await?;
    let provider = realm.create("/components", ldap.provider(&json!({}))).await?;
    let path = &realm.path(&format!("/user-storage/{provider}/sync?action=triggerFullSync"));
    for server in &servers {
        server.token().await?;
    }
    ldap.freeze(true)?;

    let mut syncs: FuturesUnordered<_> = servers
        .iter()
        .map(|server| async move {
            anyhow::Ok(server.admin(Method::POST, path, None).await?.json::<Value>().await?)
        })
        .collect();

    let mut results = Vec::new();
    while let Some(result) = syncs.next().await {
        let result = result?;
        results.push(json!([result["ignored"], result["added"]]));
        // The node that has the lease waits for the directory until the other two have answered.
        ldap.freeze(results.len() < 2)?;
    }
    ensure!(json!(results) == json!([[true, 0], [true, 0], [false, 1]]), "{results:?}");
    Ok(())
}
