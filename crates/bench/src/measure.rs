//! Runs a scenario and measures the CPU time that providers spend on it.

use std::{
    sync::Arc,
    time::{Duration, Instant},
};

use anyhow::{Context as _, Result, ensure};
use tokio::{sync::Mutex, task::JoinSet};

use crate::{process, scenario::Scenario, setup::Target, table::count, worker::Worker};

/// Less CPU time than this in a measurement means that the process ids are wrong.
pub(crate) const MIN_CPU_SECONDS: f64 = 0.1;

/// A worker that each round lends to a task.
pub(crate) type SharedWorker = Arc<Mutex<Worker>>;

/// The settings for running a scenario.
#[derive(Clone, Copy, Debug)]
pub(crate) struct RunSettings {
    /// Requests in flight.
    pub(crate) connections: usize,
    /// The warm-up time before measuring.
    pub(crate) warm_up: Duration,
    /// The duration of a round.
    pub(crate) round: Duration,
    /// The number of rounds. The best counts, because other load on the machine only adds to the cost.
    pub(crate) rounds: usize,
}

/// A provider under test. Requests go to its targets in turn, and the CPU time of its processes and their children is counted.
#[derive(Clone, Debug)]
pub(crate) struct Contender {
    pub(crate) targets: Vec<Target>,
    pub(crate) pids: Vec<u32>,
}

/// The result of a scenario.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Measurement {
    /// Operations per CPU-second of the provider, in the best round.
    pub(crate) per_cpu_second: f64,
    /// The same in the worst round.
    pub(crate) worst: f64,
    /// Operations per wall-clock second in the best round, which shows how busy the provider was.
    pub(crate) per_second: f64,
}

impl Measurement {
    /// Formats the measurement as one line.
    pub(crate) fn summary(&self) -> String {
        let Self { per_cpu_second: rate, worst, per_second } = self;
        format!(
            "{:>8} per CPU-second ({} at worst) {:>9.1} µs  {per_second:>7.0}/s wall",
            count(*rate),
            count(*worst),
            1e6 / rate
        )
    }
}

/// Runs a scenario against all contenders, interleaving their rounds so that other load on the machine affects them
/// equally.
///
/// A contender's result is its first failed operation, if any, because a rate that includes failures is meaningless.
pub(crate) async fn run(
    scenario: Scenario,
    contenders: &[Contender],
    settings: RunSettings,
) -> Vec<Result<Measurement>> {
    let mut all = Vec::new();
    for contender in contenders {
        all.push(Runner::start(scenario, contender, settings).await);
    }
    for _ in 0..settings.rounds {
        for runner in &mut all {
            if let Ok(running) = runner
                && let Err(error) = running.round(settings.round).await
            {
                *runner = Err(error);
            }
        }
    }
    all.into_iter().map(|runner| runner.map(|runner| runner.best)).collect()
}

/// Runs one scenario against one contender.
struct Runner {
    pids: Vec<u32>,
    workers: Vec<SharedWorker>,
    best: Measurement,
}

impl Runner {
    /// Signs the workers in and warms the provider up.
    async fn start(scenario: Scenario, contender: &Contender, settings: RunSettings) -> Result<Self> {
        let mut workers = Vec::new();
        for target in
            contender.targets.iter().cycle().take(scenario.operation.concurrency(settings.connections))
        {
            workers.push(Arc::new(Mutex::new(Worker::start(scenario, target.clone()).await?)));
        }
        round(&workers, settings.warm_up).await?;
        let best = Measurement { worst: f64::INFINITY, ..Measurement::default() };
        Ok(Self { pids: contender.pids.clone(), workers, best })
    }

    /// Runs one round and records it if it is the best or the worst so far.
    async fn round(&mut self, span: Duration) -> Result<()> {
        let cpu = self.spent()?;
        let began = Instant::now();
        let done = round(&self.workers, span).await?.len() as f64;
        let cpu = self.spent()? - cpu;
        let wall = began.elapsed().as_secs_f64();
        ensure!(
            cpu > MIN_CPU_SECONDS,
            "{:?} spent only {cpu:.2} s on {done} operations; are these the provider's process ids?",
            self.pids
        );
        let rate = done / cpu;
        if rate > self.best.per_cpu_second {
            self.best = Measurement { per_cpu_second: rate, per_second: done / wall, ..self.best };
        }
        self.best.worst = self.best.worst.min(rate);
        Ok(())
    }

    fn spent(&self) -> Result<f64> {
        self.pids.iter().map(|pid| process::cpu_seconds_with_children(*pid)).sum()
    }
}

/// Keeps all workers busy for `span`, and returns the latency of each operation.
pub(crate) async fn round(workers: &[SharedWorker], span: Duration) -> Result<Vec<Duration>> {
    let deadline = Instant::now() + span;
    let mut tasks = JoinSet::new();
    for worker in workers {
        let worker = Arc::clone(worker);
        tasks.spawn(async move {
            let mut worker = worker.lock().await;
            let mut latencies = Vec::new();
            while Instant::now() < deadline {
                let began = Instant::now();
                worker.once().await.with_context(|| format!("after {} operations", latencies.len()))?;
                latencies.push(began.elapsed());
            }
            anyhow::Ok(latencies)
        });
    }
    let mut latencies = Vec::new();
    while let Some(finished) = tasks.join_next().await {
        latencies.extend(finished??);
    }
    Ok(latencies)
}

/// Returns a percentile of sorted latencies by nearest rank; zero if there are none.
pub(crate) fn percentile(sorted: &[Duration], percent: usize) -> Duration {
    sorted.get((sorted.len() * percent).div_ceil(100).saturating_sub(1)).copied().unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn percentile_is_the_nearest_rank() {
        let sorted: Vec<_> = (1..=150).map(Duration::from_millis).collect();

        assert_eq!([50, 99, 100].map(|percent| percentile(&sorted, percent).as_millis()), [75, 149, 150]);
        assert_eq!(percentile(&[], 99), Duration::ZERO);
    }
}
