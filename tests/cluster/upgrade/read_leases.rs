//! Read leases begin when the last node is upgraded and end with a rollback, and logouts hold all the while.

use anyhow::{Result, ensure};
use keyraft_harness::{CibaChannel, Person};
use serde_json::json;

use super::{Deployment, THIS_BUILD};
use crate::{
    read_leases::{refresh_cost, until_leased},
    shop::Shop,
};

/// Logs out at each node under each of the first two as leader. Repeats it, and presents the session at every node.
async fn logouts_hold(deployment: &Deployment, shop: &Shop, alice: &Person) -> Result<()> {
    for leader in [0, 1] {
        deployment.make_leader(leader).await?;
        for place in 0..3 {
            let tokens = shop.sign_in(place, alice, "openid").await?;
            let token = tokens.text("refresh_token")?;

            let first = shop.post(place, "logout", &[("refresh_token", token)]).await?;
            ensure!(first.status == 204, "at {place} under {leader}: {first:?}");

            for other in 0..3 {
                let refreshed = shop.refresh(other, token).await?;
                let repeated = shop.post(other, "revoke", &[("token", token)]).await?;
                ensure!(
                    (refreshed.status, repeated.status) == (400, 200),
                    "at {other}: {refreshed:?} {repeated:?}"
                );
            }
        }
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn leases_are_granted_only_while_every_node_is_upgraded() -> Result<()> {
    let channel = CibaChannel::start().await?;
    let Some(mut deployment) = Deployment::start(&channel).await? else { return Ok(()) };
    let server = deployment.nodes.server(2)?;
    let realm = server.realm("leased", json!({})).await?;
    let shop = Shop::open(&deployment.nodes, &realm, "shop", json!({})).await?;
    let alice = realm.person("alice").await?;
    let kept = shop.sign_in(2, &alice, "openid").await?.text("refresh_token")?.to_owned();

    for place in [1, 2] {
        deployment.replace(place, THIS_BUILD).await?;
    }
    logouts_hold(&deployment, &shop, &alice).await?;
    assert_eq!(
        refresh_cost(&deployment.nodes, &shop, 2, &kept).await?.confirmations,
        1,
        "during the upgrade"
    );

    deployment.replace(0, THIS_BUILD).await?;
    until_leased(&deployment.nodes, &shop, 2, &kept).await?;

    let last_release = deployment.last_release.clone();
    deployment.replace(0, &last_release).await?;
    // It cannot become the leader before the last lease has expired.
    tokio::time::sleep(std::time::Duration::from_secs(2)).await;
    logouts_hold(&deployment, &shop, &alice).await?;
    assert_eq!(
        refresh_cost(&deployment.nodes, &shop, 2, &kept).await?.confirmations,
        1,
        "after the rollback"
    );
    Ok(())
}
