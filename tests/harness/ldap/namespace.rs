//! Runs a test in a network namespace of its own, for servers with fixed ports or that listen on every address.

use std::process::Command;

use anyhow::{Context as _, Result, ensure};

use crate::{find_program, skip};

const INSIDE: &str = "KEYRAFT_TEST_IN_NAMESPACE";

/// Whether the calling test runs in a namespace that has only a loopback interface.
///
/// If it does not, it is run again in one, by a new process, and the caller has nothing left to do. That needs
/// `KEYRAFT_TEST_FULL`, root and `program`; otherwise the test is reported as skipped.
pub(super) fn enter(program: &str) -> Result<bool> {
    if std::env::var_os(INSIDE).is_some() {
        return Ok(true);
    }
    if std::env::var_os("KEYRAFT_TEST_FULL").is_none() {
        skip("slow; `cargo xtask test --full` runs it");
        return Ok(false);
    }
    if let Some(missing) = [program, "unshare", "ip"].into_iter().find(|name| find_program(name).is_none()) {
        skip(&format!("{missing} is missing"));
        return Ok(false);
    }
    if !Command::new("unshare").args(["--net", "true"]).output()?.status.success() {
        skip("a network namespace needs root");
        return Ok(false);
    }
    let thread = std::thread::current();
    let output = Command::new("unshare")
        .args(["--net", "sh", "-c", r#""$0" link set lo up && exec "$@""#])
        .arg(find_program("ip").context("ip is missing")?)
        .arg(std::env::current_exe()?)
        .args(["--exact", thread.name().context("a test's thread has its name")?])
        .env(INSIDE, "1")
        // A database server outside the namespace cannot be reached.
        .env_remove("KEYRAFT_TEST_DB")
        .output()?;
    let report = [&output.stdout, &output.stderr].map(|bytes| String::from_utf8_lossy(bytes)).concat();
    ensure!(output.status.success() && report.contains(" 1 passed"), "in its namespace:\n{report}");
    Ok(false)
}
