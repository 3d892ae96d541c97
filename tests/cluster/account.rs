//! Signing a device out on the account page of one node ends its session on the others.

use anyhow::{Result, ensure};
use keyraft_harness::{Agent, Nodes};
use serde_json::json;

use super::shop::Shop;
use super::{retry, skipped};

#[tokio::test(flavor = "multi_thread")]
async fn account_page_sign_out_ends_the_session_on_every_node() -> Result<()> {
    let Some(nodes) = Nodes::start(env!("CARGO_BIN_EXE_keyraft"), 3).await? else {
        skipped();
        return Ok(());
    };
    let server = nodes.server(0)?;
    let realm = server.realm("devices", json!({})).await?;
    let shop = Shop::open(&nodes, &realm, "shop", json!({})).await?;
    let alice = realm.person("alice").await?;
    let phone = shop.sign_in(1, &alice, "openid").await?;
    let status = async |node| {
        retry(async || {
            let reply = shop.refresh(node, phone.text("refresh_token")?).await?;
            ensure!(reply.status != 503, "node {node}: {reply:?}");
            Ok(reply.status)
        })
        .await
    };
    assert_eq!(status(2).await?, 200);

    let mut laptop = Agent::new(&server);
    let page = laptop.sign_in_to(&format!("{}/account/devices", realm.issuer()), &alice).await?;
    let page = laptop.send(&page.form()?).await?;

    assert!(page.body.contains("All other devices are signed out."), "{}", page.body);
    assert_eq!((status(1).await?, status(2).await?), (400, 400));
    Ok(())
}
