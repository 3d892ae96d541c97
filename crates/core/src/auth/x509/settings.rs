//! The configuration keys of the X.509 authenticators, and the checks that depend on a certificate's own fields.

use super::certificate::Certificate;
use crate::{
    admin::flows::providers::Config,
    realm::support::{Keys, Support::Run},
};

pub(super) const SOURCE: &str = "x509-cert-auth.mapping-source-selection";
pub(super) const CANONICAL_DN: &str = "x509-cert-auth.canonical-dn-enabled";
pub(super) const HEX_SERIAL: &str = "x509-cert-auth.serialnumber-hex-enabled";
pub(super) const PATTERN: &str = "x509-cert-auth.regular-expression";
pub(super) const MAPPER: &str = "x509-cert-auth.mapper-selection";
pub(super) const ATTRIBUTES: &str = "x509-cert-auth.mapper-selection.user-attribute-name";
pub(super) const VALIDITY: &str = "x509-cert-auth.timestamp-validation-enabled";
pub(super) const CRL: &str = "x509-cert-auth.crl-checking-enabled";
pub(super) const DISTRIBUTION_POINTS: &str = "x509-cert-auth.crldp-checking-enabled";
pub(super) const CRL_PATHS: &str = "x509-cert-auth.crl-relative-path";
/// The key that refuses an outdated CRL. Unlike in Keycloak, it is on unless it is set.
pub const CRL_MUST_BE_CURRENT: &str = "x509-cert-auth-crl-abort-if-non-updated";
pub(super) const OCSP: &str = "x509-cert-auth.ocsp-checking-enabled";
pub(super) const OCSP_FAIL_OPEN: &str = "x509-cert-auth.ocsp-fail-open";
pub(super) const RESPONDER_URI: &str = "x509-cert-auth.ocsp-responder-uri";
pub(super) const RESPONDER_CERTIFICATE: &str = "x509-cert-auth.ocsp-responder-certificate";
const KEY_USAGE: &str = "x509-cert-auth.keyusage";
const EXTENDED_KEY_USAGE: &str = "x509-cert-auth.extendedkeyusage";
/// The key that skips the confirmation page.
pub const BYPASS_CONFIRMATION: &str = "x509-cert-auth.confirmation-page-disallowed";
pub(super) const REVALIDATE: &str = "x509-cert-auth.revalidate-certificate-enabled";
const POLICIES: &str = "x509-cert-auth.certificate-policy";
const POLICY_MODE: &str = "x509-cert-auth.certificate-policy-mode";

/// Every key, in Keycloak's order.
#[rustfmt::skip]
pub(crate) const KEYS: Keys = &[
    (SOURCE, Run), (CANONICAL_DN, Run), (HEX_SERIAL, Run), (PATTERN, Run), (MAPPER, Run), (ATTRIBUTES, Run),
    (VALIDITY, Run), (CRL, Run), (DISTRIBUTION_POINTS, Run), (CRL_PATHS, Run), (CRL_MUST_BE_CURRENT, Run),
    (OCSP, Run), (OCSP_FAIL_OPEN, Run), (RESPONDER_URI, Run), (RESPONDER_CERTIFICATE, Run), (KEY_USAGE, Run),
    (EXTENDED_KEY_USAGE, Run), (BYPASS_CONFIRMATION, Run), (REVALIDATE, Run), (POLICIES, Run), (POLICY_MODE, Run),
];

/// The separator of a setting's values.
pub(super) const SEPARATOR: &str = "##";

/// The names of key usages, by their number (RFC 5280 §4.2.1.3).
const KEY_USAGES: [&str; 9] = [
    "digitalSignature",
    "nonRepudiation",
    "keyEncipherment",
    "dataEncipherment",
    "keyAgreement",
    "keyCertSign",
    "cRLSign",
    "encipherOnly",
    "decipherOnly",
];

fn listed<'a>(config: Config<'a>, key: &str) -> Vec<&'a str> {
    let items = config.get(key).unwrap_or_default().split([',', ';', ':']);
    items.map(str::trim).filter(|item| !item.is_empty()).collect()
}

/// Checks the required key usages, extended key usages and policies. The error is the reason for a refusal.
///
/// Keycloak only logs a missing usage unless the extension is critical, which makes the requirement ineffective.
pub(super) fn check_purposes(config: Config<'_>, certificate: &Certificate<'_>) -> Result<(), String> {
    for name in listed(config, KEY_USAGE) {
        let bit = KEY_USAGES.iter().position(|known| known.eq_ignore_ascii_case(name));
        match certificate.has_key_usage(bit.ok_or_else(|| format!("Key usage '{name}' is unknown."))?) {
            Some(true) => {}
            Some(false) => return Err(format!("Key Usage bit '{name}' is not set.")),
            None => return Err("Key usage extension is expected, but unavailable.".into()),
        }
    }
    let usages = certificate.extended_key_usages();
    for oid in listed(config, EXTENDED_KEY_USAGE) {
        if !usages.iter().any(|usage| usage == oid) {
            return Err(format!("Extended Key Usage '{oid}' is missing."));
        }
    }
    let (required, policies) = (listed(config, POLICIES), certificate.policies());
    let held = required.iter().filter(|oid| policies.iter().any(|policy| policy == **oid)).count();
    let is_any = config.get(POLICY_MODE).is_some_and(|mode| mode.eq_ignore_ascii_case("Any"));
    if held == required.len() || (is_any && held > 0) {
        return Ok(());
    }
    Err(format!(
        "Certificate Policy check failed: mode = {}, found = '{}', expected = '{}'.",
        if is_any { "ANY" } else { "ALL" },
        policies.join(","),
        required.join(",")
    ))
}
