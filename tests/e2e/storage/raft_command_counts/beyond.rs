//! Command counts of the device grant, token exchange, pushed requests, revocation and logout.

use anyhow::Result;
use keyraft_harness::{Agent, Person};
use serde_json::json;

use super::Counted;
use crate::{
    admin::authorization::uma_grant,
    oidc::{
        device_grant,
        token_exchange::{REFRESH, exchange, service},
    },
    support::shop::{REDIRECT, Reply, Shop, claims, parameter, reply},
    tokens::dpop::Holder,
};

#[crate::ci_test]
async fn uma_decisions_and_rpts_write_no_command() -> Result<()> {
    let server = Counted::start().await?;
    let realm = uma_grant::realm(&server.keyraft, "uma").await?;
    let alice = uma_grant::sign_in(&realm, "app", "alice", "openid").await?;
    let bearer = format!("bearer={}", alice.text("access_token")?);
    for caller in [bearer.as_str(), "client_id=web&client_secret=secret"] {
        for mode in ["", "&response_mode=decision"] {
            let form = format!("{caller}&audience=api&permission=status{mode}");
            assert_eq!(server.writes(0, mode, uma_grant::ask(&realm, &form)).await?.status, 200);
        }
    }
    Ok(())
}

#[tokio::test]
async fn a_device_gets_its_tokens_by_one_command() -> Result<()> {
    let server = Counted::start().await?;
    let realm = server.keyraft.realm("steps", json!({})).await?;
    let alice = realm.person("alice").await?;
    let mut agent = Agent::new(&server.keyraft);
    let tv = device_grant::television(&realm, "600").await?;
    for (scope, kind) in [("openid offline_access", "Offline"), ("openid", "Refresh")] {
        let (code, typed) =
            server.writes(1, "request", device_grant::begin(&tv, &[("scope", scope)])).await?;
        server.writes(1, "early poll", device_grant::poll(&tv, &code, &[])).await?;
        device_grant::enter(&mut agent, &tv, &typed, &alice, "accept").await?;

        let tokens = server.writes(1, scope, device_grant::poll(&tv, &code, &[])).await?;
        let again = server.writes(0, "spent code", device_grant::poll(&tv, &code, &[])).await?;

        assert_eq!(claims(tokens.text("refresh_token")?)?["typ"], kind);
        assert_eq!(tv.refresh(tokens.text("refresh_token")?).await?.status, 200);
        assert_eq!(again.refusal(), (400, "invalid_grant"));
    }
    Ok(())
}

#[crate::ci_test]
async fn token_exchange_and_its_cascading_revocation_take_one_command_each() -> Result<()> {
    let server = Counted::start().await?;
    let realm = server.keyraft.realm("steps", json!({})).await?;
    let alice = realm.person("alice").await?;
    let mut agent = Agent::new(&server.keyraft);
    let stock = service(&realm, "stock", &[]).await?;
    let orders = service(&realm, "orders", &["stock"]).await?;
    let shop = service(&realm, "shop", &["orders"]).await?;
    for kind in ["access_token", "refresh_token"] {
        let first = shop.redeem(&shop.code(&mut agent, &alice).await?).await?;
        let token = first.text("access_token")?;

        server.writes(0, "as a guest", exchange(&orders, token, &[])).await?;
        let second = server.writes(1, "first exchange", exchange(&orders, token, &[REFRESH])).await?;
        server.writes(0, "next exchange", exchange(&orders, token, &[REFRESH])).await?;
        let third = exchange(&stock, second.text("access_token")?, &[REFRESH]).await?;
        server.writes(1, kind, shop.post("revoke", &[("token", first.text(kind)?)])).await?;

        assert_eq!(shop.userinfo(token).await?.status, 401);
        assert_eq!(stock.refresh(third.text("refresh_token")?).await?.status, 400);
    }
    Ok(())
}

/// Tokens of the online and of the offline session of one browser.
async fn both_kinds(shop: &Shop<'_>, agent: &mut Agent, person: &Person) -> Result<[Reply; 2]> {
    let online = shop.redeem(&shop.code(agent, person).await?).await?;
    let back = agent.sign_in(&shop.authorize(&[("scope", "openid offline_access")])?, person).await?;
    Ok([online, shop.redeem(&parameter(&back, "code")?).await?])
}

#[crate::ci_test]
async fn an_offline_token_is_revoked_by_one_command() -> Result<()> {
    let server = Counted::start().await?;
    let realm = server.keyraft.realm("steps", json!({})).await?;
    let alice = realm.person("alice").await?;
    let mut agent = Agent::new(&server.keyraft);
    let shop = Shop::open(&realm, "shop").await?;
    let both = both_kinds(&shop, &mut agent, &alice).await?;

    server.writes(1, "revocation", shop.post("revoke", &[("token", both[1].text("refresh_token")?)])).await?;

    for tokens in both {
        assert_eq!(shop.refresh(tokens.text("refresh_token")?).await?.status, 400);
    }
    Ok(())
}

#[crate::ci_test]
async fn a_logout_by_an_offline_token_is_one_command() -> Result<()> {
    let server = Counted::start().await?;
    let realm = server.keyraft.realm("steps", json!({})).await?;
    let alice = realm.person("alice").await?;
    let mut agent = Agent::new(&server.keyraft);
    let shop = Shop::open(&realm, "shop").await?;
    let both = both_kinds(&shop, &mut agent, &alice).await?;

    server
        .writes(1, "logout", shop.post("logout", &[("refresh_token", both[1].text("refresh_token")?)]))
        .await?;

    for tokens in both {
        assert_eq!(shop.refresh(tokens.text("refresh_token")?).await?.status, 400);
    }
    Ok(())
}

#[crate::ci_test]
async fn all_other_devices_are_signed_out_by_one_command() -> Result<()> {
    let server = Counted::start().await?;
    let realm = server.keyraft.realm("steps", json!({})).await?;
    let alice = realm.person("alice").await?;
    let mut agent = Agent::new(&server.keyraft);
    let shop = Shop::open(&realm, "shop").await?;
    let others = both_kinds(&shop, &mut agent, &alice).await?;
    let own = shop.sign_in(&alice).await?;
    let request = server.keyraft.http().delete(format!("{}/account/sessions", realm.issuer()));
    let request = request.header("Accept", "application/json").bearer_auth(own.text("access_token")?);

    assert_eq!(server.writes(1, "the others", reply(request)).await?.status, 204);
    let form = [("refresh_token", own.text("refresh_token")?)];
    server.writes(1, "his own", shop.post("logout", &form)).await?;

    for tokens in others {
        assert_eq!(shop.refresh(tokens.text("refresh_token")?).await?.status, 400);
    }
    Ok(())
}

#[crate::ci_test]
async fn unknown_pushed_request_writes_no_command() -> Result<()> {
    let server = Counted::start().await?;
    let realm = server.keyraft.realm("steps", json!({})).await?;
    let alice = realm.person("alice").await?;
    let mut agent = Agent::new(&server.keyraft);
    let shop = Shop::open(&realm, "shop").await?;
    let wishes = [("response_type", "code"), ("redirect_uri", REDIRECT)];
    let pushed = server.writes(1, "push", shop.post("ext/par/request", &wishes)).await?;
    let request = shop.authorize(&[("request_uri", pushed.text("request_uri")?)])?;

    server.writes(0, "opening it", agent.open(&request)).await?;
    server.writes(2, "the login, then its use", agent.sign_in(&request, &alice)).await?;

    assert_eq!(server.writes(0, "used up", agent.open(&request)).await?.status, 400);
    Ok(())
}

#[crate::ci_test]
async fn device_is_approved_by_the_sign_in_command() -> Result<()> {
    let server = Counted::start().await?;
    let realm = server.keyraft.realm("steps", json!({})).await?;
    let alice = realm.person("alice").await?;
    let mut agent = Agent::new(&server.keyraft);
    let tv = device_grant::television(&realm, "600").await?;
    // The first consent changes the user, which publishes a cache invalidation.
    for (commands, what) in [(2, "first consent"), (1, "next device")] {
        let (code, typed) = device_grant::begin(&tv, &[]).await?;

        server.writes(commands, what, device_grant::enter(&mut agent, &tv, &typed, &alice, "accept")).await?;

        assert_eq!(device_grant::poll(&tv, &code, &[]).await?.status, 200);
    }
    Ok(())
}

#[crate::ci_test]
async fn front_channel_tokens_add_no_command_and_a_dpop_proof_adds_one() -> Result<()> {
    let server = Counted::start().await?;
    let realm = server.keyraft.realm("steps", json!({})).await?;
    let alice = realm.person("alice").await?;
    let mut agent = Agent::new(&server.keyraft);
    let shop = Shop::open_with(&realm, "shop", json!({ "implicitFlowEnabled": true })).await?;
    for kind in ["code id_token token", "id_token token"] {
        let request = shop.authorize(&[("response_type", kind), ("nonce", "n")])?;
        server.writes(1, kind, agent.sign_in(&request, &alice)).await?;
    }
    let holder = Holder::new(&realm)?;
    let code = shop.code(&mut agent, &alice).await?;
    let own = [("grant_type", "client_credentials")];
    let hers = [("grant_type", "authorization_code"), ("code", &code), ("redirect_uri", REDIRECT)];

    server.writes(0, "own token", shop.token(&own)).await?.text("access_token")?;
    server.writes(1, "own token with a proof", holder.post("shop", "token", &own)).await?;
    server.writes(2, "code with a proof", holder.post("shop", "token", &hers)).await?;
    Ok(())
}
