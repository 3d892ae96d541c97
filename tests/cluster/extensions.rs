//! A theme's templates, a script mapper and a claims hook work on every node.

use anyhow::Result;
use keyraft_harness::{Agent, Nodes, Setup, hooks::MockHook};
use serde_json::json;

use super::{shop::Shop, skipped};

const ROOT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../..");

#[tokio::test(flavor = "multi_thread")]
async fn themed_login_yields_script_and_hook_claims_on_every_node() -> Result<()> {
    let setup = Setup::three()
        .with("KEYRAFT_OUTBOUND_ALLOWED_NETWORKS", "127.0.0.1/32")
        .with("KEYRAFT_THEMES_DIR", &format!("{ROOT}/docs/examples/themes"))
        .with("KEYRAFT_PROVIDERS_DIR", &format!("{ROOT}/tests/fixtures/bench-providers"))
        .with("KC_FEATURES", "scripts");
    let Some(nodes) = Nodes::start_as(env!("CARGO_BIN_EXE_keyraft"), &setup).await? else {
        skipped();
        return Ok(());
    };
    let server = nodes.server(0)?;
    let realm = server.realm("extended", json!({ "loginTheme": "acme-wide" })).await?;
    let hook = MockHook::start().await?;
    let alice = realm.person("alice").await?;
    let mappers = hook.claims_beside_script(&realm).await?;
    let shop = Shop::open(&nodes, &realm, "shop", json!({})).await?;
    for mapper in mappers {
        realm.create(&format!("/clients/{}/protocol-mappers/models", shop.uuid), mapper).await?;
    }

    for place in 0..3 {
        let node = nodes.server(place)?;
        let page = Agent::new(&node).open(shop.request(node.url())?.as_str()).await?;
        assert!(page.body.contains("<aside"), "node {place}: {}", page.body);

        let code = shop.code(place, &mut Agent::new(&node), &alice).await?;
        let claims = shop.redeem((place + 1) % 3, &code).await?.claims()?;
        assert_eq!(claims["nickname"], format!("ALICE@{}", realm.name()));
        assert_eq!(claims["zoneinfo"], "Europe/Oslo");
    }
    Ok(())
}
