//! Remembers that a user typed their email address, in contrast to one that an administrator or a directory set.

use serde_json::Value;

use crate::User;

/// The user's internal field. It holds the address, so that it says nothing about one that an administrator sets later.
const FIELD: &str = "_typedEmail";
/// The attribute that stands for the field in a realm file, because Keycloak refuses a file with an unknown field.
const ATTRIBUTE: &str = "keyraft.typedEmail";

impl User {
    /// Records that the user chose their present address.
    pub fn mark_email_as_typed(&mut self) {
        match &self.email {
            Some(email) => self.extra.insert(FIELD.to_owned(), email.as_str().into()),
            None => self.extra.shift_remove(FIELD),
        };
    }

    /// Whether the user typed their address and has not verified it, so that it may be anybody's.
    pub fn has_unproven_email(&self) -> bool {
        let typed = self.extra.get(FIELD).and_then(Value::as_str);
        !self.email_verified && typed.is_some() && typed == self.email.as_deref()
    }

    /// Returns the name and value of the attribute that carries the record in a realm file, while it matters.
    pub fn typed_email_attribute(&self) -> Option<(&'static str, &str)> {
        Some((ATTRIBUTE, self.email.as_deref().filter(|_| self.has_unproven_email())?))
    }

    /// Restores the record from that attribute.
    pub fn restore_typed_email(&mut self) {
        if self.attributes.shift_remove(ATTRIBUTE).is_some_and(|typed| typed.first() == self.email.as_ref()) {
            self.mark_email_as_typed();
        }
    }
}
