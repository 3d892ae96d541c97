//! Reports how often a run covered each failure scenario of a cluster (`tests/cluster/rows.toml`).
//!
//! Many scenarios are covered by tests that do not need three processes, in the cheapest suitable suite, so they are
//! counted across all suites.

use std::collections::BTreeMap;

use anyhow::{Context as _, Result};
use toml::{Table, Value};

use crate::command::{print_line, root};

/// The path of the table.
const TABLE: &str = "tests/cluster/rows.toml";

/// The number of runs of each test, by its name without the module path.
pub(crate) type RunCounts = BTreeMap<String, u32>;

/// One scenario.
#[derive(Debug)]
struct Row {
    scenario: String,
    /// The files and names of the tests that cover it.
    tests: Vec<(String, String)>,
}

/// Prints how many scenarios were covered, with `each` also how often, and returns those that were not.
pub(crate) fn report(ran: &RunCounts, each: bool) -> Result<Vec<String>> {
    let mut missing = Vec::new();
    let mut lines = Vec::new();
    for Row { scenario, tests } in read()? {
        let times: u32 = tests.iter().filter_map(|(_, name)| ran.get(name)).sum();
        lines.push(format!("{times:4} x {scenario}"));
        if times == 0 {
            missing.push(scenario);
        }
    }
    if missing.len() < lines.len() {
        let shown = lines.len() - missing.len();
        print_line(&format!("\n== cluster failure scenarios: {shown} of {} covered", lines.len()));
        for line in lines.iter().filter(|_| each) {
            print_line(line);
        }
    }
    Ok(missing)
}

fn read() -> Result<Vec<Row>> {
    let text = std::fs::read_to_string(root().join(TABLE)).context(TABLE)?;
    let table: Table = text.parse().context(TABLE)?;
    let rows = table.get("row").and_then(Value::as_array).context("there is no row")?;
    rows.iter().map(|row| row_of(row).with_context(|| format!("{TABLE}: {row}"))).collect()
}

fn row_of(row: &Value) -> Result<Row> {
    let text = |name: &str| row.get(name).and_then(Value::as_str).with_context(|| format!("no {name}"));
    text("expected")?;
    let tests = row.get("tests").and_then(Value::as_array).context("no tests")?;
    let tests = tests.iter().map(|test| {
        let (file, name) = test.as_str().and_then(|test| test.split_once("::")).context("FILE::TEST")?;
        Ok((file.to_owned(), name.to_owned()))
    });
    Ok(Row { scenario: text("scenario")?.to_owned(), tests: tests.collect::<Result<_>>()? })
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::*;

    /// Returns the test names in a file: functions with a test attribute, or the steps of a Python test.
    fn tests_in(file: &Path) -> Vec<String> {
        let text = std::fs::read_to_string(file).unwrap_or_default();
        let mut is_marked = file.extension().is_some_and(|kind| kind == "py");
        let mut names = Vec::new();
        for line in text.lines().map(str::trim) {
            if ["#[test]", "#[tokio::test", "#[crate::ci_test"].iter().any(|mark| line.starts_with(mark)) {
                is_marked = true;
            }
            let line = line.strip_prefix("async ").unwrap_or(line);
            let found = line.strip_prefix("fn ").map(|rest| (rest, false));
            let found = found.or_else(|| line.strip_prefix("def ").map(|rest| (rest, true)));
            if let Some((rest, stays)) = found.filter(|_| is_marked) {
                names.extend(rest.split_once('(').map(|(name, _)| name.to_owned()));
                is_marked = stays;
            }
        }
        names
    }

    fn files(folder: &Path, found: &mut Vec<std::path::PathBuf>) {
        for entry in std::fs::read_dir(folder).expect("is a folder").flatten() {
            let path = entry.path();
            if path.is_dir() && !path.ends_with("target") && !path.ends_with("node_modules") {
                files(&path, found);
            } else if path.extension().is_some_and(|kind| kind == "rs") {
                found.push(path);
            }
        }
    }

    #[test]
    fn every_scenario_checks_the_reports_or_says_why_not() {
        let table: Table = std::fs::read_to_string(root().join(TABLE)).unwrap().parse().unwrap();
        let checks_reports = |file: &str| {
            let text = std::fs::read_to_string(root().join(file)).unwrap_or_default();
            file.starts_with("tests/cluster/") && text.contains("reports::show_")
        };

        for row in table["row"].as_array().unwrap() {
            let Row { scenario, tests } = row_of(row).unwrap();
            let is_checked = tests.iter().any(|(file, _)| checks_reports(file));
            assert_ne!(is_checked, row.get("without_reports").is_some(), "{scenario}");
        }
    }

    #[test]
    fn every_scenario_names_existing_tests_with_unique_names() {
        let rows = read().expect("the table reads");
        let mut all = Vec::new();
        for folder in ["crates", "tests"] {
            files(&root().join(folder), &mut all);
        }
        let mut count = BTreeMap::<String, u32>::new();
        for name in all.iter().flat_map(|file| tests_in(file)) {
            *count.entry(name).or_default() += 1;
        }

        assert!(rows.len() > 30, "{} rows", rows.len());
        for Row { scenario, tests } in &rows {
            assert!(
                tests.iter().any(|(file, _)| Path::new(file).extension().is_some_and(|kind| kind == "rs")),
                "{scenario}: no test shows it"
            );
            for (file, name) in tests {
                assert!(tests_in(&root().join(file)).contains(name), "{scenario}: {file} has no test {name}");
                // Tests are counted by name.
                assert!(
                    count.get(name).is_none_or(|count| *count == 1),
                    "{name} is the name of several tests"
                );
            }
        }
    }
}
