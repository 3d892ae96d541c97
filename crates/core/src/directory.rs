//! User federation: users who live in an LDAP directory or a Kerberos realm.

mod groups;
mod import;
pub mod kerberos;
mod network;
mod providers;

pub use self::providers::LdapProvider;
