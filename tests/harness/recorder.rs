//! An HTTP server that records its requests and answers them with a function.

use std::sync::{Arc, Mutex, PoisonError};

use anyhow::Result;
use axum::{
    Json, Router,
    http::{Request, StatusCode, request::Parts},
};
use serde_json::Value;
use tokio::{net::TcpListener, task::JoinHandle};

/// A running server. It stops when it is dropped.
pub struct Recorder {
    /// Its URL, without a path.
    pub url: String,
    requests: Arc<Mutex<Vec<Request<String>>>>,
    task: JoinHandle<()>,
}

impl Recorder {
    /// Starts it on a free port.
    ///
    /// # Errors
    /// No port is free.
    pub async fn start(answer: fn(&Request<String>) -> (StatusCode, Value)) -> Result<Self> {
        let listener = TcpListener::bind("127.0.0.1:0").await?;
        let url = format!("http://{}", listener.local_addr()?);
        let requests = Arc::<Mutex<Vec<Request<String>>>>::default();
        let recorded = Arc::clone(&requests);
        let router = Router::new().fallback(move |head: Parts, body: String| {
            let request = Request::from_parts(head, body);
            let (status, body) = answer(&request);
            recorded.lock().unwrap_or_else(PoisonError::into_inner).push(request);
            std::future::ready((status, Json(body)))
        });
        let task = tokio::spawn(async move {
            let _ = axum::serve(listener, router).await;
        });
        Ok(Self { url, requests, task })
    }

    /// The requests so far, oldest first.
    pub fn requests(&self) -> Vec<Request<String>> {
        self.requests.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }
}

impl Drop for Recorder {
    fn drop(&mut self) {
        self.task.abort();
    }
}
