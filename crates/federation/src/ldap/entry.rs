//! A directory entry.

use super::Dn;

/// An entry with the attributes that were requested. Attribute names ignore letter case, and ranged values are complete.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Entry {
    /// Its name.
    pub dn: Dn,
}

impl Entry {
    /// The values of an attribute that are text.
    pub fn values(&self, attribute: &str) -> Vec<&str> {
        todo!()
    }

    /// The first value of an attribute, if it is text.
    pub fn first(&self, attribute: &str) -> Option<&str> {
        todo!()
    }
}
