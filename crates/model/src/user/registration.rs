//! Remembers that a user has registered and has yet to choose their first password.
//!
//! An account without credentials may also be one whose password an administrator has deleted. Only this record tells the two
//! apart.

use crate::User;

/// The user's internal field.
const FIELD: &str = "_unfinishedRegistration";

impl User {
    /// Records that the user chooses their first password after the registration form.
    pub fn begin_registration(&mut self) {
        self.extra.insert(FIELD.to_owned(), true.into());
    }

    /// Records that the user has a password.
    pub fn finish_registration(&mut self) {
        self.extra.shift_remove(FIELD);
    }

    /// Whether the user has registered, and has never had a password.
    pub fn has_unfinished_registration(&self) -> bool {
        self.extra.contains_key(FIELD)
    }
}
