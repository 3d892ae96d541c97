//! `cargo xtask soak`: runs the long variants of tests that the suites run briefly.
//!
//! The parts are the simulated cluster with many seeds, a hundred thousand visits to the login page, repeated
//! simultaneous starts, the recorded responses on three nodes, three processes with a fault every ten seconds, and
//! random sequences of grants and endings.
//! Histories are written to files, and a test that finds a violation prints its seed and the path of its history.

use std::{path::Path, process::Command};

use anyhow::{Result, bail};
use clap::{Args, ValueEnum};

use crate::{
    command::{print_line, shown, test},
    injected_bugs,
    postgres::Server,
};

/// Options of `soak`.
#[derive(Debug, Args)]
pub(crate) struct Soak {
    /// Minutes for each of the simulation, the fault test and the life-cycle test.
    #[arg(long, default_value_t = 30)]
    minutes: u32,
    /// First random seed.
    #[arg(long, default_value_t = 0)]
    seed: u64,
    /// Run only these parts.
    #[arg(long, value_delimiter = ',')]
    only: Vec<Part>,
    /// Instead, inject bugs one at a time and check that the tests find each.
    #[arg(long, alias = "plant", conflicts_with_all = ["minutes", "seed", "only"])]
    inject_bugs: bool,
}

/// A part of the soak.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum Part {
    /// The simulated cluster, with many seeds.
    Simulation,
    /// A hundred thousand unauthenticated visits to the login page.
    Walks,
    /// Three nodes started at once, a hundred times.
    Starts,
    /// The scenarios of the cluster suite, with long durations.
    Rows,
    /// Three processes with a fault every ten seconds, followed by a check of the history.
    Faults,
    /// Random sequences of grants and endings, compared with a model of who may use what.
    LifeCycle,
}

/// Runs the parts, and names those that failed.
pub(crate) fn run(soak: &Soak) -> Result<()> {
    if soak.inject_bugs {
        return injected_bugs::run();
    }
    let history = std::env::temp_dir().join(format!("keyraft-soak-{}", soak.seed));
    std::fs::create_dir_all(&history)?;
    print_line(&format!(
        "soak: {} minutes a part from seed {}; histories: {}",
        soak.minutes,
        soak.seed,
        history.display()
    ));
    let all = Part::value_variants();
    let mut failed = Vec::new();
    for part in all.iter().filter(|part| soak.only.is_empty() || soak.only.contains(part)) {
        if !soak.part(*part, &history)? {
            failed.extend(part.to_possible_value().map(|value| value.get_name().to_owned()));
        }
    }
    if !failed.is_empty() {
        bail!("seed {}: {}; histories: {}", soak.seed, failed.join(", "), history.display());
    }
    print_line("soak: no violation");
    Ok(())
}

impl Soak {
    fn part(&self, part: Part, history: &Path) -> Result<bool> {
        let minutes = self.minutes.to_string();
        let seed = self.seed.to_string();
        match part {
            Part::Simulation => {
                let mut command = tests(&["--lib"], &["engine::sim::invariants_hold"]);
                command.env("KEYRAFT_MINUTES", minutes).env("KEYRAFT_FIRST_SEED", seed);
                succeeds(command.env("KEYRAFT_HISTORY", history))
            }
            Part::Walks => succeeds(
                tests(&["--test", "e2e"], &["security::anonymous_footprint::"]).env("KEYRAFT_LONG", "1"),
            ),
            Part::Starts => {
                let mut command = tests(&["--test", "integration"], &["three_nodes_started_at_once"]);
                succeeds(command.env("KEYRAFT_TEST_FORMATIONS", "100"))
            }
            Part::Rows => over_postgres(|url| {
                let mut command = tests(&["--test", "cluster"], LONG_ROWS);
                command.env("KEYRAFT_LONG", "1").env("KEYRAFT_TEST_DB", "pg").env("KEYRAFT_TEST_PG_URL", url);
                succeeds(&mut command)
            }),
            Part::Faults => over_postgres(|url| {
                let mut command = tests(&["--test", "cluster"], &["faults"]);
                command.env("KEYRAFT_MINUTES", &minutes).env("KEYRAFT_FIRST_SEED", &seed);
                command.env("KEYRAFT_HISTORY", history);
                command.env("KEYRAFT_TEST_DB", "pg").env("KEYRAFT_TEST_PG_URL", url);
                succeeds(&mut command)
            }),
            Part::LifeCycle => {
                let mut command = tests(&["--test", "e2e"], &["tokens::life_cycle::random_sequences"]);
                succeeds(command.env("KEYRAFT_MINUTES", minutes).env("KEYRAFT_FIRST_SEED", seed))
            }
        }
    }
}

/// The scenarios that take longer with `KEYRAFT_LONG`: many starts, a one-minute pause, and five minutes without the
/// mesh.
const LONG_ROWS: &[&str] = &["concurrent_first_start", "paused_leader", "full_partition"];

/// Returns the command that runs a target's tests whose names contain one of `names`, one at a time and with their
/// output.
fn tests(target: &[&str], names: &[&str]) -> Command {
    let targets = target.iter().chain(&["--"]).chain(names).chain(&["--test-threads=1", "--nocapture"]);
    test(targets.copied())
}

/// Runs a command without a time limit, and returns whether it succeeded.
fn succeeds(command: &mut Command) -> Result<bool> {
    print_line(&format!("$ {}", shown(command)));
    Ok(command.status()?.success())
}

fn over_postgres(run: impl Fn(&str) -> Result<bool>) -> Result<bool> {
    let server = Server::require()?;
    run(&server.url())
}
