//! `GET /realms/{realm}/protocol/openid-connect/certs`: the realm's public keys (RFC 7517 section 5).

use axum::{extract::State, response::Response};
use http::{HeaderValue, StatusCode, header};
use keyraft_crypto::keys::Algorithm;

use crate::Oidc;
use crate::asked::Asked;
use crate::cors::Cors;
use crate::refusal::json;

/// Serves the public key set. It always contains the key that signs the realm's next token, so a client that caches it
/// does not reject that token.
pub(crate) async fn certs(State(oidc): State<Oidc>, asked: Asked) -> Response {
    let algorithm = asked.realm.realm.default_signature_algorithm.parse().unwrap_or(Algorithm::RS256);
    let keys = match oidc.core.with_signing_key(&asked.realm, algorithm).await {
        Ok(realm) => realm.keys.key_set(),
        Err(error) => {
            tracing::warn!(%error, realm = %asked.realm.realm.realm, "the realm has no active signing key");
            asked.realm.keys.key_set()
        }
    };
    let mut response = json(StatusCode::OK, keys);
    response.headers_mut().insert(header::CACHE_CONTROL, HeaderValue::from_static("no-cache"));
    Cors::public(&asked).open(response)
}
