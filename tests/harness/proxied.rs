//! A browser and a reverse proxy in one, which asks the forward authentication endpoint about each request.

use std::collections::BTreeMap;

use anyhow::{Context as _, Result, ensure};
use http::HeaderMap;
use reqwest::Client;
use url::Position;

use crate::{Agent, Keyraft, Person};

/// A visitor of one application.
#[derive(Clone, Debug)]
pub struct ProxiedBrowser {
    http: Client,
    /// The URL of the forward authentication endpoint.
    pub endpoint: String,
    /// The application's scheme and host.
    pub origin: String,
    /// The cookies of the application's host.
    pub cookies: BTreeMap<String, String>,
    /// The names of the cookies that were set, oldest first, which is the order in which browsers send them.
    order: Vec<String>,
    /// The same browser at the server's own pages.
    pub agent: Agent,
}

/// The endpoint's response.
#[derive(Clone, Debug)]
pub struct Verdict {
    /// The HTTP status.
    pub status: u16,
    /// The headers.
    pub headers: HeaderMap,
    /// The body.
    pub body: String,
}

impl Verdict {
    /// Returns a header.
    ///
    /// # Errors
    /// It is missing or is not ASCII.
    pub fn header(&self, name: &str) -> Result<&str> {
        Ok(self.headers.get(name).with_context(|| format!("no {name}: {self:?}"))?.to_str()?)
    }
}

impl ProxiedBrowser {
    /// Creates a visitor without cookies.
    pub fn new(keyraft: &Keyraft, realm: &str, client_id: &str, origin: &str) -> Self {
        Self {
            http: keyraft.http().clone(),
            endpoint: format!("{}/realms/{realm}/forward-auth/{client_id}", keyraft.url()),
            origin: origin.to_owned(),
            cookies: BTreeMap::new(),
            order: Vec::new(),
            agent: Agent::new(keyraft),
        }
    }

    /// Returns the `Cookie` header for the application.
    pub fn cookie_header(&self) -> String {
        let mut cookies: Vec<_> = self.cookies.iter().collect();
        cookies.sort_by_key(|(name, _)| self.order.iter().position(|known| known == *name));
        cookies.iter().map(|(name, value)| format!("{name}={value}")).collect::<Vec<_>>().join("; ")
    }

    /// Asks about a request with these headers, and keeps the cookies of the response.
    ///
    /// # Errors
    /// No answer.
    pub async fn request(&mut self, target: &str, headers: &[(&str, &str)]) -> Result<Verdict> {
        let (scheme, host) = self.origin.split_once("://").context("the origin has no scheme")?;
        let mut request = self.http.get(&self.endpoint).header("cookie", self.cookie_header());
        let forwarded =
            [("x-forwarded-proto", scheme), ("x-forwarded-host", host), ("x-forwarded-uri", target)];
        for (name, value) in forwarded.iter().chain(headers) {
            request = request.header(*name, *value);
        }
        let response = request.send().await?;
        let status = response.status().as_u16();
        let headers = response.headers().clone();
        for line in headers.get_all("set-cookie") {
            let pair = line.to_str()?.split(';').next().unwrap_or_default();
            let (name, value) = pair.split_once('=').context("a cookie has no name")?;
            self.order.push(name.to_owned());
            self.cookies.insert(name.to_owned(), value.to_owned());
        }
        self.cookies.retain(|_, value| !value.is_empty());
        Ok(Verdict { status, headers, body: response.text().await? })
    }

    /// Asks about a page navigation.
    ///
    /// # Errors
    /// No answer.
    pub async fn navigate(&mut self, target: &str) -> Result<Verdict> {
        self.request(target, &[("sec-fetch-mode", "navigate")]).await
    }

    /// Returns the status for a script's request.
    ///
    /// # Errors
    /// No answer.
    pub async fn status(&mut self) -> Result<u16> {
        Ok(self.request("/api", &[]).await?.status)
    }

    /// Opens a page, signs in at the server, and returns the path and query of the callback without requesting it.
    ///
    /// # Errors
    /// The login does not start, or does not return to the application.
    pub async fn callback(&mut self, target: &str, person: &Person) -> Result<String> {
        let started = self.navigate(target).await?;
        let back = self.agent.sign_in(started.header("location")?, person).await?;
        ensure!(back.as_str().starts_with(&self.origin), "sent to {back}");
        Ok(back[Position::BeforePath..].to_owned())
    }

    /// Opens a page, signs in, and returns the URL that the callback redirects to.
    ///
    /// # Errors
    /// As [`Self::callback`].
    pub async fn sign_in(&mut self, target: &str, person: &Person) -> Result<String> {
        let callback = self.callback(target, person).await?;
        Ok(self.navigate(&callback).await?.header("location")?.to_owned())
    }
}
