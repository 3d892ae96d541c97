//! Collects the failed tests and their reasons, to repeat them at the end of a long log.

use std::collections::{BTreeMap, BTreeSet};

/// The maximum length of a reason, in characters.
const MAX_REASON_CHARS: usize = 400;

/// The failures found in test output.
#[derive(Debug, Default)]
pub(crate) struct Failures {
    /// The failed tests, each with the first line of its reason if one was seen.
    failed: BTreeMap<String, Option<String>>,
    /// The tests that were reported as slow and have not finished.
    slow: BTreeSet<String>,
    /// The test whose output is being printed.
    current_test: Option<String>,
    /// A reason that has not been matched to a test yet.
    reason: Option<String>,
    /// Whether the next line is a panic message.
    is_panic: bool,
}

impl Failures {
    /// Reads one line of the test programs' output.
    pub(crate) fn observe(&mut self, line: &str) {
        if let Some(name) = line.strip_prefix("---- ").and_then(|rest| rest.strip_suffix(" stdout ----")) {
            (self.current_test, self.reason) = (Some(name.to_owned()), None);
            return;
        }
        if let Some((name, rest)) = line.strip_prefix("test ").and_then(|rest| rest.split_once(' ')) {
            if rest.starts_with("has been running for over") {
                self.slow.insert(name.to_owned());
            } else if rest.ends_with("FAILED") {
                self.slow.remove(name);
                let reason = self.reason.take();
                self.failed.entry(name.to_owned()).or_insert(reason);
            } else if rest.ends_with("ok") {
                self.slow.remove(name);
                self.reason = None;
            }
            return;
        }
        if std::mem::take(&mut self.is_panic) || line.starts_with("Error: ") {
            self.explain(line);
        }
        self.is_panic = line.starts_with("thread '") && line.contains("panicked at");
    }

    fn explain(&mut self, line: &str) {
        let reason: String = line.chars().take(MAX_REASON_CHARS).collect();
        match self.current_test.as_ref().and_then(|name| self.failed.get_mut(name)) {
            Some(known) => *known = known.take().or(Some(reason)),
            None => self.reason = Some(reason),
        }
    }

    /// Returns one line per failed test, plus the unfinished slow tests if their program was killed.
    pub(crate) fn lines(self, was_killed: bool) -> Vec<String> {
        let slow = self.slow.into_iter().filter(|_| was_killed).map(|name| format!("{name}: never ended"));
        let failed = self.failed.into_iter().map(|(name, reason)| match reason {
            Some(reason) => format!("{name}: {reason}"),
            None => name,
        });
        failed.chain(slow).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn failure_lines(output: &str, was_killed: bool) -> Vec<String> {
        let mut failures = Failures::default();
        output.lines().for_each(|line| failures.observe(line));
        failures.lines(was_killed)
    }

    #[test]
    fn failure_is_listed_with_its_reason() {
        let output = "test a::fails ... FAILED\ntest a::holds ... ok\ntest b::panics ... FAILED\n\nfailures:\n\n\
             ---- a::fails stdout ----\nError: node 1: Err(503)\n\nStack backtrace:\n   0: x\n\n\
             ---- b::panics stdout ----\n\nthread 'b::panics' (7) panicked at src/b.rs:3:5:\nassertion failed\n\
             test result: FAILED. 1 passed; 2 failed";

        assert_eq!(
            failure_lines(output, false),
            ["a::fails: Error: node 1: Err(503)", "b::panics: assertion failed"]
        );
    }

    #[test]
    fn reason_may_precede_the_verdict() {
        let output = "Error: of one that was asked again\ntest a ... ok\nError: no leader\ntest b ... FAILED";

        assert_eq!(failure_lines(output, false), ["b: Error: no leader"]);
    }

    #[test]
    fn unfinished_tests_are_listed_if_their_program_was_killed() {
        let output = "test a has been running for over 60 seconds\ntest b has been running for over 60 seconds\n\
             test a ... ok";

        assert_eq!(failure_lines(output, true), ["b: never ended"]);
        assert!(failure_lines(output, false).is_empty());
    }
}
