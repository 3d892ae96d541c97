//! Protocol messages (SAML Core, section 3).
#![allow(unused, clippy::pedantic, clippy::todo, reason = "SEAM")]

use keyraft_crypto::keys::KeyMaterial;
use keyraft_model::UnixMs;

use super::{Error, Trusted, assertion::NameId, xml::Element};

/// The parts that all requests and responses share. `Version` is always 2.0.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Header {
    /// `ID`.
    pub id: String,
    /// `IssueInstant`.
    pub issue_instant: UnixMs,
    /// `Issuer`.
    pub issuer: Option<String>,
    /// `Destination`.
    pub destination: Option<String>,
    /// The signing key's name in Keycloak's `KeyInfo` extension. It is only written.
    pub key_hint: Option<String>,
}

impl Header {
    /// Starts an outgoing message with a new `ID`.
    pub fn new(issuer: &str, destination: Option<&str>, now: UnixMs) -> Self {
        todo!()
    }
}

/// Returns a new `ID` in Keycloak's form, `ID_` and a random UUID.
pub fn new_id() -> String {
    todo!()
}

/// The status of a response.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Status {
    /// The top-level code.
    pub code: String,
    /// The second-level code.
    pub detail: Option<String>,
    /// `StatusMessage`.
    pub message: Option<String>,
}

impl Status {
    /// `Success`.
    pub fn success() -> Self {
        todo!()
    }

    /// `Responder` with a second-level code.
    pub fn responder(detail: &str) -> Self {
        todo!()
    }

    /// Whether the top-level code is `Success`.
    pub fn is_success(&self) -> bool {
        todo!()
    }
}

/// A `NameIDPolicy`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct NameIdPolicy {
    /// `Format`.
    pub format: Option<String>,
    /// `AllowCreate`.
    pub allow_create: Option<bool>,
    /// `SPNameQualifier`.
    pub sp_name_qualifier: Option<String>,
}

/// A `RequestedAuthnContext`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RequestedContext {
    /// `Comparison`: `exact` (the default), `minimum`, `maximum` or `better`.
    pub comparison: Option<String>,
    /// The `AuthnContextClassRef` values.
    pub class_refs: Vec<String>,
    /// The `AuthnContextDeclRef` values.
    pub decl_refs: Vec<String>,
}

/// An `AuthnRequest`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct AuthnRequest {
    /// The common parts.
    pub header: Header,
    /// `AssertionConsumerServiceURL`.
    pub consumer_url: Option<String>,
    /// `AssertionConsumerServiceIndex`.
    pub consumer_index: Option<u16>,
    /// `AttributeConsumingServiceIndex`.
    pub attribute_service_index: Option<u16>,
    /// `ProtocolBinding`.
    pub protocol_binding: Option<String>,
    /// `ForceAuthn`.
    pub force_authn: Option<bool>,
    /// `IsPassive`.
    pub is_passive: Option<bool>,
    /// The name in `Subject`.
    pub subject: Option<NameId>,
    /// `NameIDPolicy`.
    pub name_id_policy: Option<NameIdPolicy>,
    /// `RequestedAuthnContext`.
    pub context: Option<RequestedContext>,
}

impl AuthnRequest {
    /// Reads the message.
    ///
    /// # Errors
    /// [`Error::Invalid`].
    pub fn read(trusted: &Trusted) -> Result<Self, Error> {
        todo!()
    }

    /// Writes the message, unsigned.
    pub fn to_element(&self) -> Element {
        todo!()
    }
}

/// A `LogoutRequest`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct LogoutRequest {
    /// The common parts.
    pub header: Header,
    /// `NotOnOrAfter`.
    pub not_on_or_after: Option<UnixMs>,
    /// The user's name.
    pub name_id: NameId,
    /// The `SessionIndex` values.
    pub session_indexes: Vec<String>,
}

impl LogoutRequest {
    /// Reads the message.
    ///
    /// # Errors
    /// [`Error::Invalid`].
    pub fn read(trusted: &Trusted, keys: &[&KeyMaterial]) -> Result<Self, Error> {
        todo!()
    }

    /// Writes the message, unsigned.
    pub fn to_element(&self) -> Element {
        todo!()
    }
}

/// An `ArtifactResolve`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ArtifactResolve {
    /// The common parts.
    pub header: Header,
    /// The artifact in base64.
    pub artifact: String,
}

impl ArtifactResolve {
    /// Reads the message.
    ///
    /// # Errors
    /// [`Error::Invalid`].
    pub fn read(trusted: &Trusted) -> Result<Self, Error> {
        todo!()
    }

    /// Writes the message, unsigned.
    pub fn to_element(&self) -> Element {
        todo!()
    }
}

/// The kinds of responses, which differ only in name and content.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ResponseKind {
    /// `Response`, which holds an assertion.
    Authentication,
    /// `LogoutResponse`.
    Logout,
    /// `ArtifactResponse`, which holds another message.
    Artifact,
}

/// A response without its content.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct StatusResponse {
    /// The common parts.
    pub header: Header,
    /// `InResponseTo`.
    pub in_response_to: Option<String>,
    /// `Status`.
    pub status: Status,
}

impl StatusResponse {
    /// Reads the message.
    ///
    /// # Errors
    /// [`Error::Invalid`].
    pub fn read(trusted: &Trusted, kind: ResponseKind) -> Result<Self, Error> {
        todo!()
    }

    /// Writes the message, unsigned. The caller appends any content as a child.
    pub fn to_element(&self, kind: ResponseKind) -> Element {
        todo!()
    }
}
