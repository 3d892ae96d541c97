//! The progress of an import or export, for display.

use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

use crate::progress::Stage;

/// Counters that an import or export advances while it runs.
#[derive(Debug, Default)]
pub struct TransferProgress {
    found: AtomicUsize,
    users: AtomicUsize,
    to_hash: AtomicUsize,
    hashed: AtomicUsize,
    written: AtomicUsize,
}

impl TransferProgress {
    /// Counts a user that the first pass over the files has found.
    pub(super) fn found_user(&self) {
        self.found.fetch_add(1, Relaxed);
    }

    /// Adds users that are to be written.
    pub fn expect_users(&self, users: usize) {
        self.users.fetch_add(users, Relaxed);
    }

    pub(super) fn expect_hashes(&self, count: usize) {
        self.to_hash.fetch_add(count, Relaxed);
    }

    pub(super) fn hashed_one(&self) {
        self.hashed.fetch_add(1, Relaxed);
    }

    /// Resets the number of written users at the start of a transaction, which may be a retry.
    pub fn begin_writing(&self) {
        self.written.store(0, Relaxed);
    }

    /// Adds users that have been written.
    pub fn written(&self, users: usize) {
        self.written.fetch_add(users, Relaxed);
    }

    /// Returns the current stage; `None` until there is a user.
    pub fn stage(&self) -> Option<Stage> {
        let [found, users, to_hash, hashed, written] =
            [&self.found, &self.users, &self.to_hash, &self.hashed, &self.written]
                .map(|count| count.load(Relaxed) as u64);

        if users == 0 && written == 0 {
            return (found > 0).then(|| Stage { done: found, ..Stage::new("reading users", None) });
        }

        let is_hashing = hashed < to_hash;
        if is_hashing && written == 0 {
            return Some(Stage { done: hashed, ..Stage::new("hashing passwords", Some(to_hash)) });
        }

        // The passwords of a large file are hashed batch by batch, between the writes.
        let detail = is_hashing.then(|| format!("hashing passwords: {hashed} of {to_hash}"));
        Some(Stage { done: written, detail, ..Stage::new("writing users", Some(users)) })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn transfer_progress_follows_reading_hashing_and_writing() {
        let progress = TransferProgress::default();
        assert_eq!(progress.stage(), None);

        progress.found_user();
        assert_eq!(progress.stage(), Some(Stage { done: 1, ..Stage::new("reading users", None) }));

        progress.expect_users(3);
        progress.expect_hashes(1);
        assert_eq!(progress.stage(), Some(Stage::new("hashing passwords", Some(1))));

        let writing = Stage::new("writing users", Some(3));
        progress.hashed_one();
        progress.written(2);
        assert_eq!(progress.stage(), Some(Stage { done: 2, ..writing.clone() }));

        progress.expect_hashes(1);
        let detail = Some("hashing passwords: 1 of 2".to_owned());
        assert_eq!(progress.stage(), Some(Stage { done: 2, detail, ..writing.clone() }));

        progress.hashed_one();
        progress.begin_writing();
        assert_eq!(progress.stage(), Some(writing));
    }
}
