//! Implements the clients of other identity systems: OpenID Connect and OAuth 2 providers, LDAP directories and Kerberos.
//!
//! This crate knows no database and opens no connection of its own. Its callers supply connections that have passed the
//! outbound guard.

pub mod identity;
pub mod kerberos;
pub mod ldap;
pub mod network;
pub mod upstream;
