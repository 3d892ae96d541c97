//! Self-signed certificates for RSA keys.

use std::time::Duration;

use rcgen::{CertificateParams, DistinguishedName, DnType, KeyPair, date_time_ymd};

use crate::Error;

/// The validity period of realm certificates.
pub(super) const TEN_YEARS: Duration = Duration::from_hours(3_652 * 24);
/// The time by which validity is backdated to allow for clock skew: 100 s, as in Keycloak.
const BACKDATE: Duration = Duration::from_secs(100);

/// Creates a self-signed DER certificate `CN=<name>` that is valid for `lifetime` from `now_secs` (Unix seconds).
pub(super) fn self_signed(
    pkcs8: &[u8],
    name: &str,
    now_secs: u64,
    lifetime: Duration,
) -> Result<Vec<u8>, Error> {
    const FAILED: Error = Error::KeyUnusable("no certificate can be generated for it");
    let pair = KeyPair::try_from(pkcs8).map_err(|_| FAILED)?;
    let now = date_time_ymd(1970, 1, 1) + Duration::from_secs(now_secs);

    let mut params = CertificateParams::default();
    params.distinguished_name = DistinguishedName::new();
    params.distinguished_name.push(DnType::CommonName, name);
    params.not_before = now - BACKDATE;
    params.not_after = now + lifetime;
    let certificate = params.self_signed(&pair).map_err(|_| FAILED)?;
    Ok(certificate.der().to_vec())
}
