//! Tracks the growth of the log.

use std::sync::atomic::{AtomicU64, Ordering};

use tokio::sync::Notify;

/// The log's growth since the last snapshot, which triggers the next one.
#[derive(Debug, Default)]
pub(crate) struct LogGrowth {
    /// Bytes written since the last snapshot started.
    unsaved: AtomicU64,
    /// Notified on every write.
    grown: Notify,
}

impl LogGrowth {
    /// Resets the counter when a snapshot starts.
    pub(crate) fn begin_snapshot(&self) {
        self.unsaved.store(0, Ordering::Relaxed);
    }

    /// Returns the bytes written since the last snapshot started.
    pub(crate) fn unsaved(&self) -> u64 {
        self.unsaved.load(Ordering::Relaxed)
    }

    /// Waits until something was written since the last call.
    pub(crate) async fn grown(&self) {
        self.grown.notified().await;
    }

    /// Records a write of `bytes`.
    pub(crate) fn add(&self, bytes: u64) {
        self.unsaved.fetch_add(bytes, Ordering::Relaxed);
        self.grown.notify_one();
    }
}
