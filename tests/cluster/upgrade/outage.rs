//! Without the database, a replaced node has only the other release's disk cache and its peers' copies.

use anyhow::{Context as _, Result, ensure};
use http::Method;
use keyraft_harness::{Condition, Nodes};
use serde_json::json;

use super::{THIS_BUILD, last_release};
use crate::{retry, shop::Shop, skipped};

#[tokio::test(flavor = "multi_thread")]
async fn each_release_refreshes_from_the_caches_of_the_other_during_a_database_outage() -> Result<()> {
    let Some(last_release) = last_release() else { return Ok(()) };
    let Some(mut nodes) = Nodes::start_behind_proxy(&last_release, 3).await? else {
        skipped();
        return Ok(());
    };
    let server = nodes.server(0)?;
    let realm = server.realm("dark", json!({})).await?;
    let shop = Shop::open(&nodes, &realm, "shop", json!({})).await?;
    let alice = realm.person("alice").await?;
    let mappings = realm.path(&format!("/users/{}/role-mappings/realm", alice.id));

    for (binary, name) in [(THIS_BUILD, "upgrade"), (last_release.as_str(), "rollback")] {
        // A stale copy of the realm would lack this role.
        realm.create("/roles", json!({ "name": name })).await?;
        let role = server.read(&realm.path(&format!("/roles/{name}"))).await?;
        server.admin(Method::POST, &mappings, Some(json!([role]))).await?;
        let mut sessions = Vec::new();
        for place in 0..3 {
            sessions.push(shop.sign_in(place, &alice, "openid").await?);
        }

        nodes.set_database_condition(Condition::Broken);
        for (place, tokens) in sessions.iter().enumerate() {
            nodes.terminate(place).await?;
            nodes.set_binary(place, binary);
            nodes.start_again(place)?;
            nodes.ready(place).await?;
            let claims =
                retry(async || shop.refresh(place, tokens.text("refresh_token")?).await?.claims()).await;
            let claims = claims.with_context(|| format!("{name} of node {place}\n{}", nodes.log(place)))?;
            let roles = claims["realm_access"]["roles"].as_array();
            ensure!(roles.is_some_and(|roles| roles.contains(&json!(name))), "{name}: {claims}");
        }

        nodes.set_database_condition(Condition::Clear);
        for place in 0..3 {
            crate::signed_in(&nodes, place).await?;
        }
    }
    Ok(())
}
