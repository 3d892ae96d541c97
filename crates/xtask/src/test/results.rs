//! The verdict and time of every test of a run, kept in `test-results.json` in the target folder.

use std::{collections::BTreeMap, fmt, fs, path::PathBuf};

use anyhow::{Context as _, Result};
use serde::{Deserialize, Serialize};

use super::{
    scenarios::RunCounts,
    suites::{PARTS, Part},
    tiers::Tier,
};
use crate::command::{print_line, target};

/// The verdict of a test. Of its runs on several databases, the greatest counts.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(super) enum Verdict {
    Skipped(String),
    Passed,
    Failed(String),
}

/// One run of a test.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct TestResult {
    pub(super) verdict: Verdict,
    pub(super) seconds: f64,
}

impl TestResult {
    pub(super) fn skipped(why: &str) -> Self {
        Self { verdict: Verdict::Skipped(why.to_owned()), seconds: 0.0 }
    }
}

/// The numbers of passed, failed and skipped tests.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Tally {
    pub(super) passed: usize,
    pub(super) failed: usize,
    pub(super) skipped: usize,
}

impl Tally {
    fn of<'a>(verdicts: impl Iterator<Item = &'a Verdict>) -> Self {
        let mut tally = Self::default();
        for verdict in verdicts {
            match verdict {
                Verdict::Passed => tally.passed += 1,
                Verdict::Failed(_) => tally.failed += 1,
                Verdict::Skipped(_) => tally.skipped += 1,
            }
        }
        tally
    }

    pub(super) fn ran(&self) -> usize {
        self.passed + self.failed
    }
}

impl fmt::Display for Tally {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} passed, {} failed, {} skipped", self.passed, self.failed, self.skipped)
    }
}

/// The results of one part.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(super) struct PartResults {
    pub(super) tests: BTreeMap<String, TestResult>,
    pub(super) seconds: f64,
    /// Counts of things that are not tests, such as replayed responses.
    pub(super) reports: Vec<String>,
    /// The prerequisites that were missing, and the tests that were not built.
    pub(super) missing: Vec<String>,
    /// The failures that belong to no single test.
    pub(super) errors: Vec<String>,
}

impl PartResults {
    pub(super) fn has_passed(&self, test: &str) -> bool {
        self.tests.get(test).is_some_and(|result| result.verdict == Verdict::Passed)
    }

    /// Records a missing prerequisite. In CI that is a failure, except in the quick tier, which requires none.
    pub(super) fn record_missing(&mut self, why: String, tier: Tier, is_ci: bool) {
        if is_ci && tier > Tier::Quick { self.errors.push(why) } else { self.missing.push(why) }
    }

    pub(super) fn tally(&self) -> Tally {
        Tally::of(self.tests.values().map(|result| &result.verdict))
    }

    pub(super) fn has_failed(&self) -> bool {
        !self.errors.is_empty() || self.tally().failed > 0
    }
}

/// The results of a run, including those of the runs that it resumes.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(super) struct Results {
    /// Whether the tests ran at full size.
    pub(super) full: bool,
    pub(super) build_seconds: f64,
    parts: BTreeMap<String, PartResults>,
}

impl Results {
    /// Starts without results or, with `resume`, with those of the previous run if its tests had the same size.
    pub(super) fn open(resume: bool, full: bool) -> Self {
        let read = || serde_json::from_slice::<Self>(&fs::read(path()).ok()?).ok();
        let previous = resume.then(read).flatten().filter(|previous| previous.full == full);
        let results = previous.unwrap_or(Self { full, ..Self::default() });
        if resume {
            print_line(&format!("resuming after {} tests of the previous run", results.tally().passed));
        }
        results
    }

    pub(super) fn save(&self) -> Result<()> {
        fs::create_dir_all(target())?;
        fs::write(path(), serde_json::to_vec_pretty(self)?)
            .with_context(|| format!("cannot write {}", path().display()))
    }

    /// Returns the results of a part that is about to run. Of an earlier run, only the passes stay.
    pub(super) fn begin(&mut self, part: &str) -> &mut PartResults {
        let results = self.parts.entry(part.to_owned()).or_default();
        results.tests.retain(|_, result| result.verdict == Verdict::Passed);
        results.missing.clear();
        results.errors.clear();
        results
    }

    /// Returns the parts that have results, in order.
    pub(super) fn parts(&self) -> impl Iterator<Item = (&'static Part, &PartResults)> {
        PARTS.iter().filter_map(|part| Some((part, self.parts.get(part.name)?)))
    }

    pub(super) fn failed_parts(&self) -> Vec<&'static str> {
        self.parts().filter(|(_, results)| results.has_failed()).map(|(part, _)| part.name).collect()
    }

    /// Counts each test once, on however many databases it ran.
    pub(super) fn tally(&self) -> Tally {
        let mut verdicts = BTreeMap::new();
        for (part, results) in self.parts() {
            for (test, TestResult { verdict, .. }) in &results.tests {
                let known = verdicts.entry((part.suite, test)).or_insert(verdict);
                *known = verdict.max(*known);
            }
        }
        Tally::of(verdicts.into_values())
    }

    /// Returns the number of runs that repeated a test on another database.
    pub(super) fn repeats(&self) -> usize {
        self.parts().map(|(_, results)| results.tally().ran()).sum::<usize>() - self.tally().ran()
    }

    /// Returns how often each test passed.
    pub(super) fn passes(&self) -> RunCounts {
        let mut counts = RunCounts::new();
        for (_, results) in self.parts() {
            for test in results.tests.keys().filter(|test| results.has_passed(test)) {
                *counts.entry(test.rsplit("::").next().unwrap_or(test).to_owned()).or_default() += 1;
            }
        }
        counts
    }

    /// Fails the replay on three nodes unless it reports the same counts as that on one.
    pub(super) fn compare_parity(&mut self) {
        let single = self.parts.get("parity").map(|results| results.reports.clone());
        if let (Some(single), Some(cluster)) = (single, self.parts.get_mut("parity-cluster"))
            && cluster.tally().passed > 0
            && cluster.reports != single
        {
            cluster.errors.push("three nodes report other counts than one node".to_owned());
        }
    }
}

fn path() -> PathBuf {
    target().join("test-results.json")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sample() -> Results {
        let failed = Verdict::Failed(String::new());
        let skipped = Verdict::Skipped(String::new());
        let mut results = Results::default();
        for (part, verdicts) in [
            ("e2e", [&Verdict::Passed, &Verdict::Passed, &skipped, &skipped]),
            ("e2e-pg", [&Verdict::Passed, &failed, &Verdict::Passed, &skipped]),
        ] {
            let ran = verdicts.map(|verdict| TestResult { verdict: verdict.clone(), seconds: 1.0 });
            results
                .begin(part)
                .tests
                .extend(["m::a", "m::b", "m::c", "m::d"].map(str::to_owned).into_iter().zip(ran));
        }
        results
    }

    #[test]
    fn test_counts_once_however_many_databases_it_ran_on() {
        assert_eq!(sample().tally().to_string(), "2 passed, 1 failed, 1 skipped");
        assert_eq!((sample().repeats(), sample().failed_parts()), (2, vec!["e2e-pg"]));
    }

    #[test]
    fn only_passes_cover_a_scenario() {
        let expected = [("a", 2), ("b", 1), ("c", 1)].map(|(test, times)| (test.to_owned(), times));

        assert_eq!(sample().passes(), RunCounts::from(expected));
    }

    #[test]
    fn resumed_part_keeps_only_its_passes() {
        let mut results: Results = serde_json::from_value(serde_json::to_value(sample()).unwrap()).unwrap();

        assert_eq!(results.begin("e2e-pg").tests.keys().collect::<Vec<_>>(), ["m::a", "m::c"]);
    }

    #[test]
    fn missing_prerequisite_fails_a_suite_only_in_ci() {
        let fails = |tier, is_ci| {
            let mut results = PartResults::default();
            results.record_missing("chromium is missing".to_owned(), tier, is_ci);
            assert_eq!(results.missing.len() + results.errors.len(), 1);
            results.has_failed()
        };

        assert_eq!(
            [fails(Tier::Ci, true), fails(Tier::Ci, false), fails(Tier::Quick, true)],
            [true, false, false]
        );
    }
}
