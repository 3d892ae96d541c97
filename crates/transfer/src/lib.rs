//! Reads and writes Keycloak's representations: import, export and the contents of a new realm. Also writes and
//! restores backups.

pub mod backup;
pub mod bootstrap;
mod expansion;
pub mod export;
pub mod import;
pub mod memory;
pub mod migrate;
pub mod new_realm;
pub mod progress;
pub mod realm_data;
pub mod realm_defaults;
mod removed_users;
mod scim_tokens;

use keyraft_core::Core;
use keyraft_management::{Administration, AdministrationExt as _};

/// The handle for the operations that import and export realms.
#[derive(Debug)]
pub struct Transfer<'a>(Administration<'a>);

impl<'a> Transfer<'a> {
    /// Returns the operations that import and export realms.
    pub fn new(core: &'a Core) -> Self {
        Self(core.admin())
    }
}

impl<'a> std::ops::Deref for Transfer<'a> {
    type Target = Administration<'a>;

    fn deref(&self) -> &Self::Target {
        &self.0
    }
}
