//! Checks that the GitHub workflows run every part of `tests/tiers.toml`, and that a release waits for them.

use std::{collections::BTreeSet, fs};

use super::suites::PARTS;
use crate::command::root;

/// Returns the text of a workflow without its comment lines.
fn workflow(name: &str) -> String {
    let text = fs::read_to_string(root().join(".github/workflows").join(name)).unwrap();
    let lines: Vec<&str> = text.lines().filter(|line| !line.trim_start().starts_with('#')).collect();
    lines.join("\n")
}

/// Returns the workflows that a workflow calls.
fn called_by(workflow: &str) -> Vec<&str> {
    workflow.lines().filter_map(|line| line.trim().strip_prefix("uses: ./.github/workflows/")).collect()
}

/// Returns the parts that a workflow names, after `--part` in a command or after `part:` in a matrix.
fn parts_in(workflow: &str) -> Vec<String> {
    let words: Vec<&str> = workflow.split_whitespace().collect();
    let mut parts = Vec::new();
    for [before, word] in words.array_windows() {
        // A variable stands for the entries of a matrix.
        if matches!(*before, "--part" | "part:") && !word.contains('$') {
            parts.push((*word).to_owned());
        }
    }
    parts
}

#[test]
fn nightly_workflow_runs_every_part_and_no_unknown_one() {
    let nightly = workflow("nightly.yaml");
    let mut run = BTreeSet::from_iter(parts_in(&nightly));
    for name in called_by(&nightly) {
        run.extend(parts_in(&workflow(name)));
    }

    // `Tiers::read` refuses a table of `tests/tiers.toml` that belongs to none of these.
    let parts: BTreeSet<String> = PARTS.iter().map(|part| part.name.to_owned()).collect();

    let differing: Vec<_> = parts.symmetric_difference(&run).collect();
    assert!(differing.is_empty(), "add to .github/workflows/nightly.yaml, or remove from it: {differing:?}");
}

#[test]
fn release_is_built_only_after_the_nightly_workflow() {
    let release = workflow("release.yaml");

    assert!(release.contains("  nightly:\n    uses: ./.github/workflows/nightly.yaml"));
    assert!(release.contains("  build:\n    needs: [ci, nightly, advisories]"));
}
