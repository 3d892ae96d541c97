//! A CIBA request is started, decided and redeemed on different nodes.

use anyhow::{Result, ensure};
use keyraft_harness::{CibaChannel, Nodes, Setup};
use serde_json::json;

use super::shop::Shop;
use super::skipped;

#[tokio::test(flavor = "multi_thread")]
async fn ciba_request_crosses_nodes_and_is_redeemed_once() -> Result<()> {
    let channel = CibaChannel::start().await?;
    let setup = Setup::three()
        .with("KEYRAFT_OUTBOUND_CIBA_CHANNEL_URI", &channel.url())
        .with("KEYRAFT_OUTBOUND_ALLOWED_NETWORKS", "127.0.0.1/32");
    let Some(nodes) = Nodes::start_as(env!("CARGO_BIN_EXE_keyraft"), &setup).await? else {
        skipped();
        return Ok(());
    };
    let server = nodes.server(0)?;
    let realm = server.realm("ciba", json!({ "attributes": { "cibaInterval": "60" } })).await?;
    realm.person("alice").await?;
    let attributes = json!({
        "oidc.ciba.grant.enabled": "true", "ciba.backchannel.token.delivery.mode": "ping",
        "ciba.backchannel.client.notification.endpoint": channel.ping_url(),
    });
    let shop = Shop::open(&nodes, &realm, "till", attributes).await?;

    let request = [("scope", "openid"), ("login_hint", "alice"), ("client_notification_token", "n0tify")];
    let begun = shop.post(0, "ext/ciba/auth", &request).await?;
    let id = begun.text("auth_req_id")?;
    let form = [("grant_type", "urn:openid:params:grant-type:ciba"), ("auth_req_id", id)];
    ensure!(shop.token(1, &form).await?.text("error")? == "authorization_pending");
    ensure!(shop.token(2, &form).await?.text("error")? == "slow_down");

    let call = channel.take()?;
    ensure!(call.approve(&nodes.server(1)?, realm.name()).await? == 200);
    ensure!(call.approve(&nodes.server(2)?, realm.name()).await? == 403);
    let ping = channel.take()?;
    ensure!(ping.token == "n0tify" && ping.body["auth_req_id"] == id, "{ping:?}");

    let (first, second, third) =
        tokio::try_join!(shop.token(0, &form), shop.token(1, &form), shop.token(2, &form))?;
    let mut statuses = [first.status, second.status, third.status];
    statuses.sort_unstable();
    ensure!(statuses == [200, 400, 400], "{first:?} {second:?} {third:?}");
    Ok(())
}
