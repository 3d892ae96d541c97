//! Encrypts ID tokens, userinfo and authorization responses to a client's key (OpenID Connect Core section 10.2).
//!
//! The key comes from the client's JWK Set, inline or by URL. As in Keycloak, its certificate only verifies signatures.

use std::time::Instant;

use keyraft_core::{Core, Error, services::outbound::UrlSource};
use keyraft_crypto::jose::jwe::{self, EncryptionKey, JweRecipient};
use keyraft_model::{Client, HasSettings as _, RealmId, client_attribute};
use keyraft_realm::token_protection::{self, ProtectedContent};
use quick_cache::sync::Cache;

use crate::{
    client_keys::{CACHE_TTL, CacheKey, MAX_CLIENTS, REFETCH_DELAY},
    protection::Unprotected,
};

/// The cache of encryption keys from fetched JWK Sets, with the lifespans of [`crate::client_keys`].
#[derive(Debug)]
pub(crate) struct EncryptionKeys(Cache<CacheKey, (Instant, Vec<EncryptionKey>)>);

impl Default for EncryptionKeys {
    fn default() -> Self {
        Self(Cache::new(MAX_CLIENTS))
    }
}

impl EncryptionKeys {
    /// Returns the key and algorithms for an output; `None` if the client wants it unencrypted.
    ///
    /// # Errors
    /// [`Unprotected`] if an algorithm is not supported or the client has no key for it.
    pub(crate) async fn recipient(
        &self,
        core: &Core,
        realm: &RealmId,
        client: &Client,
        output: ProtectedContent,
    ) -> Result<Option<JweRecipient>, Unprotected> {
        let Some((algorithm, encryption)) = token_protection::encryption(client, output)? else {
            return Ok(None);
        };
        let select = |keys: &[EncryptionKey]| JweRecipient::select(keys, algorithm, encryption);
        let missing = Unprotected::Key(output, algorithm.as_str());
        if !client.setting(client_attribute::USE_JWKS_URL) {
            let set = client.attribute(client_attribute::JWKS_STRING);
            let set = set.filter(|_| client.setting(client_attribute::USE_JWKS_STRING));
            let keys = set.and_then(|set| jwe::parse_encryption_keys(set).ok()).unwrap_or_default();
            return select(&keys).map(Some).ok_or(missing);
        }
        let Some(url) = client.attribute(client_attribute::JWKS_URL) else { return Err(missing) };
        let source = UrlSource::of_client(client);
        let cache_key = (core.caches.generation(realm), url.to_owned(), source);
        if let Some((at, keys)) = self.0.get(&cache_key) {
            let found = select(&keys);
            let lifespan = if found.is_some() { CACHE_TTL } else { REFETCH_DELAY };
            if at.elapsed() < lifespan {
                return found.map(Some).ok_or(missing);
            }
        }
        // Boxing keeps the future of every token request small.
        let keys = Box::pin(fetch(core, url, source)).await;
        let found = select(&keys);
        self.0.insert(cache_key, (Instant::now(), keys));
        found.map(Some).ok_or(missing)
    }
}

async fn fetch(core: &Core, url: &str, source: UrlSource) -> Vec<EncryptionKey> {
    match core.outbound.get(url, source).await {
        Ok(body) => jwe::parse_encryption_keys(&String::from_utf8_lossy(&body)).unwrap_or_default(),
        Err(error) => {
            tracing::warn!(%error, "failed to fetch a client's JWK Set");
            Vec::new()
        }
    }
}

/// Encrypts a signed token if there is a recipient.
///
/// # Errors
/// As [`encrypt`].
pub(crate) fn nest(recipient: Option<&JweRecipient>, signed: String) -> Result<String, Error> {
    match recipient {
        Some(recipient) => encrypt(recipient, Some("JWT"), signed.as_bytes()),
        None => Ok(signed),
    }
}

/// Encrypts content of the given `cty`.
///
/// # Errors
/// [`Error::Internal`] if the library rejects the key.
pub(crate) fn encrypt(
    recipient: &JweRecipient,
    content_type: Option<&str>,
    content: &[u8],
) -> Result<String, Error> {
    recipient
        .encrypt(content_type, content)
        .map_err(|error| Error::Internal(format!("failed to encrypt to a client's key: {error}")))
}
