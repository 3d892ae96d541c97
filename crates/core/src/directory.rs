//! User federation: users who live in an LDAP directory, a Kerberos realm or a legacy user store.

mod connection_test;
mod copy;
mod defects;
mod freshness;
pub(crate) mod groups;
mod import;
pub mod kerberos;
mod lookup;
mod misses;
mod network;
pub(crate) mod passwords;
mod providers;
mod revalidate;
mod search;
pub(crate) mod sync;
mod user_handle;
pub(crate) mod user_store;
pub(crate) mod writes;

pub(crate) use self::{connection_test::testable, defects::log_defects, providers::Directories};
pub use self::{
    connection_test::{Capability, ConnectionTestInput, Step, StepResult},
    defects::defects,
    providers::LdapProvider,
    revalidate::Purpose,
    sync::{StartedSync, SyncFailure, SyncKind, SyncResult, SyncRun, SyncStatus},
    user_handle::{is_handle_of, user_handle},
};
