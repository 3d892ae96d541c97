//! User federation: users who live in an LDAP directory or a Kerberos realm.

mod active_directory;
mod kerberos;
mod sync;
mod users;
