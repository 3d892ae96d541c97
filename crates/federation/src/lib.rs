//! Implements the clients of other identity systems: OpenID Connect, OAuth 2 and SAML providers, LDAP and Kerberos.
//!
//! This crate knows no database and opens no connection of its own. Its callers supply connections that have passed the
//! outbound guard. The [cache of fetched documents](document_cache) also serves the crates above.

pub mod document_cache;
pub mod identity;
pub mod kerberos;
pub mod ldap;
pub mod network;
pub mod saml;
pub mod upstream;
