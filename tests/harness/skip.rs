//! Reports tests that cannot run here, so that they never pass silently.

use std::io::Write as _;

/// Reports that the calling test did not run because `why`; the test then returns.
///
/// `cargo xtask test` reads the lines that begin with `SKIPPED:`. The test's name is that of its thread.
pub fn skip(why: &str) {
    let name = std::thread::current().name().unwrap_or("test").to_owned();
    say(&format!("SKIPPED: {name}: {why}"));
}

/// Writes a line past the test runner's capture.
pub(crate) fn say(line: &str) {
    // One write, so that no child process splits the line. A closed standard error cannot be reported.
    let _ = std::io::stderr().write_all(format!("{line}\n").as_bytes());
}
