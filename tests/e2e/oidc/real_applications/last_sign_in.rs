//! The time of a user's last sign-in.

use anyhow::{Context as _, Result};
use http::Method;
use keyraft_harness::{Person, Realm, eventually, not_yet};
use serde_json::json;

use crate::{
    fresh_keyraft, keyraft,
    support::shop::{Shop, claims},
};

const FIELD: &str = "lastSignInTimestamp";

/// Waits until the user's last sign-in is later than `after`.
async fn signed_in_after(realm: &Realm<'_>, person: &Person, after: i64) -> Result<i64> {
    let path = realm.path(&format!("/users/{}?lastSignIn=true", person.id));
    eventually(async || {
        let at = realm.keyraft().read(&path).await?[FIELD].as_i64();
        at.filter(|at| *at > after).ok_or_else(|| not_yet(format!("no sign-in after {after}")))
    })
    .await
}

#[tokio::test]
async fn the_last_sign_in_is_shown_on_request_and_ignored_in_updates() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("seen", json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person("alice").await?;
    let bob = realm.person("bob").await?;
    keyraft.admin(Method::POST, &realm.path(&format!("/users/{}/impersonation", bob.id)), None).await?;

    let tokens = shop.sign_in(&alice).await?;
    let first = signed_in_after(&realm, &alice, 0).await?;
    let access = claims(tokens.text("access_token")?)?;
    let (authenticated, issued) =
        access["auth_time"].as_i64().zip(access["iat"].as_i64()).context("no times")?;
    assert!((authenticated..=issued).contains(&(first / 1000)), "{first}: {access}");

    let form = [("grant_type", "password"), ("username", "alice"), ("password", alice.password.as_str())];
    let brief = shop.token(&form).await?;
    shop.post("logout", &[("refresh_token", brief.text("refresh_token")?)]).await?;
    let second = signed_in_after(&realm, &alice, first).await?;

    let user = realm.path(&format!("/users/{}", alice.id));
    let mut shown = keyraft.read(&user).await?;
    assert_eq!(shown.get(FIELD), None);
    shown[FIELD] = json!(1);
    keyraft.admin(Method::PUT, &user, Some(shown)).await?;
    let listed = keyraft.read(&realm.path("/users?lastSignIn=true")).await?;
    assert_eq!(listed[0][FIELD], second);
    assert_eq!((&listed[1]["username"], listed[1].get(FIELD)), (&json!("bob"), None), "only impersonated");
    Ok(())
}

#[crate::ci_test]
async fn the_last_sign_in_survives_a_crash_right_after_the_login() -> Result<()> {
    let keyraft = fresh_keyraft().await?;
    let realm = keyraft.realm("seen", json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person("alice").await?;
    shop.sign_in(&alice).await?;

    keyraft.crash().await?;

    signed_in_after(&realm, &alice, 0).await.map(drop)
}
