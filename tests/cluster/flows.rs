//! `user-session-limits` counts the sessions that were started on every node.

use anyhow::{Result, ensure};
use keyraft_harness::Nodes;
use serde_json::json;

use super::shop::Shop;
use super::skipped;

#[tokio::test(flavor = "multi_thread")]
async fn session_limit_ends_the_session_of_another_node() -> Result<()> {
    let Some(nodes) = Nodes::start_behind_proxy(env!("CARGO_BIN_EXE_keyraft"), 3).await? else {
        skipped();
        return Ok(());
    };
    let steps = json!([
        { "authenticator": "direct-grant-validate-username", "requirement": "REQUIRED", "priority": 1 },
        { "authenticator": "direct-grant-validate-password", "requirement": "REQUIRED", "priority": 2 },
        { "authenticator": "user-session-limits", "requirement": "REQUIRED", "priority": 3, "authenticatorConfig": "one" },
    ]);
    let settings = json!({
        "directGrantFlow": "limited",
        "authenticationFlows": [{ "alias": "limited", "providerId": "basic-flow", "topLevel": true, "authenticationExecutions": steps }],
        "authenticatorConfig": [{ "alias": "one", "config": { "userRealmLimit": "1", "behavior": "Terminate oldest session" } }],
    });
    let server = nodes.server(0)?;
    let realm = server.realm("limited", settings).await?;
    let shop = Shop::open(&nodes, &realm, "shop", json!({})).await?;
    let alice = realm.person("alice").await?;
    let form = [("grant_type", "password"), ("username", "alice"), ("password", &alice.password)];

    let first = shop.token(0, &form).await?;
    let second = shop.token(1, &form).await?;

    for (tokens, status) in [(first, 400), (second, 200)] {
        let reply = shop.refresh(2, tokens.text("refresh_token")?).await?;
        ensure!(reply.status == status, "{reply:?}");
    }
    Ok(())
}
