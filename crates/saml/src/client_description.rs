//! Converts the metadata of a service provider to a `ClientRepresentation`.

use std::collections::BTreeSet;

use keyraft_model::{JsonObject, client_attribute, saml_attribute as names};
use keyraft_wire::saml::{
    Error,
    assertion::Attribute,
    metadata::{self, ServiceEndpoint, SsoDescriptor},
    signature::PeerCertificate,
    uri,
};
use serde_json::{Value, json};

use crate::{SEPARATOR, client::MAX_ROLLOVER_CERTIFICATES, consumer_services};

/// The reverse SOAP binding of the ECP profile.
const BINDING_PAOS: &str = "urn:oasis:names:tc:SAML:2.0:bindings:PAOS";

/// The bindings whose assertion consumer services become redirect URIs.
const CONSUMER_BINDINGS: [&str; 5] =
    [uri::BINDING_POST, uri::BINDING_REDIRECT, uri::BINDING_SOAP, BINDING_PAOS, uri::BINDING_ARTIFACT];

/// The values of a client's name ID format, and their URIs.
pub(crate) const NAME_ID_FORMATS: [(&str, &str); 4] = [
    ("email", uri::NAME_ID_EMAIL),
    ("persistent", uri::NAME_ID_PERSISTENT),
    ("transient", uri::NAME_ID_TRANSIENT),
    ("username", uri::NAME_ID_UNSPECIFIED),
];

/// The reason why metadata describes no client.
#[derive(Debug, thiserror::Error)]
pub enum MetadataError {
    /// It is not SAML metadata, or one of its certificates cannot be used.
    #[error(transparent)]
    Unreadable(#[from] Error),
    /// It has no entity, or several.
    #[error("Expected one entity descriptor")]
    NotOneEntity,
    /// Its entity is not a SAML 2.0 service provider.
    #[error("No SPSSODescriptorType defined in the entity descriptor file")]
    NoServiceProvider,
}

/// Whether a file is meant to be SAML metadata, as opposed to JSON.
pub fn is_metadata(file: &[u8]) -> bool {
    // Leaves the markup in every encoding that the parser reads, without a byte order mark or the zeros of UTF-16.
    let text: String = file.iter().copied().filter(u8::is_ascii_graphic).map(char::from).collect();
    text.starts_with('<') && text.ends_with('>') && text.contains("EntityDescriptor")
}

/// Returns the `ClientRepresentation` of the one service provider in a metadata document.
///
/// # Errors
/// See [`MetadataError`].
pub fn convert(file: &[u8]) -> Result<JsonObject, MetadataError> {
    let entities = metadata::read(file)?;
    let [entity] = entities.as_slice() else { return Err(MetadataError::NotOneEntity) };
    let role = entity.service_provider.as_ref().ok_or(MetadataError::NoServiceProvider)?;
    if role.sign_on_services.len() > consumer_services::MAX_SERVICES {
        return Err(Error::TooLarge("1,000 assertion consumer services").into());
    }
    // As in Keycloak, a URL is listed once for each of its bindings. A stored client has it once.
    let mut urls = BTreeSet::new();
    let redirect_uris = CONSUMER_BINDINGS
        .into_iter()
        .flat_map(|binding| role.sign_on_services.iter().filter(move |service| service.binding == binding))
        .filter(|&service| urls.insert((&service.binding, &service.location)))
        .map(|service| service.location.as_str());
    // Several attribute consuming services may request one attribute, and a mapper's name is unique.
    let mut seen = BTreeSet::new();
    let requested = role.requested_attributes.iter().filter(|attribute| seen.insert(attribute.name.clone()));
    let fields = [
        ("clientId", json!(entity.entity_id)),
        ("redirectUris", redirect_uris.collect()),
        ("protocol", json!("saml")),
        ("attributes", attributes(role)?.into()),
        ("fullScopeAllowed", json!(true)),
        ("protocolMappers", requested.map(mapper).collect()),
    ];
    Ok(fields.into_iter().map(|(name, value)| (name.to_owned(), value)).collect())
}

fn attributes(role: &SsoDescriptor) -> Result<JsonObject, Error> {
    // Keycloak ignores a key without a `use` and generates one, with which no request of the provider verifies.
    let signing = certificate(role, Some("signing")).or_else(|| certificate(role, None));
    let encryption = certificate(role, Some("encryption"));
    for text in signing.into_iter().chain(encryption) {
        PeerCertificate::parse(text)?;
    }
    let rollover = signing.and_then(|current| rollover_certificates(role, current));
    // An absent `AuthnRequestsSigned` is false (SAML Metadata, section 2.4.4).
    let signs_requests = role.signed_requests == Some(true);
    // The default is the first that is marked as such, or else the first without a mark (section 2.2.3).
    let mut consumers = role.sign_on_services.clone();
    consumers.sort_by_key(|service| (service.is_default != Some(true), service.is_default.is_some()));
    let indexed = consumer_services::to_attribute(&consumers);
    let post = location(&consumers, uri::BINDING_POST);
    let redirect = location(&consumers, uri::BINDING_REDIRECT);
    let artifacts = &role.artifact_services;
    let resolution = artifacts.iter().find(|service| service.is_default == Some(true));
    let resolution = resolution.or_else(|| artifacts.iter().min_by_key(|service| service.index));
    let known = |format: &String| NAME_ID_FORMATS.iter().find(|(_, known)| *known == format.as_str());
    let all = [
        (names::SERVER_SIGNATURE.key, Some("true")),
        (names::KEY_INFO_EXTENSION.key, Some("false")),
        (names::SIGNATURE_ALGORITHM.key, Some("RSA_SHA256")),
        (names::AUTHN_STATEMENT.key, Some("true")),
        (names::ASSERTION_SIGNATURE.key, (role.wants_signed_assertions == Some(true)).then_some("true")),
        (names::CONSUMER_URL_POST.key, post),
        (names::CONSUMER_URL_REDIRECT.key, redirect),
        (names::CONSUMER_URL_ARTIFACT.key, location(&consumers, uri::BINDING_ARTIFACT)),
        (names::CONSUMER_SERVICES.key, indexed.as_deref()),
        (names::FORCE_POST_BINDING.key, (post.is_none() && redirect.is_some()).then_some("false")),
        (names::LOGOUT_URL_POST.key, location(&role.logout_services, uri::BINDING_POST)),
        (names::LOGOUT_URL_REDIRECT.key, location(&role.logout_services, uri::BINDING_REDIRECT)),
        (names::LOGOUT_URL_SOAP.key, location(&role.logout_services, uri::BINDING_SOAP)),
        (names::ARTIFACT_RESOLUTION_URL.key, resolution.map(|service| service.location.as_str())),
        (names::NAME_ID_FORMAT.key, role.name_id_formats.iter().find_map(known).map(|(name, _)| *name)),
        (client_attribute::LOGO_URI, role.logo.as_deref()),
        (client_attribute::POLICY_URI.key, role.privacy_statement.as_deref()),
        (names::CLIENT_SIGNATURE.key, if signs_requests { signing.and(Some("true")) } else { Some("false") }),
        (names::VERIFY_SIGNATURES.key, (signing.is_some() && !signs_requests).then_some("true")),
        (names::ROLLOVER_CERTIFICATES.key, rollover.as_deref()),
        (names::SIGNING_CERTIFICATE, signing),
        (names::ENCRYPT.key, encryption.and(Some("true"))),
        (names::ENCRYPTION_CERTIFICATE, encryption),
    ];
    Ok(all.into_iter().filter_map(|(name, value)| Some((name.to_owned(), value?.into()))).collect())
}

/// Lists the usable signing certificates with `current` last, if there are several.
fn rollover_certificates(role: &SsoDescriptor, current: &str) -> Option<String> {
    let mut seen = BTreeSet::from([current]);
    let others = role
        .certificates("signing")
        .filter(|text| seen.insert(*text) && PeerCertificate::parse(text).is_ok());
    let all: Vec<_> = others.take(MAX_ROLLOVER_CERTIFICATES - 1).chain([current]).collect();
    (all.len() > 1).then(|| all.join(SEPARATOR))
}

/// The last certificate with exactly this `use`.
fn certificate<'a>(role: &'a SsoDescriptor, usage: Option<&str>) -> Option<&'a str> {
    role.keys.iter().rfind(|key| key.usage.as_deref() == usage).map(|key| key.certificate.as_str())
}

fn location<'a>(services: &'a [ServiceEndpoint], binding: &str) -> Option<&'a str> {
    services.iter().find(|service| service.binding == binding).map(|service| service.location.as_str())
}

/// A mapper for a requested attribute. It sends nothing until an administrator names the user attribute.
fn mapper(attribute: &Attribute) -> Value {
    let format = match attribute.name_format.as_deref() {
        Some(uri::ATTRIBUTE_URI) => Some("URI Reference"),
        Some(uri::ATTRIBUTE_BASIC) => Some("Basic"),
        Some(uri::ATTRIBUTE_UNSPECIFIED) => Some("Unspecified"),
        _ => None,
    };
    let config = [
        ("attribute.nameformat", format),
        ("friendly.name", attribute.friendly_name.as_deref()),
        ("attribute.name", Some(attribute.name.as_str())),
    ];
    let config: JsonObject =
        config.into_iter().filter_map(|(name, value)| Some((name.to_owned(), value?.into()))).collect();
    json!({
        "name": attribute.name,
        "protocol": "saml",
        "protocolMapper": "saml-user-attribute-mapper",
        "consentRequired": false,
        "config": config,
    })
}
