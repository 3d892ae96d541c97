//! The single use of a pushed authorization request.

use anyhow::Result;
use keyraft_harness::Agent;
use serde_json::json;

use crate::{
    keyraft,
    support::shop::{REDIRECT, Shop, parameter},
};

async fn push(shop: &Shop<'_>) -> Result<String> {
    let pushed =
        shop.post("ext/par/request", &[("response_type", "code"), ("redirect_uri", REDIRECT)]).await?;
    shop.authorize(&[("request_uri", pushed.text("request_uri")?)])
}

#[crate::ci_test]
async fn a_pushed_request_survives_a_prefetch_and_yields_one_code() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("pushed", json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person("alice").await?;
    let bob = realm.person("bob").await?;
    let mut first = Agent::new(&keyraft);
    let mut second = Agent::new(&keyraft);
    let request = push(&shop).await?;
    let prefetched = second.open(&request).await?;

    let won = first.sign_in(&request, &alice).await?;
    let lost = second.sign_in(prefetched.url.as_str(), &bob).await?;

    assert_eq!(shop.redeem(&parameter(&won, "code")?).await?.status, 200);
    assert_eq!(parameter(&lost, "error_description")?, "authentication_expired");
    assert!(parameter(&lost, "code").is_err(), "{lost}");
    assert_eq!(first.open(&request).await?.status, 400);
    Ok(())
}

#[tokio::test]
async fn a_login_may_outlast_the_request_uri_that_began_it() -> Result<()> {
    let keyraft = crate::in_process(&[]).await?;
    let realm = keyraft.realm("pushed", json!({ "attributes": { "parRequestUriLifespan": "30" } })).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person("alice").await?;
    let mut agent = Agent::new(&keyraft);
    let request = push(&shop).await?;
    let page = agent.open(&request).await?;

    keyraft.advance(std::time::Duration::from_secs(31)).await?;

    assert_eq!(agent.open(&request).await?.status, 400);
    let back = agent.sign_in(page.url.as_str(), &alice).await?;
    assert_eq!(shop.redeem(&parameter(&back, "code")?).await?.status, 200);
    Ok(())
}

#[crate::ci_test]
async fn a_pushed_request_ends_at_its_stated_time_on_a_quiet_node() -> Result<()> {
    let keyraft = crate::in_process(&[]).await?;
    let realm = keyraft.realm("pushed", json!({ "attributes": { "parRequestUriLifespan": "1" } })).await?;
    let shop = Shop::open(&realm, "shop").await?;

    // Real time must pass, because advancing the clock writes to the log. A tick of the log can hide the fault in one round.
    for _ in 0..3 {
        let request = push(&shop).await?;
        tokio::time::sleep(std::time::Duration::from_millis(1_010)).await;

        assert_eq!(Agent::new(&keyraft).open(&request).await?.status, 400);
    }
    Ok(())
}
