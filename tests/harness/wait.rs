//! Waits for something that happens in the background, by repeating a check.
//!
//! Only the error of [`not_yet`] is retried. Any other one, such as an unexpected 500, fails the test at once.
//! The integration tests of crates below the harness include this file with `#[path]`.

use std::{
    fmt,
    sync::LazyLock,
    time::{Duration, Instant},
};

use anyhow::{Error, Result, ensure};

const INTERVAL: Duration = Duration::from_millis(30);

static TIMEOUT: LazyLock<Duration> = LazyLock::new(|| match std::env::var("KEYRAFT_TEST_TIMEOUT") {
    Ok(seconds) => Duration::from_secs(seconds.parse().expect("KEYRAFT_TEST_TIMEOUT is a number of seconds")),
    Err(_) => Duration::from_mins(1),
});

/// Repeats `check` while it fails with [`not_yet`], for a minute or for `KEYRAFT_TEST_TIMEOUT` seconds.
///
/// The compiler often cannot prove that an async closure's future is `Send`, so join the wait instead of spawning it.
pub fn eventually<T>(check: impl AsyncFnMut() -> Result<T>) -> impl Future<Output = Result<T>> {
    Wait::timeouts(1).until(check)
}

/// Returns the error that makes a wait try again. The last `reason` is reported when the time is up.
pub fn not_yet(reason: impl fmt::Display) -> Error {
    Error::msg(NotYet(format!("{reason:#}")))
}

/// Evaluates to `Ok(())` if the condition holds, and otherwise to the error of [`not_yet`] with the formatted reason.
#[macro_export]
macro_rules! ready_if {
    ($condition:expr, $($reason:tt)+) => {
        if $condition { ::anyhow::Ok(()) } else { Err($crate::not_yet(format!($($reason)+))) }
    };
}

#[derive(Debug)]
struct NotYet(String);

impl fmt::Display for NotYet {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&self.0)
    }
}

/// An [`eventually`] with another limit or interval. Its time runs from its creation, so checks can share a deadline.
#[derive(Debug, Clone, Copy)]
#[must_use]
pub struct Wait {
    began: Instant,
    limit: Duration,
    interval: Duration,
}

impl Wait {
    /// Allows `count` times the timeout of [`eventually`].
    pub fn timeouts(count: u32) -> Self {
        Self::within(*TIMEOUT * count)
    }

    /// Allows a time that is part of what the test asserts, and that `KEYRAFT_TEST_TIMEOUT` therefore does not change.
    pub fn within(limit: Duration) -> Self {
        Self { began: Instant::now(), limit, interval: INTERVAL }
    }

    /// Sets the pause between two checks.
    pub fn every(self, interval: Duration) -> Self {
        Self { interval, ..self }
    }

    /// Repeats `check` while it fails with [`not_yet`]. It runs at least once and is never cancelled.
    pub async fn until<T>(self, mut check: impl AsyncFnMut() -> Result<T>) -> Result<T> {
        loop {
            // Boxed to keep the futures of tests small.
            match Box::pin(check()).await {
                Ok(value) => return Ok(value),
                Err(error) => self.pause_or_fail(error).await?,
            }
        }
    }

    /// The part that is not generic, and so is compiled once.
    async fn pause_or_fail(self, error: Error) -> Result<()> {
        let reason = error.downcast::<NotYet>()?;
        ensure!(self.began.elapsed() < self.limit, "timed out after {:?}: {reason}", self.limit);
        tokio::time::sleep(self.interval).await;
        Ok(())
    }
}
