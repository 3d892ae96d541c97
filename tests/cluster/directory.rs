//! The users of an LDAP directory are the same on every node.

use anyhow::{Result, ensure};
use futures::future::try_join_all;
use keyraft_harness::ldap::OpenLdap;
use serde_json::json;

use super::{shop::Shop, three};

#[tokio::test(flavor = "multi_thread")]
async fn directory_user_is_imported_once_and_removed_on_every_node() -> Result<()> {
    let (Some(ldap), Some(nodes)) = (OpenLdap::start().await?, three().await?) else { return Ok(()) };
    let dn = ldap.person("alice")?;
    ldap.person("bob")?;
    let server = nodes.server(0)?;
    let realm = server.realm("directory", json!({})).await?;
    realm.create("/components", ldap.provider(&json!({}))).await?;
    let shop = Shop::open(&nodes, &realm, "shop", json!({})).await?;
    let form = [("grant_type", "password"), ("username", "alice"), ("password", OpenLdap::PASSWORD)];

    let replies = try_join_all((0..3).map(|node| shop.token(node, &form))).await?;

    for reply in &replies {
        ensure!(reply.claims()?["sub"] == replies[0].claims()?["sub"], "{reply:?}");
    }
    ldap.delete(&dn)?;
    ensure!(shop.token(0, &form).await?.status == 400);
    // The other nodes have a fresh answer of the directory, and must not rely on it.
    for (node, reply) in replies.iter().enumerate() {
        let refreshed = shop.refresh(node, reply.text("refresh_token")?).await?;
        ensure!(refreshed.status == 400, "node {node}: {refreshed:?}");
    }
    Ok(())
}
