//! The migration suite: runs the cases of `tests/migration`, which start their own servers.

use std::process::Command;

use anyhow::{Result, ensure};
use keyraft_harness::{folder, node_modules, python_with, skip, skip_without};

/// Runs a command of `run.py` with an interpreter.
fn run(mut python: Command, command: &str, arguments: &[&str]) -> Result<()> {
    if std::env::var_os("KEYRAFT_TEST_PG_URL").is_none() {
        skip("Keycloak's database needs PostgreSQL: KEYRAFT_TEST_PG_URL");
        return Ok(());
    }
    python.arg("-B").arg(folder().join("migration/run.py")).env_remove("PYTHONOPTIMIZE");
    let done = python.args([command, env!("CARGO_BIN_EXE_keyraft")]).args(arguments).output()?;
    ensure!(done.status.success(), "{}", String::from_utf8_lossy(&[done.stdout, done.stderr].concat()));
    Ok(())
}

fn replay(case: &str) -> Result<()> {
    if skip_without(&["python3", "psql", "datefudge"]) {
        return Ok(());
    }
    run(Command::new("python3"), "replay", &[case])
}

fn live(arguments: &[&str]) -> Result<()> {
    if std::env::var_os("KEYRAFT_TEST_FULL").is_none() {
        skip("slow; `cargo xtask test --full` runs it");
        return Ok(());
    }
    let mellon = "/usr/lib/apache2/modules/mod_auth_mellon.so";
    if skip_without(&[
        "python3",
        "psql",
        "java",
        "mvn",
        "npm",
        "chromedriver",
        "/usr/sbin/slapd",
        "ldapmodify",
        mellon,
    ]) {
        return Ok(());
    }
    let python = python_with("saml", &folder().join("clients/saml/requirements.txt"))?;
    let packages = node_modules("clients", &folder().join("clients/node"))?;
    let packages = format!("--packages={}", packages.display());
    run(Command::new(python), "live", &[arguments, &[packages.as_str()]].concat())
}

#[test]
fn run_before_the_first_start_signs_nobody_out() -> Result<()> {
    replay("first_start")
}

#[test]
fn last_run_undoes_a_used_rehearsal_on_three_nodes() -> Result<()> {
    replay("rehearsed")
}

#[test]
fn interrupted_run_closes_its_realm_until_it_is_repeated() -> Result<()> {
    replay("interrupted")
}

#[test]
fn refused_runs_say_why_and_change_nothing() -> Result<()> {
    replay("refusals")
}

#[test]
fn live_keycloak_26_7_moves_without_signing_anyone_out() -> Result<()> {
    live(&["26.7.3"])
}

#[test]
fn live_keycloak_26_4_moves_without_signing_anyone_out() -> Result<()> {
    live(&["26.4.0"])
}

#[test]
fn live_sessions_in_infinispan_move_through_the_admin_api() -> Result<()> {
    live(&["26.7.3", "--volatile"])
}
