//! Runs a scenario and counts the processor time that providers spend on it.

use std::{
    sync::Arc,
    time::{Duration, Instant},
};

use anyhow::{Context as _, Result, ensure};
use tokio::{sync::Mutex, task::JoinSet};

use crate::{process, scenario::Scenario, setup::Target, table::count, worker::Worker};

/// How a scenario is run.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Pace {
    /// Requests in flight.
    pub(crate) connections: usize,
    /// Time before anything counts.
    pub(crate) warm_up: Duration,
    /// Time of a round.
    pub(crate) round: Duration,
    /// Rounds, of which the best counts: whatever else the machine does only ever adds to the cost.
    pub(crate) rounds: usize,
}

/// Who is asked: at each target in turn. What all the processes spend is counted.
#[derive(Clone, Debug)]
pub(crate) struct Contender {
    pub(crate) targets: Vec<Target>,
    pub(crate) pids: Vec<u32>,
}

/// What came out.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Measured {
    /// Operations per CPU-second of the provider, in the best round.
    pub(crate) per_cpu_second: f64,
    /// The same in the worst round.
    pub(crate) worst: f64,
    /// Operations per second of the clock in the best round: how busy it was.
    pub(crate) per_second: f64,
}

impl Measured {
    /// In words.
    pub(crate) fn told(&self) -> String {
        let Self { per_cpu_second: rate, worst, per_second } = self;
        format!(
            "{:>8} per CPU-second ({} at worst) {:>9.1} µs  {per_second:>7.0}/s wall",
            count(*rate),
            count(*worst),
            1e6 / rate
        )
    }
}

/// Carries a scenario out against all contenders, round by round in turn, so that whoever shares the machine is in the way of each
/// of them alike.
///
/// For each the first operation that failed, if one did: a rate with failures in it means nothing.
pub(crate) async fn run(scenario: Scenario, contenders: &[Contender], pace: Pace) -> Vec<Result<Measured>> {
    let mut all = Vec::new();
    for contender in contenders {
        all.push(Runner::start(scenario, contender, pace).await);
    }
    for _ in 0..pace.rounds {
        for runner in &mut all {
            if let Ok(running) = runner
                && let Err(error) = running.round(pace.round).await
            {
                *runner = Err(error);
            }
        }
    }
    all.into_iter().map(|runner| runner.map(|runner| runner.best)).collect()
}

/// One scenario at one contender.
struct Runner {
    pids: Vec<u32>,
    workers: Vec<Arc<Mutex<Worker>>>,
    best: Measured,
}

impl Runner {
    /// Signs workers in and lets them warm it up.
    async fn start(scenario: Scenario, contender: &Contender, pace: Pace) -> Result<Self> {
        let mut workers = Vec::new();
        for target in contender.targets.iter().cycle().take(scenario.operation.at_once(pace.connections)) {
            workers.push(Arc::new(Mutex::new(Worker::start(scenario, target.clone()).await?)));
        }
        round(&workers, pace.warm_up).await?;
        let best = Measured { worst: f64::INFINITY, ..Measured::default() };
        Ok(Self { pids: contender.pids.clone(), workers, best })
    }

    /// Runs one round and records it if it is the best or the worst so far.
    async fn round(&mut self, span: Duration) -> Result<()> {
        let (cpu, began) = (self.spent()?, Instant::now());
        let done = round(&self.workers, span).await? as f64;
        let (cpu, wall) = (self.spent()? - cpu, began.elapsed().as_secs_f64());
        ensure!(cpu > 0.1, "{:?} spent {cpu:.2} s on {done} operations: are they the provider's?", self.pids);
        let rate = done / cpu;
        if rate > self.best.per_cpu_second {
            self.best = Measured { per_cpu_second: rate, per_second: done / wall, ..self.best };
        }
        self.best.worst = self.best.worst.min(rate);
        Ok(())
    }

    fn spent(&self) -> Result<f64> {
        self.pids.iter().map(|pid| process::cpu_seconds(*pid)).sum()
    }
}

/// How many operations all workers finish within `span`.
async fn round(workers: &[Arc<Mutex<Worker>>], span: Duration) -> Result<u64> {
    let deadline = Instant::now() + span;
    let mut tasks = JoinSet::new();
    for worker in workers {
        let worker = Arc::clone(worker);
        tasks.spawn(async move {
            let (mut worker, mut done) = (worker.lock().await, 0);
            while Instant::now() < deadline {
                worker.once().await.with_context(|| format!("after {done} operations"))?;
                done += 1;
            }
            Ok::<u64, anyhow::Error>(done)
        });
    }
    let mut done = 0;
    while let Some(finished) = tasks.join_next().await {
        done += finished??;
    }
    Ok(done)
}
