//! Proof of possession (RFC 9449): whoever asks for a token shows that he holds a key, and the token is good only beside
//! a fresh proof by the same key. A token that was stolen alone is worth nothing.

use http::{HeaderName, Method};
use keyraft_cluster::command::{OnceKey, OnceKind};
use keyraft_crypto::keys::{Algorithm, VerifyingKey};
use keyraft_crypto::{digest, encoding, jose};
use keyraft_model::{DurationMs, UnixMs};
use serde_json::{Map, Value};
use url::Url;

use crate::Oidc;
use crate::asked::Asked;
use crate::tokens::verify::Token;

/// Seconds that a proof is good for.
const LIFETIME_SECS: i64 = 10;
/// How far the client's clock may be off.
const SKEW_SECS: i64 = 15;

const HEADER: HeaderName = HeaderName::from_static("dpop");

/// Algorithms of proofs: asymmetric ones, for the key stands in the proof (RFC 9449 section 4.2).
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

/// Why a proof proves nothing.
#[derive(Debug, thiserror::Error)]
pub(crate) enum ProofError {
    /// None came, and one is due.
    #[error("DPoP proof is missing")]
    Missing,
    /// Two headers, or no signed token.
    #[error("DPoP header verification failure")]
    Malformed,
    /// Another kind of token.
    #[error("Invalid or missing type in DPoP header: {0}")]
    Type(String),
    /// One without a key in it, which would have to be symmetric.
    #[error("Unsupported DPoP algorithm: {0}")]
    Algorithm(String),
    /// Nobody knows whose it is.
    #[error("No JWK in DPoP header")]
    NoKey,
    /// A private key in a proof is one that everybody has now.
    #[error("Private key material must not be present in DPoP JWK")]
    PrivateKey,
    /// Its key did not sign it, or is none.
    #[error("DPoP verification failure: Invalid token signature")]
    Signature,
    /// It lacks a claim.
    #[error("DPoP mandatory claims are missing")]
    Incomplete,
    /// It is for another request.
    #[error("DPoP HTTP method mismatch")]
    Method,
    /// It is for another address.
    #[error("DPoP HTTP URL mismatch")]
    Address,
    /// Too old, or of the future.
    #[error("DPoP proof is not active")]
    NotActive,
    /// It came before.
    #[error("DPoP proof has already been used")]
    Reused,
    /// The token is another key's.
    #[error("DPoP proof and token binding verification failed")]
    OtherKey,
    /// The token in the request's form is another key's.
    #[error("DPoP confirmation doesn't match DPoP proof")]
    Unconfirmed,
    /// Something behind us failed.
    #[error("something behind us failed")]
    Failure(#[from] keyraft_core::Error),
}

/// The key that a request's proof is by, as its thumbprint (RFC 7638); none without a proof. `token` is the access token
/// that stands beside it.
///
/// # Errors
///
/// See [`ProofError`].
pub(crate) async fn proof(
    oidc: &Oidc,
    asked: &Asked,
    method: &Method,
    endpoint: &str,
    token: Option<&str>,
) -> Result<Option<String>, ProofError> {
    let addresses = || {
        let backchannel = asked.origin.backchannel_issuer(&asked.realm.realm);
        [asked.issuer.as_str(), &backchannel]
            .map(|issuer| format!("{issuer}/protocol/openid-connect/{endpoint}"))
            .into()
    };
    proof_at(oidc, asked, method, addresses, token).await
}

/// As [`proof`], for any resource of this server; `addresses` are those that it goes by.
///
/// # Errors
///
/// See [`ProofError`].
pub(crate) async fn proof_at(
    oidc: &Oidc,
    asked: &Asked,
    method: &Method,
    addresses: impl FnOnce() -> Vec<String>,
    token: Option<&str>,
) -> Result<Option<String>, ProofError> {
    let Some(proof) = asked.header(HEADER).map_err(|_| ProofError::Malformed)? else { return Ok(None) };
    if proof.is_empty() {
        return Err(ProofError::Missing);
    }
    let now = oidc.core.sessions.view().await?.now().secs();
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
    if !addresses().iter().any(|own| is_same(htu, own)) {
        return Err(ProofError::Address);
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
        realm: asked.realm.realm.id.clone(),
        owner: thumbprint.clone(),
        id: digest::sha256(jti.as_bytes()),
    };
    let usable_from = UnixMs::from_secs(issued - SKEW_SECS);
    let lifespan = DurationMs::from_secs(LIFETIME_SECS + 2 * SKEW_SECS);
    if !oidc.core.sessions.take_issued(key, usable_from, lifespan).await? {
        return Err(ProofError::Reused);
    }
    Ok(Some(thumbprint))
}

/// The claims of a proof that the key in its own header signed, with that key's thumbprint.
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

/// Whether two addresses are the same, whatever their query and however they are spelt (RFC 9449 section 4.3).
fn is_same(claimed: &str, own: &str) -> bool {
    let plain = |text: &str| {
        let mut url = Url::parse(text).ok()?;
        url.set_query(None);
        url.set_fragment(None);
        Some(url)
    };
    plain(claimed).is_some_and(|claimed| Some(claimed) == plain(own))
}

/// Checks that a bound token is presented by whoever holds its key.
///
/// # Errors
///
/// See [`ProofError`].
pub(crate) async fn check_holder(
    oidc: &Oidc,
    asked: &Asked,
    method: &Method,
    endpoint: &str,
    (token, presented): (&Token, &str),
) -> Result<(), ProofError> {
    let proven = proof(oidc, asked, method, endpoint, Some(presented)).await?.ok_or(ProofError::Missing)?;
    if token.key() == Some(&proven) { Ok(()) } else { Err(ProofError::OtherKey) }
}

/// Checks that a token in a request's form, if it is bound, is so to the key that the request proved.
///
/// # Errors
///
/// [`ProofError::Missing`], [`ProofError::Unconfirmed`].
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
    fn a_proof_is_for_one_address_however_it_is_spelt() {
        let own = "https://id.test/realms/a/protocol/openid-connect/token";

        for same in [own, "HTTPS://ID.test:443/realms/a/protocol/openid-connect/token?x=1#y"] {
            assert!(is_same(same, own), "{same}");
        }
        for other in ["https://id.test/realms/b/protocol/openid-connect/token", "http://id.test/", "x", ""] {
            assert!(!is_same(other, own), "{other}");
        }
    }

    #[test]
    fn the_example_of_rfc_9449_is_signed_by_the_key_in_it() {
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
