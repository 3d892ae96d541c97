//! A narrow profile of XML Signature: one enveloped signature over one element, with exclusive canonicalization.
#![allow(unused, clippy::pedantic, clippy::todo, reason = "SEAM")]

use keyraft_crypto::keys::SigningKey;

use super::{Error, xml::Element};

/// A peer's public key, from configuration or metadata. Its validity period is not checked.
#[derive(Clone, Debug)]
pub struct Certificate {}

impl Certificate {
    /// Reads an X.509 certificate from base64 or PEM.
    ///
    /// # Errors
    /// [`Error::Key`].
    pub fn parse(text: &str) -> Result<Self, Error> {
        todo!()
    }

    /// Reads an X.509 certificate in DER.
    ///
    /// # Errors
    /// [`Error::Key`].
    pub fn from_der(der: &[u8]) -> Result<Self, Error> {
        todo!()
    }

    /// The certificate in DER.
    pub fn der(&self) -> &[u8] {
        todo!()
    }
}

/// A signature algorithm.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum SignatureMethod {
    /// RSASSA-PKCS1-v1_5 with SHA-256.
    #[default]
    RsaSha256,
}

impl SignatureMethod {
    /// The method that Keycloak's setting names, such as `RSA_SHA256`. An absent or empty one is the default.
    ///
    /// # Errors
    /// [`Error::Unsupported`] for a name that is unknown or with which nothing can be signed.
    pub fn for_signing(setting: Option<&str>) -> Result<Self, Error> {
        todo!()
    }

    /// The method that a URI names.
    ///
    /// # Errors
    /// [`Error::Unsupported`].
    pub fn from_uri(uri: &str) -> Result<Self, Error> {
        todo!()
    }

    /// The URI of the method.
    pub fn uri(self) -> &'static str {
        todo!()
    }

    /// Verifies a signature over bytes with one of the certificates.
    pub(super) fn verify(
        self,
        certificates: &[Certificate],
        bytes: &[u8],
        signature: &[u8],
    ) -> Result<(), Error> {
        todo!()
    }
}

/// The `KeyName` in a signature's `KeyInfo`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum KeyName {
    /// None is written.
    None,
    /// The key id.
    #[default]
    KeyId,
    /// The certificate's subject.
    CertificateSubject,
}

impl KeyName {
    /// Reads Keycloak's setting (`NONE`, `KEY_ID`, `CERT_SUBJECT`); anything else is the default.
    pub fn from_setting(setting: Option<&str>) -> Self {
        todo!()
    }
}

/// A private key with the settings for its signatures.
#[derive(Clone, Debug)]
pub struct Signer {}

impl Signer {
    /// Uses an RSA key, whichever JOSE algorithm it is bound to.
    ///
    /// # Errors
    /// [`Error::Key`]; [`Error::Unsupported`].
    pub fn new(key: &SigningKey, method: SignatureMethod, key_name: KeyName) -> Result<Self, Error> {
        todo!()
    }

    /// Sets the canonicalization of `SignedInfo` from Keycloak's setting. An absent or empty one is exclusive.
    ///
    /// # Errors
    /// [`Error::Unsupported`].
    pub fn with_canonicalization(self, setting: Option<&str>) -> Result<Self, Error> {
        todo!()
    }

    /// The signature algorithm.
    pub fn method(&self) -> SignatureMethod {
        todo!()
    }

    /// The `KeyName` that signatures carry.
    pub fn key_name(&self) -> Option<String> {
        todo!()
    }

    /// Signs an element that has an `ID`. The signature follows its `Issuer`, or comes first.
    ///
    /// # Errors
    /// [`Error::Key`]; [`Error::Invalid`] without an `ID`.
    pub fn sign(&self, element: Element) -> Result<Element, Error> {
        todo!()
    }

    /// Signs bytes, for the redirect binding.
    pub(super) fn sign_bytes(&self, bytes: &[u8]) -> Result<Vec<u8>, Error> {
        todo!()
    }
}
