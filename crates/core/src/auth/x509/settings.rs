//! The configuration keys of the X.509 authenticators, and the checks that depend on a certificate's own fields.

use keyraft_crypto::pkix::certificate::Certificate;
use keyraft_model::setting::x509_config;
use keyraft_realm::flows::providers::ExecutionConfig;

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

fn listed<'a>(config: ExecutionConfig<'a>, key: &str) -> Vec<&'a str> {
    let items = config.get(key).unwrap_or_default().split([',', ';', ':']);
    items.map(str::trim).filter(|item| !item.is_empty()).collect()
}

/// Returns the names of the CAs at which a certificate's path may end; none for any trusted CA.
pub(super) fn authorities(config: ExecutionConfig<'_>) -> Vec<&str> {
    let names = config.get(x509_config::CA_SUBJECTS.key).unwrap_or_default().split(SEPARATOR);
    names.map(str::trim).filter(|name| !name.is_empty()).collect()
}

/// Checks the required key usages, extended key usages and policies. The error is the reason for a refusal.
///
/// Keycloak only logs a missing usage unless the extension is critical, which makes the requirement ineffective.
pub(super) fn check_purposes(
    config: ExecutionConfig<'_>,
    certificate: &Certificate<'_>,
) -> Result<(), String> {
    for name in listed(config, x509_config::KEY_USAGE.key) {
        let bit = KEY_USAGES.iter().position(|known| known.eq_ignore_ascii_case(name));
        match certificate.has_key_usage(bit.ok_or_else(|| format!("Key usage '{name}' is unknown."))?) {
            Some(true) => {}
            Some(false) => return Err(format!("Key Usage bit '{name}' is not set.")),
            None => return Err("Key usage extension is expected, but unavailable.".into()),
        }
    }
    let usages = certificate.extended_key_usages();
    for oid in listed(config, x509_config::EXTENDED_KEY_USAGE.key) {
        if !usages.iter().any(|usage| usage == oid) {
            return Err(format!("Extended Key Usage '{oid}' is missing."));
        }
    }
    let required = listed(config, x509_config::POLICIES.key);
    let policies = certificate.policies();
    let held = required.iter().filter(|oid| policies.iter().any(|policy| policy == **oid)).count();
    let is_any =
        config.get(x509_config::POLICY_MODE.key).is_some_and(|mode| mode.eq_ignore_ascii_case("Any"));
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
