//! The temporary lockouts that Keycloak's database had.

use std::time::Duration;

use anyhow::Result;
use http::Method;
use keyraft_harness::Person;
use keyraft_model::{MigratedLockout, UnixMs};
use serde_json::json;

use super::Server;
use crate::support::shop::Shop;

#[tokio::test]
async fn migrated_lockout_holds_until_it_ends_or_an_administrator_clears_it() -> Result<()> {
    let server = Server::start().await?;
    let keyraft = &server.keyraft;
    let mut moved = server.realm(json!({"bruteForceProtected": true})).await?;
    let bob = moved.realm.person("bob").await?;
    let lockout = MigratedLockout { until: UnixMs::from_secs(moved.then + 700), last_failure: UnixMs(7) };
    moved.lockouts = [&moved.alice, &bob].map(|person| (person.id.as_str().into(), lockout)).into();
    let shop = Shop::open(&moved.realm, "shop").await?;
    moved.migrate(&[]).await?;
    let signs_in = async |person: &Person| {
        let form = [("grant_type", "password"), ("username", &person.name), ("password", &person.password)];
        anyhow::Ok(shop.token(&form).await?.status == 200)
    };
    let of_bob = moved.realm.path(&format!("/attack-detection/brute-force/users/{}", bob.id));

    assert!(!signs_in(&moved.alice).await? && !signs_in(&bob).await?);
    assert_eq!(keyraft.read(&of_bob).await?["disabled"], true);
    assert!(!keyraft.read(&moved.realm.path("")).await?.to_string().contains(&bob.id));

    keyraft.admin(Method::DELETE, &of_bob, None).await?;
    moved.realm.change(json!({"displayName": "Changed"})).await?;
    assert!(!signs_in(&moved.alice).await? && signs_in(&bob).await?);

    keyraft.advance(Duration::from_mins(11)).await?;
    assert!(signs_in(&moved.alice).await?);
    Ok(())
}
