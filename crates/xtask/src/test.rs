//! `cargo xtask test`: runs a tier of the test suites, and reports what ran, what did not and how long it took.

mod last_release;
mod limit;
mod output;
mod programs;
mod results;
mod runner;
mod scenarios;
mod suites;
mod summary;
mod tiers;
#[cfg(test)]
mod workflows;

use std::time::Instant;

use anyhow::{Result, bail};
use clap::{Args, builder::PossibleValuesParser};

use self::{
    programs::Program,
    results::Results,
    runner::Runner,
    suites::{PARTS, Part, Suite},
    tiers::{Tier, Tiers},
};
use crate::needs;

/// Options of `test`.
#[derive(Debug, Default, Args)]
#[expect(clippy::struct_excessive_bools, reason = "they are command-line flags")]
pub(crate) struct Options {
    /// Suites to run whole. Without any, the quick tier of all suites runs.
    suites: Vec<Suite>,
    /// Run the CI tier, which includes the quick one.
    #[arg(long, conflicts_with = "full")]
    ci: bool,
    /// Run every test, at full size and on every database.
    #[arg(long)]
    full: bool,
    /// Run only these parts of the suites.
    #[arg(long = "part", value_name = "PART", value_delimiter = ',', conflicts_with = "suites",
          value_parser = PossibleValuesParser::new(PARTS.iter().map(|part| part.name)))]
    parts: Vec<String>,
    /// Run the parts for CockroachDB on this server, as a user who may create databases.
    #[arg(long, value_name = "URL", conflicts_with = "suites")]
    crdb: Option<String>,
    /// Continue the previous run: count the tests that passed there, and run only the others.
    #[arg(long)]
    resume: bool,
    /// Install missing system packages (on Debian, as root).
    #[arg(long)]
    install: bool,
}

impl Options {
    fn has_names(&self) -> bool {
        !self.suites.is_empty() || !self.parts.is_empty() || self.crdb.is_some()
    }

    /// Returns the tier up to which the tests of a part run; `None` if only other parts are named.
    fn tier(&self, part: &Part) -> Option<Tier> {
        let is_part_named = self.parts.iter().any(|name| name == part.name);
        let is_suite_named = self.suites.contains(&part.suite);
        let is_database_named = self.crdb.is_some() && self.parts.is_empty() && part.needs_cockroach();
        if self.has_names() && !is_part_named && !is_suite_named && !is_database_named {
            None
        } else if self.full {
            Some(Tier::Full)
        } else if self.ci || is_database_named || (is_suite_named && part.is_e2e_repeat()) {
            Some(Tier::Ci)
        } else if self.has_names() {
            Some(Tier::Full)
        } else {
            Some(Tier::Quick)
        }
    }

    /// Returns the parts that have tests to run, in order.
    fn plan(&self, tiers: &Tiers) -> Vec<(&'static Part, Tier)> {
        let parts = PARTS.iter().filter_map(|part| Some((part, self.tier(part)?)));
        parts.filter(|(part, tier)| tiers.of(part).lowest() <= *tier).collect()
    }
}

/// Runs the selected tests.
pub(crate) fn run(options: &Options) -> Result<()> {
    let tiers = Tiers::read()?;
    let plan = options.plan(&tiers);
    if options.install {
        needs::install(plan.iter().flat_map(|(part, tier)| part.prerequisites(*tier, options.full)));
    }
    let mut results = Results::open(options.resume, options.full);
    let began = Instant::now();
    let programs = Program::build(&plan, &tiers)?;
    results.build_seconds += began.elapsed().as_secs_f64();

    let mut runner = Runner::new(&programs, options.full, options.crdb.clone());
    for (part, tier) in &plan {
        runner.run(part, tiers.of(part), *tier, results.begin(part.name));
        results.save()?;
    }
    results.compare_parity();

    let is_complete = !options.has_names() && (options.ci || options.full);
    let uncovered = scenarios::report(&results.passes(), is_complete)?;
    summary::print(&results, &tiers, !options.has_names());
    let failed = results.failed_parts();
    if !failed.is_empty() {
        bail!("failed: {}", failed.join(", "));
    }
    if is_complete && needs::is_ci() && !uncovered.is_empty() {
        bail!("no test ran for these cluster failure scenarios: {}", uncovered.join("; "));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn plan(options: &Options) -> Vec<(&'static str, Tier)> {
        options.plan(&Tiers::read().unwrap()).into_iter().map(|(part, tier)| (part.name, tier)).collect()
    }

    #[test]
    fn url_of_a_cockroachdb_selects_its_parts_and_needs_no_postgres_server() {
        let options =
            Options { crdb: Some("postgres://root@localhost:26257/defaultdb".into()), ..Options::default() };

        assert_eq!(plan(&options), ["store-crdb", "e2e-crdb", "cluster-crdb"].map(|name| (name, Tier::Ci)));
        let parts = options.plan(&Tiers::read().unwrap());
        let mut needed = parts.iter().flat_map(|(part, tier)| part.prerequisites(*tier, false));
        assert!(!needed.any(|program| std::ptr::eq(program, &raw const needs::POSTGRES)));
    }

    #[test]
    fn slow_suites_run_only_when_named_or_with_full() {
        let quick = plan(&Options::default());
        let ci = plan(&Options { ci: true, ..Options::default() });
        let named = plan(&Options { suites: vec![Suite::Helm, Suite::Unit], ..Options::default() });

        assert_eq!(quick, ["unit", "e2e"].map(|name| (name, Tier::Quick)));
        assert!(
            ci.contains(&("browser", Tier::Ci))
                && ci.iter().all(|(name, _)| !["upgrade", "bugs", "helm"].contains(name))
        );
        assert_eq!(plan(&Options { full: true, ..Options::default() }).len(), PARTS.len());
        assert_eq!(named, [("unit", Tier::Full), ("store-crdb", Tier::Full), ("helm", Tier::Full)]);
    }

    #[test]
    fn named_e2e_suite_repeats_only_its_storage_tests_on_database_servers() {
        let suite = plan(&Options { suites: vec![Suite::E2e], ..Options::default() });
        let part = plan(&Options { parts: vec!["e2e-pg".to_owned()], ..Options::default() });

        assert_eq!(suite, [("e2e", Tier::Full), ("e2e-pg", Tier::Ci), ("e2e-crdb", Tier::Ci)]);
        assert_eq!(part, [("e2e-pg", Tier::Full)]);
    }
}
