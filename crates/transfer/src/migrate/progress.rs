//! The progress of a migration, for display.

use crate::progress::{Stage, StageCounter};

/// The current step of a migration, and the number of items that it has read.
#[derive(Debug, Default)]
pub struct MigrationProgress(StageCounter);

impl MigrationProgress {
    /// Starts a step.
    pub fn begin(&self, realm: &str, step: &str) {
        self.0.begin(Stage::new(format!("{realm}: {step}"), None));
    }

    /// Sets the number of items that the current step expects.
    pub fn set_total(&self, items: u64) {
        self.0.set_total(items);
    }

    /// Adds items that the current step has read.
    pub fn advance(&self, items: usize) {
        self.0.advance(items);
    }

    /// Returns the current step; `None` before the first.
    pub fn stage(&self) -> Option<Stage> {
        self.0.stage()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn migration_progress_counts_each_step_from_zero() {
        let progress = MigrationProgress::default();
        assert_eq!(progress.stage(), None);

        progress.begin("shop", "users");
        progress.set_total(9);
        progress.advance(2);
        progress.advance(3);
        assert_eq!(progress.stage(), Some(Stage { done: 5, ..Stage::new("shop: users", Some(9)) }));

        progress.begin("shop", "sessions");
        assert_eq!(progress.stage(), Some(Stage::new("shop: sessions", None)));
    }
}
