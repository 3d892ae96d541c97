//! A CIBA authentication channel and a client's notification endpoint, which record what they get.

use std::sync::{Arc, Mutex, PoisonError};

use anyhow::{Context as _, Result};
use axum::extract::State;
use axum::http::{HeaderMap, StatusCode, Uri, header::AUTHORIZATION};
use axum::{Json, Router};
use serde_json::{Value, json};
use tokio::net::TcpListener;
use tokio::task::JoinHandle;

use crate::keyraft::Keyraft;

type Received = Arc<Mutex<Vec<CibaCall>>>;

/// A request from the server.
#[derive(Clone, Debug)]
pub struct CibaCall {
    /// Its bearer token.
    pub token: String,
    /// Its JSON.
    pub body: Value,
}

impl CibaCall {
    /// Sends a callback with this request's token, and returns the response's status.
    ///
    /// # Errors
    /// No answer.
    pub async fn call_back(&self, server: &Keyraft, realm: &str, body: &Value) -> Result<u16> {
        let url = format!("{}/realms/{realm}/protocol/openid-connect/ext/ciba/auth/callback", server.url());
        Ok(server.http().post(url).bearer_auth(&self.token).json(body).send().await?.status().as_u16())
    }

    /// Reports that the user has approved.
    ///
    /// # Errors
    /// No answer.
    pub async fn approve(&self, server: &Keyraft, realm: &str) -> Result<u16> {
        self.call_back(server, realm, &json!({ "status": "SUCCEED" })).await
    }
}

/// A running channel. It refuses requests with the binding message `refuse`, and stops when it is dropped.
#[derive(Debug)]
pub struct CibaChannel {
    base: String,
    received: Received,
    task: JoinHandle<()>,
}

impl CibaChannel {
    /// Starts it on a free port.
    ///
    /// # Errors
    /// No port is free.
    pub async fn start() -> Result<Self> {
        let listener = TcpListener::bind("127.0.0.1:0").await?;
        let base = format!("http://{}", listener.local_addr()?);
        let received = Received::default();
        let router = Router::new().fallback(receive).with_state(Arc::clone(&received));
        let task = tokio::spawn(async move {
            let _ = axum::serve(listener, router).await;
        });
        Ok(Self { base, received, task })
    }

    /// The channel's URL.
    pub fn url(&self) -> String {
        format!("{}/channel", self.base)
    }

    /// The URL of the notification endpoint.
    pub fn ping_url(&self) -> String {
        format!("{}/ping", self.base)
    }

    /// Removes and returns the latest request.
    ///
    /// # Errors
    /// There is none.
    pub fn take(&self) -> Result<CibaCall> {
        self.received.lock().unwrap_or_else(PoisonError::into_inner).pop().context("no request was received")
    }
}

impl Drop for CibaChannel {
    fn drop(&mut self) {
        self.task.abort();
    }
}

async fn receive(
    State(received): State<Received>,
    uri: Uri,
    headers: HeaderMap,
    Json(body): Json<Value>,
) -> StatusCode {
    let status = match uri.path() {
        "/channel" if body["binding_message"] != "refuse" => StatusCode::CREATED,
        "/ping" => StatusCode::NO_CONTENT,
        _ => StatusCode::BAD_REQUEST,
    };
    let token = headers.get(AUTHORIZATION).and_then(|value| value.to_str().ok()?.strip_prefix("Bearer "));
    let call = CibaCall { token: token.unwrap_or_default().to_owned(), body };
    received.lock().unwrap_or_else(PoisonError::into_inner).push(call);
    status
}
