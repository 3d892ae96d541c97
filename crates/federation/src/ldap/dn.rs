//! Distinguished names (RFC 4514).

use std::fmt;

use super::LdapError;

/// A parsed distinguished name. Equality and hashing ignore letter case and the spelling of escapes.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Dn(Vec<(String, String)>);

impl Dn {
    /// Parses a name.
    ///
    /// # Errors
    /// [`LdapError`].
    pub fn parse(text: &str) -> Result<Self, LdapError> {
        todo!()
    }

    /// Returns the name of a child. `value` is text, never syntax.
    #[must_use]
    pub fn child(&self, attribute: &str, value: &str) -> Self {
        todo!()
    }

    /// The name of the parent.
    pub fn parent(&self) -> Option<Self> {
        todo!()
    }

    /// The unescaped value of `attribute` in the first RDN.
    pub fn first_value(&self, attribute: &str) -> Option<&str> {
        todo!()
    }

    /// Whether this name is `base` or lies below it.
    pub fn is_within(&self, base: &Self) -> bool {
        todo!()
    }
}

impl fmt::Display for Dn {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        todo!()
    }
}
