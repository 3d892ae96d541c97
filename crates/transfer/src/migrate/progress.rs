//! The progress of a migration, for display.

use std::sync::{Mutex, MutexGuard, PoisonError};

/// The current step of a migration, and the number of items that it has read.
#[derive(Debug, Default)]
pub struct MigrationProgress(Mutex<Option<(String, usize)>>);

impl MigrationProgress {
    /// Starts a step.
    pub fn begin(&self, realm: &str, step: &str) {
        *self.lock() = Some((format!("{realm}: {step}"), 0));
    }

    /// Adds items that the current step has read.
    pub fn advance(&self, items: usize) {
        if let Some((_, count)) = self.lock().as_mut() {
            *count += items;
        }
    }

    /// Returns the line to show; `None` before the first step.
    pub fn line(&self) -> Option<String> {
        let (step, count) = self.lock().clone()?;
        Some(if count == 0 { step } else { format!("{step}: {count}") })
    }

    fn lock(&self) -> MutexGuard<'_, Option<(String, usize)>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_line_counts_each_step_from_zero() {
        let progress = MigrationProgress::default();
        assert_eq!(progress.line(), None);

        progress.begin("shop", "users");
        progress.advance(2);
        progress.advance(3);
        assert_eq!(progress.line().as_deref(), Some("shop: users: 5"));

        progress.begin("shop", "sessions");
        assert_eq!(progress.line().as_deref(), Some("shop: sessions"));
    }
}
