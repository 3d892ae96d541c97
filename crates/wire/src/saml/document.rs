//! Incoming XML before and after its signature is checked.
#![allow(unused, clippy::pedantic, clippy::todo, reason = "SEAM")]

use super::{
    Error,
    signature::Certificate,
    xml::{Element, Namespace},
};

/// Parsed XML whose signature has not been checked.
#[derive(Clone, Debug)]
pub struct Document {}

impl Document {
    /// Parses a protocol message within the limits on size, depth, nodes and attributes. A DTD is refused.
    ///
    /// # Errors
    /// [`Error::TooLarge`]; [`Error::Malformed`].
    pub fn parse(bytes: &[u8]) -> Result<Self, Error> {
        todo!()
    }

    /// Like [`Self::parse`], with the higher limits for metadata.
    ///
    /// # Errors
    /// As [`Self::parse`].
    pub fn parse_metadata(bytes: &[u8]) -> Result<Self, Error> {
        todo!()
    }

    /// The local name of the root element.
    pub fn name(&self) -> &str {
        todo!()
    }

    /// Whether the root element has this namespace and local name.
    pub fn is(&self, namespace: Namespace, name: &str) -> bool {
        todo!()
    }

    /// The trimmed text of the only `Issuer` child. It is unverified, and serves only to find the sender's keys.
    pub fn claimed_issuer(&self) -> Option<String> {
        todo!()
    }

    /// Whether the root element has a `Signature` child.
    pub fn has_signature(&self) -> bool {
        todo!()
    }

    /// The child elements, each as a document with the namespaces of its surroundings.
    pub fn children(&self) -> Vec<Self> {
        todo!()
    }

    /// The document with indentation, for people to read.
    pub fn to_indented_xml(&self) -> String {
        todo!()
    }

    /// Verifies the enveloped signature of the root element with one of the certificates, and parses the signed bytes.
    ///
    /// # Errors
    /// [`Error::Unsigned`]; [`Error::Signature`]; [`Error::Unsupported`].
    pub fn verify(&self, certificates: &[Certificate]) -> Result<Trusted, Error> {
        todo!()
    }

    /// Makes the document readable without a signature check. The caller's settings must allow that.
    pub fn accept_unsigned(&self) -> Trusted {
        todo!()
    }

    /// Makes the document readable after a signature over all of its bytes was verified, as in the redirect binding.
    pub(super) fn signed_as_a_whole(&self) -> Trusted {
        todo!()
    }
}

/// An element that may be read.
#[derive(Clone, Debug)]
pub struct Trusted {}

impl Trusted {
    /// The element.
    pub fn element(&self) -> &Element {
        todo!()
    }

    /// Whether a verified signature covers the element.
    pub fn is_signed(&self) -> bool {
        todo!()
    }

    /// The child elements, which are trusted as far as this one is.
    pub fn children(&self) -> Vec<Self> {
        todo!()
    }
}
