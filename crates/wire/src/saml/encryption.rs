//! XML Encryption of assertions and name identifiers: AES-GCM or AES-CBC under a key that RSA-OAEP transports.
#![allow(unused, clippy::pedantic, clippy::todo, reason = "SEAM")]

use keyraft_crypto::keys::KeyMaterial;

use super::{Error, Trusted, signature::Certificate, xml::Element};

/// The algorithms for encrypting to one recipient.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Encryption {}

impl Encryption {
    /// Reads Keycloak's four settings, which are URIs. Absent or empty ones take Keycloak's defaults.
    ///
    /// # Errors
    /// [`Error::Unsupported`].
    pub fn from_settings(
        cipher: Option<&str>,
        key_transport: Option<&str>,
        digest: Option<&str>,
        mask: Option<&str>,
    ) -> Result<Self, Error> {
        todo!()
    }

    /// Encrypts an element into a SAML element named `wrapper`, such as `EncryptedAssertion`.
    ///
    /// # Errors
    /// [`Error::Key`].
    pub fn encrypt(
        self,
        element: &Element,
        wrapper: &str,
        recipient: &Certificate,
    ) -> Result<Element, Error> {
        todo!()
    }
}

/// Decrypts an `EncryptedID` or `EncryptedAttribute` with one of the keys. The result is trusted as far as its wrapper.
///
/// # Errors
/// [`Error::Decryption`]; [`Error::Unsupported`] for an algorithm.
pub fn decrypt(wrapper: &Trusted, keys: &[&KeyMaterial]) -> Result<Trusted, Error> {
    todo!()
}
