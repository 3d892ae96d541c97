//! Accepts Kerberos tickets with a keytab.
