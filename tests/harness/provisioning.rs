//! A provisioned application: a real SCIM server behind a relay that records requests and injects faults.

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::{Duration, Instant},
};

use anyhow::{Context as _, Result};
use axum::{
    Router,
    body::Bytes,
    extract::State,
    response::{IntoResponse as _, Response},
};
use http::{HeaderMap, Method, StatusCode, Uri, header};
use serde_json::{Value, json};
use tokio::{net::TcpListener, task::JoinHandle};

use crate::{Keyraft, Realm, Wait, not_yet, ready_if};

/// The secret of the client `directory` in a receiving realm.
pub const CLIENT_SECRET: &str = "directory-canary";

/// The relay's treatment of requests.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Mode {
    /// Passes them on.
    #[default]
    Forward,
    /// Answers this status itself, and a 429 with `Retry-After: 3`.
    Refuse(StatusCode),
    /// Answers 401 with a SCIM error that quotes the `Authorization` header.
    QuoteCredential,
    /// Passes them on, and answers 500 to a write.
    LoseAnswers,
    /// Passes them on, and never answers a write.
    Hang,
}

#[derive(Debug, Default)]
struct Traffic {
    mode: Mode,
    requests: Vec<(Method, Instant)>,
}

#[derive(Debug)]
struct Relay {
    server: String,
    http: reqwest::Client,
    traffic: Mutex<Traffic>,
}

impl Relay {
    fn traffic(&self) -> MutexGuard<'_, Traffic> {
        self.traffic.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// A running relay. It stops when it is dropped.
#[derive(Debug)]
pub struct Application {
    /// The SCIM base URL to provision.
    pub url: String,
    /// A bearer token that the server accepts.
    pub token: String,
    relay: Arc<Relay>,
    task: JoinHandle<()>,
}

impl Application {
    /// Starts a relay to the SCIM server at a base URL.
    ///
    /// # Errors
    /// No port is free.
    pub async fn at(server: &str, token: &str) -> Result<Self> {
        let listener = TcpListener::bind("127.0.0.1:0").await?;
        let url = format!("http://{}", listener.local_addr()?);
        let http = reqwest::Client::builder().no_proxy().build()?;
        let relay = Arc::new(Relay { server: server.to_owned(), http, traffic: Mutex::default() });
        let router = Router::new().fallback(pass_on).with_state(Arc::clone(&relay));
        let task = tokio::spawn(async move {
            let _ = axum::serve(listener, router).await;
        });
        Ok(Self { url, token: token.to_owned(), relay, task })
    }

    /// Creates a realm that serves SCIM, and starts a relay to it.
    ///
    /// # Errors
    /// The server refuses.
    pub async fn in_new_realm(keyraft: &Keyraft) -> Result<(Self, Realm<'_>)> {
        let settings = json!({
            "scimApiEnabled": true, "editUsernameAllowed": true, "accessTokenLifespan": 1800,
            "clients": [{"id": "directory", "clientId": "directory", "secret": CLIENT_SECRET, "serviceAccountsEnabled": true}],
            "users": [{
                "username": "service-account-directory", "enabled": true, "serviceAccountClientId": "directory",
                "clientRoles": {"realm-management": ["manage-users"]},
            }],
        });
        let realm = keyraft.realm("receiving", settings).await?;
        let url = format!("{}/scim/v2", realm.issuer());
        let config = json!({"included.custom.audience": url, "access.token.claim": "true"});
        let mapper = json!({"name": "scim", "protocol": "openid-connect", "protocolMapper": "oidc-audience-mapper", "config": config});
        realm.create("/clients/directory/protocol-mappers/models", mapper).await?;
        let request =
            keyraft.http().post(realm.endpoint("token")).basic_auth("directory", Some(CLIENT_SECRET));
        let tokens: Value =
            request.form(&[("grant_type", "client_credentials")]).send().await?.json().await?;
        Ok((Self::at(&url, tokens["access_token"].as_str().context("no access token")?).await?, realm))
    }

    /// The settings that provision it with users and groups.
    pub fn settings(&self) -> Value {
        json!({"enabled": true, "url": self.url, "secret": self.token, "groups": true})
    }

    /// Changes the treatment of further requests.
    pub fn set(&self, mode: Mode) {
        self.relay.traffic().mode = mode;
    }

    /// Returns the method and time of each request since the last call.
    pub fn take_requests(&self) -> Vec<(Method, Instant)> {
        std::mem::take(&mut self.relay.traffic().requests)
    }

    async fn read(&self, path: &str) -> Result<Value> {
        let request = self.relay.http.get(format!("{}/{path}", self.relay.server)).bearer_auth(&self.token);
        Ok(request.send().await?.error_for_status()?.json().await?)
    }

    /// Describes the server's contents, such as `ann (bob) staff=ann`, where `bob` is deactivated.
    ///
    /// # Errors
    /// No answer.
    pub async fn contents(&self) -> Result<String> {
        let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
        let items = |value: &Value| value.as_array().cloned().unwrap_or_default();
        let mut names = BTreeMap::new();
        let mut parts = Vec::new();
        for user in items(&self.read("Users?count=100").await?["Resources"]) {
            let name = text(&user["userName"]);
            parts.push(if user["active"] == true { name.clone() } else { format!("({name})") });
            names.insert(text(&user["id"]), name);
        }
        for group in items(&self.read("Groups?count=100").await?["Resources"]) {
            let members = items(
                &self.read(&format!("Groups/{}?attributes=members", text(&group["id"]))).await?["members"],
            );
            let mut members: Vec<_> =
                members.iter().filter_map(|it| names.get(&text(&it["value"])).cloned()).collect();
            members.sort();
            parts.push(format!("{}={}", text(&group["displayName"]), members.join(",")));
        }
        parts.sort_by_key(|part| (part.contains('='), part.replace('(', "")));
        Ok(parts.join(" "))
    }

    /// Waits until [`Self::contents`] is as expected.
    ///
    /// # Errors
    /// It is not in time.
    pub async fn until(&self, expected: &str) -> Result<()> {
        Wait::timeouts(1)
            .every(Duration::from_millis(100))
            .until(async || {
                let found = self.contents().await.map_err(not_yet)?;
                ready_if!(found == expected, "the application has {found:?}, not {expected:?}")
            })
            .await
    }
}

impl Drop for Application {
    fn drop(&mut self) {
        self.task.abort();
    }
}

async fn pass_on(
    State(relay): State<Arc<Relay>>,
    method: Method,
    uri: Uri,
    mut headers: HeaderMap,
    body: Bytes,
) -> Response {
    let mode = relay.traffic().mode;
    let is_write = method != Method::GET;
    relay.traffic().requests.push((method.clone(), Instant::now()));
    if let Mode::Refuse(status) = mode {
        let pause = (status == StatusCode::TOO_MANY_REQUESTS).then_some([(header::RETRY_AFTER, "3")]);
        return (status, pause, ()).into_response();
    }
    if mode == Mode::QuoteCredential {
        let detail = format!("rejected {:?}", headers[header::AUTHORIZATION]);
        let error = json!({"schemas": ["urn:ietf:params:scim:api:messages:2.0:Error"], "detail": detail});
        return (StatusCode::UNAUTHORIZED, error.to_string()).into_response();
    }
    headers.remove(header::HOST);
    let request = relay.http.request(method, format!("{}{uri}", relay.server)).headers(headers).body(body);
    let Ok(response) = request.send().await else { return StatusCode::BAD_GATEWAY.into_response() };
    match mode {
        Mode::Hang if is_write => std::future::pending().await,
        Mode::LoseAnswers if is_write => StatusCode::INTERNAL_SERVER_ERROR.into_response(),
        _ => (response.status(), response.bytes().await.unwrap_or_default()).into_response(),
    }
}
