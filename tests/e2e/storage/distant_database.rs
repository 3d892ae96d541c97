//! A database that is far away: everything works, only slower. Without `KEYRAFT_TEST_PG_URL` this is skipped.

use std::time::Duration;

use anyhow::{Context as _, Result};
use futures::future::join_all;
use keyraft_harness::{Agent, Condition, Database, FaultProxy, Keyraft, skip};
use serde_json::json;

use crate::support::shop::Shop;

#[crate::ci_test]
async fn everything_works_at_150_ms_to_the_database_without_a_disk_cache() -> Result<()> {
    let Some(database) = Database::on_postgres()? else {
        skip("KEYRAFT_TEST_PG_URL is not set");
        return Ok(());
    };
    let proxy = FaultProxy::start(database.upstream()).await?;
    let url = database.url_through(&proxy);
    let settings = [("KEYRAFT_DB_URL", url.as_str())];
    let keyraft = Keyraft::start_with(env!("CARGO_BIN_EXE_keyraft"), &["start-dev"], &settings).await?;
    proxy.set(Condition::Slow(Duration::from_millis(150)));

    let realm = keyraft.realm("far", json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person("alice").await?;
    realm.change(json!({ "displayName": "Far" })).await?;
    // A file in the folder's place keeps the disk cache empty.
    let (_, data) = keyraft.inside().context("a server of the test's own")?;
    let copies = data.join("copies");
    let is_blocked =
        (0..100).any(|_| std::fs::remove_dir_all(&copies).and_then(|()| std::fs::write(&copies, "")).is_ok());
    assert!(is_blocked);
    keyraft.crash().await?;

    let discovery = format!("{}/.well-known/openid-configuration", realm.issuer());
    for answer in join_all((0..40).map(|_| keyraft.http().get(&discovery).send())).await {
        assert_eq!(answer?.status(), 200, "{}", keyraft.log());
    }
    let tokens = shop.redeem(&shop.code(&mut Agent::new(&keyraft), &alice).await?).await?;
    assert_eq!(shop.refresh(tokens.text("refresh_token")?).await?.status, 200);
    assert_eq!(shop.token(&[("grant_type", "client_credentials")]).await?.status, 200);
    assert_eq!(keyraft.read("/admin/realms").await?[0]["displayName"], "Far");
    Ok(())
}
