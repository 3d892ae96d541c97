//! `client-x509`: authenticates a client by its TLS certificate (RFC 8705 section 2).

use keyraft_authz::pattern::Pattern;
use keyraft_crypto::{
    client_certificate::{CertificateSource, ClientCertificate, DistinguishedName},
    keys::PublicKey,
};
use keyraft_macros::boxed_future;
use keyraft_model::{Client, HasSettings as _, client_attribute};

use super::ClientAuthError;
use crate::{Oidc, client_keys, realm_request::RealmRequest};

/// Verifies the request's certificate against the client's settings.
#[boxed_future]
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

/// The characters that make a name a regular expression. A dot alone does not.
const OPERATORS: [char; 9] = ['*', '+', '?', '(', '[', '{', '|', '^', '\\'];

fn has_subject(client: &Client, certificate: &ClientCertificate) -> bool {
    let Some(expected) = name(client, client_attribute::X509_SUBJECTDN.key) else { return false };
    let subject = certificate.subject();
    if DistinguishedName::parse(expected).as_ref() == Some(subject) {
        return true;
    }
    // As in Keycloak, the spelling of the subject depends on its source.
    let text = if certificate.source() == CertificateSource::Handshake {
        subject.to_java()
    } else {
        subject.to_bouncy_castle()
    };
    matches_pattern(expected, &text, client.setting(client_attribute::X509_ALLOW_REGEX.optional()))
}

/// As in Keycloak, a name is a pattern unless the client says otherwise. By default, a dot alone does not make one, or
/// `CN=api.example.com` would admit `CN=apiXexample.com`.
fn matches_pattern(expected: &str, subject: &str, allows_regex: Option<bool>) -> bool {
    match allows_regex {
        Some(false) => false,
        None if !expected.contains(OPERATORS) => expected == subject,
        _ => Pattern::new(expected).is_some_and(|pattern| pattern.matches(subject)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn dot_in_a_subject_is_a_wildcard_only_on_request() {
        for (expected, allows_regex, is_admitted) in [
            ("CN=api.example", None, false),
            ("CN=api.example", Some(true), true),
            ("CN=apiXexample", None, true),
            ("CN=api.*", None, true),
            ("CN=api.*", Some(false), false),
        ] {
            assert_eq!(matches_pattern(expected, "CN=apiXexample", allows_regex), is_admitted, "{expected}");
        }
    }
}
