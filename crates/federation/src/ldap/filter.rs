//! Search filters (RFC 4515). Input from users enters a filter only as a value, never as syntax.

use super::LdapError;

/// A search filter.
#[derive(Clone, Debug, PartialEq)]
pub struct Filter(ldap3_proto::LdapFilter);

impl Filter {
    /// Parses a filter that an administrator wrote.
    ///
    /// # Errors
    /// [`LdapError`].
    pub fn parse(text: &str) -> Result<Self, LdapError> {
        todo!()
    }

    /// `(attribute=value)`.
    pub fn equal(attribute: &str, value: &str) -> Self {
        todo!()
    }

    /// `(attribute=*)`.
    pub fn present(attribute: &str) -> Self {
        todo!()
    }

    /// `(attribute=value*)`.
    pub fn starts_with(attribute: &str, value: &str) -> Self {
        todo!()
    }

    /// `(attribute=*value*)`.
    pub fn contains(attribute: &str, value: &str) -> Self {
        todo!()
    }

    /// `(attribute:rule:=value)`.
    pub fn matching(attribute: &str, rule: &str, value: &str) -> Self {
        todo!()
    }

    /// The conjunction of filters.
    pub fn all(filters: impl IntoIterator<Item = Self>) -> Self {
        todo!()
    }

    /// The disjunction of filters.
    pub fn any(filters: impl IntoIterator<Item = Self>) -> Self {
        todo!()
    }
}
