//! The rules that apply only to SAML clients.

use keyraft_crypto::{digest, encoding};
use keyraft_model::{Client, saml_attribute as names};

/// The attributes that hold URLs, with their names in Keycloak's messages.
pub(crate) const URLS: [(&str, &str); 9] = [
    (names::CONSUMER_URL_POST.key, "Assertion Consumer Service POST Binding URL"),
    (names::CONSUMER_URL_REDIRECT.key, "Assertion Consumer Service Redirect Binding URL"),
    (names::CONSUMER_URL_ARTIFACT.key, "Artifact Binding URL"),
    (names::LOGOUT_URL_POST.key, "Logout Service POST Binding URL"),
    (names::LOGOUT_URL_ARTIFACT.key, "Logout Service ARTIFACT Binding URL"),
    (names::LOGOUT_URL_REDIRECT.key, "Logout Service Redirect Binding URL"),
    (names::LOGOUT_URL_SOAP.key, "Logout Service SOAP Binding URL"),
    (names::ARTIFACT_RESOLUTION_URL.key, "Artifact Resolution Service"),
    (names::METADATA_URL.key, "Metadata descriptor URL"),
];

/// Derives the source id of a SAML client's artifacts from its client id (SAML Bindings, section 3.6.4).
///
/// A value from the caller is never kept: it could be that of another client.
pub fn set_artifact_identifier(client: &mut Client) {
    if client.is_saml() {
        let identifier = encoding::base64(&digest::sha1(client.client_id.as_bytes()));
        client.attributes.insert(names::ARTIFACT_BINDING_IDENTIFIER.to_owned(), identifier);
    }
}
