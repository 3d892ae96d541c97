//! A load balancer that chooses a node for each request, and repeats none.

use std::{
    hash::{BuildHasher as _, RandomState},
    sync::{Arc, Mutex, MutexGuard, PoisonError},
};

use anyhow::{Context as _, Result};
use axum::{
    Router,
    body::to_bytes,
    extract::{Request, State},
    response::{IntoResponse as _, Response},
};
use http::{StatusCode, header};
use reqwest::{Client, redirect};
use tokio::{net::TcpListener, task::JoinHandle};

/// The rule by which a node is chosen.
#[derive(Clone, Copy, Default)]
pub(super) enum Route {
    /// At random.
    #[default]
    Any,
    /// Each in turn gets this many requests.
    InRunsOf(usize),
}

#[derive(Default)]
struct Routing {
    route: Route,
    nodes: Vec<String>,
    requests: Vec<String>,
}

#[derive(Clone)]
struct Proxy {
    http: Client,
    routing: Arc<Mutex<Routing>>,
}

/// The cluster's public URL.
pub(super) struct Balancer {
    pub(super) url: String,
    proxy: Proxy,
    serving: JoinHandle<()>,
}

impl Balancer {
    pub(super) async fn start() -> Result<Self> {
        let listener = TcpListener::bind("127.0.0.1:0").await?;
        let url = format!("http://localhost:{}", listener.local_addr()?.port());
        let http = Client::builder().redirect(redirect::Policy::none()).no_proxy().pool_max_idle_per_host(0);
        let proxy = Proxy { http: http.build()?, routing: Arc::default() };
        let router = Router::new().fallback(serve).with_state(proxy.clone());
        let serving = tokio::spawn(async move { drop(axum::serve(listener, router).await) });
        Ok(Self { url, proxy, serving })
    }

    /// Sends further requests to the nodes with these URLs.
    pub(super) fn route(&self, route: Route, nodes: Vec<String>) {
        *self.proxy.routing() = Routing { route, nodes, requests: Vec::new() };
    }

    /// Returns the method, node and path of each request since [`Self::route`].
    pub(super) fn requests(&self) -> Vec<String> {
        self.proxy.routing().requests.clone()
    }
}

impl Drop for Balancer {
    fn drop(&mut self) {
        self.serving.abort();
    }
}

impl Proxy {
    fn routing(&self) -> MutexGuard<'_, Routing> {
        self.routing.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn choose(&self, request: &Request) -> Result<String> {
        let mut routing = self.routing();
        let turn = match routing.route {
            Route::Any => usize::try_from(RandomState::new().hash_one(0) >> 32)?,
            Route::InRunsOf(run) => routing.requests.len() / run,
        };
        let node = routing.nodes[turn.checked_rem(routing.nodes.len()).context("no node serves")?].clone();
        routing.requests.push(format!("{} {node}{}", request.method(), request.uri().path()));
        Ok(node)
    }

    async fn forward(&self, request: Request) -> Result<Response> {
        let node = self.choose(&request)?;
        let (head, body) = request.into_parts();
        let body = to_bytes(body, usize::MAX).await?;
        let url = format!("{node}{}", head.uri);
        let response = self.http.request(head.method, url).headers(head.headers).body(body).send().await?;
        let status = response.status();
        let mut headers = response.headers().clone();
        headers.remove(header::CONNECTION);
        headers.remove(header::TRANSFER_ENCODING);
        Ok((status, headers, response.bytes().await?).into_response())
    }
}

async fn serve(State(proxy): State<Proxy>, request: Request) -> Response {
    let response = proxy.forward(request).await;
    response.unwrap_or_else(|error| (StatusCode::BAD_GATEWAY, format!("{error:#}")).into_response())
}
