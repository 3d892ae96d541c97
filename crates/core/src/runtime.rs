//! Spawns and supervises tasks, and reports their failures and overload.

pub mod failures;
pub mod overload;
pub mod slots;
pub mod spans;
pub mod supervised_tasks;

use crate::Error;

/// Runs a long computation on a thread that serves no requests.
///
/// # Errors
/// [`Error::Internal`] if it panics.
pub async fn blocking<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> Result<T, Error> {
    let result = tokio::task::spawn_blocking(work).await;
    result.map_err(|error| Error::Internal(format!("a blocking task failed: {error}")))
}
