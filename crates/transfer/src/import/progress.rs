//! The progress of an import or export, for display on a terminal.

use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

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

    /// The line to show; `None` until there is a user.
    pub fn line(&self) -> Option<String> {
        let [found, users, to_hash, hashed, written] =
            [&self.found, &self.users, &self.to_hash, &self.hashed, &self.written]
                .map(|count| count.load(Relaxed));
        // An export expects no service accounts.
        let users = users.max(written);
        let hashing = format!("hashing passwords: {hashed} of {to_hash}");
        match (users, written, hashed < to_hash) {
            (0, ..) => (found > 0).then(|| format!("reading files: {found} users")),
            (_, 0, true) => Some(hashing),
            (_, _, true) => Some(format!("writing users: {written} of {users}; {hashing}")),
            (_, _, false) => Some(format!("writing users: {written} of {users}")),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_line_follows_reading_hashing_and_writing() {
        let progress = TransferProgress::default();
        assert_eq!(progress.line(), None);

        progress.found_user();
        assert_eq!(progress.line().as_deref(), Some("reading files: 1 users"));

        progress.expect_users(3);
        progress.expect_hashes(1);
        assert_eq!(progress.line().as_deref(), Some("hashing passwords: 0 of 1"));

        progress.hashed_one();
        progress.written(2);
        assert_eq!(progress.line().as_deref(), Some("writing users: 2 of 3"));

        progress.begin_writing();
        assert_eq!(progress.line().as_deref(), Some("writing users: 0 of 3"));
    }
}
