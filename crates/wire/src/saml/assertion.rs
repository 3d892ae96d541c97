//! Assertions (SAML Core, section 2).
#![allow(unused, clippy::pedantic, clippy::todo, reason = "SEAM")]

use keyraft_crypto::keys::KeyMaterial;
use keyraft_model::UnixMs;
use serde::{Deserialize, Serialize};

use super::{Error, Trusted, xml::Element};

/// A name identifier.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct NameId {
    /// The name.
    pub value: String,
    /// `Format`.
    pub format: Option<String>,
    /// `NameQualifier`.
    pub name_qualifier: Option<String>,
    /// `SPNameQualifier`.
    pub sp_name_qualifier: Option<String>,
    /// `SPProvidedID`.
    pub sp_provided_id: Option<String>,
}

/// A `SubjectConfirmation` with its data.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Confirmation {
    /// `Method`.
    pub method: String,
    /// `InResponseTo`.
    pub in_response_to: Option<String>,
    /// `NotBefore`.
    pub not_before: Option<UnixMs>,
    /// `NotOnOrAfter`.
    pub not_on_or_after: Option<UnixMs>,
    /// `Recipient`.
    pub recipient: Option<String>,
}

/// The conditions of an assertion.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Conditions {
    /// `NotBefore`.
    pub not_before: Option<UnixMs>,
    /// `NotOnOrAfter`.
    pub not_on_or_after: Option<UnixMs>,
    /// The audiences of each `AudienceRestriction`. Every restriction must be met.
    pub audience_restrictions: Vec<Vec<String>>,
    /// Whether there is a `OneTimeUse`.
    pub is_one_time_use: bool,
    /// The names of the conditions that were read and are not understood here.
    pub others: Vec<String>,
}

/// An `AuthnStatement`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct AuthnStatement {
    /// `AuthnInstant`.
    pub instant: UnixMs,
    /// `SessionIndex`.
    pub session_index: Option<String>,
    /// `SessionNotOnOrAfter`.
    pub session_not_on_or_after: Option<UnixMs>,
    /// `AuthnContextClassRef`.
    pub class_ref: Option<String>,
}

/// An `Attribute`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Attribute {
    /// `Name`.
    pub name: String,
    /// `FriendlyName`.
    pub friendly_name: Option<String>,
    /// `NameFormat`.
    pub name_format: Option<String>,
    /// The values. When read, a `NameID` gives its text, other elements their XML, and a nil value nothing.
    pub values: Vec<String>,
}

/// An assertion.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Assertion {
    /// `ID`.
    pub id: String,
    /// `IssueInstant`.
    pub issue_instant: UnixMs,
    /// `Issuer`.
    pub issuer: String,
    /// The subject's name.
    pub name_id: Option<NameId>,
    /// The subject's confirmations.
    pub confirmations: Vec<Confirmation>,
    /// `Conditions`.
    pub conditions: Option<Conditions>,
    /// The authentication statements.
    pub authn_statements: Vec<AuthnStatement>,
    /// The attributes of all attribute statements.
    pub attributes: Vec<Attribute>,
}

impl Assertion {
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
