//! The clients that receive back-channel logout notifications.

use std::time::Duration;

use anyhow::Result;
use http::Method;
use keyraft_harness::{Agent, App, Wait, ready_if};
use serde_json::{Value, json};

use crate::{
    account::rest_api::AccountClient,
    keyraft,
    support::shop::{Shop, claims},
};

/// Waits for that many logout tokens and returns their audiences.
async fn told(ear: &App, count: usize) -> Result<Vec<Value>> {
    Wait::within(Duration::from_secs(20))
        .until(async || ready_if!(ear.told().len() >= count, "fewer than {count} logout tokens arrived"))
        .await?;
    ear.told().iter().map(|token| Ok(claims(token)?["aud"].clone())).collect()
}

fn heard_by(ear: &App) -> Value {
    json!({ "attributes": { "backchannel.logout.url": format!("{}/backchannel-logout", ear.url) } })
}

#[crate::ci_test]
async fn revoking_consent_sends_a_back_channel_logout() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("told", json!({})).await?;
    let ear = App::start(&realm, "ear", json!({})).await?;
    let alice = realm.person("alice").await?;
    let mut agent = Agent::new(&keyraft);
    let shop = Shop::open_with(&realm, "shop", heard_by(&ear)).await?;
    let asker = AccountClient::with(&shop, &shop.redeem(&shop.code(&mut agent, &alice).await?).await?)?;
    for name in ["bank", "wiki"] {
        let app = Shop::open_with(&realm, name, heard_by(&ear)).await?;
        app.redeem(&app.code(&mut agent, &alice).await?).await?;
        let consent = json!({ "grantedScopes": [] });
        asker.ask(Method::PUT, &format!("/applications/{name}/consent"), Some(consent)).await?;
    }

    keyraft.admin(Method::DELETE, &realm.path(&format!("/users/{}/consents/bank", alice.id)), None).await?;
    assert_eq!(told(&ear, 1).await?, ["bank"]);
    asker.ask(Method::DELETE, "/applications/wiki/consent", None).await?;
    assert_eq!(told(&ear, 2).await?, ["bank", "wiki"]);
    Ok(())
}

#[tokio::test]
async fn back_channel_logout_resolves_relative_urls_and_skips_disabled_clients() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("told", json!({})).await?;
    let ear = App::start(&realm, "ear", json!({})).await?;
    let alice = realm.person("alice").await?;
    let mut agent = Agent::new(&keyraft);
    let path =
        json!({ "rootUrl": ear.url, "attributes": { "backchannel.logout.url": "/backchannel-logout" } });
    let shop = Shop::open_with(&realm, "shop", path).await?;
    let closed = Shop::open_with(&realm, "closed", heard_by(&ear)).await?;
    let first = closed.redeem(&closed.code(&mut agent, &alice).await?).await?;
    let off = json!({ "enabled": false });
    keyraft.admin(Method::PUT, &realm.path(&format!("/clients/{}", closed.uuid)), Some(off)).await?;
    let out = realm.endpoint("logout");

    keyraft
        .admin(Method::DELETE, &realm.path(&format!("/sessions/{}", first.text("session_state")?)), None)
        .await?;
    let second = shop.redeem(&shop.code(&mut agent, &alice).await?).await?;
    agent.open(&format!("{out}?id_token_hint={}", second.text("id_token")?)).await?;

    assert_eq!(told(&ear, 1).await?, ["shop"]);
    Ok(())
}

#[crate::ci_test]
async fn hanging_clients_do_not_delay_other_back_channel_logouts() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("hanging", json!({})).await?;
    let ear = App::start(&realm, "ear", json!({})).await?;
    let alice = realm.person("alice").await?;
    let other =
        Shop::open_with(&realm, "shop", heard_by(&ear)).await?.sign_in(&realm.person("bob").await?).await?;
    let silent = tokio::net::TcpListener::bind("127.0.0.1:0").await?;
    let mut agent = Agent::new(&keyraft);
    let hangs =
        json!({ "attributes": { "backchannel.logout.url": format!("http://{}/", silent.local_addr()?) } });
    // Sent sequentially, they would exceed the test's timeout.
    for number in 0..6 {
        Shop::open_with(&realm, &format!("silent-{number}"), hangs.clone())
            .await?
            .code(&mut agent, &alice)
            .await?;
    }
    keyraft.admin(Method::POST, &realm.path(&format!("/users/{}/logout", alice.id)), None).await?;
    let _first = tokio::time::timeout(Duration::from_secs(20), silent.accept()).await??;

    keyraft
        .admin(Method::DELETE, &realm.path(&format!("/sessions/{}", other.text("session_state")?)), None)
        .await?;

    assert_eq!(told(&ear, 1).await?, ["shop"]);
    Ok(())
}

#[crate::ci_test]
async fn hanging_client_uses_bounded_resources_for_back_channel_logouts() -> Result<()> {
    const SESSIONS: usize = 80;
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("hanging", json!({})).await?;
    let ear = App::start(&realm, "ear", json!({})).await?;
    let silent = std::net::TcpListener::bind("127.0.0.1:0")?;
    let other =
        Shop::open_with(&realm, "shop", heard_by(&ear)).await?.sign_in(&realm.person("bob").await?).await?;
    let hangs = json!({ "attributes": {
        "backchannel.logout.url": format!("http://{}/", silent.local_addr()?),
        "client_credentials.use_refresh_token": "true",
    } });
    let hangs = Shop::open_with(&realm, "silent", hangs).await?;
    for _ in 0..SESSIONS {
        hangs.token(&[("grant_type", "client_credentials")]).await?.text("refresh_token")?;
    }
    let account = keyraft.read(&realm.path(&format!("/clients/{}/service-account-user", hangs.uuid))).await?;
    let account = account["id"].as_str().unwrap_or_default();

    keyraft.admin(Method::POST, &realm.path(&format!("/users/{account}/logout")), None).await?;
    keyraft
        .admin(Method::DELETE, &realm.path(&format!("/sessions/{}", other.text("session_state")?)), None)
        .await?;

    assert_eq!(told(&ear, 1).await?, ["shop"]);
    silent.set_nonblocking(true)?;
    let begun = silent.incoming().map_while(Result::ok).count();
    assert!((1..SESSIONS / 2).contains(&begun), "{begun} posts were begun before the other was told");
    Ok(())
}
