//! A third-party SCIM service provider to provision into: the Python package `scim2-server`.

use std::path::PathBuf;
use std::process::Command;

use anyhow::{Context as _, Result, ensure};
use serde_json::Value;

use crate::skip::skip;
use crate::tools::{find_program, folder, python_with};
use crate::{child::Child, ports::free_port};

/// Returns a Python interpreter that has the pinned SCIM packages, or skips the test (`None`) without Python.
///
/// # Errors
/// The packages cannot be installed.
pub fn scim_python() -> Result<Option<PathBuf>> {
    if find_program("python3").is_none() {
        skip("python3 is not installed");
        return Ok(None);
    }
    python_with("scim", &folder().join("clients/python/scim_requirements.txt")).map(Some)
}

/// A running `scim2-server`, which validates requests and keeps its resources in memory. It stops when it is dropped.
#[derive(Debug)]
pub struct ScimReceiver {
    url: String,
    http: reqwest::Client,
    process: Child,
}

impl ScimReceiver {
    /// The only bearer token that it accepts.
    pub const TOKEN: &str = "receiver-token";

    /// Starts it on a free port, or skips the test (`None`) without Python.
    ///
    /// # Errors
    /// The package cannot be installed, or the program does not start.
    pub async fn start() -> Result<Option<Self>> {
        let Some(python) = scim_python()? else { return Ok(None) };
        let port = free_port()?.to_string();
        let mut command = Command::new(python.with_file_name("scim2-server"));
        command.args(["--hostname", "127.0.0.1", "--port", &port, "--bearer-token", Self::TOKEN]);
        let mut process = Child::start("scim2-server", Child::folder("scim2-server")?, &mut command)?;
        let url = format!("http://127.0.0.1:{port}/v2");
        let http = reqwest::Client::builder().no_proxy().build()?;
        process.wait_until(async || http.get(&url).send().await.is_ok()).await?;
        Ok(Some(Self { url, http, process }))
    }

    /// The SCIM base URL, without a trailing slash.
    pub fn url(&self) -> &str {
        &self.url
    }

    /// Returns every resource at `endpoint`, which is `Users` or `Groups`.
    ///
    /// # Errors
    /// No answer, or more resources than fit on one page (1,000).
    pub async fn list(&self, endpoint: &str) -> Result<Vec<Value>> {
        let request = self.http.get(format!("{}/{endpoint}?count=1000", self.url)).bearer_auth(Self::TOKEN);
        let response = request.send().await.with_context(|| self.process.log())?;
        let page: Value = response.error_for_status()?.json().await?;
        let resources = page["Resources"].as_array().cloned().unwrap_or_default();
        ensure!(page["totalResults"] == resources.len(), "the {endpoint} do not fit on one page");
        Ok(resources)
    }
}
