//! Extracts an identity from a certificate and finds its user.

use std::sync::Arc;

use keyraft_authz::pattern::Extractor;
use keyraft_crypto::{
    client_certificate::{CertificateSource, ClientCertificate, DistinguishedName},
    digest, encoding,
    pkix::{certificate::Certificate, name::X500Name},
};
use keyraft_model::{HasSettings as _, User, setting::x509_config};
use keyraft_realm::flows::providers::ExecutionConfig;
use keyraft_store::UserQuery;

use super::{X509Refusal, settings::SEPARATOR};
use crate::{Core, Error, RealmView, UserRecord, directory::ReadPurpose};

const BY_ATTRIBUTES: &str = "custom attribute mapper";
const SUBJECT_SOURCE: &str = "match subjectdn using regular expression";

/// The number of users that are read for an attribute value. The search ignores letter case, and the match does not.
const MAX_CANDIDATES: i64 = 20;

/// Returns the identity that the configured source yields.
pub(super) fn extract(
    config: ExecutionConfig<'_>,
    presented: &ClientCertificate,
    certificate: &Certificate<'_>,
) -> Result<String, X509Refusal> {
    let text = |name: X500Name<'_>, parsed: &DistinguishedName| match presented.source() {
        _ if config.setting(x509_config::CANONICAL_DN) => Some(name.canonical()),
        CertificateSource::Handshake => Some(name.text()),
        // Keycloak spells a name from a header differently, and its patterns and stored attributes follow that.
        CertificateSource::Proxy | CertificateSource::VerifyingProxy => Some(parsed.to_bouncy_castle()),
    };
    let serial = if config.setting(x509_config::HEX_SERIAL) {
        encoding::hex(certificate.serial())
    } else {
        certificate.decimal_serial()
    };
    let source = config.filled(x509_config::SOURCE.key).unwrap_or(SUBJECT_SOURCE);
    let identity = match source.to_ascii_lowercase().as_str() {
        SUBJECT_SOURCE => matched(config, text(certificate.subject(), presented.subject()))?,
        "match issuerdn using regular expression" => {
            matched(config, text(certificate.issuer(), presented.issuer()))?
        }
        "subject's e-mail" => certificate.subject().email(),
        "subject's common name" => certificate.subject().common_name(),
        "subject's alternative name e-mail" => certificate.alternative_email(),
        "subject's alternative name othername (upn)" => certificate.other_name(),
        "certificate serial number" => Some(serial),
        "certificate serial number and issuerdn" => text(certificate.issuer(), presented.issuer())
            .map(|issuer| format!("{serial}{SEPARATOR}{issuer}")),
        "sha-256 thumbprint" => Some(encoding::hex(&digest::sha256(certificate.der))),
        "full certificate in pem format" => Some(encoding::base64(certificate.der)),
        _ => return Err(X509Refusal::Invalid(format!("User identity source '{source}' is unknown."))),
    };
    identity.filter(|text| !text.trim().is_empty() && !text.contains('\0')).ok_or(X509Refusal::NoIdentity)
}

fn matched(config: ExecutionConfig<'_>, name: Option<String>) -> Result<Option<String>, X509Refusal> {
    let Some(pattern) = config.filled(x509_config::PATTERN.key) else { return Ok(name) };
    let extractor = Extractor::new(pattern).ok_or_else(|| {
        X509Refusal::Invalid(
            "The regular expression is not supported or does not have exactly one group.".into(),
        )
    })?;
    Ok(name.and_then(|name| extractor.find(&name).map(str::to_owned)))
}

impl Core {
    /// Finds the one user that an identity maps to.
    pub(super) async fn user_of_identity(
        &self,
        realm: &RealmView,
        config: ExecutionConfig<'_>,
        identity: &str,
    ) -> Result<Result<Arc<UserRecord>, X509Refusal>, Error> {
        match config.filled(x509_config::MAPPER.key).map(str::to_ascii_lowercase).as_deref() {
            None | Some("username or email") => {
                return Ok(self.find_user(realm, identity.trim()).await?.ok_or(X509Refusal::NoUser));
            }
            Some(BY_ATTRIBUTES) => {}
            Some(other) => {
                return Ok(Err(X509Refusal::Invalid(format!("User mapping '{other}' is unknown."))));
            }
        }
        let names = attribute_names(config);
        let values = parts(identity);
        if names.len() != values.len() || names.iter().chain(&values).any(String::is_empty) {
            return Ok(Err(X509Refusal::NoUser));
        }
        let query = UserQuery { attributes: names.into_iter().zip(values).collect(), ..UserQuery::default() };
        let mut found = self.list_with_directories(realm, &query, 0, MAX_CANDIDATES).await?;
        let is_cut = i64::try_from(found.len()) == Ok(MAX_CANDIDATES);
        found.retain(|user| query.attributes.iter().all(|(name, value)| has_value(user, name, value)));
        Ok(match &found[..] {
            [] => Err(X509Refusal::NoUser),
            [user] if !is_cut => {
                self.current_user(realm, &user.id, ReadPurpose::SignIn).await?.ok_or(X509Refusal::NoUser)
            }
            _ => Err(X509Refusal::Ambiguous),
        })
    }
}

fn has_value(user: &User, name: &str, value: &str) -> bool {
    user.attributes.get(name).is_some_and(|values| values.iter().any(|held| held == value))
}

/// Returns the attributes by which a step's configuration finds users, other than the username and the email address.
pub(crate) fn user_attributes(config: &keyraft_model::AuthenticatorConfig) -> Vec<String> {
    let config = ExecutionConfig(Some(config));
    if config.filled(x509_config::MAPPER.key).is_some_and(|mapper| mapper.eq_ignore_ascii_case(BY_ATTRIBUTES))
    {
        attribute_names(config)
    } else {
        Vec::new()
    }
}

fn attribute_names(config: ExecutionConfig<'_>) -> Vec<String> {
    parts(config.filled(x509_config::ATTRIBUTES.key).unwrap_or("usercertificate"))
}

fn parts(text: &str) -> Vec<String> {
    text.split(SEPARATOR).map(|part| part.trim().to_owned()).collect()
}
