//! Acknowledged state survives a crash.

use std::time::Duration;

use anyhow::Result;
use keyraft_harness::{Agent, Keyraft, eventually, free_port, ready_if, skip};
use serde_json::json;
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    net::TcpListener,
    time::timeout,
};

use crate::{
    fresh_keyraft,
    support::shop::{Shop, parameter},
};

/// Starts a server that the test may crash.
async fn mortal() -> Result<Option<Keyraft>> {
    let keyraft = fresh_keyraft().await?;
    if keyraft.inside().is_none() {
        skip("a server that was given is not ended");
        return Ok(None);
    }
    Ok(Some(keyraft))
}

#[crate::ci_test]
async fn session_survives_a_crash() -> Result<()> {
    let Some(keyraft) = mortal().await? else { return Ok(()) };
    let realm = keyraft.realm("stay", json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person("alice").await?;
    let mut agent = Agent::new(&keyraft);
    let tokens = shop.redeem(&shop.code(&mut agent, &alice).await?).await?;

    keyraft.crash().await?;

    let silent = agent.open(&shop.authorize(&[("prompt", "none")])?).await?.url;
    assert!(parameter(&silent, "code").is_ok(), "{silent}");
    assert_eq!(shop.refresh(tokens.text("refresh_token")?).await?.status, 200);
    assert!(shop.is_active(tokens.text("access_token")?).await?);
    Ok(())
}

#[crate::ci_test]
async fn spent_single_use_values_stay_spent_after_a_crash() -> Result<()> {
    let Some(keyraft) = mortal().await? else { return Ok(()) };
    let settings = json!({ "revokeRefreshToken": true, "refreshTokenMaxReuse": 0 });
    let realm = keyraft.realm("used", settings).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let wiki = Shop::open(&realm, "wiki").await?;
    let alice = realm.person("alice").await?;
    let mut agent = Agent::new(&keyraft);
    let code = shop.code(&mut agent, &alice).await?;
    let first = shop.redeem(&code).await?;
    let waiting = wiki.code(&mut agent, &alice).await?;
    let second = shop.refresh(first.text("refresh_token")?).await?;

    keyraft.crash().await?;

    // An unredeemed code still works; the redeemed one does not.
    assert_eq!(wiki.redeem(&waiting).await?.status, 200);
    assert_eq!(shop.refresh(second.text("refresh_token")?).await?.status, 200);
    assert_eq!(shop.refresh(first.text("refresh_token")?).await?.refusal(), (400, "invalid_grant"));
    assert_eq!(shop.redeem(&code).await?.refusal(), (400, "invalid_grant"));
    Ok(())
}

#[crate::ci_test]
async fn ended_sessions_stay_ended_after_a_crash() -> Result<()> {
    let Some(keyraft) = mortal().await? else { return Ok(()) };
    let realm = keyraft.realm("ended", json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person("alice").await?;
    let desk = shop.sign_in(&alice).await?;
    let phone = shop.sign_in(&alice).await?;
    shop.post("revoke", &[("token", desk.text("access_token")?)]).await?;
    assert_eq!(shop.post("logout", &[("refresh_token", phone.text("refresh_token")?)]).await?.status, 204);

    keyraft.crash().await?;

    assert!(!shop.is_active(desk.text("access_token")?).await?, "a revoked token");
    assert_eq!(shop.refresh(desk.text("refresh_token")?).await?.status, 200, "its session lives");
    assert!(!shop.is_active(phone.text("access_token")?).await?, "a token of an ended session");
    assert_eq!(shop.refresh(phone.text("refresh_token")?).await?.refusal(), (400, "invalid_grant"));
    Ok(())
}

#[crate::ci_test]
async fn failures_stay_counted_over_a_crash() -> Result<()> {
    let Some(keyraft) = mortal().await? else { return Ok(()) };
    let settings = json!({
        "bruteForceProtected": true, "failureFactor": 3, "waitIncrementSeconds": 600, "quickLoginCheckMilliSeconds": 0,
    });
    let realm = keyraft.realm("counted", settings).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person("alice").await?;
    let ask = async |password: &str| {
        shop.token(&[("grant_type", "password"), ("username", "alice"), ("password", password)]).await
    };
    ask("guess").await?;
    ask("guess").await?;

    keyraft.crash().await?;
    let status = realm.path(&format!("/attack-detection/brute-force/users/{}", alice.id));
    assert_eq!(keyraft.read(&status).await?["numFailures"], 2);
    ask("guess").await?;

    keyraft.crash().await?;
    assert_eq!(ask(&alice.password).await?.refusal(), (400, "invalid_grant"), "locked");
    Ok(())
}

#[tokio::test]
async fn acknowledged_admin_write_survives_a_crash() -> Result<()> {
    let Some(keyraft) = mortal().await? else { return Ok(()) };
    let realm = keyraft.realm("stored", json!({})).await?;
    let mut ids = Vec::new();
    for number in 0..20 {
        ids.push(realm.person(&format!("person-{number}")).await?.id);
    }

    keyraft.crash().await?;

    for id in ids {
        keyraft.read(&realm.path(&format!("/users/{id}"))).await?;
    }
    Ok(())
}

#[crate::ci_test]
async fn pending_back_channel_logout_is_delivered_after_a_crash() -> Result<()> {
    let Some(keyraft) = mortal().await? else { return Ok(()) };
    let realm = keyraft.realm("notice", json!({})).await?;
    let port = free_port()?;
    let told_at = json!({ "backchannel.logout.url": format!("http://127.0.0.1:{port}/out") });
    let shop = Shop::open_with(&realm, "shop", json!({ "attributes": told_at })).await?;
    let tokens = shop.sign_in(&realm.person("alice").await?).await?;
    let out = shop.post("logout", &[("refresh_token", tokens.text("refresh_token")?)]).await?;
    assert_eq!(out.status, 204);
    // Wait for the first attempt to fail: after a crash during it, the notification would not be retried for a minute.
    let has_failed = || keyraft.whole_log().contains("back-channel logout delivery failed");
    eventually(async || ready_if!(has_failed(), "no delivery was attempted")).await?;

    keyraft.crash().await?;

    let listener = TcpListener::bind(("127.0.0.1", port)).await?;
    let (mut stream, _) = timeout(Duration::from_secs(90), listener.accept()).await??;
    let mut heard = Vec::new();
    while !String::from_utf8_lossy(&heard).contains("logout_token=") {
        assert!(stream.read_buf(&mut heard).await? > 0, "{}", String::from_utf8_lossy(&heard));
    }
    assert!(heard.starts_with(b"POST /out "), "{}", String::from_utf8_lossy(&heard));
    stream.write_all(b"HTTP/1.1 204 No Content\r\nConnection: close\r\n\r\n").await?;
    Ok(())
}
