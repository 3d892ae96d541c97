//! Copies directory entries to users.

use std::sync::Arc;

use keyraft_federation::ldap::users::UserEntry;

use super::LdapProvider;
use crate::{Core, Error, RealmView, UserRecord};

/// The result of synchronizing entries.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Imported {
    /// New users.
    pub(crate) added: u64,
    /// Known users.
    pub(crate) updated: u64,
    /// Entries that conflict with another user or are invalid.
    pub(crate) failed: u64,
}

impl Core {
    /// Returns the user of an entry, created or refreshed; `None` if another user has its name or address.
    ///
    /// # Errors
    /// [`Error::Unavailable`].
    pub(crate) async fn import_entry(
        &self,
        realm: &RealmView,
        provider: &LdapProvider,
        entry: &UserEntry,
    ) -> Result<Option<Arc<UserRecord>>, Error> {
        todo!()
    }

    /// Creates or updates the users of one page of a sync, in few transactions.
    ///
    /// # Errors
    /// [`Error::Unavailable`].
    pub(crate) async fn import_page(
        &self,
        realm: &RealmView,
        provider: &LdapProvider,
        entries: &[UserEntry],
    ) -> Result<Imported, Error> {
        todo!()
    }
}
