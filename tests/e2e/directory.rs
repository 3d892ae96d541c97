//! User federation: users who live in an LDAP directory or a Kerberos realm.

mod kerberos;
mod sync;
