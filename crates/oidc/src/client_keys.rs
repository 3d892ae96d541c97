//! The keys that verify a client's signatures: its public keys, inline or at its `jwks_uri`, and its secret.
//!
//! Fetched key sets are cached and go through the outbound guard. A replaced key is dropped after a minute and a new
//! one is found after ten seconds, so a flood of assertions does not cause a flood of fetches.

use std::time::{Duration, Instant};

use keyraft_core::{Core, services::outbound::UrlSource};
use keyraft_crypto::{
    Secret, jose,
    keys::{Algorithm, VerifyingKey},
};
use keyraft_model::{Client, HasSettings as _, JsonObject, RealmId, client_attribute};
use keyraft_realm::client_secrets::{self, SecretError, SecretGeneration};
use quick_cache::sync::Cache;

use crate::{Oidc, realm_request::RealmRequest};

/// Algorithms whose key is the client's secret.
pub(crate) const SYMMETRIC: [Algorithm; 3] = [Algorithm::HS256, Algorithm::HS384, Algorithm::HS512];

pub(crate) const CACHE_TTL: Duration = Duration::from_mins(1);
/// The delay before refetching a key set that lacks the requested key.
pub(crate) const REFETCH_DELAY: Duration = Duration::from_secs(10);
pub(crate) const MAX_CLIENTS: usize = 1_000;

/// Returns a client's public keys from its JWK Set, by URL or inline, or from its certificate; `None` if none can be
/// read. `kid` is the key that is needed.
pub(crate) async fn published(
    oidc: &Oidc,
    realm: &RealmId,
    client: &Client,
    kid: Option<&str>,
) -> Option<Vec<VerifyingKey>> {
    if client.setting(client_attribute::USE_JWKS_URL) {
        let url = client.attribute(client_attribute::JWKS_URL)?;
        let source = UrlSource::of_client(client);
        return oidc.client_keys.fetch(&oidc.core, realm, url, source, kid).await;
    }
    if client.setting(client_attribute::USE_JWKS_STRING) {
        return jose::parse_jwks(client.attribute(client_attribute::JWKS_STRING)?).ok();
    }
    let key = match client.attribute(client_attribute::JWT_CREDENTIAL_CERTIFICATE) {
        Some(text) => VerifyingKey::from_certificate(text, None),
        None => VerifyingKey::from_public_key(
            client.attribute(client_attribute::JWT_CREDENTIAL_PUBLIC_KEY)?,
            None,
        ),
    };
    key.ok().map(|key| vec![key])
}

/// Finds the client's valid secret for which `verify` succeeds. Vault expressions are resolved.
pub(crate) fn check_secret<T>(
    oidc: &Oidc,
    req: &RealmRequest,
    client: &Client,
    verify: impl FnMut(&Secret) -> Option<T>,
) -> Result<(T, SecretGeneration), SecretError> {
    let read = |stored: &str| {
        // Prevents impersonation of a client that an earlier release has created from a masked export.
        if keyraft_model::secrets::is_placeholder(stored) && !oidc.core.is_kept_mask(stored) {
            return Err("the client secret is a placeholder; generate a new one");
        }
        oidc.core.vault.resolve(&req.realm.name, stored).map_err(|error| error.reason())
    };
    client_secrets::check(client, req.origin.at, read, verify)
}

/// Returns the claims of a JWS that a confidential client signed with a valid secret and this [`SYMMETRIC`] algorithm.
pub(crate) fn verify_by_secret(
    oidc: &Oidc,
    req: &RealmRequest,
    client: &Client,
    algorithm: Algorithm,
    token: &str,
) -> Result<JsonObject, SecretError> {
    if !client.is_confidential() {
        return Err(SecretError::Missing);
    }
    let (verified, _) = check_secret(oidc, req, client, |secret| {
        let key = VerifyingKey::hmac(secret.expose().as_bytes(), None, algorithm).ok()?;
        jose::verify_inbound([&key], &[algorithm], token).ok()
    })?;
    Ok(verified.claims)
}

/// The realm's cache generation, the URL and its source.
///
/// Clearing the realm's caches drops a compromised key at once. The source keeps one client's rejected fetch from being
/// cached for another.
pub(crate) type CacheKey = (u64, String, UrlSource);

/// The cache of fetched JWK Sets.
#[derive(Debug)]
pub(crate) struct ClientKeys(Cache<CacheKey, (Instant, Option<Vec<VerifyingKey>>)>);

impl Default for ClientKeys {
    fn default() -> Self {
        Self(Cache::new(MAX_CLIENTS))
    }
}

impl ClientKeys {
    /// Returns the keys at a URL; `None` if there is no readable key set.
    pub(crate) async fn fetch(
        &self,
        core: &Core,
        realm: &RealmId,
        url: &str,
        source: UrlSource,
        kid: Option<&str>,
    ) -> Option<Vec<VerifyingKey>> {
        let cache_key = (core.caches.generation(realm), url.to_owned(), source);
        if let Some((at, keys)) = self.0.get(&cache_key)
            && at.elapsed() < lifespan(keys.as_deref().unwrap_or_default(), kid)
        {
            return keys;
        }
        let keys = match core.outbound.get(url, source).await {
            Ok(body) => String::from_utf8(body).ok().and_then(|text| jose::parse_jwks(&text).ok()),
            Err(error) => {
                tracing::warn!(%error, "failed to fetch a client's JWK Set");
                None
            }
        };
        self.0.insert(cache_key, (Instant::now(), keys.clone()));
        keys
    }
}

/// Returns the time for which fetched keys stay valid for a caller that needs `kid`.
fn lifespan(keys: &[VerifyingKey], kid: Option<&str>) -> Duration {
    if keys.iter().any(|key| kid.is_none() || key.kid() == kid) { CACHE_TTL } else { REFETCH_DELAY }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn key_set_without_the_requested_kid_is_refetched_sooner() {
        let set = r#"{"keys":[{"kty":"OKP","crv":"Ed25519","use":"sig","kid":"old","x":"11qYAYKxCrfVS_7TyWQHOg7hcvPapiMlrwIaaPcHURo"}]}"#;
        let keys = jose::parse_jwks(set).expect("the key of RFC 8037");

        assert_eq!(
            [Some("old"), None, Some("new")].map(|kid| lifespan(&keys, kid)),
            [CACHE_TTL, CACHE_TTL, REFETCH_DELAY]
        );
        assert_eq!(lifespan(&[], None), REFETCH_DELAY);
    }
}
