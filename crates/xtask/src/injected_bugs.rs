//! Checks that the tests find injected bugs: `cargo xtask test bugs`, or `cargo xtask soak --inject-bugs`.
//!
//! Each bug is a switch that exists only in builds with debug assertions (`crates/cluster/src/test_hooks.rs`). The tests named
//! here must first pass without a bug; then each bug must make one of its tests fail.

use std::{process::Command, time::Instant};

use anyhow::{Result, bail};

use crate::command::{self, print_line};

/// An injected bug.
struct Bug {
    /// Its value of `KEYRAFT_TEST_PLANT`.
    name: &'static str,
    /// A description of its effect.
    description: &'static str,
    /// The tests that must find it, as arguments of `cargo test --workspace`.
    found_by: &'static [&'static str],
}

/// The tests of the log, of the simulated cluster under faults, and of the commands' effects.
const COMMANDS: &[&str] =
    &["--lib", "--", "machine::origins", "machine::tests::commands", "engine::sim::invariants_hold"];

const BUGS: [Bug; 9] = [
    Bug {
        name: "ack-before-fsync",
        description: "entries count as synced before they are",
        found_by: COMMANDS,
    },
    Bug {
        name: "reused-id",
        description: "a wiped disk reuses the node id of its predecessor",
        found_by: &["--lib", "--", "members::bootstrap"],
    },
    Bug {
        name: "window-by-count",
        description: "responses are retained by count, not until they are acknowledged",
        found_by: COMMANDS,
    },
    Bug { name: "no-window", description: "a retried command is applied again", found_by: COMMANDS },
    Bug {
        name: "end-deletes-row",
        description: "the end of a session deletes its row",
        found_by: &["--test", "integration", "--", "sessions::"],
    },
    Bug {
        name: "panicking-command",
        description: "a command panics while it is decided",
        found_by: COMMANDS,
    },
    Bug {
        name: "no-inherited-leases",
        description: "a new leader does not wait for the read leases of its predecessor",
        found_by: COMMANDS,
    },
    Bug {
        name: "lease-before-apply",
        description: "a node uses a read lease before it has caught up",
        found_by: COMMANDS,
    },
    Bug {
        name: "no-clock-margin",
        description: "the leader waits for a read lease no longer than it lasts by the holder's clock",
        found_by: COMMANDS,
    },
];

/// The number of simulation seeds without a bug.
const SEEDS: &str = "40";
/// The maximum number of seeds to find a bug; the run stops at the first that does. Elections are random, and a disk
/// that acknowledges too early must lose power at the right moment.
const MAX_SEEDS: &str = "600";

/// Injects each bug, and fails if one goes unnoticed.
pub(crate) fn run() -> Result<()> {
    let began = Instant::now();
    let history = std::env::temp_dir().join(format!("keyraft-bugs-{}", std::process::id()));
    let mut missed = Vec::new();
    let mut clean: Vec<&[&str]> = Vec::new();
    for Bug { name, description, found_by } in &BUGS {
        if !clean.contains(found_by) {
            let (failed, ended) = failures(&mut test(found_by, &history))?;
            if !ended {
                bail!("without a bug `cargo test {}` must pass: {}", found_by.join(" "), failed.join(", "));
            }
            clean.push(found_by);
        }
        let (failed, _) = failures(
            test(found_by, &history).env("KEYRAFT_TEST_PLANT", name).env("KEYRAFT_SEEDS", MAX_SEEDS),
        )?;
        if failed.is_empty() {
            print_line(&format!("NOT found: {name} ({description})"));
            missed.push(*name);
        } else {
            print_line(&format!("found: {name} ({description}): {}", summary(&failed)));
        }
    }
    let _ = std::fs::remove_dir_all(&history);
    if !missed.is_empty() {
        bail!("bugs that no test finds: {}", missed.join(", "));
    }
    print_line(&format!("{} of {} bugs found in {} s", BUGS.len(), BUGS.len(), began.elapsed().as_secs()));
    Ok(())
}

fn test(found_by: &[&str], history: &std::path::Path) -> Command {
    let mut command = command::test(["--quiet"].into_iter().chain(found_by.iter().copied()));
    command.env("KEYRAFT_SEEDS", SEEDS).env("KEYRAFT_HISTORY", history).env_remove("KEYRAFT_TEST_PLANT");
    command
}

/// Returns the failed tests and whether the command succeeded. A build failure is an error, not a failed test.
fn failures(command: &mut Command) -> Result<(Vec<String>, bool)> {
    let output = command.output()?;
    let text = String::from_utf8_lossy(&output.stdout);
    let failed = failed(&text);
    if failed.is_empty() && !output.status.success() {
        bail!("no test ran to its end:\n{}", String::from_utf8_lossy(&output.stderr));
    }
    Ok((failed, output.status.success()))
}

/// Returns the names under the last `failures:` of each test binary.
fn failed(text: &str) -> Vec<String> {
    let mut names = Vec::new();
    let mut lists = false;
    for line in text.lines() {
        match line.strip_prefix("    ") {
            Some(name) if lists && !name.contains(' ') && !name.is_empty() => names.push(name.to_owned()),
            _ if line == "failures:" => lists = true,
            _ if !line.is_empty() => lists = false,
            _ => {}
        }
    }
    names
}

/// Formats the first few test names.
fn summary(failed: &[String]) -> String {
    const SHOWN: usize = 3;
    let shown = failed.iter().take(SHOWN).map(|name| name.rsplit("::").next().unwrap_or(name));
    let shown = shown.collect::<Vec<_>>().join(", ");
    match failed.len().saturating_sub(SHOWN) {
        0 => shown,
        more => format!("{shown} and {more} more"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn failed_test_names_are_parsed_from_the_summary() {
        let text = "running 2 tests\n.F\nfailures:\n\n---- sim::whatever stdout ----\n    at somewhere far\n\
                    thread panicked\n\nfailures:\n    sim::whatever\n    rows::late\n\ntest result: FAILED. 1 passed";

        assert_eq!(failed(text), ["sim::whatever", "rows::late"]);
        assert_eq!(failed("test result: ok. 3 passed"), [""; 0]);
        assert_eq!(summary(&failed(text)), "whatever, late");
    }
}
