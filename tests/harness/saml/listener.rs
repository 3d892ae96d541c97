//! Receives the server's back-channel requests: logout, artifact resolution and metadata.

use std::sync::{Arc, Mutex, PoisonError};

use anyhow::Result;
use axum::Router;
use http::{Uri, header};
use tokio::{net::TcpListener, task::JoinHandle};
use url::form_urlencoded;

use super::Message;
use crate::{eventually, ready_if};

/// An HTTP server on loopback that records requests. It stops when dropped.
#[derive(Debug)]
pub struct Listener {
    /// Its base URL.
    pub url: String,
    calls: Arc<Mutex<Vec<Call>>>,
    serving: JoinHandle<()>,
}

/// A request that a [`Listener`] has received.
#[derive(Clone, Debug)]
pub struct Call {
    /// The path.
    pub path: String,
    /// The body.
    pub body: String,
}

impl Call {
    /// The message in the form or in the SOAP envelope.
    pub fn message(&self) -> Message {
        let form = form_urlencoded::parse(self.body.as_bytes()).into_owned().collect();
        Message::decode(form, false).unwrap_or_else(|_| Message::from_xml(&self.body))
    }
}

impl Listener {
    /// Starts a server that answers each request with status 200 and the XML that `respond` returns.
    ///
    /// # Errors
    /// No port is free.
    pub async fn start(respond: impl Fn(&Call) -> String + Send + Sync + 'static) -> Result<Self> {
        let listener = TcpListener::bind("127.0.0.1:0").await?;
        let url = format!("http://{}", listener.local_addr()?);
        let calls = Arc::new(Mutex::new(Vec::new()));
        let respond = Arc::new(respond);
        let recorded = Arc::clone(&calls);
        let router = Router::new().fallback(move |uri: Uri, body: String| {
            let call = Call { path: uri.path().to_owned(), body };
            let xml = respond(&call);
            recorded.lock().unwrap_or_else(PoisonError::into_inner).push(call);
            std::future::ready(([(header::CONTENT_TYPE, "text/xml")], xml))
        });
        let serving = tokio::spawn(async move { drop(axum::serve(listener, router).await) });
        Ok(Self { url, calls, serving })
    }

    /// The requests so far.
    pub fn calls(&self) -> Vec<Call> {
        self.calls.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// Waits until there are at least `count` requests, and returns all.
    ///
    /// # Errors
    /// They do not arrive in time.
    pub async fn wait_for(&self, count: usize) -> Result<Vec<Call>> {
        eventually(async || {
            let calls = self.calls();
            ready_if!(calls.len() >= count, "expected {count} requests, got {calls:?}")?;
            Ok(calls)
        })
        .await
    }
}

impl Drop for Listener {
    fn drop(&mut self) {
        self.serving.abort();
    }
}
