//! The SOAP 1.1 binding (SAML Bindings, section 3.2).
#![allow(unused, clippy::pedantic, clippy::todo, reason = "SEAM")]

use super::{Document, Error, xml::Element};

/// Returns the only message in an envelope.
///
/// # Errors
/// As [`Document::parse`]; [`Error::Invalid`] for anything but an envelope with one message, also for a fault.
pub fn open(bytes: &[u8]) -> Result<Document, Error> {
    todo!()
}

/// Wraps a message in an envelope.
pub fn envelope(message: Element) -> String {
    todo!()
}

/// Returns an envelope with a fault.
pub fn fault(code: &str, reason: &str, detail: Option<&str>) -> String {
    todo!()
}
