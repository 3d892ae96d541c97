//! Prints the end of a run: the slowest tests, each part's time, what was left out, the failures and the count.

use std::collections::BTreeMap;

use super::{
    results::{Results, Tally, Verdict},
    suites::PARTS,
    tiers::Tiers,
};
use crate::command::print_line;

/// The number of slowest tests to list.
const SLOWEST: usize = 20;

/// Prints the summary. With `all_parts`, the parts that did not start are listed as left out.
pub(super) fn print(results: &Results, tiers: &Tiers, all_parts: bool) {
    section("slowest tests", &slowest(results));
    section("suites", &suites(results));
    section("not counted as tests", &reports(results));
    let mut left_out = left_out(results);
    for part in PARTS.iter().filter(|part| all_parts && results.parts().all(|(ran, _)| ran.name != part.name))
    {
        left_out.push(format!("{}: all tests: {}", part.name, tiers.of(part).lowest().reason()));
    }
    if !results.full {
        left_out.push("most simulation seeds and sampled cases: run by `cargo xtask test --full`".to_owned());
    }
    section("left out", &left_out);
    section("failures", &failures(results));
    print_line(&format!("\n{}", results.tally()));
}

fn section(title: &str, lines: &[String]) {
    if !lines.is_empty() {
        print_line(&format!("\n== {title}\n{}", lines.join("\n")));
    }
}

fn slowest(results: &Results) -> Vec<String> {
    let mut times = Vec::new();
    for (part, results) in results.parts() {
        let ran = results.tests.iter().filter(|(_, result)| result.seconds > 0.0);
        times.extend(ran.map(|(test, result)| (result.seconds, part.name, test)));
    }
    times.sort_by(|one, other| other.0.total_cmp(&one.0));
    times
        .iter()
        .take(SLOWEST)
        .map(|(seconds, part, test)| format!("{seconds:6.1} s  {part}: {test}"))
        .collect()
}

fn suites(results: &Results) -> Vec<String> {
    let mut lines = vec![
        format!("{:26} seconds  passed  failed skipped", ""),
        format!("{:26}{:8.0}", "build", results.build_seconds),
    ];
    for (part, results) in results.parts().filter(|(_, results)| !results.tests.is_empty()) {
        let Tally { passed, failed, skipped } = results.tally();
        lines.push(format!("{:26}{:8.0}{passed:8}{failed:8}{skipped:8}", part.name, results.seconds));
    }
    lines
}

fn reports(results: &Results) -> Vec<String> {
    let mut lines = Vec::new();
    for (part, results) in results.parts() {
        lines.extend(results.reports.iter().map(|report| format!("{}: {report}", part.name)));
    }
    if results.repeats() > 0 {
        lines.push(format!("{} runs of a test on a further database", results.repeats()));
    }
    lines
}

fn left_out(all: &Results) -> Vec<String> {
    let mut lines = Vec::new();
    for (part, results) in all.parts() {
        // A test that needs a database server skips itself on SQLite.
        let ran_on_server = |test| {
            part.database.is_none()
                && all.parts().any(|(other, there)| other.suite == part.suite && there.has_passed(test))
        };
        let mut by_reason = BTreeMap::<_, Vec<_>>::new();
        for (test, result) in &results.tests {
            if let Verdict::Skipped(why) = &result.verdict
                && !ran_on_server(test)
            {
                by_reason.entry(why).or_default().push(test);
            }
        }
        lines.extend(results.missing.iter().map(|why| format!("{}: {why}", part.name)));
        lines.extend(by_reason.iter().map(|(why, tests)| match tests[..] {
            [test] => format!("{}: {test}: {why}", part.name),
            _ => format!("{}: {} tests: {why}", part.name, tests.len()),
        }));
    }
    lines
}

fn failures(results: &Results) -> Vec<String> {
    let mut lines = Vec::new();
    for (part, results) in results.parts() {
        for (test, result) in &results.tests {
            if let Verdict::Failed(why) = &result.verdict {
                lines.push(format!("{}: {test}: {why}", part.name));
            }
        }
        lines.extend(results.errors.iter().map(|error| format!("{}: {error}", part.name)));
    }
    lines
}
