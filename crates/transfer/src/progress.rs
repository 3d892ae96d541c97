//! The progress of long work, for display. The work advances a counter, and another thread reads it from time to time.

use std::sync::{Mutex, MutexGuard, PoisonError};

/// The part of the work that is running.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Stage {
    /// Its name, such as `writing users`.
    pub label: String,
    /// The amount that is done.
    pub done: u64,
    /// The expected amount, if it is known. `done` may exceed it.
    pub total: Option<u64>,
    /// Whether the amounts are bytes rather than items.
    pub is_in_bytes: bool,
    /// The state of slow work within the stage.
    pub detail: Option<String>,
}

impl Stage {
    /// Returns a stage that counts items, and has done none yet.
    pub fn new(label: impl Into<String>, total: Option<u64>) -> Self {
        Self { label: label.into(), total, ..Self::default() }
    }
}

/// Counts work whose stages follow each other.
#[derive(Debug, Default)]
pub struct StageCounter(Mutex<Option<Stage>>);

impl StageCounter {
    /// Starts a stage.
    pub fn begin(&self, stage: Stage) {
        *self.lock() = Some(stage);
    }

    /// Sets the expected amount of the current stage.
    pub fn set_total(&self, total: u64) {
        if let Some(stage) = self.lock().as_mut() {
            stage.total = Some(total);
        }
    }

    /// Adds an amount that the current stage has done.
    pub fn advance(&self, amount: usize) {
        if let Some(stage) = self.lock().as_mut() {
            stage.done += amount as u64;
        }
    }

    /// Returns the current stage; `None` before the first.
    pub fn stage(&self) -> Option<Stage> {
        self.lock().clone()
    }

    fn lock(&self) -> MutexGuard<'_, Option<Stage>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
