//! A recording proxy between a stock client and the server. It derives the admin API operations that the client has
//! verified by reading back their effect. See [`shown`].

mod operations;
mod shown;

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, PoisonError};

use anyhow::Result;
use axum::Router;
use axum::body::{Body, to_bytes};
use axum::extract::{Request, State};
use axum::response::Response;
use http::header::{ACCEPT_ENCODING, CONNECTION, CONTENT_LENGTH, TRANSFER_ENCODING};
use http::{Method, StatusCode};
use keyraft_harness::{Keyraft, Mailbox};
use serde_json::Value;
use tokio::net::TcpListener;
use tokio::task::JoinHandle;

use operations::Operations;

/// More than any client of these tests sends.
const LONGEST: usize = 16 << 20;

/// An admin API request and its response. A body that is not JSON is a string; a missing body is `None`.
#[derive(Debug, Clone)]
struct Exchange {
    method: Method,
    /// Path and query.
    target: String,
    sent: Option<Value>,
    status: StatusCode,
    answer: Option<Value>,
    /// Whether the server sent a mail meanwhile.
    mailed: bool,
}

/// The proxy that a client uses instead of the server.
#[derive(Debug)]
pub(crate) struct Recorder {
    url: String,
    upstream: Arc<Upstream>,
    listening: JoinHandle<()>,
}

#[derive(Debug)]
struct Upstream {
    server: String,
    http: reqwest::Client,
    mailbox: Option<Arc<Mailbox>>,
    seen: Mutex<Vec<Exchange>>,
}

impl Recorder {
    /// `mailbox` is where the server's mail arrives, if it sends any.
    pub(crate) async fn of(keyraft: &Keyraft, mailbox: Option<&Arc<Mailbox>>) -> Result<Self> {
        let listener = TcpListener::bind("127.0.0.1:0").await?;
        let url = format!("http://localhost:{}", listener.local_addr()?.port());
        let upstream = Arc::new(Upstream {
            server: keyraft.url().to_owned(),
            http: keyraft.http().clone(),
            mailbox: mailbox.cloned(),
            seen: Mutex::default(),
        });
        let app = Router::new().fallback(pass).with_state(Arc::clone(&upstream));
        let listening = tokio::spawn(async move {
            // It ends with the test.
            let _ = axum::serve(listener, app).await;
        });
        Ok(Self { url, upstream, listening })
    }

    /// Without a final slash.
    pub(crate) fn url(&self) -> &str {
        &self.url
    }

    /// Checks that the verified operations, one per line (`GET ~/users`), match the file `expected`. With
    /// `KEYRAFT_CLIENTS=write` it writes the file.
    pub(crate) async fn check(&self, expected: &str) -> Result<()> {
        let description =
            self.upstream.http.get(format!("{}/admin/openapi.json", self.upstream.server)).send().await?;
        let operations = Operations::of(&description.json().await?);
        let seen = self.upstream.seen.lock().unwrap_or_else(PoisonError::into_inner).clone();
        let shown = shown::by(&seen, &operations);

        let file = keyraft_harness::folder().join("clients").join(expected);
        if std::env::var("KEYRAFT_CLIENTS").is_ok_and(|what| what == "write") {
            let lines: Vec<&str> = shown.into_iter().collect();
            std::fs::write(file, lines.join("\n") + "\n")?;
            return Ok(());
        }
        let text = std::fs::read_to_string(file)?;
        let expected: BTreeSet<&str> = text.lines().collect();
        let new: Vec<_> = shown.difference(&expected).collect();
        let lost: Vec<_> = expected.difference(&shown).collect();
        anyhow::ensure!(
            new.is_empty() && lost.is_empty(),
            "not shown any more: {lost:#?}\nshown, and not in the file: {new:#?}"
        );
        Ok(())
    }
}

impl Drop for Recorder {
    fn drop(&mut self) {
        self.listening.abort();
    }
}

async fn pass(State(upstream): State<Arc<Upstream>>, request: Request) -> Response {
    upstream.pass(request).await.unwrap_or_else(|error| {
        let mut answer = Response::new(Body::from(format!("{error:#}")));
        *answer.status_mut() = StatusCode::BAD_GATEWAY;
        answer
    })
}

/// Parses a body.
fn parse_body(body: &[u8]) -> Option<Value> {
    let text = || Value::String(String::from_utf8_lossy(body).into_owned());
    (!body.is_empty()).then(|| serde_json::from_slice(body).unwrap_or_else(|_| text()))
}

impl Upstream {
    fn mails(&self) -> usize {
        self.mailbox.as_ref().map_or(0, |mailbox| mailbox.all().len())
    }

    /// Forwards a request unchanged, including its `Host`, and returns the response.
    async fn pass(&self, request: Request) -> Result<Response> {
        let (mut parts, body) = request.into_parts();
        let target = parts.uri.path_and_query().map_or("/", |target| target.as_str()).to_owned();
        let sent = to_bytes(body, LONGEST).await?;
        for name in [ACCEPT_ENCODING, CONNECTION, CONTENT_LENGTH, TRANSFER_ENCODING] {
            parts.headers.remove(name);
        }
        let mails = self.mails();
        let question = self.http.request(parts.method.clone(), format!("{}{target}", self.server));
        let answer = question.headers(parts.headers).body(sent.clone()).send().await?;

        let status = answer.status();
        let mut headers = answer.headers().clone();
        for name in [CONNECTION, CONTENT_LENGTH, TRANSFER_ENCODING] {
            headers.remove(name);
        }
        let body = answer.bytes().await?;
        if target.starts_with("/admin/") {
            self.seen.lock().unwrap_or_else(PoisonError::into_inner).push(Exchange {
                method: parts.method,
                target,
                sent: parse_body(&sent),
                status,
                answer: parse_body(&body),
                mailed: self.mails() > mails,
            });
        }
        let mut response = Response::new(Body::from(body));
        *response.status_mut() = status;
        *response.headers_mut() = headers;
        Ok(response)
    }
}
