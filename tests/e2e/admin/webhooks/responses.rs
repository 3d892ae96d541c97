//! The responses with which a receiver slows or stops its endpoint.

use std::time::Duration;

use anyhow::Result;
use axum::{Router, routing::post};
use http::{Method, StatusCode};
use keyraft_harness::{Realm, eventually, ready_if};
use serde_json::{Value, json};
use tokio::{net::TcpListener, time::sleep};

use super::{call, webhook};
use crate::support::server::in_process;

/// Waits until a value in a response below `webhooks` is the expected one.
async fn expect_value(realm: &Realm<'_>, path: &str, pointer: &str, expected: Value) -> Result<()> {
    eventually(async || {
        let found = realm.keyraft().read(&realm.path(&format!("/webhooks/{path}"))).await?;
        ready_if!(found.pointer(pointer) == Some(&expected), "{path}: {found}")
    })
    .await
}

#[tokio::test]
async fn webhook_receiver_may_be_slow_ask_for_a_pause_or_be_gone() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let listener = TcpListener::bind("127.0.0.1:0").await?;
    let realm = keyraft.realm("responses", json!({})).await?;
    let base = format!("http://{}", listener.local_addr()?);
    let router = Router::new()
        .route("/fine", post(async || StatusCode::OK))
        .route("/slow", post(|| sleep(Duration::from_secs(6))))
        .route("/busy", post(async || (StatusCode::TOO_MANY_REQUESTS, [("retry-after", "600")])))
        .route("/gone", post(async || StatusCode::GONE));
    tokio::spawn(axum::serve(listener, router).into_future());
    for id in ["fine", "slow", "busy", "gone"] {
        let settings = json!({"url": format!("{base}/{id}"), "types": ["admin.group.*"]});
        realm.create("/webhooks", webhook(&realm, id, &settings)).await?;
    }

    realm.create("/groups", json!({"name": "first"})).await?;
    expect_value(&realm, "busy/messages", "/0/attempts/0/status", json!(429)).await?;
    expect_value(&realm, "gone", "/enabled", json!(false)).await?;
    realm.create("/groups", json!({"name": "second"})).await?;
    expect_value(&realm, "fine/messages/count", "/delivered", json!(2)).await?;
    expect_value(&realm, "slow/messages", "/1/attempts/0/status", json!(200)).await?;
    expect_value(&realm, "gone/messages/count", "", json!({"pending": 0, "delivered": 0, "failed": 1}))
        .await?;
    assert_eq!(keyraft.read(&realm.path("/webhooks/busy/messages")).await?[0]["attempts"], json!([]));

    keyraft.advance(Duration::from_secs(601)).await?;
    expect_value(&realm, "busy/messages", "/0/attempts/0/status", json!(429)).await?;

    call(&realm, Method::PUT, "/webhooks/busy", &json!({"url": format!("{base}/fine")})).await?;
    realm.create("/groups", json!({"name": "third"})).await?;
    expect_value(&realm, "busy/messages", "/0/state", json!("delivered")).await
}
