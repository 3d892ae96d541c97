//! The statements that a node sends while nothing happens.

use std::fs;

use anyhow::Result;
use keyraft_harness::{Keyraft, eventually, ready_if};

use super::postgres::Postgres;

/// The number of shared polls that are looked at. Polls stand for seconds, so that a slow machine does not change the result.
const POLLS: usize = 5;
/// The most statements among them: the polls, the jobs that run every five seconds, and some of the rarer ones.
const MAX_STATEMENTS: usize = 3 * POLLS;

#[crate::ci_test]
async fn idle_node_sends_at_most_three_statements_for_each_shared_poll() -> Result<()> {
    let Some(server) = Postgres::start().await? else { return Ok(()) };
    server.sql("ALTER USER app SET log_statement = 'all'")?;
    let url = format!("postgres://app:hunter2@127.0.0.1:{}/postgres", server.port);
    let _keyraft =
        Keyraft::start_with(env!("CARGO_BIN_EXE_keyraft"), &["start-dev"], &[("KEYRAFT_DB_URL", &url)])
            .await?;

    eventually(async || {
        let log = fs::read_to_string(server.file("log"))?;
        let statements: Vec<_> = log.lines().filter(|line| line.contains("LOG:  execute")).collect();
        let latest = &statements[statements.len().saturating_sub(MAX_STATEMENTS)..];
        let polls = latest.iter().filter(|line| line.contains("transaction_read_only")).count();
        ready_if!(polls >= POLLS, "the latest statements are {latest:#?}")
    })
    .await
}
