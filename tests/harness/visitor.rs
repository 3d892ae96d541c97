//! A client that signs the administrator in at any node of a cluster.

use anyhow::{Context as _, Result};
use reqwest::Client;
use serde_json::Value;

/// Name and password of the administrator that the first node makes.
pub(crate) const ADMINISTRATOR: &str = "admin";
pub(crate) const PASSWORD: &str = "4fT0v9zLk2QmXw7R";

/// A client of the cluster's nodes.
#[derive(Clone, Debug)]
pub struct ClusterClient {
    pub(crate) http: Client,
    /// One for each node.
    pub(crate) urls: Vec<String>,
    /// The readiness URL of each node.
    pub(crate) healths: Vec<String>,
}

impl ClusterClient {
    /// Returns the number of nodes.
    pub fn count(&self) -> usize {
        self.urls.len()
    }

    /// Whether a node reports that it is ready.
    pub async fn is_ready(&self, place: usize) -> bool {
        let asked = self.http.get(&self.healths[place]).send().await;
        asked.is_ok_and(|answer| answer.status().is_success())
    }

    /// The administrator signs in at a node; the refresh token, or the status of the answer.
    ///
    /// # Errors
    /// The node cannot be reached.
    pub async fn sign_in(&self, place: usize) -> Result<std::result::Result<String, u16>> {
        let form = [("grant_type", "password"), ("username", ADMINISTRATOR), ("password", PASSWORD)];
        self.token(place, &form).await
    }

    /// Uses a refresh token at a node; a new one, or the status of the answer.
    ///
    /// # Errors
    /// The node cannot be reached.
    pub async fn refresh(&self, place: usize, token: &str) -> Result<std::result::Result<String, u16>> {
        self.token(place, &[("grant_type", "refresh_token"), ("refresh_token", token)]).await
    }

    /// Ends the session of a refresh token at a node.
    ///
    /// # Errors
    /// The node cannot be reached, or refuses.
    pub async fn sign_out(&self, place: usize, token: &str) -> Result<()> {
        let url = format!("{}/realms/master/protocol/openid-connect/logout", self.urls[place]);
        let form = [("client_id", "admin-cli"), ("refresh_token", token)];
        self.http.post(url).form(&form).send().await?.error_for_status()?;
        Ok(())
    }

    /// Returns the body of a node's `/health/ready` or `/health/live`.
    ///
    /// # Errors
    /// The node cannot be reached.
    pub async fn health(&self, place: usize, probe: &str) -> Result<Value> {
        Ok(self.http.get(self.healths[place].replace("ready", probe)).send().await?.json().await?)
    }

    async fn token(&self, place: usize, form: &[(&str, &str)]) -> Result<std::result::Result<String, u16>> {
        let url = format!("{}/realms/master/protocol/openid-connect/token", self.urls[place]);
        let form: Vec<_> = form.iter().copied().chain([("client_id", "admin-cli")]).collect();
        let answer = self.http.post(url).form(&form).send().await?;
        let status = answer.status();
        if !status.is_success() {
            return Ok(Err(status.as_u16()));
        }
        let body: Value = answer.json().await?;
        Ok(Ok(body["refresh_token"].as_str().context("no refresh token")?.to_owned()))
    }
}
