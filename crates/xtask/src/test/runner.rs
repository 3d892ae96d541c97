//! Runs one part: checks its prerequisites, provides its database, and starts its programs.

use std::{env, num::NonZero, process::Command, time::Instant};

use anyhow::{Context as _, Result, ensure};

use super::{
    last_release, limit,
    output::Output,
    programs::Program,
    results::{PartResults, TestResult, Verdict},
    suites::{Part, Suite},
    tiers::{Table, Tier},
};
use crate::{
    command::{print_line, root},
    injected_bugs, needs,
    postgres::Server,
    screenshots,
};

/// Most tests spend much of their time waiting for a timer or another process, so several share a core.
const TESTS_PER_CORE: usize = 3;
/// The same for the cluster suite, where each test runs three servers.
const CLUSTERS_PER_CORE: usize = 2;
/// More tests at once would exhaust the connections of the PostgreSQL that they share.
const MAX_TESTS_AT_ONCE: usize = 8;
/// The number of simulation seeds in the quick and CI tiers.
const FEW_SEEDS: &str = "40";
/// The reason for skipping the tests of a part that cannot run at all.
const MISSING: &str = "a prerequisite is missing";
const COCKROACH_URL: &str = "KEYRAFT_TEST_CRDB_URL";
/// The seconds for which tests wait on CockroachDB, where each index of a new database is a job of its own.
const COCKROACH_WAIT: &str = "420";

/// The state that the parts of a run share.
pub(super) struct Runner<'a> {
    programs: &'a [Program],
    full: bool,
    /// The URL of a CockroachDB.
    cockroach: Option<String>,
    /// Started by the first part that uses it.
    postgres: Option<Server>,
}

impl<'a> Runner<'a> {
    pub(super) fn new(programs: &'a [Program], full: bool, cockroach: Option<String>) -> Self {
        let cockroach = cockroach.or_else(|| env::var(COCKROACH_URL).ok());
        Self { programs, full, cockroach, postgres: None }
    }

    /// Runs the tests of `part` up to `tier` that have not passed in `results` yet.
    pub(super) fn run(&mut self, part: &Part, table: &Table, tier: Tier, results: &mut PartResults) {
        if part.needs_cockroach() && self.cockroach.is_none() {
            return results.missing.push("all tests: run by `cargo xtask test --crdb URL`".to_owned());
        }
        print_line(&format!("\n== {}", part.name));
        let began = Instant::now();
        if let Err(error) = self.try_run(part, table, tier, results) {
            results.errors.push(format!("{error:#}"));
        }
        results.seconds += began.elapsed().as_secs_f64();
        print_line(&format!("== {} took {} s", part.name, began.elapsed().as_secs()));
    }

    fn try_run(&mut self, part: &Part, table: &Table, tier: Tier, results: &mut PartResults) -> Result<()> {
        if self.postgres.is_none() && uses_postgres(part) {
            self.postgres = Server::find()?;
        }
        for prerequisite in part.prerequisites(tier, self.full) {
            let is_provided =
                std::ptr::eq(prerequisite, &raw const needs::POSTGRES) && Server::named().is_some();
            if let (Err(why), false) = (prerequisite.check(), is_provided) {
                results.record_missing(why, tier, needs::is_ci());
            }
        }
        match part.suite {
            Suite::Unit
            | Suite::E2e
            | Suite::Cluster
            | Suite::Upgrade
            | Suite::Migration
            | Suite::Browser
            | Suite::Clients => {
                self.run_tests(part, table, tier, results)?;
            }
            Suite::Parity | Suite::Cockroach | Suite::Helm | Suite::Bugs => self.run_single(part, results)?,
        }
        if part.suite == Suite::Browser && self.can_run(part) && env::var_os("KEYRAFT_SHOTS").is_some() {
            screenshots::run()?;
        }
        Ok(())
    }

    fn can_run(&self, part: &Part) -> bool {
        (part.database.is_none() || part.needs_cockroach() || self.postgres.is_some())
            && part.essential().is_none_or(|program| program.check().is_ok())
    }

    /// Runs a part whose programs use Rust's test harness.
    fn run_tests(&self, part: &Part, table: &Table, tier: Tier, results: &mut PartResults) -> Result<()> {
        let mut listed = Vec::new();
        let programs = self.programs.iter().filter(|program| match table.reduced_target(tier) {
            Some(target) => program.is_target(target),
            None => program.belongs_to(part),
        });
        for program in programs {
            let prefix = if part.suite == Suite::Unit { program.prefix() } else { String::new() };
            let tests: Vec<String> = program
                .list()?
                .iter()
                .filter(|test| part.includes(test))
                .map(|test| format!("{prefix}{test}"))
                .collect();
            listed.push((program, prefix, tests));
        }
        let can_run = self.can_run(part);
        if listed.is_empty() {
            ensure!(!can_run, "Cargo built no test program");
            results.missing.push(format!("all tests: {MISSING}"));
            return Ok(());
        }
        let unbuilt = table.unbuilt_crates(tier);
        if !unbuilt.is_empty() {
            results.missing.push(format!("the tests of {}: {}", unbuilt.join(", "), Tier::Ci.reason()));
        }
        if table.reduced_target(tier).is_some() {
            results.missing.push(format!("the tests marked `ci_test`: {}", Tier::Ci.reason()));
        }

        let names: Vec<&str> = listed.iter().flat_map(|(.., tests)| tests).map(String::as_str).collect();
        let tiers = table.assign(&names, tier)?;
        for (program, prefix, tests) in &listed {
            let pending: Vec<_> = tests.iter().filter(|test| !results.has_passed(test)).collect();
            let mut together = Vec::new();
            let mut alone = Vec::new();
            for test in pending {
                if tiers[test.as_str()] > tier {
                    results.tests.insert(test.clone(), TestResult::skipped(tiers[test.as_str()].reason()));
                } else if !can_run {
                    results.tests.insert(test.clone(), TestResult::skipped(MISSING));
                } else if table.is_exclusive(test) {
                    alone.push(&test[prefix.len()..]);
                } else {
                    together.push(&test[prefix.len()..]);
                }
            }
            for (batch, threads) in [(together, threads(part)), (alone, 1)] {
                // Without names, the program would run all its tests.
                if !batch.is_empty() {
                    print_line(&format!("{prefix}*: {} tests, {threads} at a time", batch.len()));
                    let mut command = self.command(program, part, tier);
                    if part.suite == Suite::Upgrade {
                        for release in last_release::RELEASES {
                            command.env(release.variable, last_release::binary(release)?);
                        }
                    }
                    run_batch(command.arg(format!("--test-threads={threads}")), prefix, &batch, results)?;
                }
            }
        }
        Ok(())
    }

    /// Runs a part that counts as one test.
    fn run_single(&self, part: &Part, results: &mut PartResults) -> Result<()> {
        let test = match part.suite {
            Suite::Parity => "tests/parity",
            Suite::Cockroach => "tests/cockroach",
            Suite::Helm => "tests/helm",
            _ => "injected bugs",
        };
        if results.has_passed(test) {
            return Ok(());
        }
        let began = Instant::now();
        let mut output = Output::default();
        match part.suite {
            _ if !self.can_run(part) => output.skips.extend([(test.to_owned(), MISSING.to_owned())]),
            Suite::Bugs => output.failure = injected_bugs::run().err().map(|error| format!("{error:#}")),
            Suite::Parity => {
                let program = self.programs.iter().find(|program| program.belongs_to(part));
                output = Output::of(&mut self.command(
                    program.context("Cargo built no test program")?,
                    part,
                    Tier::Full,
                ))?;
            }
            _ => output = Output::of(Command::new(root().join(test).join("run")).current_dir(root()))?,
        }
        let verdict = output.failure.map(Verdict::Failed).or(output.skips.remove(test).map(Verdict::Skipped));
        let result = TestResult {
            verdict: verdict.unwrap_or(Verdict::Passed),
            seconds: began.elapsed().as_secs_f64(),
        };
        results.tests.insert(test.to_owned(), result);
        results.missing.extend(output.skips.iter().map(|(what, why)| format!("{what}: {why}")));
        results.reports = output.reports;
        Ok(())
    }

    /// Returns the command of a program, with the variables that select its database and the size of its tests.
    fn command(&self, program: &Program, part: &Part, tier: Tier) -> Command {
        let mut command = program.command();
        if part.suite == Suite::E2e {
            // On SQLite, the tests that always use PostgreSQL then leave themselves to `e2e-pg`.
            command.env_remove("KEYRAFT_TEST_DB").env_remove("KEYRAFT_TEST_PG_URL");
        }
        command.envs(part.database.map(|database| ("KEYRAFT_TEST_DB", database)));
        if part.evicts_everything() {
            command.env("KEYRAFT_TEST_EVICT", "1");
        }
        if let Some(server) = self.postgres.as_ref().filter(|_| uses_postgres(part)) {
            command.env("KEYRAFT_TEST_PG_URL", server.url());
        }
        if let Some(url) = self.cockroach.as_ref().filter(|_| part.needs_cockroach()) {
            command.env(COCKROACH_URL, url).env_remove("KEYRAFT_TEST_PG_URL");
            command.env(limit::WAIT, env::var_os(limit::WAIT).unwrap_or(COCKROACH_WAIT.into()));
        }
        if self.full && !part.is_e2e_repeat() {
            command.env("KEYRAFT_TEST_FULL", "1");
        }
        let has_own_seeds =
            ["KEYRAFT_SEEDS", "KEYRAFT_MINUTES"].iter().any(|name| env::var_os(name).is_some());
        if part.suite == Suite::Unit && tier < Tier::Full && !has_own_seeds {
            command.env("KEYRAFT_SEEDS", FEW_SEEDS);
        }
        if part.suite == Suite::Parity && part.database.is_some() {
            command.env("KEYRAFT_PARITY_NODES", "3");
            command.env("KEYRAFT_PARITY_REPORT", root().join("target/parity-nodes.txt"));
        }
        command
    }
}

fn run_batch(command: &mut Command, prefix: &str, tests: &[&str], results: &mut PartResults) -> Result<()> {
    let mut output = Output::of_tests(command, tests)?;
    results.tests.extend(tests.iter().map(|test| (format!("{prefix}{test}"), output.take(test))));
    results.errors.extend(output.failure.map(|why| format!("{prefix}*: {why}")));
    // The test that skipped itself would count as passed.
    results.errors.extend(
        output
            .skips
            .iter()
            .map(|(thread, why)| format!("a skip came from the thread {thread}, not from a test's: {why}")),
    );
    Ok(())
}

fn uses_postgres(part: &Part) -> bool {
    !part.needs_cockroach() && (part.suite == Suite::Unit || part.database.is_some())
}

/// Returns the number of tests to run at a time, which `RUST_TEST_THREADS` overrides.
fn threads(part: &Part) -> usize {
    let per_core = match part.suite {
        Suite::Unit | Suite::E2e => TESTS_PER_CORE,
        Suite::Cluster => CLUSTERS_PER_CORE,
        _ => 1,
    };
    let cores = std::thread::available_parallelism().map_or(1, NonZero::get);
    let named = env::var("RUST_TEST_THREADS").ok().and_then(|threads| threads.parse().ok());
    named.unwrap_or((cores * per_core).min(MAX_TESTS_AT_ONCE))
}
