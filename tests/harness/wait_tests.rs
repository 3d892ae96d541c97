//! Tests of `wait`. They are apart from it so that they run once, however many crates include it.

use std::time::Duration;

use crate::{Wait, eventually, ready_if};

#[tokio::test]
async fn eventually_repeats_a_check_until_it_is_ready() {
    let mut checks = 0;
    let result = eventually(async || {
        checks += 1;
        ready_if!(checks == 3, "too early")?;
        Ok(checks)
    });

    assert_eq!(result.await.unwrap(), 3);
}

#[tokio::test]
async fn timeout_reports_its_reason_and_is_not_retried_by_an_outer_wait() {
    let mut checks = 0;
    let result = eventually(async || {
        checks += 1;
        Wait::within(Duration::ZERO).until(async || ready_if!(checks > 1, "check {checks}")).await
    });

    assert_eq!(result.await.unwrap_err().to_string(), "timed out after 0ns: check 1");
}
