//! Builds LDAP providers from their components, and keeps their connection pools.

use std::sync::Arc;

use keyraft_federation::ldap::{LdapError, users::Users};
use keyraft_model::{Component, ComponentId};

use crate::{Core, Error, RealmView};

/// An LDAP provider that is ready for use.
#[derive(Debug)]
pub struct LdapProvider {
    /// Its component.
    pub component: Component,
    /// The components of all its mappers.
    pub mappers: Vec<Component>,
    /// Its users.
    pub users: Users,
}

impl From<LdapError> for Error {
    fn from(error: LdapError) -> Self {
        Self::Unavailable(Box::new(error))
    }
}

impl Core {
    /// Returns the LDAP provider with that id, even if it is disabled.
    ///
    /// # Errors
    /// [`Error::Unavailable`] if it is misconfigured.
    pub fn ldap_provider(
        &self,
        realm: &RealmView,
        id: &ComponentId,
    ) -> Result<Option<Arc<LdapProvider>>, Error> {
        todo!()
    }
}
