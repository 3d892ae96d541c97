//! Runs `keyraft apply` through a proxy that records its writes and can refuse them.

use std::{
    path::Path,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
};

use anyhow::{Result, ensure};
use axum::{
    body::{Body, to_bytes},
    extract::{Request, State},
    response::Response,
};
use http::{Method, StatusCode, header};
use serde_json::Value;
use tokio::{net::TcpListener, task::JoinHandle};

use crate::operations::start_and_stop::{Folder, binary, client};

/// The result of one command.
#[derive(Default)]
pub(super) struct Run {
    /// Standard output, then standard error.
    pub(super) output: String,
    pub(super) succeeded: bool,
    /// The method and path of each write that reached the server.
    pub(super) writes: Vec<String>,
    /// The watched realm's partial export after each write.
    pub(super) states: Vec<Value>,
}

#[derive(Default)]
struct Recorder {
    run: Run,
    write_limit: Option<usize>,
    watched: Option<String>,
}

struct Proxy {
    upstream: String,
    http: reqwest::Client,
    recorder: Mutex<Recorder>,
}

impl Proxy {
    fn recorder(&self) -> MutexGuard<'_, Recorder> {
        self.recorder.lock().unwrap_or_else(PoisonError::into_inner)
    }

    async fn forward(&self, request: Request) -> Result<Response> {
        let (parts, body) = request.into_parts();
        let path = parts.uri.path();
        let is_write =
            parts.method != Method::GET && path.starts_with("/admin") && !path.ends_with("/partial-export");
        if is_write {
            let mut recorder = self.recorder();
            ensure!(recorder.write_limit != Some(recorder.run.writes.len()), "the connection was cut");
            recorder.run.writes.push(format!("{} {path}", parts.method));
        }
        let mut headers = parts.headers;
        headers.remove(header::HOST);
        let request = self.http.request(parts.method, format!("{}{}", self.upstream, parts.uri));
        let answer = request.headers(headers.clone()).body(to_bytes(body, usize::MAX).await?).send().await?;
        let watched = self.recorder().watched.clone().filter(|_| is_write);
        if let Some(realm) = watched {
            let export = format!("{}/admin/realms/{realm}/partial-export?exportClients=true", self.upstream);
            let request =
                self.http.post(export).header(header::AUTHORIZATION, &headers[header::AUTHORIZATION]);
            let state = request.send().await?.error_for_status()?.json().await?;
            self.recorder().run.states.push(state);
        }
        let mut response = Response::builder().status(answer.status());
        if let Some(location) = answer.headers().get(header::LOCATION) {
            response = response.header(header::LOCATION, location);
        }
        Ok(response.body(Body::from(answer.bytes().await?))?)
    }
}

/// The command, a folder for its files, and the proxy.
pub(super) struct Tool {
    pub(super) folder: Folder,
    url: String,
    proxy: Arc<Proxy>,
    server: JoinHandle<()>,
}

impl Tool {
    pub(super) async fn start(upstream: &str) -> Result<Self> {
        let proxy =
            Arc::new(Proxy { upstream: upstream.to_owned(), http: client()?, recorder: Mutex::default() });
        let listener = TcpListener::bind("127.0.0.1:0").await?;
        let url = format!("http://{}", listener.local_addr()?);
        let handler = async |State(proxy): State<Arc<Proxy>>, request: Request| {
            proxy.forward(request).await.map_err(|error| (StatusCode::BAD_GATEWAY, error.to_string()))
        };
        let router = axum::Router::new().fallback(handler).with_state(proxy.clone());
        let server = tokio::spawn(async move { drop(axum::serve(listener, router).await) });
        Ok(Self { folder: Folder::new()?, url, proxy, server })
    }

    /// Has the next run fail after that many writes.
    pub(super) fn cut_after(&self, writes: usize) {
        self.proxy.recorder().write_limit = Some(writes);
    }

    /// Has the next run record a realm after each write.
    pub(super) fn watch(&self, realm: &str) {
        self.proxy.recorder().watched = Some(realm.to_owned());
    }

    pub(super) async fn apply(&self, file: &Value, options: &[&str]) -> Result<Run> {
        let path = self.folder.path().join("realm.json");
        std::fs::write(&path, file.to_string())?;
        self.apply_path(&path, options, &[]).await
    }

    pub(super) async fn apply_path(
        &self,
        path: &Path,
        options: &[&str],
        variables: &[(&str, &str)],
    ) -> Result<Run> {
        let mut command = binary();
        command.arg("apply").arg("--file").arg(path).args(["--server", &self.url]);
        command.args(["--password:env", "APPLY_PASSWORD"]).args(options);
        command.env("APPLY_PASSWORD", "admin").envs(variables.iter().copied());
        let ended = tokio::process::Command::from(command).output().await?;
        let output = String::from_utf8(ended.stdout)? + str::from_utf8(&ended.stderr)?;
        Ok(Run {
            output,
            succeeded: ended.status.success(),
            ..std::mem::take(&mut *self.proxy.recorder()).run
        })
    }

    /// Applies a file twice, and checks that the second run reports and writes nothing. Returns the first run.
    pub(super) async fn settle(&self, file: &Value, options: &[&str]) -> Result<Run> {
        let first = self.apply(file, options).await?;
        ensure!(first.succeeded, "{}", first.output);
        let second = self.apply(file, options).await?;
        ensure!(second.succeeded && second.output.starts_with("Nothing to change.\n"), "{}", second.output);
        ensure!(second.writes.is_empty(), "{:?}", second.writes);
        Ok(first)
    }
}

impl Drop for Tool {
    fn drop(&mut self) {
        self.server.abort();
    }
}
