//! Reads entity descriptors (SAML Metadata, section 2).
#![allow(unused, clippy::pedantic, clippy::todo, reason = "SEAM")]

use keyraft_model::UnixMs;

use super::{Error, xml::Element};

/// A service of an entity.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Endpoint {
    /// `Binding`.
    pub binding: String,
    /// `Location`.
    pub location: String,
    /// `ResponseLocation`.
    pub response_location: Option<String>,
    /// `isDefault`.
    pub is_default: Option<bool>,
}

/// A `KeyDescriptor` with a certificate.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Key {
    /// `use`: `signing` or `encryption`; `None` for both.
    pub usage: Option<String>,
    /// The certificate in base64, without white space.
    pub certificate: String,
    /// The `EncryptionMethod` elements.
    pub encryption_methods: Vec<Element>,
}

/// An `IDPSSODescriptor` or `SPSSODescriptor`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Role {
    /// The keys.
    pub keys: Vec<Key>,
    /// The `NameIDFormat` values.
    pub name_id_formats: Vec<String>,
    /// `SingleSignOnService` of an identity provider, or `AssertionConsumerService` of a service provider.
    pub sign_on_services: Vec<Endpoint>,
    /// `SingleLogoutService`.
    pub logout_services: Vec<Endpoint>,
    /// `ArtifactResolutionService`.
    pub artifact_services: Vec<Endpoint>,
    /// `WantAuthnRequestsSigned` of an identity provider, or `AuthnRequestsSigned` of a service provider.
    pub signed_requests: Option<bool>,
    /// `WantAssertionsSigned`.
    pub wants_signed_assertions: Option<bool>,
    /// The `RequestedAttribute` elements of all attribute consuming services.
    pub requested_attributes: Vec<super::assertion::Attribute>,
}

/// An `EntityDescriptor`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Entity {
    /// `entityID`.
    pub entity_id: String,
    /// The earliest `validUntil` of the entity and the groups around it.
    pub valid_until: Option<UnixMs>,
    /// `cacheDuration` in seconds.
    pub cache_seconds: Option<i64>,
    /// The `EntityAttributes` extension.
    pub attributes: Vec<super::assertion::Attribute>,
    /// The first SAML 2.0 `IDPSSODescriptor`.
    pub identity_provider: Option<Role>,
    /// The first SAML 2.0 `SPSSODescriptor`.
    pub service_provider: Option<Role>,
}

impl Role {
    /// The certificates for a `use`, including those that name none.
    pub fn certificates<'a>(&'a self, usage: &'a str) -> impl Iterator<Item = &'a str> {
        std::iter::empty()
    }
}

/// Reads an `EntityDescriptor`, or all of those in an `EntitiesDescriptor`. A signature on it is not checked.
///
/// # Errors
/// As [`super::Document::parse_metadata`]; [`Error::Invalid`].
pub fn read(bytes: &[u8]) -> Result<Vec<Entity>, Error> {
    todo!()
}

/// Writes a `KeyDescriptor` for a certificate in DER.
pub fn key_descriptor(usage: &str, key_name: Option<&str>, certificate: &[u8]) -> Element {
    todo!()
}

/// Writes a service, such as `SingleLogoutService`.
pub fn service(name: &str, binding: super::binding::Binding, location: &str) -> Element {
    todo!()
}
