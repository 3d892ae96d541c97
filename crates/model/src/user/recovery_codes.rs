//! Remembers that a user saved their recovery codes only in case they lose a passkey.
//!
//! A passkey replaces the password, so its holder still signs in with the password alone. Without this record, the codes
//! would become their only second factor, and each such sign-in would use one up.

use crate::User;

/// The user's internal field.
const FIELD: &str = "_codesBackUpPasskey";

impl User {
    /// Records that the user's recovery codes were offered to them with a passkey.
    pub fn mark_codes_as_backup(&mut self) {
        self.extra.insert(FIELD.to_owned(), true.into());
    }

    /// Whether the user's recovery codes are no reason by themselves to ask for a second factor at sign-in.
    pub fn has_codes_as_backup(&self) -> bool {
        self.extra.contains_key(FIELD)
    }
}
