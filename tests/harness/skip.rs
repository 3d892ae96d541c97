//! Reports tests that cannot run here, so that they never pass silently.

use std::io::Write as _;

/// Reports that a test did not run because `why`; the test then returns.
///
/// `cargo xtask test` counts the lines that begin with `SKIPPED:`.
pub fn skip(why: &str) {
    let name = std::thread::current().name().unwrap_or("test").to_owned();
    say(&format!("SKIPPED: {name}: {why}"));
}

/// Writes a line past the test runner's capture.
pub(crate) fn say(line: &str) {
    // A closed standard error cannot be reported.
    let _ = writeln!(std::io::stderr(), "{line}");
}
