//! Login events, and the user that they name.

mod admin_events;
mod causes;
mod email;

use anyhow::{Context as _, Result};
use keyraft_harness::{Agent, Keyraft, eventually, ready_if};
use serde_json::json;

use crate::{
    keyraft,
    support::shop::{Shop, parameter},
};

/// The last event of that error.
fn last(keyraft: &Keyraft, error: &str) -> Result<String> {
    let log = keyraft.whole_log();
    let told = log.lines().rfind(|line| line.contains("LOGIN_ERROR") && line.contains(error));
    told.map(str::to_owned).with_context(|| format!("no {error} in {log}"))
}

#[tokio::test]
async fn login_error_event_names_the_user_only_if_known() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("events", json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person("alice").await?;
    let bob = json!({ "username": "bob", "enabled": false, "credentials": [
        { "type": "password", "value": "the right one", "temporary": false }] });
    let bob = realm.create("/users", bob).await?;
    let ask = async |name: &str, password: &str| -> Result<()> {
        let form = [("grant_type", "password"), ("username", name), ("password", password)];
        shop.token(&form).await.map(|_| ())
    };
    let browse = async |name: &str, password: &str| -> Result<()> {
        let mut agent = Agent::new(&keyraft);
        let mut form = agent.open(&shop.authorize(&[])?).await?.form()?;
        form.fill("username", name);
        form.fill("password", password);
        agent.send(&form).await.map(|_| ())
    };

    for is_browser in [false, true] {
        let fail = async |name: &str, password: &str| {
            if is_browser { browse(name, password).await } else { ask(name, password).await }
        };
        fail("alice", "a wrong one").await?;
        assert!(last(&keyraft, "invalid_user_credentials")?.contains(&alice.id), "browser: {is_browser}");
        fail("nobody-at-all", "a wrong one").await?;
        let told = last(&keyraft, "user_not_found")?;
        assert!(!told.contains(&alice.id) && !told.contains(&bob), "{told}");
    }
    browse("bob", "the right one").await?;
    assert!(last(&keyraft, "user_disabled")?.contains(&bob));
    Ok(())
}

#[crate::ci_test]
async fn stored_event_has_the_details_of_the_request() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("kept", json!({ "eventsEnabled": true })).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let mut agent = Agent::new(&keyraft);
    let mut form = agent.open(&shop.authorize(&[])?).await?.form()?;
    form.fill("username", "nobody-at-all");
    form.fill("password", "a wrong one");

    agent.send(&form).await?;

    // Events are written after the response.
    let kept = eventually(async || {
        let kept = keyraft.read(&realm.path("/events?type=LOGIN_ERROR")).await?;
        ready_if!(kept[0].is_object(), "no LOGIN_ERROR event")?;
        Ok(kept)
    })
    .await?;
    let details = &kept[0]["details"];
    assert_eq!(kept[0]["clientId"], "shop", "{kept}");
    assert_eq!((&details["auth_method"], &details["auth_type"]), (&json!("openid-connect"), &json!("code")));
    assert_eq!(details["username"], "nobody-at-all");
    let asked = parameter(&url::Url::parse(&shop.authorize(&[])?)?, "redirect_uri")?;
    assert_eq!(details["redirect_uri"], asked);
    Ok(())
}

#[crate::ci_test]
async fn unauthenticated_input_cannot_stop_event_storage() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("kept", json!({ "eventsEnabled": true })).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person("alice").await?;
    let odd = [("grant_type", "password"), ("client_id", "a\0b")];
    keyraft.http().post(realm.endpoint("token")).form(&odd).send().await?;

    shop.sign_in(&alice).await?;

    for _ in 0..20 {
        if keyraft.read(&realm.path("/events?type=LOGIN")).await?[0]["userId"] == alice.id {
            return Ok(());
        }
    }
    anyhow::bail!("her login is not kept")
}
