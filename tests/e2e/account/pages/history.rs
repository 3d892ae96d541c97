//! The activity page and the download of a user's data.

use std::time::Duration;

use anyhow::{Context as _, Result};
use http::Method;
use serde_json::{Value, json};

use super::{OUT_OF_DATE, Visitor, assert_page, own_keyraft, set_roles};
use crate::support::shop::Shop;

#[tokio::test]
async fn activity_page_tells_only_the_users_own_events() -> Result<()> {
    let Some(keyraft) = own_keyraft().await? else { return Ok(()) };
    let realm = keyraft.realm("history", json!({})).await?;
    let bank = Shop::open(&realm, "bank").await?;
    let alice = realm.person("alice").await?;
    let bob = realm.person("bob").await?;
    let mut visitor = Visitor::sign_in(&realm, &alice).await?;
    assert_page(&visitor.open("/activity").await?, 200, &["does not record"], &["<li>"]);

    realm.change(json!({ "eventsEnabled": true })).await?;
    bank.sign_in(&bob).await?;
    assert_page(
        &visitor.open(&format!("/activity?user={}", bob.id)).await?,
        200,
        &[],
        &["Bank", "does not record"],
    );
    bank.token(&[("grant_type", "password"), ("username", "alice"), ("password", "wrong")]).await?;
    bank.code(&mut visitor.agent, &alice).await?;
    let profile = visitor.open("/").await?;
    for _ in 0..20 {
        visitor.submit(&profile, &[]).await?;
    }

    let first = visitor.open("/activity?page=nonsense").await?;
    assert_eq!(first.body.matches("You changed your profile.").count(), 20, "{}", first.body);
    let second = visitor.follow(&first, "page=2").await?;
    assert_page(
        &second,
        200,
        &["You signed in to Bank.", "failed", "page=1"],
        &["page=3", "invalid_user_credentials"],
    );
    assert_eq!(second.body.matches("Bank").count(), 1);
    assert_page(&visitor.open("/activity?page=99999999999").await?, 200, &["no activity"], &[]);
    Ok(())
}

#[crate::ci_test]
async fn download_has_no_secrets_and_needs_a_recent_login_of_the_user() -> Result<()> {
    let Some(keyraft) = own_keyraft().await? else { return Ok(()) };
    let realm =
        keyraft.realm("takeout", json!({ "eventsEnabled": true, "groups": [{ "name": "staff" }] })).await?;
    let alice = realm.person_with("alice", json!({ "groups": ["/staff"] })).await?;
    let mut visitor = Visitor::sign_in(&realm, &alice).await?;
    let page = visitor.open("/data").await?;

    assert_page(&visitor.submit(&page, &[("stateChecker", "0")]).await?, 200, &[OUT_OF_DATE], &[]);
    let file = visitor.submit(&page, &[]).await?;
    let sessions = keyraft.read(&realm.path(&format!("/users/{}/sessions", alice.id))).await?;
    assert_page(
        &file,
        200,
        &[],
        &["secretData", "argon2", sessions[0]["id"].as_str().context("no session")?],
    );
    let data: Value = serde_json::from_str(&file.body)?;
    assert_eq!(
        (&data["profile"]["email"], &data["groups"]),
        (&json!("alice@example.com"), &json!(["/staff"]))
    );
    assert_eq!(
        (&data["credentials"][0]["type"], &data["events"][0]["type"]),
        (&json!("password"), &json!("LOGIN"))
    );
    assert_eq!(
        (&data["sessions"][0]["clients"], &data["truncated"]),
        (&json!(["account-console"]), &json!([]))
    );

    let mut impersonator = Visitor::new(&realm)?;
    let answer =
        keyraft.admin(Method::POST, &realm.path(&format!("/users/{}/impersonation", alice.id)), None).await?;
    for line in answer.headers().get_all("set-cookie") {
        let (name, value) =
            line.to_str()?.split(';').next().and_then(|pair| pair.split_once('=')).context("no cookie")?;
        impersonator.agent.plant(answer.url().host_str().context("no host")?, name, value);
    }
    assert_page(&impersonator.open("/data").await?, 200, &[], &["<form"]);
    let mut form = impersonator.open("/").await?.form()?;
    form.action = page.url.clone();
    assert_eq!(impersonator.agent.send(&form).await?.status, 403);
    assert_page(&visitor.open("/activity").await?, 200, &["An administrator signed in as you."], &[]);

    set_roles(&realm, &alice, &["view-profile"]).await?;
    assert_page(&visitor.submit(&page, &[]).await?, 200, &["\"profile\""], &["\"groups\"", "\"consents\""]);

    realm.change(json!({ "accessCodeLifespanUserAction": 1 })).await?;
    keyraft.advance(Duration::from_secs(2)).await?;
    visitor.open("/data").await?.link("prompt=login")?;
    let login = visitor.submit(&page, &[]).await?;
    realm.change(json!({ "accessCodeLifespanUserAction": 300 })).await?;
    let page = visitor.submit(&login, &[("username", "alice"), ("password", &alice.password)]).await?;
    assert_page(&visitor.submit(&page, &[]).await?, 200, &["\"profile\""], &[]);
    Ok(())
}
