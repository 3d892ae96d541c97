//! A webhook receiver that verifies requests with the Python package `standardwebhooks`.

use std::process::Command;

use anyhow::{Context as _, Result};
use http::Method;
use serde_json::{Value, json};

use crate::{
    Wait,
    child::Child,
    ports::free_port,
    ready_if,
    realm::Realm,
    skip::skip,
    tools::{find_program, folder, python_with},
};

/// A running `tests/clients/python/webhook_receiver.py`. It stops when it is dropped.
#[derive(Debug)]
pub struct WebhookReceiver {
    base: String,
    http: reqwest::Client,
    process: Child,
}

impl WebhookReceiver {
    /// Starts it on a free port, or skips the test (`None`) without Python.
    ///
    /// # Errors
    /// The package cannot be installed, or the program does not start.
    pub async fn start() -> Result<Option<Self>> {
        if find_program("python3").is_none() {
            skip("python3 is not installed");
            return Ok(None);
        }
        let source = folder().join("clients/python");
        let mut command = Command::new(python_with("webhooks", &source.join("webhook_requirements.txt"))?);
        let port = free_port()?;
        command.arg("-B").arg(source.join("webhook_receiver.py")).arg(port.to_string());
        let mut process = Child::start("receiver", Child::folder("receiver")?, &mut command)?;
        let base = format!("http://127.0.0.1:{port}");
        let http = reqwest::Client::builder().no_proxy().build()?;
        process.wait_until(async || http.get(&base).send().await.is_ok()).await?;
        Ok(Some(Self { base, http, process }))
    }

    /// The URL of the endpoint `id`.
    pub fn url(&self, id: &str) -> String {
        format!("{}/{id}", self.base)
    }

    /// Creates the realm's webhook `id` for some types, with this receiver as its endpoint. Returns its secret.
    ///
    /// # Errors
    /// The server refuses.
    pub async fn subscribe(
        &self,
        realm: &Realm<'_>,
        id: &str,
        types: &[&str],
        behavior: &str,
    ) -> Result<String> {
        let webhook = json!({"id": id, "name": id, "url": self.url(id), "types": types});
        let created = realm.keyraft().admin(Method::POST, &realm.path("/webhooks"), Some(webhook)).await?;
        let created: Value = created.json().await?;
        let secret = created["secret"].as_str().context("no secret")?;
        self.set(id, secret, behavior).await?;
        Ok(secret.to_owned())
    }

    /// Sets an endpoint's secret, and its response to a valid request: `accept`, `redirect`, `gone`, `fail` or `hang`.
    ///
    /// # Errors
    /// No answer.
    pub async fn set(&self, id: &str, secret: &str, behavior: &str) -> Result<()> {
        let settings = json!({"secret": secret, "behavior": behavior});
        self.http.put(self.url(id)).json(&settings).send().await?.error_for_status()?;
        Ok(())
    }

    /// Returns an endpoint's requests, each with `id`, `status`, the number of `signatures` and the verified `payload`.
    ///
    /// # Errors
    /// No answer.
    pub async fn received(&self, id: &str) -> Result<Vec<Value>> {
        Ok(self.http.get(self.url(id)).send().await?.json().await?)
    }

    /// Waits until an endpoint has answered `count` different messages with `status`, and returns them.
    ///
    /// # Errors
    /// It does not in time.
    pub async fn until(&self, id: &str, status: u16, count: usize) -> Result<Vec<Value>> {
        Wait::timeouts(2)
            .until(async || {
                let mut found = self.received(id).await?;
                found.retain(|request| request["status"] == status);
                found.sort_by_key(|request| request["id"].to_string());
                found.dedup_by(|a, b| a["id"] == b["id"]);
                ready_if!(found.len() >= count, "{id} has only {found:?}")?;
                Ok(found)
            })
            .await
            .with_context(|| self.process.log())
    }
}
