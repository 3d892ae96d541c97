//! The HTTP-Redirect and HTTP-POST bindings (SAML Bindings, sections 3.4 and 3.5).
#![allow(unused, clippy::pedantic, clippy::todo, reason = "SEAM")]

use serde::{Deserialize, Serialize};

use super::{
    Document, Error, Trusted,
    signature::{Certificate, Signer},
    xml::Element,
};

/// A way to transport a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Binding {
    /// HTTP-Redirect.
    Redirect,
    /// HTTP-POST.
    Post,
    /// HTTP-Artifact.
    Artifact,
    /// SOAP.
    Soap,
}

impl Binding {
    /// The binding's URI.
    pub fn uri(self) -> &'static str {
        todo!()
    }

    /// The binding that a URI names.
    pub fn from_uri(uri: &str) -> Option<Self> {
        todo!()
    }
}

/// The parameter that carries a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Parameter {
    /// `SAMLRequest`.
    Request,
    /// `SAMLResponse`.
    Response,
}

/// A decoded message whose signature has not been checked.
#[derive(Clone, Debug)]
pub struct Received {
    /// The binding by which it came.
    pub binding: Binding,
    /// The message.
    pub document: Document,
    /// `RelayState`.
    pub relay_state: Option<String>,
}

impl Received {
    /// Decodes a query exactly as it was sent; `None` if it has neither `SAMLRequest` nor `SAMLResponse`.
    ///
    /// # Errors
    /// A repeated parameter, a wrong encoding, or an exceeded limit.
    pub fn from_query(raw_query: &str) -> Result<Option<Self>, Error> {
        todo!()
    }

    /// Decodes the pairs of a form; `None` if it has neither `SAMLRequest` nor `SAMLResponse`.
    ///
    /// # Errors
    /// As [`Self::from_query`].
    pub fn from_form<'a>(pairs: impl IntoIterator<Item = (&'a str, &'a str)>) -> Result<Option<Self>, Error> {
        todo!()
    }

    /// Wraps a message that came in a SOAP envelope or for an artifact.
    pub fn from_document(binding: Binding, document: Document, relay_state: Option<String>) -> Self {
        todo!()
    }

    /// Whether the query has a signature.
    pub fn has_query_signature(&self) -> bool {
        todo!()
    }

    /// Verifies the signature that the binding prescribes: that of the query for a redirect, or else the enveloped one.
    ///
    /// # Errors
    /// As [`Document::verify`].
    pub fn verify(&self, certificates: &[Certificate]) -> Result<Trusted, Error> {
        todo!()
    }
}

/// An unsigned message on its way to a browser.
#[derive(Clone, Debug)]
pub struct Outgoing<'a> {
    /// The parameter that carries it.
    pub parameter: Parameter,
    /// The message.
    pub message: Element,
    /// `RelayState`.
    pub relay_state: Option<&'a str>,
    /// The signer, if it is to be signed.
    pub signer: Option<&'a Signer>,
}

impl Outgoing<'_> {
    /// Returns the URL of the redirect binding, with the signature in the query.
    ///
    /// # Errors
    /// As [`Signer::sign`].
    pub fn into_url(self, endpoint: &str) -> Result<String, Error> {
        todo!()
    }

    /// Returns the form fields of the POST binding, with an enveloped signature.
    ///
    /// # Errors
    /// As [`Signer::sign`].
    pub fn into_fields(self) -> Result<Vec<(&'static str, String)>, Error> {
        todo!()
    }
}
