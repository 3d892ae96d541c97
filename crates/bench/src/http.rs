//! A minimal HTTP client with one persistent connection. It neither follows redirects nor stores cookies.
//!
//! It is minimal because it shares the machine with the server. The cheaper the client, the busier the server, and a
//! server that often waits for work spends more of its time going to sleep and waking up.

use anyhow::{Context as _, Result, ensure};
use http_body_util::{BodyExt as _, Full};
use hyper::{
    HeaderMap, Method, Request, StatusCode,
    body::Bytes,
    client::conn::http1::{SendRequest, handshake},
    header,
};
use hyper_util::rt::TokioIo;
use tokio::net::TcpStream;
use url::Url;

/// A connection to one provider, reopened when the provider closes it.
#[derive(Debug, Default)]
pub(crate) struct Http {
    open: Option<(String, SendRequest<Full<Bytes>>)>,
    /// The base URLs of the nodes that get the requests in turn; empty to connect to the host of each URL.
    nodes: Vec<String>,
}

/// The headers and body of a request.
#[derive(Debug, Default)]
pub(crate) struct HttpRequest<'a> {
    /// `Authorization`.
    pub(crate) authorization: Option<&'a str>,
    /// `Cookie`.
    pub(crate) cookies: Option<String>,
    /// `Content-Type` and the body.
    pub(crate) body: Option<(&'static str, String)>,
    /// Other headers.
    pub(crate) headers: Vec<(&'static str, String)>,
}

/// A response with its complete body.
#[derive(Debug)]
pub(crate) struct HttpResponse {
    pub(crate) status: StatusCode,
    pub(crate) headers: HeaderMap,
    pub(crate) body: Bytes,
}

impl<'a> HttpRequest<'a> {
    /// Creates a request without headers or body.
    pub(crate) fn plain() -> Self {
        Self::default()
    }

    /// Creates a request with a form body.
    pub(crate) fn form(fields: &[(&str, &str)]) -> Self {
        let body = url::form_urlencoded::Serializer::new(String::new()).extend_pairs(fields).finish();
        Self { body: Some(("application/x-www-form-urlencoded", body)), ..Self::default() }
    }

    /// Creates a request with a JSON body.
    pub(crate) fn json(document: &serde_json::Value) -> Self {
        Self { body: Some(("application/json", document.to_string())), ..Self::default() }
    }

    pub(crate) fn authorized(self, authorization: &'a str) -> Self {
        Self { authorization: Some(authorization), ..self }
    }

    pub(crate) fn with_cookies(self, cookies: &[String]) -> Self {
        Self { cookies: (!cookies.is_empty()).then(|| cookies.join("; ")), ..self }
    }
}

impl Http {
    /// Creates a client that acts as a load balancer: requests go to these nodes in turn, whatever host their URL names.
    pub(crate) fn via(nodes: &[impl AsRef<str>]) -> Self {
        Self { open: None, nodes: nodes.iter().map(|node| node.as_ref().to_owned()).collect() }
    }

    pub(crate) async fn get(&mut self, url: &Url, content: HttpRequest<'_>) -> Result<HttpResponse> {
        self.send(Method::GET, url, content).await
    }

    pub(crate) async fn post(&mut self, url: &Url, content: HttpRequest<'_>) -> Result<HttpResponse> {
        self.send(Method::POST, url, content).await
    }

    pub(crate) async fn send(
        &mut self,
        method: Method,
        url: &Url,
        content: HttpRequest<'_>,
    ) -> Result<HttpResponse> {
        let authority = authority(url)?;
        let path = &url[url::Position::BeforePath..url::Position::AfterQuery];
        let mut request = Request::builder().method(method).uri(path).header(header::HOST, &authority);
        if let Some(authorization) = content.authorization {
            request = request.header(header::AUTHORIZATION, authorization);
        }
        if let Some(cookies) = content.cookies {
            request = request.header(header::COOKIE, cookies);
        }
        for (name, value) in content.headers {
            request = request.header(name, value);
        }
        let body = match content.body {
            Some((kind, body)) => {
                request = request.header(header::CONTENT_TYPE, kind);
                Bytes::from(body)
            }
            None => Bytes::new(),
        };
        let to = self.next_node()?.unwrap_or(authority);
        let response = self.connection(to).await?.send_request(request.body(Full::new(body))?).await?;
        let (parts, body) = response.into_parts();
        let body = body.collect().await?.to_bytes();
        Ok(HttpResponse { status: parts.status, headers: parts.headers, body })
    }

    fn next_node(&mut self) -> Result<Option<String>> {
        let Some(node) = self.nodes.first() else { return Ok(None) };
        let to = authority(&Url::parse(node)?)?;
        self.nodes.rotate_left(1);
        Ok(Some(to))
    }

    async fn connection(&mut self, authority: String) -> Result<&mut SendRequest<Full<Bytes>>> {
        let usable = match &mut self.open {
            Some((to, sender)) => *to == authority && sender.ready().await.is_ok(),
            None => false,
        };
        if !usable {
            let stream = TcpStream::connect(&authority)
                .await
                .with_context(|| format!("cannot connect to {authority}"))?;
            stream.set_nodelay(true)?;
            let (sender, connection) = handshake(TokioIo::new(stream)).await?;
            tokio::spawn(connection);
            self.open = Some((authority, sender));
        }
        self.open.as_mut().map(|(_, sender)| sender).context("just opened")
    }
}

fn authority(url: &Url) -> Result<String> {
    ensure!(url.scheme() == "http", "{url}: providers are measured over plain http, on this machine");
    let host = url.host_str().with_context(|| format!("{url} has no host"))?;
    let port = url.port_or_known_default().with_context(|| format!("{url} has no port"))?;
    Ok(format!("{host}:{port}"))
}

impl HttpResponse {
    /// Returns the response if its status is a success.
    pub(crate) fn ok(self) -> Result<Self> {
        let excerpt = String::from_utf8_lossy(&self.body[..self.body.len().min(300)]);
        ensure!(self.status.is_success(), "status {}: {excerpt}", self.status);
        Ok(self)
    }

    pub(crate) fn json(&self) -> Result<serde_json::Value> {
        Ok(serde_json::from_slice(&self.body)?)
    }

    pub(crate) fn text(&self) -> Result<&str> {
        Ok(std::str::from_utf8(&self.body)?)
    }
}
