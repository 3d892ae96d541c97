//! `cargo xtask test`: runs the test suites, those that fail fastest first.
//!
//! The summary names everything that was left out. A suite that lacks a prerequisite is left out, and in CI (`CI` is set)
//! it fails. The store, e2e and cluster suites also run on a real CockroachDB when `KEYRAFT_TEST_CRDB_URL` names one.

use std::{num::NonZero, process::Command, time::Instant};

use anyhow::{Result, bail};
use clap::ValueEnum;

use crate::{
    command::{print_line, root, test},
    injected_bugs, needs,
    postgres::Postgres,
    scenarios::{self, RunCounts},
    screenshots,
    tally::{Tally, TestRun, counted},
};

/// Most tests spend much of their time waiting for a timer or another process, so several share a core.
const TESTS_PER_CORE: usize = 3;
/// The same for the cluster suite, where each test runs three servers.
const CLUSTERS_PER_CORE: usize = 2;
/// More tests at once would exhaust the connections of the PostgreSQL that they share.
const MAX_TESTS_AT_ONCE: usize = 8;
/// The modules and tests of the cluster suite that saturate the machine or assert on timing. They run one at a time.
const EXCLUSIVE: [&str; 10] = [
    "overload::",
    "failover::",
    "faults::",
    "load::",
    "login::",
    "races::",
    "partitions::",
    "console::",
    "data::database_outage_serves",
    "data::the_stored_end",
];
/// The values of `KEYRAFT_TEST_DB` with which the e2e suite runs only under `--full`.
const RELAYS: [&str; 3] = ["pgbouncer-session", "pgbouncer-transaction", "crdb-proxy"];
/// The modules of the e2e suite whose subject is not storage. They run on SQLite, and on database servers only under
/// `--full`.
const ABOVE_STORAGE: [&str; 44] = [
    "abuse_limits::",
    "account_pages::",
    "admin_tools::nulls::",
    "applications::",
    "apply::",
    "authorization::recorded::",
    "client_jwts::",
    "client_policies::",
    "commands::",
    "conditions::",
    "connection_timeouts::",
    "console::",
    "discovery::",
    "dpop::",
    "early_responses::",
    "enumeration::",
    "escalation::",
    "flow_engine::",
    "footprint::",
    "forgeries::",
    "hashes::",
    "hostnames::",
    "import_migrations::",
    "keys::",
    "lifespans::",
    "mail::",
    "mappers::",
    "matrix::",
    "outbound::",
    "passkeys::",
    "password_blacklist::",
    "permissions::",
    "realm_files::",
    "redirects::",
    "request_ids::",
    "required_actions::",
    "saml::",
    "smtp::",
    "smtp_oauth::",
    "step_up::",
    "themes::",
    "token_confusion::",
    "traces::",
    "unauthorized::",
];
/// The test targets that the unit suite runs besides libraries and binaries. A name selects it in every package.
const CRATE_TARGETS: [&str; 2] = ["integration", "features"];

/// A test suite.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum Suite {
    /// The crates' own tests, including the store on every database and the simulated cluster.
    Unit,
    /// The binary over HTTP, on SQLite and on PostgreSQL.
    E2e,
    /// Three server processes under faults.
    Cluster,
    /// Responses recorded from Keycloak.
    Parity,
    /// A real browser.
    Browser,
    /// Third-party client libraries.
    Clients,
    /// Every SQL statement through the grammar of CockroachDB.
    Cockroach,
    /// Injected bugs, each of which a test must find (slow).
    Bugs,
    /// The chart on a real Kubernetes (slow).
    Helm,
}

impl Suite {
    const ALL: [Self; 9] = [
        Self::Unit,
        Self::Cockroach,
        Self::E2e,
        Self::Cluster,
        Self::Parity,
        Self::Browser,
        Self::Clients,
        Self::Bugs,
        Self::Helm,
    ];

    fn name(self) -> &'static str {
        match self {
            Self::Unit => "unit",
            Self::E2e => "e2e",
            Self::Cluster => "cluster",
            Self::Parity => "parity",
            Self::Browser => "browser",
            Self::Clients => "clients",
            Self::Cockroach => "cockroach",
            Self::Bugs => "bugs",
            Self::Helm => "helm",
        }
    }

    /// Whether the suite runs when none is named and `--full` is absent.
    fn is_quick(self) -> bool {
        !matches!(self, Self::Bugs | Self::Helm)
    }

    /// Returns the suites to run, in order.
    fn selected(named: &[Self], full: bool) -> Vec<Self> {
        let is_selected =
            |suite: &Self| if named.is_empty() { full || suite.is_quick() } else { named.contains(suite) };
        Self::ALL.into_iter().filter(is_selected).collect()
    }
}

/// The outcome of a suite.
pub(crate) struct Outcome {
    suite: Suite,
    tally: Tally,
    succeeded: bool,
    /// The reasons why it, or a part of it, was left out.
    left_out: Vec<String>,
    failures: Vec<String>,
    /// The number of runs of each test.
    ran: RunCounts,
}

impl Outcome {
    /// Creates the outcome of a suite that has not started.
    pub(crate) fn of(suite: Suite) -> Self {
        let (left_out, failures) = (Vec::new(), Vec::new());
        Self { suite, tally: Tally::default(), succeeded: true, left_out, failures, ran: RunCounts::new() }
    }

    /// Records a missing prerequisite, which leaves out the suite or a part of it. In CI, that is a failure.
    fn record_missing(&mut self, why: String, is_ci: bool) {
        self.left_out.push(why);
        self.succeeded &= !is_ci;
    }

    fn require(&mut self, found: Result<(), String>) -> bool {
        let found = found.map_err(|why| self.record_missing(why, needs::is_ci()));
        found.is_ok()
    }

    fn add(&mut self, counted: TestRun) {
        self.tally += counted.tally;
        self.succeeded &= counted.succeeded;
        self.failures.extend(counted.failures);
        scenarios::add(&mut self.ran, &counted.ran);
    }
}

/// Runs the named suites; without names, the quick ones or, with `full`, all.
pub(crate) fn run(named: &[Suite], full: bool) -> Result<()> {
    let suites = Suite::selected(named, full);
    let mut outcomes = Vec::new();
    for &suite in &suites {
        print_line(&format!("\n== {}", suite.name()));
        let began = Instant::now();
        let outcome = run_suite(suite, full)?;
        print_line(&format!("== {} took {} s", suite.name(), began.elapsed().as_secs()));
        outcomes.push(outcome);
    }
    let mut ran = RunCounts::new();
    for outcome in &outcomes {
        scenarios::add(&mut ran, &outcome.ran);
    }
    let missing = scenarios::report(&ran)?;
    let slow = Suite::ALL.into_iter().filter(|suite| named.is_empty() && !suites.contains(suite));
    summary(&outcomes, &slow.collect::<Vec<_>>())?;
    if named.is_empty() && needs::is_ci() && !missing.is_empty() {
        bail!("scenarios not covered, although all suites ran: {}", missing.join("; "));
    }
    Ok(())
}

fn run_suite(suite: Suite, full: bool) -> Result<Outcome> {
    let mut outcome = Outcome::of(suite);
    if matches!(suite, Suite::Unit | Suite::E2e | Suite::Cluster | Suite::Parity | Suite::Browser) {
        outcome.require(needs::openldap());
    }
    if full && matches!(suite, Suite::Unit | Suite::E2e) {
        outcome.require(needs::directory_servers());
        outcome.require(needs::kerberos());
    }
    match suite {
        Suite::Unit => unit(&mut outcome, full)?,
        Suite::Cockroach => folder(&mut outcome, "tests/cockroach", needs::go())?,
        // The script itself reports a missing Kubernetes cluster.
        Suite::Helm => folder(&mut outcome, "tests/helm", needs::python())?,
        Suite::Bugs => bugs(&mut outcome),
        Suite::Browser => {
            if outcome.require(needs::chromium()) {
                count(&mut outcome, &mut test(["--test", "browser"]))?;
                if std::env::var_os("KEYRAFT_SHOTS").is_some() {
                    screenshots::run()?;
                }
            }
        }
        Suite::Clients => clients(&mut outcome, full)?,
        Suite::E2e => {
            let mut command = parallel(["--test", "e2e"], TESTS_PER_CORE);
            slow_tests(
                &mut outcome,
                &mut command,
                full,
                "creating a realm with each field null in turn, Mailpit, Samba, Kerberos, and the expiry of emailed codes",
            );
            count(&mut outcome, &mut command)?;
            on_servers(&mut outcome, full)?;
        }
        Suite::Cluster => cluster(&mut outcome)?,
        Suite::Parity => {
            count(&mut outcome, &mut test(["--test", "parity"]))?;
            at_three_nodes(&mut outcome)?;
        }
    }
    Ok(outcome)
}

/// Enables the slow parts of a quick suite, or records that they are left out.
fn slow_tests(outcome: &mut Outcome, command: &mut Command, full: bool, what: &str) {
    if full {
        command.env("KEYRAFT_TEST_FULL", "1");
    } else {
        outcome.left_out.push(format!("{what}: slow; `cargo xtask test --full` runs it"));
    }
}

/// Tests third-party libraries and tools. A test whose program is missing skips itself, and so do the slow ones without
/// `full`.
fn clients(outcome: &mut Outcome, full: bool) -> Result<()> {
    for found in [
        needs::node(),
        needs::chromium(),
        needs::apache(),
        needs::nginx(),
        needs::python(),
        needs::xmlsec(),
        needs::go(),
    ] {
        outcome.require(found);
    }
    let mut command = test(["--test", "clients"]);
    if full {
        outcome.require(needs::java());
        outcome.require(needs::saml_servers());
        outcome.require(needs::proxies());
    }
    slow_tests(outcome, &mut command, full, "kcadm.sh, Traefik, Caddy and SAML software in Chromium");
    if std::env::var_os("KEYRAFT_CONFIG_CLI").is_none() {
        outcome.left_out.push("keycloak-config-cli: KEYRAFT_CONFIG_CLI is not set".to_owned());
    }
    count(outcome, &mut command)
}

/// A PostgreSQL for tests: the one that `KEYRAFT_TEST_PG_URL` names, or a temporary one that is stopped on drop.
pub(crate) enum Server {
    Named(String),
    Own(Postgres),
}

impl Server {
    /// Finds or starts a server. If there is none, records that in `outcome` and returns `None`.
    pub(crate) fn find(outcome: &mut Outcome, what: &str) -> Result<Option<Self>> {
        Ok(match (std::env::var("KEYRAFT_TEST_PG_URL"), needs::postgres()) {
            (Ok(url), _) => Some(Self::Named(url)),
            (Err(_), Ok(binaries)) => Some(Self::Own(Postgres::start(&binaries)?)),
            (Err(_), Err(why)) => {
                outcome.record_missing(format!("{what} on PostgreSQL: {why}"), needs::is_ci());
                None
            }
        })
    }

    /// Returns the connection URL.
    pub(crate) fn url(&self) -> String {
        match self {
            Self::Named(url) => url.clone(),
            Self::Own(postgres) => postgres.url(),
        }
    }
}

/// Returns the database servers to test on, as values of `KEYRAFT_TEST_DB`.
fn databases() -> Vec<&'static str> {
    ["pg"].into_iter().chain(std::env::var_os("KEYRAFT_TEST_CRDB_URL").map(|_| "crdb")).collect()
}

/// Runs the e2e suite again on each database server, and with `full` through each of the [`RELAYS`].
fn on_servers(outcome: &mut Outcome, full: bool) -> Result<()> {
    let Some(server) = Server::find(outcome, "e2e")? else { return Ok(()) };
    let has_pooler = outcome.require(needs::pgbouncer());
    let mut kinds = databases();
    if full {
        kinds.extend(RELAYS.into_iter().filter(|kind| has_pooler || !kind.starts_with("pgbouncer")));
    } else {
        let what = "the whole suite on PostgreSQL, through PgBouncer and through the CockroachDB proxy";
        outcome.left_out.push(format!("{what}: slow; `cargo xtask test --full` runs it"));
    }
    for kind in kinds {
        let mut command = parallel(["--test", "e2e", "--"], TESTS_PER_CORE);
        command.args(ABOVE_STORAGE.into_iter().filter(|_| !full).flat_map(|module| ["--skip", module]));
        count(outcome, command.env("KEYRAFT_TEST_DB", kind).env("KEYRAFT_TEST_PG_URL", server.url()))?;
    }
    Ok(())
}

/// Runs the parity suite on three nodes in turn. As many tests must pass as on one node.
fn at_three_nodes(outcome: &mut Outcome) -> Result<()> {
    let Some(server) = Server::find(outcome, "three nodes")? else { return Ok(()) };
    let mut command = test(["--test", "parity"]);
    command.env("KEYRAFT_PARITY_NODES", "3").env("KEYRAFT_TEST_PG_URL", server.url());
    let report = root().join("target/parity-nodes.txt");
    let counted = counted(command.env("KEYRAFT_PARITY_REPORT", report))?;
    let (here, there) = (outcome.tally.passed, counted.tally.passed);
    if here != there {
        outcome.failures.push(format!("three nodes: {there} passed, one node: {here}"));
        outcome.succeeded = false;
    }
    outcome.add(counted);
    Ok(())
}

/// Runs clusters of real processes on one PostgreSQL: first several at a time, then the [`EXCLUSIVE`] ones.
fn cluster(outcome: &mut Outcome) -> Result<()> {
    let Some(server) = Server::find(outcome, "the cluster")? else { return Ok(()) };
    // One scenario needs a browser, and one pysaml2.
    for found in [needs::chromium(), needs::python(), needs::xmlsec()] {
        outcome.require(found);
    }
    let target = ["--test", "cluster", "--", "--nocapture"];
    for kind in databases() {
        let mut together = parallel(target, CLUSTERS_PER_CORE);
        together.args(EXCLUSIVE.into_iter().flat_map(|module| ["--skip", module]));
        let mut alone = test(target);
        alone.arg("--test-threads=1").args(EXCLUSIVE);
        for mut command in [together, alone] {
            count(outcome, command.env("KEYRAFT_TEST_DB", kind).env("KEYRAFT_TEST_PG_URL", server.url()))?;
        }
    }
    Ok(())
}

/// Runs everything except the suites that test the binary, on a PostgreSQL if one is available.
fn unit(outcome: &mut Outcome, full: bool) -> Result<()> {
    let postgres = Server::find(outcome, "the store")?;
    if std::env::var_os("KEYRAFT_TEST_CRDB_URL").is_none() {
        outcome.left_out.push("a real CockroachDB: KEYRAFT_TEST_CRDB_URL is not set".to_owned());
    }
    let targets = CRATE_TARGETS.into_iter().flat_map(|name| ["--test", name]);
    let targets = ["--no-fail-fast", "--lib", "--bins"].into_iter().chain(targets);
    let mut command = parallel(targets, TESTS_PER_CORE);
    slow_tests(outcome, &mut command, full, "Samba, 389 DS and an MIT KDC");
    if let Some(postgres) = &postgres {
        command.env("KEYRAFT_TEST_PG_URL", postgres.url());
    }
    count(outcome, &mut command)
}

/// Returns `cargo test` with `per_core` tests at a time on each core, unless `RUST_TEST_THREADS` says otherwise.
fn parallel<'a>(arguments: impl IntoIterator<Item = &'a str>, per_core: usize) -> Command {
    let mut command = test(arguments);
    if std::env::var_os("RUST_TEST_THREADS").is_none() {
        let cores = std::thread::available_parallelism().map_or(1, NonZero::get);
        command.env("RUST_TEST_THREADS", (cores * per_core).min(MAX_TESTS_AT_ONCE).to_string());
    }
    command
}

/// Counts each injected bug that is found as a passed test.
fn bugs(outcome: &mut Outcome) {
    match injected_bugs::run() {
        Ok(()) => outcome.tally.passed = injected_bugs::COUNT,
        Err(error) => {
            (outcome.succeeded, outcome.tally.failed) = (false, 1);
            outcome.failures.push(format!("{error:#}"));
        }
    }
}

/// Runs a suite that has its own script, because it uses third-party tools.
fn folder(outcome: &mut Outcome, path: &str, ready: Result<(), String>) -> Result<()> {
    let script = root().join(path).join("run");
    if !script.exists() {
        outcome.record_missing(format!("{path} does not exist"), needs::is_ci());
    } else if outcome.require(ready) {
        let mut command = Command::new(script);
        count(outcome, command.current_dir(root()))?;
    }
    Ok(())
}

fn count(outcome: &mut Outcome, command: &mut Command) -> Result<()> {
    outcome.add(counted(command)?);
    Ok(())
}

fn summary(outcomes: &[Outcome], slow: &[Suite]) -> Result<()> {
    let mut total = Tally::default();
    print_line("\n== summary");
    for Outcome { suite, tally, succeeded, left_out, failures, .. } in outcomes {
        let verdict = if *succeeded { "ok" } else { "FAILED" };
        let Tally { passed, failed, skipped } = tally;
        print_line(&format!(
            "{:10} {verdict:6} {passed} passed, {failed} failed, {skipped} skipped",
            suite.name()
        ));
        for why in left_out {
            print_line(&format!("{:10} left out: {why}", ""));
        }
        for failure in failures {
            print_line(&format!("{:10} {failure}", ""));
        }
        total += *tally;
    }
    for suite in slow {
        print_line(&format!("{:10} left out: slow; `cargo xtask test --full` runs it", suite.name()));
    }
    print_line(&format!("{} passed, {} failed, {} skipped", total.passed, total.failed, total.skipped));
    if let Some(command) = needs::remedy() {
        print_line(&format!("to install what is missing, run: {command}"));
    }
    let bad: Vec<&str> =
        outcomes.iter().filter(|outcome| !outcome.succeeded).map(|outcome| outcome.suite.name()).collect();
    if !bad.is_empty() {
        bail!("failed: {}", bad.join(", "));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::command::{cargo, output};

    #[test]
    fn slow_suites_run_only_when_named_or_with_full() {
        let quick = Suite::selected(&[], false);

        assert!(
            quick.contains(&Suite::Cluster) && !quick.contains(&Suite::Bugs) && !quick.contains(&Suite::Helm)
        );
        assert_eq!(Suite::selected(&[], true).len(), Suite::value_variants().len());
        assert_eq!(Suite::selected(&[Suite::Helm, Suite::Unit], false), [Suite::Unit, Suite::Helm]);
    }

    #[test]
    fn every_test_target_belongs_to_a_suite() {
        let metadata = output(&mut cargo(["metadata", "--no-deps", "--format-version", "1"])).unwrap();
        let metadata: serde_json::Value = serde_json::from_str(&metadata).unwrap();
        let packages = metadata["packages"].as_array().unwrap();
        let targets = packages.iter().flat_map(|package| package["targets"].as_array().unwrap());

        for target in targets.filter(|target| target["kind"][0] == "test") {
            let name = target["name"].as_str().unwrap();
            let is_run = CRATE_TARGETS.contains(&name) || Suite::ALL.iter().any(|suite| suite.name() == name);
            assert!(is_run, "no suite runs the test target {name}; move it into tests/integration");
        }
    }

    #[test]
    fn missing_prerequisite_fails_a_suite_only_in_ci() {
        let after = |is_ci| {
            let mut outcome = Outcome::of(Suite::Browser);
            outcome.record_missing("chromium is missing".to_owned(), is_ci);
            let left_out = outcome.left_out.len();
            (left_out, summary(&[outcome], &[]).is_ok())
        };

        assert_eq!((after(false), after(true)), ((1, true), (1, false)));
    }
}
