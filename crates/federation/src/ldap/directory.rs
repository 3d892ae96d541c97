//! The operations on one provider's directory, over pooled connections.

use std::sync::Arc;

use keyraft_model::Component;

use super::{Dn, Entry, Filter, LdapError};
use crate::network::Network;

/// The servers of one LDAP provider. It is cheap to clone, and clones share their connections.
#[derive(Clone, Debug)]
pub struct Directory {}

/// The depth of a search.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Scope {
    /// The base entry.
    Base,
    /// The children of the base.
    OneLevel,
    /// The base and everything below it.
    Subtree,
}

/// A search.
#[derive(Clone, Debug)]
pub struct Search {
    /// The entry at which it starts.
    pub base: Dn,
    /// Its depth.
    pub scope: Scope,
    /// The condition on entries.
    pub filter: Filter,
    /// The attributes to return.
    pub attributes: Vec<String>,
}

/// A change to one attribute of an entry.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Change {
    /// Adds values.
    Add(String, Vec<Vec<u8>>),
    /// Removes values.
    Delete(String, Vec<Vec<u8>>),
    /// Replaces all values.
    Replace(String, Vec<Vec<u8>>),
}

/// A search that is read one page at a time. It holds a connection of its own.
#[derive(Debug)]
pub struct Pages {}

impl Pages {
    /// Returns the next page; `None` after the last one. A result that the server cut short is an error.
    ///
    /// # Errors
    /// [`LdapError`].
    pub async fn next(&mut self) -> Result<Option<Vec<Entry>>, LdapError> {
        todo!()
    }
}

impl Directory {
    /// Reads the connection settings of a provider. It does not connect.
    ///
    /// # Errors
    /// [`LdapError`].
    pub fn new(provider: &Component, network: Arc<dyn Network>) -> Result<Self, LdapError> {
        todo!()
    }

    /// Returns the first `max` entries that match. A base that does not exist is an error.
    ///
    /// # Errors
    /// [`LdapError`].
    pub async fn search(&self, search: &Search, max: usize) -> Result<Vec<Entry>, LdapError> {
        todo!()
    }

    /// Starts a search for all entries that match.
    pub fn pages(&self, search: Search) -> Pages {
        todo!()
    }

    /// Adds an entry.
    ///
    /// # Errors
    /// [`LdapError`].
    pub async fn add(&self, dn: &Dn, attributes: Vec<(String, Vec<Vec<u8>>)>) -> Result<(), LdapError> {
        todo!()
    }

    /// Changes an entry.
    ///
    /// # Errors
    /// [`LdapError`].
    pub async fn modify(&self, dn: &Dn, changes: Vec<Change>) -> Result<(), LdapError> {
        todo!()
    }

    /// Deletes an entry.
    ///
    /// # Errors
    /// [`LdapError`].
    pub async fn delete(&self, dn: &Dn) -> Result<(), LdapError> {
        todo!()
    }
}
