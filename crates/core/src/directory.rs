//! User federation: users who live in an LDAP directory or a Kerberos realm.

mod connection_test;
pub(crate) mod groups;
mod import;
pub mod kerberos;
mod network;
mod providers;
pub(crate) mod sync;

pub use self::providers::LdapProvider;
pub use self::{
    connection_test::{Capability, ConnectionTestInput, Step, StepResult},
    sync::{StartedSync, SyncFailure, SyncKind, SyncResult, SyncRun, SyncStatus},
};

/// The field of the [`crate::Error::Invalid`] with which a mapper refuses a change of a user's groups or roles.
pub const MEMBERSHIP_FIELD: &str = "membership";
