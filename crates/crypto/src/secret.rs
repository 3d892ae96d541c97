//! A wrapper for passwords and client secrets in memory.

use std::fmt;

use serde::{Deserialize, Deserializer};
use unicode_normalization::UnicodeNormalization as _;
use zeroize::{Zeroize, ZeroizeOnDrop};

use crate::digest;

/// The most bytes that one byte of UTF-8 becomes in NFC or NFD.
const MAX_NORMALIZED_GROWTH: usize = 3;

/// A string that is zeroized on drop and never appears in logs.
///
/// It has no `Display`, `Serialize` or `==`: reading it requires [`Secret::expose`].
#[derive(Clone, Default, Zeroize, ZeroizeOnDrop)]
pub struct Secret(String);

impl Secret {
    /// Wraps `text`. Wiping any other copy is up to the caller.
    pub fn new(text: impl Into<String>) -> Self {
        Self(text.into())
    }

    /// Returns the secret string.
    pub fn expose(&self) -> &str {
        &self.0
    }

    /// Whether the secret is empty.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Returns the secret in Unicode's composed form (NFC).
    #[must_use]
    pub fn composed(&self) -> Self {
        self.normalized(self.0.nfc())
    }

    /// Returns the secret in Unicode's decomposed form (NFD).
    #[must_use]
    pub fn decomposed(&self) -> Self {
        self.normalized(self.0.nfd())
    }

    fn normalized(&self, letters: impl Iterator<Item = char>) -> Self {
        // The full capacity avoids a reallocation, which would leave a copy of the secret.
        let mut text = String::with_capacity(self.0.len() * MAX_NORMALIZED_GROWTH);
        text.extend(letters);
        Self(text)
    }

    /// Whether both strings are equal. The timing reveals neither the position of a difference nor a difference in
    /// length.
    pub fn matches(&self, other: &str) -> bool {
        // Digests have a fixed length; comparing the strings would return early if their lengths differ.
        digest::constant_time_eq(&digest::sha256(self.0.as_bytes()), &digest::sha256(other.as_bytes()))
    }
}

impl From<String> for Secret {
    fn from(text: String) -> Self {
        Self(text)
    }
}

impl From<&str> for Secret {
    fn from(text: &str) -> Self {
        Self(text.to_owned())
    }
}

impl fmt::Debug for Secret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("…")
    }
}

impl<'de> Deserialize<'de> for Secret {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        String::deserialize(deserializer).map(Self)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn secret_matches_only_itself_and_is_never_printed() {
        let secret = Secret::new("swordfish");

        assert!(secret.matches("swordfish"));
        assert!(!secret.matches("swordfis") && !secret.matches("") && !secret.matches("Swordfish"));
        assert_eq!(format!("{secret:?}"), "…");
    }
}
