//! Runs a test program and reads its output: the JSON events of Rust's test harness, and two kinds of plain lines.
//!
//! `SKIPPED: NAME: REASON` says that a test returned without running. `REPORT: TEXT` is repeated in the summary.

use std::{
    collections::BTreeMap,
    io::{BufRead as _, BufReader, Read},
    process::{Command, Stdio},
    sync::mpsc::{self, Sender},
    thread,
    time::Duration,
};

use anyhow::{Context as _, Result};
use serde::Deserialize;

use super::{
    limit::Watchdog,
    results::{TestResult, Verdict},
};
use crate::command::print_line;

/// The maximum length of a reason, in characters.
const MAX_REASON_CHARS: usize = 400;
/// Progress is printed after this many tests.
const PROGRESS_EVERY: usize = 100;
/// The time to wait for more output after the program has ended. A process that it left may hold the pipes open.
const DRAIN_TIMEOUT: Duration = Duration::from_secs(5);

/// An event of the test harness. Only those of single tests have a name.
#[derive(Deserialize)]
struct Message {
    event: String,
    name: Option<String>,
    #[serde(default)]
    exec_time: f64,
    /// The captured output of a failed test.
    #[serde(default)]
    stdout: String,
    /// The reason why a test is ignored.
    #[serde(default, rename = "message")]
    reason: String,
}

/// Everything that a program has reported.
#[derive(Debug, Default)]
pub(super) struct Output {
    /// The tests that have started, with their results once they have ended.
    tests: BTreeMap<String, Option<TestResult>>,
    /// The reasons of `SKIPPED` lines, by name.
    pub(super) skips: BTreeMap<String, String>,
    pub(super) reports: Vec<String>,
    /// The reason why the program as a whole failed.
    pub(super) failure: Option<String>,
}

impl Output {
    /// Runs exactly these tests of a program that uses Rust's test harness.
    pub(super) fn of_tests(command: &mut Command, tests: &[&str]) -> Result<Self> {
        // Stable Rust has no other way to time tests. The variable reaches the test program, never the compiler.
        command.env("RUSTC_BOOTSTRAP", "1").args(["-Zunstable-options", "--format=json", "--report-time"]);
        Self::of(command.arg("--exact").args(tests))
    }

    /// Runs a command, and prints its failures and plain output meanwhile.
    pub(super) fn of(command: &mut Command) -> Result<Self> {
        let spawned = command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn();
        let mut child = spawned.with_context(|| format!("cannot run {}", command.get_program().display()))?;
        let watchdog = Watchdog::start(command, child.id());
        let (sender, lines) = mpsc::channel();
        forward(child.stdout.take(), sender.clone());
        forward(child.stderr.take(), sender);
        let mut output = Self::default();
        loop {
            match lines.recv_timeout(DRAIN_TIMEOUT) {
                Ok(line) => output.observe(&line).iter().for_each(|text| print_line(text)),
                Err(mpsc::RecvTimeoutError::Timeout) if child.try_wait()?.is_none() => {}
                Err(_) => break,
            }
        }
        let status = child.wait()?;
        output.failure = watchdog.done().or_else(|| (!status.success()).then(|| status.to_string()));
        Ok(output)
    }

    /// Reads one line, and returns the text to print for it.
    fn observe(&mut self, line: &str) -> Option<String> {
        // The output of a test's child process may precede either on the same line.
        if let Some(message) =
            line.find(r#"{ "type": "#).and_then(|at| serde_json::from_str(&line[at..]).ok())
        {
            return self.record(message);
        }
        if let Some((name, why)) = line.split_once("SKIPPED: ").and_then(|(_, rest)| rest.split_once(": ")) {
            self.skips.insert(name.to_owned(), why.to_owned());
            return None;
        }
        self.reports.extend(line.strip_prefix("REPORT: ").map(str::to_owned));
        Some(line.to_owned())
    }

    fn record(&mut self, Message { event, name, exec_time, stdout, reason }: Message) -> Option<String> {
        let name = name?;
        let (verdict, text) = match event.as_str() {
            "started" => {
                self.tests.insert(name, None);
                let count = self.tests.len();
                return count.is_multiple_of(PROGRESS_EVERY).then(|| format!("  at test {count}"));
            }
            "timeout" => return Some(format!("  {name} has been running for a minute")),
            "ok" => (Verdict::Passed, None),
            "ignored" => (Verdict::Skipped(reason), None),
            _ => (
                Verdict::Failed(first_error(&stdout)),
                Some(format!("---- {name} FAILED ----\n{stdout}{reason}")),
            ),
        };
        self.tests.insert(name, Some(TestResult { verdict, seconds: exec_time }));
        text
    }

    /// Removes and returns the result of a test that was to run.
    pub(super) fn take(&mut self, test: &str) -> TestResult {
        match (self.tests.remove(test), self.skips.remove(test)) {
            (Some(Some(TestResult { verdict: Verdict::Passed, .. })), Some(why)) => TestResult::skipped(&why),
            (Some(Some(result)), _) => result,
            (Some(None), _) => {
                TestResult { verdict: Verdict::Failed("never ended".to_owned()), seconds: 0.0 }
            }
            (None, _) => {
                self.failure.get_or_insert_with(|| format!("{test} did not start"));
                TestResult::skipped("its program ended early")
            }
        }
    }
}

/// Sends the lines of a pipe from a thread of their own, or the program could block on the other pipe.
fn forward(pipe: Option<impl Read + Send + 'static>, to: Sender<String>) {
    thread::spawn(move || {
        let mut lines =
            pipe.into_iter().flat_map(|pipe| BufReader::new(pipe).split(b'\n')).map_while(Result::ok);
        lines.try_for_each(|line| to.send(String::from_utf8_lossy(&line).into_owned()))
    });
}

/// Returns the first line of the error or panic in a test's output.
fn first_error(output: &str) -> String {
    let mut lines = output.lines();
    let found = lines.find(|line| line.starts_with("Error: ") || line.contains(" panicked at "));
    let line = found.filter(|line| line.starts_with("Error: ")).or_else(|| lines.next());
    line.unwrap_or("see its output above").chars().take(MAX_REASON_CHARS).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn event(name: &str, event: &str, stdout: &str) -> String {
        format!(r#"{{ "type": "test", "name": "{name}", "event": "{event}", "stdout": {stdout:?} }}"#)
    }

    fn read(lines: &[&str]) -> Output {
        let mut output = Output::default();
        for line in lines {
            output.observe(line);
        }
        output
    }

    fn failed(why: &str) -> Verdict {
        Verdict::Failed(why.to_owned())
    }

    #[test]
    fn failure_is_listed_with_its_reason() {
        let mut output = read(&[
            &event("a::fails", "failed", "Error: node 1: Err(503)\n\nStack backtrace:\n   0: x\n"),
            &event("a::holds", "ok", ""),
            &event(
                "b::panics",
                "failed",
                "\nthread 'b::panics' (7) panicked at src/b.rs:3:5:\nassertion failed\n",
            ),
        ]);

        assert_eq!(
            ["a::fails", "a::holds", "b::panics"].map(|test| output.take(test).verdict),
            [failed("Error: node 1: Err(503)"), Verdict::Passed, failed("assertion failed")]
        );
    }

    #[test]
    fn skip_may_precede_or_follow_the_verdict_and_hides_no_failure() {
        let a = event("m::a", "ok", "");
        let b = event("m::b", "ok", "");
        let c = event("m::c", "failed", "Error: no");
        let skip = |name| format!("SKIPPED: m::{name}: missing: slapd");
        let mut output = read(&[&skip("a"), &a, &b, &skip("b"), &skip("c"), &c]);

        let skipped = Verdict::Skipped("missing: slapd".to_owned());
        assert_eq!(
            ["m::a", "m::b", "m::c"].map(|test| output.take(test).verdict),
            [skipped.clone(), skipped, failed("Error: no")]
        );
    }

    #[test]
    fn unfinished_tests_are_listed_if_their_program_was_killed() {
        let mut output = read(&[&event("a", "started", ""), &event("a", "timeout", "")]);

        assert_eq!(output.take("a").verdict, failed("never ended"));
        assert!(matches!(output.take("b").verdict, Verdict::Skipped(_)) && output.failure.is_some());
    }

    #[test]
    fn only_events_are_counted() {
        let output = read(&["parity: 3 passed, 1 failed", "test a ... ok", "REPORT: 9 statements parsed"]);

        assert!(output.tests.is_empty());
        assert_eq!(output.reports, ["9 statements parsed"]);
    }

    #[test]
    fn events_of_this_toolchain_are_understood() {
        let test = "test::output::tests::only_events_are_counted";

        let mut output =
            Output::of_tests(&mut Command::new(std::env::current_exe().unwrap()), &[test]).unwrap();

        let result = output.take(test);
        assert!(result.verdict == Verdict::Passed && result.seconds > 0.0, "{result:?}");
        assert!(output.tests.is_empty() && output.failure.is_none(), "{output:?}");
    }
}
