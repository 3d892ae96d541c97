//! Counts test results while forwarding their output.

use std::{
    io::{BufRead as _, BufReader, Read},
    ops::AddAssign,
    process::{Command, Stdio},
    sync::{Arc, Mutex, PoisonError},
    thread,
};

use anyhow::{Context as _, Result};

use crate::{
    command::{print_line, shown},
    failures::Failures,
    limit::Watchdog,
    scenarios::{RunCounts, test_of},
};

/// The numbers of passed, failed and skipped tests.
#[derive(Debug, Default, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Tally {
    pub(crate) passed: u32,
    pub(crate) failed: u32,
    pub(crate) skipped: u32,
}

impl AddAssign for Tally {
    fn add_assign(&mut self, other: Self) {
        self.passed += other.passed;
        self.failed += other.failed;
        self.skipped += other.skipped;
    }
}

impl Tally {
    /// Parses a summary line: Cargo's (`test result: ok. 3 passed; 0 failed; 1 ignored; …`), or a plain
    /// `3 passed, 0 failed, 1 skipped` with an optional `word:` prefix.
    fn of_line(line: &str) -> Option<Self> {
        let counts = match line.strip_prefix("test result: ") {
            Some(rest) => rest.split_once(". ")?.1,
            None => line.split_once(": ").map_or(line, |(_, rest)| rest),
        };
        let mut tally = Self::default();
        let mut seen = 0;
        for part in counts.split([';', ',']) {
            let (number, word) = part.trim().split_once(' ')?;
            let Ok(number) = number.parse::<u32>() else { break };
            match word {
                "passed" => tally.passed = number,
                "failed" => tally.failed = number,
                "ignored" | "skipped" => tally.skipped = number,
                _ => continue,
            }
            seen += 1;
        }
        (seen >= 2).then_some(tally)
    }
}

/// The result of a command that runs tests.
pub(crate) struct TestRun {
    pub(crate) tally: Tally,
    /// Whether the command succeeded.
    pub(crate) succeeded: bool,
    /// One line for each test that failed, or that was running when the command was killed.
    pub(crate) failures: Vec<String>,
    /// The number of runs of each test.
    pub(crate) ran: RunCounts,
}

/// Runs `command`, forwards its output, and counts the results.
pub(crate) fn counted(command: &mut Command) -> Result<TestRun> {
    let name = shown(command);
    print_line(&format!("$ {name}"));
    let command = command.stdout(Stdio::piped()).stderr(Stdio::piped());
    let mut child = command.spawn().with_context(|| format!("cannot run {name}"))?;
    let watch = Watchdog::start(child.id());
    let (stdout, stderr) = (child.stdout.take(), child.stderr.take());
    // Read both pipes concurrently, or the program could block on a full one.
    let failures = Arc::new(Mutex::new(Failures::default()));
    let observe = |failures: &Mutex<Failures>, line: &str| {
        failures.lock().unwrap_or_else(PoisonError::into_inner).observe(line);
    };
    let beside = Arc::clone(&failures);
    let skipped = thread::spawn(move || {
        follow(stderr, |line| {
            observe(&beside, line);
            u32::from(line.starts_with("SKIPPED: "))
        })
    });
    let (mut tally, mut ran) = (Tally::default(), RunCounts::new());
    follow(stdout, |line| {
        observe(&failures, line);
        tally += Tally::of_line(line).unwrap_or_default();
        if let Some(test) = test_of(line) {
            *ran.entry(test.to_owned()).or_default() += 1;
        }
        0
    });
    // A test that skipped itself was counted as passed.
    let skipped = skipped.join().unwrap_or_default();
    tally.skipped += skipped;
    tally.passed = tally.passed.saturating_sub(skipped);
    let succeeded = child.wait()?.success();
    let late = watch.done();
    if let Some(why) = &late {
        print_line(&format!("{name}: {why}"));
    }
    let failures = std::mem::take(&mut *failures.lock().unwrap_or_else(PoisonError::into_inner));
    Ok(TestRun {
        tally,
        succeeded: succeeded && late.is_none(),
        failures: failures.lines(late.is_some()),
        ran,
    })
}

/// Prints every line of `output` and sums the results of `count` for them.
fn follow(output: Option<impl Read>, mut count: impl FnMut(&str) -> u32) -> u32 {
    let mut total = 0;
    for line in
        output.into_iter().flat_map(|output| BufReader::new(output).split(b'\n')).map_while(Result::ok)
    {
        let line = String::from_utf8_lossy(&line);
        total += count(&line);
        print_line(&line);
    }
    total
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_summary_lines_are_counted() {
        let cargo =
            "test result: ok. 46 passed; 0 failed; 2 ignored; 0 measured; 0 filtered out; finished in 0.07s";
        assert_eq!(Tally::of_line(cargo), Some(Tally { passed: 46, failed: 0, skipped: 2 }));
        let plain = Some(Tally { passed: 3, failed: 1, skipped: 2 });
        assert_eq!(Tally::of_line("3 passed, 1 failed, 2 skipped"), plain);
        assert_eq!(Tally::of_line("parity: 3 passed, 1 failed, 2 skipped"), plain);
        assert_eq!(Tally::of_line("test a_code_is_redeemed_once ... ok"), None);
        assert_eq!(Tally::of_line("alice passed, 3 failed"), None);
    }
}
