//! Artifacts of type 4 (SAML Bindings, section 3.6.4).
#![allow(unused, clippy::pedantic, clippy::todo, reason = "SEAM")]

use super::Error;

/// A reference to a message that its issuer holds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Artifact {
    /// The index of the issuer's resolution service.
    pub endpoint_index: u16,
    /// SHA-1 of the issuer's entity id.
    pub source_id: [u8; 20],
    /// The random handle of the message.
    pub handle: [u8; 20],
}

impl Artifact {
    /// Creates an artifact with endpoint index 0.
    pub fn new(issuer: &str, handle: [u8; 20]) -> Self {
        todo!()
    }

    /// Decodes `SAMLart`.
    ///
    /// # Errors
    /// [`Error::Malformed`].
    pub fn parse(text: &str) -> Result<Self, Error> {
        todo!()
    }

    /// Encodes `SAMLart`.
    pub fn encode(&self) -> String {
        todo!()
    }
}
