//! Warms a provider up until its rate is steady, then measures it.
//!
//! The load does not pause between the two, and every round counts. Work that a server defers, such as garbage
//! collection and batched writes, therefore enters the measurement at the rate at which it arises.

use std::time::{Duration, Instant};

use anyhow::{Result, ensure};

use super::{Options, deployment::Deployment};
use crate::{measure, process, scenario::Scenario};

/// The number of latest rounds that are compared with as many before them.
const COMPARED_ROUNDS: usize = 3;
/// The relative change below which a rate is steady.
const MAX_CHANGE: f64 = 0.05;
/// The JIT compiler's share of the CPU time below which a JVM is warm. On few cores, the rate can stay level for a
/// minute while methods wait to be compiled.
const MAX_COMPILER_SHARE: f64 = 0.02;

/// The work done in a span of time. Times are in seconds.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Usage {
    pub(crate) operations: f64,
    pub(crate) wall: f64,
    /// The CPU time of all nodes.
    pub(crate) server: f64,
    /// The part of `server` that JIT compiler threads used.
    pub(crate) compiler: f64,
    /// The CPU time of the database; `None` if its process is unknown.
    pub(crate) database: Option<f64>,
}

impl Usage {
    /// Returns the operations per CPU-second of the server.
    pub(crate) fn rate(&self) -> f64 {
        self.operations / self.server
    }

    pub(crate) fn compiler_share(&self) -> f64 {
        self.compiler / self.server
    }

    fn since(&self, earlier: &Self) -> Self {
        Self {
            operations: self.operations - earlier.operations,
            wall: self.wall - earlier.wall,
            server: self.server - earlier.server,
            // A JVM ends idle compiler threads, whose time then leaves the sum.
            compiler: (self.compiler - earlier.compiler).max(0.0),
            database: self.database.zip(earlier.database).map(|(now, then)| now - then),
        }
    }
}

/// The result of one scenario at one provider.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Outcome {
    pub(crate) usage: Usage,
    pub(crate) p50: Duration,
    pub(crate) p99: Duration,
    pub(crate) warm_up: Duration,
    /// Whether the warm-up ended at its cap, before the rate was steady.
    pub(crate) is_capped: bool,
}

/// Warms up in rounds, then measures all further rounds as one.
pub(super) async fn measure(
    deployment: &Deployment,
    scenario: Scenario,
    options: &Options,
) -> Result<Outcome> {
    let workers = &deployment.workers(scenario, options).await?;
    let round = Duration::from_secs_f64(options.seconds);
    let began = Instant::now();
    let total = |operations: f64| -> Result<Usage> {
        Ok(Usage {
            operations,
            wall: began.elapsed().as_secs_f64(),
            server: deployment.sum_over_nodes(process::cpu_seconds)?,
            compiler: deployment.sum_over_nodes(process::jit_cpu_seconds)?,
            database: deployment.database_pid.map(process::cpu_seconds_with_children).transpose()?,
        })
    };
    let mut warm = total(0.0)?;
    let mut totals = vec![warm];
    while warm.wall < options.warm_up || (warm.wall < options.warm_up_cap && !is_steady(&totals)) {
        warm = total(warm.operations + measure::round(workers, round).await?.len() as f64)?;
        totals.push(warm);
    }
    let warm_up = began.elapsed();
    let mut latencies = measure::round(workers, round * u32::try_from(options.rounds.max(1))?).await?;
    let usage = total(warm.operations + latencies.len() as f64)?.since(&warm);
    ensure!(
        usage.server > measure::MIN_CPU_SECONDS,
        "the processes were idle; are their ids the provider's?"
    );
    latencies.sort_unstable();
    let [p50, p99] = [50, 99].map(|percent| measure::percentile(&latencies, percent));
    Ok(Outcome { usage, p50, p99, warm_up, is_capped: !is_steady(&totals) })
}

/// Returns whether the warm-up is over, given the running totals at its start and after each round.
fn is_steady(totals: &[Usage]) -> bool {
    let mut marks = totals.iter().rev().step_by(COMPARED_ROUNDS);
    let (Some(end), Some(middle), Some(start)) = (marks.next(), marks.next(), marks.next()) else {
        return false;
    };
    let change = end.since(middle).rate() / middle.since(start).rate() - 1.0;
    change.abs() < MAX_CHANGE && end.since(start).compiler_share() < MAX_COMPILER_SHARE
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn warm_up_ends_when_the_rate_is_level_and_the_compiler_is_idle() {
        let cases: [(&[u32], f64, bool); 6] = [
            (&[100, 100, 100, 100, 100], 0.0, false),
            (&[100, 100, 100, 104, 104, 104], 0.01, true),
            (&[100, 100, 100, 106, 106, 106], 0.0, false),
            (&[100, 100, 100, 94, 94, 94], 0.0, false),
            (&[100, 100, 100, 100, 100, 100], 0.03, false),
            (&[5, 20, 90, 110, 100, 110, 100, 90], 0.0, true),
        ];
        for (rates, compiler, expected) in cases {
            let mut total = Usage::default();
            let mut totals = vec![total];
            for rate in rates {
                total.operations += f64::from(*rate);
                total.server += 1.0;
                total.compiler += compiler;
                totals.push(total);
            }
            assert_eq!(is_steady(&totals), expected, "{rates:?} with {compiler}");
        }
    }
}
