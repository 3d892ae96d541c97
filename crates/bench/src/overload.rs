//! Offers three nodes more logins than they can serve, and measures what happens to those and to other requests.

mod logins;
mod probes;

use std::{path::PathBuf, sync::Arc, time::Duration};

use anyhow::{Context as _, Result, ensure};
use clap::{Args, value_parser};
use serde_json::json;
use tokio::{task::JoinSet, time::Instant};
use url::Url;

use self::{logins::Logins, probes::Probes};
use crate::{
    http::{Http, HttpRequest},
    measure::percentile,
    peer::Peer,
    print_line, process,
    servers::{ADMIN, Servers},
    setup::{self, Target},
    table::count,
};

const REALM: &str = "bench-overload";
const VARIABLES: [(&str, &str); 4] = [
    ("KC_HEALTH_ENABLED", "true"),
    ("KC_METRICS_ENABLED", "true"),
    ("KC_PROXY_HEADERS", "xforwarded"),
    ("KC_PROXY_TRUSTED_ADDRESSES", "127.0.0.1"),
];
/// The time after which a client gives up.
const TIMEOUT: Duration = Duration::from_secs(15);

/// The options of `bench overload`.
#[derive(Args, Debug)]
pub(crate) struct Options {
    /// Keyraft's binary.
    #[arg(long)]
    server: PathBuf,
    /// The URL of an empty PostgreSQL database.
    #[arg(long)]
    database: String,
    /// The number of users who take turns to sign in.
    #[arg(long, default_value_t = 10_000, value_parser = value_parser!(u32).range(1..=1_000_000))]
    users: u32,
    /// The offered logins, as a multiple of the measured capacity.
    #[arg(long, default_value_t = 5, value_parser = value_parser!(u32).range(1..=100))]
    factor: u32,
    /// Seconds of overload. The other phases are shorter in proportion.
    #[arg(long, default_value_t = 30, value_parser = value_parser!(u64).range(6..=1_800))]
    seconds: u64,
}

/// The running cluster with its realm.
struct Deployment {
    nodes: Vec<Peer>,
    management: Vec<String>,
    target: Target,
    users: u32,
}

impl Deployment {
    /// Returns a new connection, to each node in turn as `number` rises.
    fn connect(&self, number: u32) -> Http {
        Http::via(std::slice::from_ref(&self.nodes[number as usize % self.nodes.len()].url))
    }

    /// Returns the highest Raft term, which rises with each election.
    async fn term(&self) -> Result<u64> {
        let mut highest = 0;
        for base in &self.management {
            let url = Url::parse(&format!("{base}/metrics"))?;
            let metrics = Http::default().get(&url, HttpRequest::plain()).await?.ok()?;
            let term = metrics.text()?.lines().find_map(|line| line.strip_prefix("keyraft_cluster_term "));
            highest = highest.max(term.context("the metrics have no Raft term")?.parse()?);
        }
        Ok(highest)
    }
}

/// One column of the table.
struct Phase {
    span: Duration,
    logins: Logins,
    probes: Probes,
    elections: u64,
}

impl Phase {
    async fn measure(
        deployment: &Arc<Deployment>,
        span: Duration,
        load: impl AsyncFnOnce(Duration) -> Logins,
    ) -> Result<Self> {
        let term = deployment.term().await?;
        let probes = probes::start(deployment, span).await?;
        let logins = load(span).await;
        let probes = probes.await??;
        for error in logins.errors.first().into_iter().chain(probes.errors.first()) {
            print_line(&format!("first failure: {error}"));
        }
        Ok(Self { span, logins, probes, elections: deployment.term().await?.saturating_sub(term) })
    }

    fn per_second(&self, number: usize) -> f64 {
        number as f64 / self.span.as_secs_f64()
    }

    fn cells(&self) -> [(&'static str, String); 13] {
        let Self { logins, probes, .. } = self;
        let [early, late] = probes.peak_bytes.map(|bytes| count(bytes / 1_048_576.0));
        [
            ("logins offered per second", count(self.per_second(logins.offered))),
            ("delay of the load generator, ms", latency(&logins.start_delays)),
            ("logins completed per second", count(self.per_second(logins.completed_in_time))),
            ("completed login, ms", latency(&logins.completed)),
            ("503 with `Retry-After`", count(logins.shed.len() as f64)),
            ("time until that 503, ms", latency(&logins.shed)),
            ("503 without `Retry-After`", count(logins.shed_without_retry_after as f64)),
            ("other answers and timeouts", count(logins.errors.len() as f64)),
            ("refresh, ms", latency(&probes.refreshes)),
            ("`/health/ready`, ms", latency(&probes.health_checks)),
            ("failed refreshes and health checks", count(probes.errors.len() as f64)),
            ("peak memory of a node, first / second half, MiB", format!("{early} / {late}")),
            ("elections", self.elections.to_string()),
        ]
    }
}

/// Runs the benchmark and prints its table.
pub(crate) async fn run(options: &Options) -> Result<()> {
    let load = process::load();
    let folder = std::env::temp_dir().join(format!("keyraft-overload-{}", std::process::id()));
    let servers = Servers::start(&options.server, &options.database, folder, &VARIABLES).await?;
    let nodes = servers.peers();
    let realm =
        json!({ "realm": REALM, "enabled": true, "sslRequired": "none", "bruteForceProtected": true });
    let target = setup::realm(&nodes[0], ADMIN, realm).await?;
    setup::add_users(&nodes[0], ADMIN, REALM, options.users.into()).await?;
    let at =
        &Arc::new(Deployment { nodes, management: servers.management.clone(), target, users: options.users });
    let span = Duration::from_secs(options.seconds);

    let warm_up = logins::saturate(at, span / 10).await;
    ensure!(!warm_up.completed.is_empty(), "no login succeeded: {:?}", warm_up.errors.first());
    let idle = Phase::measure(at, span / 6, async |_| Logins::default()).await?;
    let full = Phase::measure(at, span / 3, async |span| logins::saturate(at, span).await).await?;
    let rate = full.per_second(full.logins.completed_in_time) * f64::from(options.factor);
    ensure!(rate > 0.0, "no login was completed in time");
    let over = Phase::measure(at, span, async |span| logins::offer(at, rate, span).await).await?;

    print_line(&format!("| Three nodes | No logins | At capacity | {} times capacity |", options.factor));
    print_line("|---|---:|---:|---:|");
    for (((name, idle), (_, full)), (_, over)) in idle.cells().into_iter().zip(full.cells()).zip(over.cells())
    {
        print_line(&format!("| {name} | {idle} | {full} | {over} |"));
    }
    print_line(&format!("\nTimes are p50 / p99 / max. The overload lasted {} s.", options.seconds));
    print_line(&format!("Hardware: {}, shared with PostgreSQL and the load generator.", process::machine()));
    print_line(&format!("Load average at the start: {load}."));
    Ok(())
}

/// The result of a request, with the times at which it was due, started and ended.
struct Timed<T> {
    due: Instant,
    started: Instant,
    ended: Instant,
    result: Result<T>,
}

async fn timed<T>(due: Instant, request: impl Future<Output = Result<T>>) -> Timed<T> {
    let started = Instant::now();
    let result = tokio::time::timeout(TIMEOUT, request).await.unwrap_or_else(|late| Err(late.into()));
    Timed { due, started, ended: Instant::now(), result }
}

/// Starts `rate` requests per second for `span`, whether or not the earlier ones have ended.
async fn open_loop<T, F>(rate: f64, span: Duration, request: impl Fn(u32) -> F) -> Vec<Timed<T>>
where
    T: Send + 'static,
    F: Future<Output = Result<T>> + Send + 'static,
{
    let began = Instant::now();
    let mut running = JoinSet::new();
    let mut ended = Vec::new();
    let schedule = (0..u32::MAX).map(|number| (number, Duration::from_secs_f64(f64::from(number) / rate)));
    for (number, after) in schedule.take_while(|(_, after)| *after < span) {
        tokio::time::sleep_until(began + after).await;
        running.spawn(timed(began + after, request(number)));
        ended.extend(std::iter::from_fn(|| running.try_join_next()).flatten());
    }
    ended.extend(running.join_all().await);
    ended
}

/// Formats the median, the 99th percentile and the maximum, in milliseconds.
fn latency(times: &[Duration]) -> String {
    let mut sorted = times.to_vec();
    sorted.sort_unstable();
    let Some(max) = sorted.last() else { return "–".to_owned() };
    [percentile(&sorted, 50), percentile(&sorted, 99), *max]
        .map(|time| count(time.as_secs_f64() * 1e3))
        .join(" / ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn open_loop_starts_every_request_before_any_has_ended() {
        let all = Arc::new(tokio::sync::Barrier::new(10));

        let ended = open_loop(1_000.0, Duration::from_millis(10), |_| {
            let all = Arc::clone(&all);
            async move { Ok(all.wait().await) }
        })
        .await;

        assert_eq!(ended.iter().filter(|request| request.result.is_ok()).count(), 10);
    }
}
