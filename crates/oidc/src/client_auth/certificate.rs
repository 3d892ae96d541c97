//! `client-x509`: authenticates a client by its TLS certificate (RFC 8705 section 2).

use keyraft_authz::pattern::Pattern;
use keyraft_crypto::{
    client_certificate::{CertificateSource, ClientCertificate, DistinguishedName},
    keys::PublicKey,
};
use keyraft_model::{Client, HasSettings as _, client_attribute};

use super::ClientAuthError;
use crate::{Oidc, client_keys, realm_request::RealmRequest};

/// Verifies the request's certificate against the client's settings.
pub(super) async fn verify(oidc: &Oidc, req: &RealmRequest, client: &Client) -> Result<(), ClientAuthError> {
    let require = |holds: bool, rule| if holds { Ok(()) } else { Err(ClientAuthError::Certificate(rule)) };
    let certificate =
        req.origin.client_certificate.as_ref().ok_or(ClientAuthError::Certificate("is missing"))?;
    let now = req.origin.at.secs();
    if client.setting(client_attribute::X509_SELF_SIGNED) {
        let key = PublicKey::from_certificate(certificate.der()).ok();
        let registered = client_keys::published(oidc, &req.realm.id, client, None).await.unwrap_or_default();
        let is_registered =
            key.is_some() && registered.iter().any(|known| known.public_key() == key.as_ref());
        require(is_registered, "has none of the client's keys")?;
    } else {
        require(certificate.is_verified(now), "has expired or is not issued by a trusted CA")?;
        require(has_subject(client, certificate), "has another subject")?;
    }
    let Some(ca) = name(client, client_attribute::X509_CASUBJECTDN.key) else { return Ok(()) };
    // Only the trust anchor counts: any trusted CA could give this name to an intermediate.
    let anchor = certificate.trusted_path(now).and_then(|path| DistinguishedName::subject_of(path.last()?));
    require(anchor.is_some() && anchor == DistinguishedName::parse(ca), "is issued by another CA")
}

fn name<'a>(client: &'a Client, attribute: &str) -> Option<&'a str> {
    client.attribute(attribute).filter(|text| !text.trim().is_empty())
}

fn has_subject(client: &Client, certificate: &ClientCertificate) -> bool {
    let Some(expected) = name(client, client_attribute::X509_SUBJECTDN.key) else { return false };
    let subject = certificate.subject();
    if DistinguishedName::parse(expected).as_ref() == Some(subject) {
        return true;
    }
    // As in Keycloak, the name is a pattern unless the client says otherwise, and its spelling depends on the source.

    let text = if certificate.source() == CertificateSource::Handshake {
        subject.to_java()
    } else {
        subject.to_bouncy_castle()
    };
    client.setting(client_attribute::X509_ALLOW_REGEX)
        && Pattern::new(expected).is_some_and(|pattern| pattern.matches(&text))
}
