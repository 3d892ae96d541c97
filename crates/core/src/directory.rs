//! User federation: users who live in an LDAP directory or a Kerberos realm.

mod connection_test;
mod copy;
mod freshness;
pub(crate) mod groups;
mod import;
pub mod kerberos;
mod lookup;
mod network;
pub(crate) mod passwords;
mod providers;
mod revalidate;
mod search;
pub(crate) mod sync;
pub(crate) mod writes;

pub(crate) use self::providers::Directories;
pub use self::{
    connection_test::{Capability, ConnectionTestInput, Step, StepResult},
    providers::LdapProvider,
    revalidate::Purpose,
    sync::{StartedSync, SyncFailure, SyncKind, SyncResult, SyncRun, SyncStatus},
};
