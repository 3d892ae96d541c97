//! Reads the certificates of users and servers, and revocation status from CRLs and OCSP (RFC 5280, RFC 6960).

pub mod certificate;
pub mod crl;
mod der;
pub mod name;
pub mod ocsp;
pub mod server;

#[cfg(test)]
mod tests;
