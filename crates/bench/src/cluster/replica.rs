//! Runs one node of a group in its own process, controlled by lines on standard input. Every kind of log uses this
//! code.
//!
//! Commands and their responses:
//!
//! - `leads`: 0 or 1.
//! - `once`: 1, as soon as a write was acknowledged.
//! - `write WRITERS MILLIS RATE`: see [`Burst`]. `RATE` is the limit per second, or 0 for no limit.
//! - `fill SESSIONS`: the bytes that the log accounts for the sessions, or `-`.
//!
//! The node exits at the end of its input.

use std::{
    fmt,
    str::FromStr,
    sync::Arc,
    time::{Duration, Instant},
};

use anyhow::{Context as _, Result, bail, ensure};
use tokio::{
    io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader},
    task::JoinSet,
    time::{Interval, timeout},
};

/// The size of a written value, in bytes.
pub(crate) const VALUE: usize = 100;
/// The maximum number of writers.
pub(crate) const WRITERS: usize = 512;

/// The timeout of a write while the leader may be down.
const RETRY_TIMEOUT: Duration = Duration::from_millis(300);

/// A node of a replicated log.
pub(crate) trait Replica: Send + Sync + 'static {
    /// Whether it is the leader, so that its writes need no forwarding.
    fn is_leader(&self) -> impl Future<Output = bool> + Send;

    /// Writes [`VALUE`] bytes for one writer, and waits until a majority has stored them as durably as the log is
    /// configured to.
    fn write(&self, writer: usize) -> impl Future<Output = Result<()>> + Send;

    /// Creates `sessions` sessions with two clients each and returns the bytes that the log accounts for them, or
    /// `None` if the log has no sessions.
    fn fill(&self, sessions: usize) -> impl Future<Output = Result<Option<u64>>> + Send;
}

/// The result of a burst of concurrent writes.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub(crate) struct Burst {
    /// Acknowledged writes.
    pub(crate) count: u64,
    /// The duration of the burst.
    pub(crate) micros: u64,
    /// The median latency in µs, followed by the 99th and 99.9th percentiles.
    pub(crate) p50: u64,
    pub(crate) p99: u64,
    pub(crate) p999: u64,
}

impl Burst {
    fn from_latencies(mut latencies: Vec<u64>, took: Duration) -> Self {
        latencies.sort_unstable();
        let at = |share: usize| latencies.get(latencies.len() * share / 1_000).copied().unwrap_or_default();
        let micros = u64::try_from(took.as_micros()).unwrap_or(u64::MAX);
        Self { count: latencies.len() as u64, micros, p50: at(500), p99: at(990), p999: at(999) }
    }
}

impl fmt::Display for Burst {
    fn fmt(&self, to: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { count, micros, p50, p99, p999 } = self;
        write!(to, "{count} {micros} {p50} {p99} {p999}")
    }
}

impl FromStr for Burst {
    type Err = anyhow::Error;

    fn from_str(line: &str) -> Result<Self> {
        let numbers: Vec<u64> = line.split(' ').map(str::parse).collect::<Result<_, _>>()?;
        let [count, micros, p50, p99, p999] = numbers[..] else { bail!("{line:?} is not five numbers") };
        Ok(Self { count, micros, p50, p99, p999 })
    }
}

/// Executes commands from standard input until it is closed.
///
/// # Errors
/// Fails on an unknown command or a failed one.
pub(crate) async fn serve<R: Replica>(replica: R) -> Result<()> {
    let replica = Arc::new(replica);
    let mut lines = BufReader::new(tokio::io::stdin()).lines();
    let mut answers = tokio::io::stdout();
    while let Some(line) = lines.next_line().await? {
        let words: Vec<&str> = line.split(' ').collect();
        let answer = match words[..] {
            ["leads"] => u8::from(replica.is_leader().await).to_string(),
            ["once"] => once(&*replica).await,
            ["write", writers, millis, rate] => {
                let span = Duration::from_millis(millis.parse()?);
                write(&replica, writers.parse()?, span, rate.parse()?).await?.to_string()
            }
            ["fill", sessions] => replica
                .fill(sessions.parse()?)
                .await?
                .map_or_else(|| "-".to_owned(), |bytes| bytes.to_string()),
            _ => bail!("unknown command {line:?}"),
        };
        answers.write_all(format!("{answer}\n").as_bytes()).await?;
        answers.flush().await?;
    }
    Ok(())
}

/// Retries a write after a fixed timeout, regardless of the log's own timeouts, until it succeeds.
async fn once<R: Replica>(replica: &R) -> String {
    while !matches!(timeout(RETRY_TIMEOUT, replica.write(0)).await, Ok(Ok(()))) {
        tokio::time::sleep(Duration::from_millis(1)).await;
    }
    "1".to_owned()
}

/// Runs a burst and stops at the first failure, which would make the rate meaningless. With a `rate`, each writer
/// follows a schedule and catches up immediately on missed writes.
async fn write<R: Replica>(replica: &Arc<R>, writers: usize, span: Duration, rate: u32) -> Result<Burst> {
    ensure!(writers <= WRITERS, "at most {WRITERS} writers");
    let pause = (rate > 0).then(|| Duration::from_secs(writers as u64) / rate);
    let began = Instant::now();
    let mut tasks = JoinSet::new();
    for writer in 0..writers {
        let replica = Arc::clone(replica);
        tasks.spawn(async move {
            let mut latencies = Vec::new();
            let mut times = pause.map(|pause| schedule(began, writer, writers, pause));
            while began.elapsed() < span {
                if let Some(times) = &mut times {
                    times.tick().await;
                }
                let since = Instant::now();
                replica.write(writer).await.with_context(|| format!("after {} writes", latencies.len()))?;
                latencies.push(u64::try_from(since.elapsed().as_micros())?);
            }
            Ok::<_, anyhow::Error>(latencies)
        });
    }
    let mut all = Vec::new();
    while let Some(latencies) = tasks.join_next().await {
        all.append(&mut latencies??);
    }
    Ok(Burst::from_latencies(all, began.elapsed()))
}

/// Returns the schedule of one writer, which writes once per `pause`. The writers are staggered evenly.
fn schedule(began: Instant, writer: usize, writers: usize, pause: Duration) -> Interval {
    let share = writer as f64 / writers as f64;
    tokio::time::interval_at((began + pause.mul_f64(share)).into(), pause)
}
