//! Abuse limits hold for the cluster as a whole. The scenario runs on the nodes of `races`.

use anyhow::{Result, ensure};
use futures::future::try_join_all;
use keyraft_harness::{Nodes, Person};
use serde_json::json;

use super::{retry, shop::Shop};

const LIMIT: usize = 5;

/// Parallel guesses at different usernames over three nodes get no more answers than one node would give.
pub(crate) async fn failed_logins_are_counted_across_nodes(nodes: &Nodes) -> Result<()> {
    let attributes = json!({
        "keyraft.abuseLimits.failedLoginsPerAddress": format!("{LIMIT}/1h"),
        "keyraft.abuseLimits.exemptNetworks": "none",
        "keyraft.abuseLimits.sharedNetworks": "none",
    });
    let server = nodes.server(0)?;
    let realm = server.realm("spraying", json!({ "attributes": attributes })).await?;
    let shop = Shop::open(nodes, &realm, "shop", json!({})).await?;
    let alice = realm.person("alice").await?;
    let status = async |place: usize, person: &Person| {
        retry(async || {
            let reply = shop.sign_in(place, person, "openid").await?;
            ensure!(reply.status != 503, "{reply:?}");
            Ok(reply.status)
        })
        .await
    };

    let guesses: Vec<_> =
        (0..18).map(|number| Person { name: format!("user{number}"), ..alice.clone() }).collect();
    let statuses =
        try_join_all(guesses.iter().enumerate().map(|(number, who)| status(number % 3, who))).await?;

    // An attempt that ended in 503 may have been counted, so there can be fewer answers than the limit.
    let answered = statuses.iter().filter(|status| **status == 400).count();
    ensure!((1..=LIMIT).contains(&answered), "{statuses:?}");
    ensure!(statuses.iter().all(|status| matches!(status, 400 | 429)), "{statuses:?}");
    for place in 0..3 {
        ensure!(status(place, &alice).await? == 429, "node {place} does not apply the limit");
    }
    Ok(())
}
