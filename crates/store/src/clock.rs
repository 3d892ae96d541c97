//! The wall clock, read in one place.

use std::time::{SystemTime, UNIX_EPOCH};

/// Returns the time in Unix milliseconds; 0 before 1970.
#[expect(
    clippy::disallowed_methods,
    reason = "used only for the store's leases, retries, row versions and timestamps; no domain logic depends on it"
)]
pub(crate) fn now_ms() -> i64 {
    let since = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    i64::try_from(since.as_millis()).unwrap_or(i64::MAX)
}
