//! Measures refreshes, health checks and memory while the logins run.

use std::{sync::Arc, time::Duration};

use anyhow::{Context as _, Result};
use tokio::{task::JoinHandle, time::Instant};
use url::Url;

use super::{Deployment, Timed, open_loop};
use crate::{
    browser::Browser,
    http::{Http, HttpRequest},
    process,
    setup::{BENCH, USER},
};

/// Refreshes per second, and as many health checks, across the nodes.
const RATE: f64 = 30.0;
/// The interval between two readings of resident memory.
const MEMORY_INTERVAL: Duration = Duration::from_millis(100);

/// The measurements of one phase.
pub(super) struct Probes {
    pub(super) refreshes: Vec<Duration>,
    pub(super) health_checks: Vec<Duration>,
    pub(super) errors: Vec<String>,
    /// The most resident memory of any node, in each half of the phase.
    pub(super) peak_bytes: [f64; 2],
}

/// Signs in, then probes for `span` on another thread, so that no probe waits behind this process's logins.
pub(super) async fn start(
    deployment: &Arc<Deployment>,
    span: Duration,
) -> Result<JoinHandle<Result<Probes>>> {
    let tokens =
        Browser::default().sign_in(&mut deployment.connect(0), &deployment.target, BENCH, USER.0).await?;
    let token = tokens["refresh_token"].as_str().context("no refresh token")?.to_owned();
    let deployment = Arc::clone(deployment);
    Ok(tokio::task::spawn_blocking(move || {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
        runtime.block_on(probe(&deployment, &token, span))
    }))
}

async fn probe(deployment: &Arc<Deployment>, token: &str, span: Duration) -> Result<Probes> {
    let (refreshes, health_checks, peak_bytes) = tokio::join!(
        open_loop(RATE, span, |number| refresh(Arc::clone(deployment), number, token.to_owned())),
        open_loop(RATE, span, |number| check_health(Arc::clone(deployment), number)),
        async { anyhow::Ok([peak(deployment, span / 2).await?, peak(deployment, span / 2).await?]) },
    );
    let times = |all: &[Timed<()>]| all.iter().map(|probe| probe.ended - probe.due).collect();
    let errors = refreshes.iter().chain(&health_checks).filter_map(|probe| probe.result.as_ref().err());
    Ok(Probes {
        refreshes: times(&refreshes),
        health_checks: times(&health_checks),
        errors: errors.map(|error| format!("{error:#}")).collect(),
        peak_bytes: peak_bytes?,
    })
}

async fn refresh(deployment: Arc<Deployment>, number: u32, token: String) -> Result<()> {
    let basic = BENCH.basic();
    let form = HttpRequest::form(&[("grant_type", "refresh_token"), ("refresh_token", &token)]);
    deployment.connect(number).post(&deployment.target.token, form.authorized(&basic)).await?.ok().map(drop)
}

async fn check_health(deployment: Arc<Deployment>, number: u32) -> Result<()> {
    let base = &deployment.management[number as usize % deployment.management.len()];
    let url = Url::parse(&format!("{base}/health/ready"))?;
    Http::default().get(&url, HttpRequest::plain()).await?.ok().map(drop)
}

async fn peak(deployment: &Deployment, span: Duration) -> Result<f64> {
    let end = Instant::now() + span;
    let mut most = 0.0_f64;
    while Instant::now() < end {
        for node in &deployment.nodes {
            most = most.max(process::resident_bytes(node.pid)?);
        }
        tokio::time::sleep(MEMORY_INTERVAL).await;
    }
    Ok(most)
}
