//! Realm keys: generation on import, rotation, and client key caching.

use std::time::Duration;

use anyhow::{Context as _, Result};
use base64::{Engine as _, engine::general_purpose::URL_SAFE_NO_PAD};
use http::Method;
use keyraft_harness::{Child, Keyraft, Realm, Wait, ready_if};
use serde_json::{Value, json};
use tokio::{
    io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader},
    net::TcpListener,
};

use crate::{
    fresh_keyraft,
    support::{forge::Forge, shop::Shop},
};

const KEYS: &str = "org.keycloak.keys.KeyProvider";

/// Key providers as an export without secrets lists them: by name, with their priority.
fn without_secrets(keys: &[(&str, Value)]) -> Value {
    let providers = keys.iter().map(|(provider, config)| {
        json!({ "name": provider, "providerId": provider, "subComponents": {}, "config": config })
    });
    json!({ "components": { KEYS: providers.collect::<Vec<_>>() } })
}

/// The algorithms that the realm has an active key for.
async fn active(realm: &Realm<'_>) -> Result<Vec<String>> {
    let keys = realm.keyraft().read(&realm.path("/keys")).await?;
    Ok(keys["active"].as_object().context("no keys")?.keys().cloned().collect())
}

/// The signing key that a token names.
fn kid(token: &str) -> Result<Value> {
    let header = token.split('.').next().unwrap_or_default();
    let header: Value = serde_json::from_slice(&URL_SAFE_NO_PAD.decode(header)?)?;
    Ok(header["kid"].clone())
}

#[crate::ci_test]
async fn keys_missing_from_an_export_are_generated_on_import() -> Result<()> {
    let keyraft = fresh_keyraft().await?;
    let priority = json!({ "priority": ["100"] });
    let keys = without_secrets(&[
        ("hmac-generated", json!({ "priority": ["100"], "algorithm": ["HS512"] })),
        ("aes-generated", priority.clone()),
        ("rsa-generated", priority),
        ("rsa-enc-generated", json!({ "priority": ["100"], "algorithm": ["RSA-OAEP"] })),
    ]);

    let realm = keyraft.realm("partial", keys).await?;
    let active = active(&realm).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person("alice").await?;

    for algorithm in ["HS512", "AES", "RS256", "RSA-OAEP"] {
        assert!(active.iter().any(|has| has == algorithm), "{algorithm}: {active:?}");
    }
    assert_eq!(shop.sign_in(&alice).await?.status, 200);
    Ok(())
}

#[crate::ci_test]
async fn old_export_without_a_needed_key_still_signs_users_in() -> Result<()> {
    let keyraft = fresh_keyraft().await?;
    let keys = without_secrets(&[("hmac-generated", json!({ "algorithm": ["HS256"] }))]);
    let realm = keyraft.realm("old", keys).await?;

    let published: Value = keyraft.http().get(realm.endpoint("certs")).send().await?.json().await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person("alice").await?;
    let tokens = shop.sign_in(&alice).await?;

    assert_eq!(tokens.status, 200, "{:?}", tokens.body);
    let signed_with = kid(tokens.text("access_token")?)?;
    let keys = published["keys"].as_array().context("no keys")?;
    assert!(keys.iter().any(|key| key["kid"] == signed_with), "{signed_with} is not among {published}");
    Ok(())
}

#[crate::ci_test]
async fn tokens_are_issued_when_the_last_key_of_an_algorithm_is_passive() -> Result<()> {
    let keyraft = fresh_keyraft().await?;
    let realm = keyraft.realm("passive", json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person("alice").await?;
    let before = shop.sign_in(&alice).await?;

    let listed = keyraft.read(&realm.path(&format!("/components?type={KEYS}"))).await?;
    for key in listed.as_array().context("no list")? {
        let mut key = key.clone();
        key["config"]["active"] = json!(["false"]);
        let path = realm.path(&format!("/components/{}", key["id"].as_str().unwrap_or_default()));
        keyraft.admin(Method::PUT, &path, Some(key)).await?;
    }
    let after = shop.sign_in(&alice).await?;

    assert_eq!((before.status, after.status), (200, 200), "{:?}", after.body);
    assert_eq!(shop.userinfo(before.text("access_token")?).await?.status, 200);
    assert_eq!(shop.refresh(before.text("refresh_token")?).await?.status, 200);
    Ok(())
}

#[crate::ci_test]
async fn rotated_key_still_verifies_its_tokens() -> Result<()> {
    const DAY: i64 = 24 * 3_600;
    let folder = Child::folder("clock")?;
    let clock = folder.join("clock");
    let settings = [("KEYRAFT_TEST_CLOCK", clock.to_str().context("a path is text")?)];
    let keyraft = Keyraft::start_with(env!("CARGO_BIN_EXE_keyraft"), &["start-dev"], &settings).await?;
    let long = 30 * DAY;
    let settings = json!({
        "attributes": { "keyraft.rotateSigningKeysAfterDays": "2" },
        "accessTokenLifespan": long, "ssoSessionIdleTimeout": long, "ssoSessionMaxLifespan": long,
    });
    let realm = keyraft.realm("ageing", settings).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person("alice").await?;
    let before = shop.sign_in(&alice).await?;
    let old = kid(before.text("access_token")?)?;

    // Three days later.
    std::fs::write(&clock, (3 * DAY * 1_000).to_string())?;
    keyraft.crash().await?;
    let rotated = Wait::timeouts(2).every(Duration::from_millis(500)).until(async || {
        let after = shop.sign_in(&alice).await?;
        ready_if!(kid(after.text("access_token")?)? != old, "the old key still signs")?;
        Ok(after)
    });
    let after = rotated.await.with_context(|| keyraft.log())?;

    let published: Value = keyraft.http().get(realm.endpoint("certs")).send().await?.json().await?;
    for kid in [&old, &kid(after.text("access_token")?)?] {
        let keys = published["keys"].as_array().context("no keys")?;
        assert!(keys.iter().any(|key| key["kid"] == *kid), "{kid} is not among {published}");
    }
    for tokens in [&before, &after] {
        assert_eq!(shop.userinfo(tokens.text("access_token")?).await?.status, 200);
        assert_eq!(shop.refresh(tokens.text("refresh_token")?).await?.status, 200);
    }
    std::fs::remove_dir_all(folder)?;
    Ok(())
}

/// Answers one request with each of these keys.
async fn publish(listener: TcpListener, keys: [Value; 2]) -> Result<()> {
    for key in keys {
        let mut lines = BufReader::new(listener.accept().await?.0).lines();
        while lines.next_line().await?.is_some_and(|line| !line.is_empty()) {}
        let answer = format!("HTTP/1.1 200 OK\r\nconnection: close\r\n\r\n{}", json!({ "keys": [key] }));
        lines.get_mut().write_all(answer.as_bytes()).await?;
    }
    Ok(())
}

#[tokio::test]
async fn clearing_the_key_cache_drops_a_withdrawn_client_key() -> Result<()> {
    let keyraft = fresh_keyraft().await?;
    let realm = keyraft.realm("withdrawn", json!({})).await?;
    let listener = TcpListener::bind("127.0.0.1:0").await?;
    let stolen = Forge::new()?;
    let attributes =
        json!({ "use.jwks.url": "true", "jwks.url": format!("http://{}/", listener.local_addr()?) });
    let shop = Shop::open_with(&realm, "shop", json!({ "attributes": attributes })).await?;
    tokio::spawn(publish(listener, [stolen.jwk("old"), Forge::new()?.jwk("new")]));
    let object = stolen.rs256(r#"{"alg":"RS256","kid":"old"}"#, r#"{"client_id":"shop"}"#)?;
    let signed = shop.authorize(&[("request", &object)])?;
    for _ in 0..2 {
        assert_eq!(keyraft.http().get(&signed).send().await?.status(), 200);
    }

    keyraft.admin(Method::POST, &realm.path("/clear-keys-cache"), None).await?;

    assert_eq!(keyraft.http().get(&signed).send().await?.status(), 400);
    Ok(())
}
