//! The daily totals of sign-ins.

use anyhow::Result;
use keyraft_harness::{Person, eventually, ready_if};
use serde_json::json;

use crate::{
    console::Console,
    in_process,
    support::shop::Shop,
    tokens::eligibility::{CHEAP_HASH, password_grant},
};

#[tokio::test]
async fn usage_counts_sign_ins_failures_and_users_of_one_realm_without_stored_events() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let realm = keyraft.realm("usage", json!({"passwordPolicy": CHEAP_HASH})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person("alice").await?;
    let bob = realm.person("bob").await?;
    realm.person("idle").await?;
    shop.sign_in(&alice).await?;
    // Writes the first total, which the later ones must replace.
    keyraft.read(&realm.path("/usage")).await?;
    password_grant(&shop, &alice, "openid").await?;
    password_grant(&shop, &bob, "openid").await?;
    password_grant(&shop, &Person { password: "wrong".to_owned(), ..bob }, "openid").await?;
    shop.token(&[("grant_type", "client_credentials")]).await?;

    let period = |days| json!({"days": days, "signIns": 3, "failures": 1, "activeUsers": 2});
    let usage = eventually(async || {
        let usage = keyraft.read(&realm.path("/usage")).await?;
        ready_if!(usage["periods"] == json!([7, 30, 90].map(period)), "{}", usage["periods"])?;
        Ok(usage)
    })
    .await?;

    assert_eq!(usage["days"].as_array().map(Vec::len), Some(90));
    // An administrator of the realm itself would become a third active user.
    let mut console = Console::sign_in(&realm, "master", &keyraft.administrator()).await?;
    let page = console.open("events/usage?days=7").await?;
    assert!(page.text().contains("2 users signed in during the last 7 days.") && page.has("svg.chart"));
    Ok(())
}
