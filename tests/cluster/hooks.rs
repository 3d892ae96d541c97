//! A hook that one node stores is called by all three, with its current secret.

use anyhow::Result;
use http::Method;
use keyraft_harness::{Nodes, Setup, hooks::MockHook};
use serde_json::{Value, json};

use super::skipped;

#[tokio::test(flavor = "multi_thread")]
async fn every_node_signs_hook_calls_with_the_current_secret() -> Result<()> {
    let setup = Setup::three().with("KEYRAFT_OUTBOUND_ALLOWED_NETWORKS", "127.0.0.1/32");
    let Some(nodes) = Nodes::start_as(env!("CARGO_BIN_EXE_keyraft"), &setup).await? else {
        skipped();
        return Ok(());
    };
    let server = nodes.server(0)?;
    let mock = MockHook::start().await?;
    let realm = server.realm("hooked", json!({})).await?;
    mock.register(&realm, "risk", "login").await?;

    for error in [Value::Null, json!("the hook answered with status 401")] {
        for place in 0..3 {
            let result =
                nodes.server(place)?.admin(Method::POST, &realm.path("/hooks/risk/test"), None).await?;
            assert_eq!(result.json::<Value>().await?["error"], error, "node {place}");
        }
        server
            .admin(Method::POST, &realm.path("/hooks/risk/secret"), Some(json!({"gracePeriod": 0})))
            .await?;
    }
    assert_eq!(mock.calls().len(), 3);
    Ok(())
}
