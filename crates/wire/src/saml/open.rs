//! Verifies and decrypts a `Response` and its assertion.
#![allow(unused, clippy::pedantic, clippy::todo, reason = "SEAM")]

use keyraft_crypto::keys::KeyMaterial;

use super::{Document, Error, Trusted, signature::Certificate};

/// The protection that a response must have.
#[derive(Clone, Copy, Debug)]
pub struct Protection<'a> {
    /// The sender's certificates; `None` if signatures are not validated.
    pub certificates: Option<&'a [Certificate]>,
    /// Whether the assertion needs a signature of its own.
    pub needs_signed_assertion: bool,
    /// Whether the assertion must be encrypted.
    pub needs_encrypted_assertion: bool,
    /// The keys for decryption.
    pub keys: &'a [&'a KeyMaterial],
}

/// The readable parts of a response.
#[derive(Clone, Debug)]
pub struct Opened {
    /// The response. It may be unsigned even if its assertion is signed.
    pub response: Trusted,
    /// The only assertion, if there is one. It is signed, by itself or as a part, if signatures are validated.
    pub assertion: Option<Trusted>,
}

/// Opens a response. `signed` is the same response if a signature around it was verified: that of the query in the
/// redirect binding, or of an `ArtifactResponse`.
///
/// # Errors
/// Any signature that is present and wrong, several assertions, or less protection than required.
pub fn response(
    document: &Document,
    signed: Option<Trusted>,
    protection: Protection<'_>,
) -> Result<Opened, Error> {
    todo!()
}
