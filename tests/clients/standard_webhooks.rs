//! The Python package `standardwebhooks` receives events: signatures, rotation, retries, resending and isolation.

use anyhow::{Context as _, Result};
use http::Method;
use keyraft_harness::{Keyraft, Realm, WebhookReceiver, eventually, ready_if};
use serde_json::{Value, json};

async fn post(realm: &Realm<'_>, path: &str, body: Option<Value>) -> Result<Value> {
    let response =
        realm.keyraft().admin(Method::POST, &realm.path(&format!("/webhooks/{path}")), body).await?;
    Ok(response.json().await.unwrap_or_default())
}

async fn sign_in(realm: &Realm<'_>, name: &str, password: &str) -> Result<()> {
    let form =
        [("grant_type", "password"), ("client_id", "admin-cli"), ("username", name), ("password", password)];
    realm.keyraft().http().post(realm.endpoint("token")).form(&form).send().await?;
    Ok(())
}

async fn start() -> Result<Option<(Keyraft, WebhookReceiver)>> {
    let Some(receiver) = WebhookReceiver::start().await? else { return Ok(None) };
    Ok(Some((Keyraft::reuse(env!("CARGO_BIN_EXE_keyraft")).await?, receiver)))
}

#[tokio::test]
async fn standard_webhooks_library_verifies_events_across_a_rotation() -> Result<()> {
    let Some((keyraft, receiver)) = start().await? else { return Ok(()) };
    let realm = keyraft.realm("signed", json!({})).await?;
    let types = ["user.login", "user.login_error", "admin.user.create"];
    let old = receiver.subscribe(&realm, "crm", &types, "accept").await?;

    let zoe = realm.person("zoe").await?;
    sign_in(&realm, "zoe", &zoe.password).await?;
    sign_in(&realm, "zoë \"unknown\"", "guess").await?;

    let received = receiver.until("crm", 204, 3).await?;
    let of =
        |kind: &str| received.iter().find(|one| one["payload"]["type"] == kind).context("a type is missing");
    let login = of("user.login")?;
    let created = &of("admin.user.create")?["payload"];
    assert_eq!(
        (&login["payload"]["data"]["userId"], &login["payload"]["data"]["id"]),
        (&json!(zoe.id), &login["id"])
    );
    assert_eq!(of("user.login_error")?["payload"]["data"]["details"]["username"], "zoë \"unknown\"");
    assert_eq!(created["data"]["resourcePath"], format!("users/{}", zoe.id));
    assert_eq!(created["realm"], realm.name());

    let rotated = post(&realm, "crm/secret", None).await?;
    let new = rotated["secret"].as_str().context("no secret")?;
    let test = async |secret: &str| -> Result<(Value, Value)> {
        receiver.set("crm", secret, "accept").await?;
        let state = post(&realm, "crm/test", None).await?["state"].clone();
        Ok((state, receiver.received("crm").await?.last().context("no request")?["signatures"].clone()))
    };
    assert_eq!(test(&old).await?, (json!("delivered"), json!(2)));
    assert_eq!(test(new).await?, (json!("delivered"), json!(2)));
    post(&realm, "crm/secret", Some(json!({"secret": new, "gracePeriod": 0}))).await?;
    assert_eq!(test(&old).await?, (json!("failed"), json!(1)));
    assert_eq!(test(new).await?, (json!("delivered"), json!(1)));
    Ok(())
}

#[tokio::test]
async fn standard_webhooks_are_retried_and_resent_beside_an_endpoint_that_hangs() -> Result<()> {
    let Some((keyraft, receiver)) = start().await? else { return Ok(()) };
    let realm = keyraft.realm("retried", json!({})).await?;
    let mut secrets = Vec::new();
    for behavior in ["hang", "accept", "fail", "gone", "redirect"] {
        secrets.push(receiver.subscribe(&realm, behavior, &["admin.group.*"], behavior).await?);
    }
    let read = async |path: &str| keyraft.read(&realm.path(&format!("/webhooks/{path}"))).await;

    realm.create("/groups", json!({"name": "first"})).await?;
    let id = receiver.until("hang", 504, 1).await?[0]["id"].as_str().context("no id")?.to_owned();
    let enable_after = async |failed: u64| -> Result<()> {
        eventually(async || {
            let counts = read("gone/messages/count").await?;
            ready_if!(counts["failed"] == failed, "expected {failed} failed messages: {counts}")
        })
        .await?;
        assert_eq!(read("gone").await?["enabled"], false);
        let enabled = Some(json!({"enabled": true}));
        keyraft.admin(Method::PUT, &realm.path("/webhooks/gone"), enabled).await.map(drop)
    };
    enable_after(1).await?;
    realm.create("/groups", json!({"name": "second"})).await?;
    receiver.until("accept", 204, 2).await?;
    let hanging = read(&format!("hang/messages/{id}")).await?;
    assert_eq!(hanging["attempts"], json!([]), "the other endpoint waited for this one's timeout");

    receiver.until("fail", 500, 2).await?;
    receiver.set("fail", &secrets[2], "accept").await?;
    receiver.until("fail", 204, 2).await?;
    assert_eq!(read(&format!("fail/messages/{id}")).await?["attempts"][0]["status"], 500);
    assert_eq!(read(&format!("redirect/messages/{id}")).await?["attempts"][0]["status"], 307);
    assert!(receiver.received("redirected").await?.is_empty());

    enable_after(2).await?;
    assert_eq!(read("gone/messages/count").await?, json!({"pending": 0, "delivered": 0, "failed": 2}));
    receiver.set("gone", &secrets[3], "accept").await?;
    post(&realm, &format!("gone/messages/{id}/resend"), None).await?;
    assert_eq!(post(&realm, "gone/resend-failed", None).await?["count"], 1);
    let resent = receiver.until("gone", 204, 2).await?;
    assert!(resent.iter().any(|request| request["id"] == id.as_str()), "{resent:?}");
    Ok(())
}
