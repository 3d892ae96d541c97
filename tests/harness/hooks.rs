//! A hook's receiver that verifies and records its calls, and answers as the test says.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use anyhow::Result;
use aws_lc_rs::hmac;
use axum::extract::State;
use axum::http::{HeaderMap, StatusCode};
use axum::{Json, Router};
use base64::{Engine as _, engine::general_purpose::STANDARD};
use serde_json::{Value, json};
use tokio::net::TcpListener;
use tokio::task::JoinHandle;

use crate::realm::Realm;

/// The secret that every [`MockHook`] expects.
pub const SECRET: &str = "whsec_a2V5cmFmdC1tb2NrLWhvb2stc2VjcmV0";

type Responder = Box<dyn Fn(&Value) -> (u16, Value) + Send>;

#[derive(Default)]
struct Receiver {
    calls: Vec<Value>,
    /// Without one, calls are never answered.
    responder: Option<Responder>,
}

/// A running receiver. It answers 401 to a call that [`SECRET`] did not sign, and stops when it is dropped.
pub struct MockHook {
    url: String,
    receiver: Arc<Mutex<Receiver>>,
    task: JoinHandle<()>,
}

impl MockHook {
    /// Starts it on a free port. It answers `{}` until it is told otherwise.
    ///
    /// # Errors
    /// No port is free.
    pub async fn start() -> Result<Self> {
        let listener = TcpListener::bind("127.0.0.1:0").await?;
        let url = format!("http://{}/hook", listener.local_addr()?);
        let receiver = Arc::<Mutex<Receiver>>::default();
        let router = Router::new().fallback(receive).with_state(Arc::clone(&receiver));
        let task = tokio::spawn(async move {
            let _ = axum::serve(listener, router).await;
        });
        let mock = Self { url, receiver, task };
        mock.answer(200, json!({}));
        Ok(mock)
    }

    /// Its URL.
    pub fn url(&self) -> String {
        self.url.clone()
    }

    /// Creates a hook of a realm that calls it. The timeout is the longest, so that a busy machine fails no test.
    ///
    /// # Errors
    /// The server refuses.
    pub async fn register(&self, realm: &Realm<'_>, name: &str, kind: &str) -> Result<()> {
        let hook =
            json!({"name": name, "kind": kind, "url": self.url, "secret": SECRET, "timeoutMs": 10_000});
        realm.create("/hooks", hook).await.map(drop)
    }

    /// Becomes a claims hook that gives the `zoneinfo` `Europe/Oslo`. Returns its mapper, and one that takes `nickname`
    /// from the script in `tests/fixtures/bench-providers`.
    ///
    /// # Errors
    /// The server refuses.
    pub async fn claims_beside_script(&self, realm: &Realm<'_>) -> Result<[Value; 2]> {
        self.register(realm, "zones", "claims").await?;
        self.answer(200, json!({"claims": {"zoneinfo": "Europe/Oslo"}}));
        let mapper = |kind: &str, key: &str, value: &str| {
            let config = json!({key: value, "access.token.claim": "true", "id.token.claim": "true", "userinfo.token.claim": "true"});
            json!({"name": value, "protocol": "openid-connect", "protocolMapper": kind, "config": config})
        };
        Ok([
            mapper("keyraft-oidc-claims-hook-mapper", "keyraft.claims.hook", "zones"),
            mapper("script-bench.js", "claim.name", "nickname"),
        ])
    }

    /// Gives all further calls one answer.
    pub fn answer(&self, status: u16, body: Value) {
        self.answer_with(move |_| (status, body.clone()));
    }

    /// Derives the status and body of each further answer from its call.
    pub fn answer_with(&self, responder: impl Fn(&Value) -> (u16, Value) + Send + 'static) {
        lock(&self.receiver).responder = Some(Box::new(responder));
    }

    /// Leaves further calls unanswered.
    pub fn hang(&self) {
        lock(&self.receiver).responder = None;
    }

    /// The bodies of the correctly signed calls so far, oldest first.
    pub fn calls(&self) -> Vec<Value> {
        lock(&self.receiver).calls.clone()
    }
}

impl Drop for MockHook {
    fn drop(&mut self) {
        self.task.abort();
    }
}

fn lock(receiver: &Mutex<Receiver>) -> MutexGuard<'_, Receiver> {
    receiver.lock().unwrap_or_else(PoisonError::into_inner)
}

fn verify(headers: &HeaderMap, body: &str) -> Option<Value> {
    let header = |name: &str| headers.get(name)?.to_str().ok();
    let key = hmac::Key::new(hmac::HMAC_SHA256, &STANDARD.decode(SECRET.strip_prefix("whsec_")?).ok()?);
    let signed = format!("{}.{}.{body}", header("webhook-id")?, header("webhook-timestamp")?);
    let expected = format!("v1,{}", STANDARD.encode(hmac::sign(&key, signed.as_bytes())));
    header("webhook-signature")?.split(' ').find(|signature| *signature == expected)?;
    serde_json::from_str(body).ok()
}

async fn receive(
    State(receiver): State<Arc<Mutex<Receiver>>>,
    headers: HeaderMap,
    body: String,
) -> (StatusCode, Json<Value>) {
    let Some(call) = verify(&headers, &body) else { return (StatusCode::UNAUTHORIZED, Json(json!({}))) };
    let answer = lock(&receiver).responder.as_ref().map(|responder| responder(&call));
    lock(&receiver).calls.push(call);
    let Some((status, body)) = answer else { return std::future::pending().await };
    (StatusCode::from_u16(status).expect("the test names a valid status"), Json(body))
}
