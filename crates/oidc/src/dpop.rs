//! `DPoP` (RFC 9449): binds a token to a key, so that it is valid only with a fresh proof signed by that key and a
//! stolen token is useless.

use http::{HeaderName, Method};
use keyraft_cluster::command::{OnceKey, OnceKind};
use keyraft_core::auth::cut_off;
use keyraft_crypto::{
    digest, encoding, jose,
    keys::{Algorithm, VerifyingKey},
};
use keyraft_model::{DurationMs, RefusalReason, UnixMs};
use serde_json::{Map, Value};
use url::Url;

use crate::{Oidc, realm_request::RealmRequest, tokens::verify::Token};

/// The lifetime of a proof, in seconds.
const LIFETIME_SECS: i64 = 10;
/// The allowed clock skew.
const SKEW_SECS: i64 = 15;

const HEADER: HeaderName = HeaderName::from_static("dpop");

/// The algorithms of proofs. They are asymmetric, because the proof contains the key (RFC 9449 section 4.2).
pub(crate) const ALGORITHMS: [Algorithm; 10] = [
    Algorithm::PS384,
    Algorithm::RS384,
    Algorithm::EdDSA,
    Algorithm::ES384,
    Algorithm::ES256,
    Algorithm::RS256,
    Algorithm::ES512,
    Algorithm::PS256,
    Algorithm::PS512,
    Algorithm::RS512,
];

/// An invalid or missing proof.
#[derive(Debug, thiserror::Error)]
pub(crate) enum ProofError {
    /// A required proof is missing.
    #[error("DPoP proof is missing")]
    Missing,
    /// The header is repeated or is not a signed JWT.
    #[error("DPoP header verification failure")]
    Malformed,
    /// The `typ` header is wrong.
    #[error("Invalid or missing type in DPoP header: {0}")]
    Type(String),
    /// The algorithm is unsupported or symmetric.
    #[error("Unsupported DPoP algorithm: {0}")]
    Algorithm(String),
    /// The header has no key.
    #[error("No JWK in DPoP header")]
    NoKey,
    /// The header's key contains private key material.
    #[error("Private key material must not be present in DPoP JWK")]
    PrivateKey,
    /// The signature or the key is invalid.
    #[error("DPoP verification failure: Invalid token signature")]
    Signature,
    /// A required claim is missing.
    #[error("DPoP mandatory claims are missing")]
    Incomplete,
    /// The proof is for another HTTP method.
    #[error("DPoP HTTP method mismatch")]
    Method,
    /// The proof is for another URL.
    #[error("DPoP HTTP URL mismatch")]
    Uri,
    /// The proof has expired or is not valid yet.
    #[error("DPoP proof is not active")]
    NotActive,
    /// The proof was replayed.
    #[error("DPoP proof has already been used")]
    Reused,
    /// The token is bound to another key.
    #[error("DPoP proof and token binding verification failed")]
    OtherKey,
    /// The token in the request's form is bound to another key.
    #[error("DPoP confirmation doesn't match DPoP proof")]
    Unconfirmed,
    /// An internal error.
    #[error("{}", RefusalReason::InternalError)]
    Failure(#[from] keyraft_core::Error),
}

/// Verifies the request's proof and returns its key thumbprint (RFC 7638); `None` without a proof. `token` is the
/// accompanying access token.
///
/// # Errors
///
/// See [`ProofError`].
pub(crate) async fn proof(
    oidc: &Oidc,
    req: &RealmRequest,
    method: &Method,
    endpoint: &str,
    token: Option<&str>,
) -> Result<Option<String>, ProofError> {
    let urls = || {
        let backchannel = req.origin.backchannel_issuer(&req.realm.settings);
        [req.issuer.as_str(), &backchannel]
            .map(|issuer| format!("{issuer}/protocol/openid-connect/{endpoint}"))
            .into()
    };
    proof_at(oidc, req, method, urls, token).await
}

/// Like [`proof`] for any resource of this server; `urls` are the resource's URLs.
///
/// # Errors
///
/// See [`ProofError`].
pub(crate) async fn proof_at(
    oidc: &Oidc,
    req: &RealmRequest,
    method: &Method,
    urls: impl FnOnce() -> Vec<String>,
    token: Option<&str>,
) -> Result<Option<String>, ProofError> {
    let Some(proof) = req.header(HEADER).map_err(|_| ProofError::Malformed)? else { return Ok(None) };
    if proof.is_empty() {
        return Err(ProofError::Missing);
    }
    let now = oidc.core.now().await?.secs();
    let (thumbprint, claims) = signed(proof)?;
    let text = |name: &str| claims.get(name).and_then(Value::as_str).filter(|text| !text.is_empty());
    let issued = claims.get("iat").and_then(jose::numeric_date);
    let (Some(jti), Some(htm), Some(htu), Some(issued)) = (text("jti"), text("htm"), text("htu"), issued)
    else {
        return Err(ProofError::Incomplete);
    };
    if htm != method.as_str() {
        return Err(ProofError::Method);
    }
    if !urls().iter().any(|own| is_same(htu, own)) {
        return Err(ProofError::Uri);
    }
    if issued > now + SKEW_SECS || issued < now - LIFETIME_SECS - SKEW_SECS {
        return Err(ProofError::NotActive);
    }
    let hash = token.map(|token| encoding::base64url(&digest::sha256(token.as_bytes())));
    if hash.is_some() && hash.as_deref() != text("ath") {
        return Err(ProofError::OtherKey);
    }
    let key = OnceKey {
        kind: OnceKind::DpopProof,
        realm: req.realm.id.clone(),
        owner: thumbprint.clone(),
        id: digest::sha256(jti.as_bytes()),
    };
    let usable_from = UnixMs::from_secs(issued - SKEW_SECS);
    let lifespan = DurationMs::from_secs(LIFETIME_SECS + 2 * SKEW_SECS);
    let made = UnixMs::from_secs(issued);
    if cut_off::may_be_replayed(&req.realm, made..=made)
        || !oidc.core.sessions.take_issued(key, usable_from, lifespan).await?
    {
        return Err(ProofError::Reused);
    }
    Ok(Some(thumbprint))
}

/// Verifies a proof with the key in its header and returns the key's thumbprint and the claims.
fn signed(proof: &str) -> Result<(String, Map<String, Value>), ProofError> {
    let unverified = jose::decode_unverified(proof).map_err(|_| ProofError::Malformed)?;
    let header = &unverified.header;
    if header.typ() != Some("dpop+jwt") {
        return Err(ProofError::Type(header.typ().unwrap_or("null").chars().take(32).collect()));
    }
    if !ALGORITHMS.iter().any(|algorithm| algorithm.as_str() == header.alg()) {
        return Err(ProofError::Algorithm(header.alg().chars().take(32).collect()));
    }
    let jwk = header.get("jwk").and_then(Value::as_object).ok_or(ProofError::NoKey)?;
    if ["d", "k", "p", "q"].iter().any(|member| jwk.contains_key(*member)) {
        return Err(ProofError::PrivateKey);
    }
    let key = VerifyingKey::from_jwk(jwk).map_err(|_| ProofError::Signature)?;
    let thumbprint = key.public_key().ok_or(ProofError::Signature)?.thumbprint();
    let verified = jose::verify_inbound([&key], &ALGORITHMS, proof).map_err(|_| ProofError::Signature)?;
    Ok((thumbprint, verified.claims))
}

/// Whether two URLs are equal after normalization, ignoring their query (RFC 9449 section 4.3).
fn is_same(claimed: &str, own: &str) -> bool {
    let plain = |text: &str| {
        let mut url = Url::parse(text).ok()?;
        url.set_query(None);
        url.set_fragment(None);
        Some(url)
    };
    plain(claimed).is_some_and(|claimed| Some(claimed) == plain(own))
}

/// Checks that the request proves possession of a bound token's key.
///
/// # Errors
///
/// See [`ProofError`].
pub(crate) async fn check_holder(
    oidc: &Oidc,
    req: &RealmRequest,
    method: &Method,
    endpoint: &str,
    token: &Token,
    presented: &str,
) -> Result<(), ProofError> {
    let proven = proof(oidc, req, method, endpoint, Some(presented)).await?.ok_or(ProofError::Missing)?;
    if token.key() == Some(&proven) { Ok(()) } else { Err(ProofError::OtherKey) }
}

/// Checks that a token in the request's form, if it is bound, is bound to the proof's key.
pub(crate) fn confirm(token: &Token, proven: Option<&str>) -> Result<(), ProofError> {
    match (token.key(), proven) {
        (Some(_), None) => Err(ProofError::Missing),
        (Some(bound), Some(proven)) if bound != proven => Err(ProofError::Unconfirmed),
        _ => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn proof_url_matches_after_normalization() {
        let own = "https://id.test/realms/a/protocol/openid-connect/token";

        for same in [own, "HTTPS://ID.test:443/realms/a/protocol/openid-connect/token?x=1#y"] {
            assert!(is_same(same, own), "{same}");
        }
        for other in ["https://id.test/realms/b/protocol/openid-connect/token", "http://id.test/", "x", ""] {
            assert!(!is_same(other, own), "{other}");
        }
    }

    #[test]
    fn rfc_9449_example_proof_verifies() {
        // Section 4.1.
        let proof = concat!(
            "eyJ0eXAiOiJkcG9wK2p3dCIsImFsZyI6IkVTMjU2IiwiandrIjp7Imt0eSI6IkVDIiwieCI6Imw4dEZyaHgtMzR0VjNoUklDUkRZOXpDa0RscEJoRjQyVVFVZldWQVdCR",
            "nMiLCJ5IjoiOVZFNGpmX09rX282NHpiVFRsY3VOSmFqSG10NnY5VERWclUwQ2R2R1JEQSIsImNydiI6IlAtMjU2In19.eyJqdGkiOiItQndDM0VTYzZhY2MybFRjIiwiaHRtIj",
            "oiUE9TVCIsImh0dSI6Imh0dHBzOi8vc2VydmVyLmV4YW1wbGUuY29tL3Rva2VuIiwiaWF0IjoxNTYyMjYyNjE2fQ.2-GxA6T8lP4vfrg8v-FdWP0A0zdrj8igiMLvqRMUvwnQg",
            "4PtFLbdLXiOSsX0x7NVY-FNyJK70nfbV37xRZT3Lg",
        );

        let (thumbprint, claims) = signed(proof).unwrap();

        assert_eq!(
            (thumbprint.as_str(), &claims["htm"]),
            ("0ZcOCORZNYy-DWpqq30jZyJGHTN0d2HglBV3uiguA4I", &Value::from("POST"))
        );
        assert!(signed(&proof.replace("2-GxA6", "2-GxA7")).is_err());
    }
}
