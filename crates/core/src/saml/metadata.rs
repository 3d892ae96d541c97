//! Fetches and caches the metadata of SAML peers, from which their certificates are renewed.

use std::sync::Arc;

use keyraft_model::{Client, DurationMs, IdentityProvider, RealmId, UnixMs};
use keyraft_wire::saml::metadata::{self, EntityDescriptor};
use quick_cache::sync::Cache;
use tokio::sync::Mutex;

use super::peer_failure;
use crate::{Core, Error, services::outbound::UrlSource};

/// The maximum number of documents that a node keeps.
const MAX_DOCUMENTS: usize = 1_000;
/// The shortest interval between two requests for one document, so that forged messages cannot cause a flood of them.
const MIN_INTERVAL: DurationMs = DurationMs::from_secs(10);
/// The longest time after which a document is fetched again.
const MAX_AGE: DurationMs = DurationMs::from_secs(24 * 3600);
/// The age up to which a document is still used while its URL fails.
const MAX_STALE_AGE: DurationMs = DurationMs::from_secs(48 * 3600);

/// The realm, its cache generation, the URL and the party that chose it.
type Key = (RealmId, u64, String, UrlSource);

/// This node's copies, by [`Key`]. Clearing the realm's caches drops them on every node.
#[derive(Debug)]
pub(crate) struct MetadataCache(Cache<Key, Arc<Mutex<Entry>>>);

impl Default for MetadataCache {
    fn default() -> Self {
        Self(Cache::new(MAX_DOCUMENTS))
    }
}

#[derive(Debug, Default)]
struct Entry {
    entities: Option<Arc<[EntityDescriptor]>>,
    fetched: UnixMs,
    attempted: UnixMs,
    /// The reason why the last attempt failed.
    failure: String,
}

impl Entry {
    fn is_due(&self, freshness: MetadataFreshness, now: UnixMs) -> bool {
        let may_ask = now.since(self.attempted) >= MIN_INTERVAL;
        match (freshness, &self.entities) {
            (MetadataFreshness::Reloaded, _) => true,
            (MetadataFreshness::AfterFailure, _) | (_, None) => may_ask,
            (MetadataFreshness::Cached(configured), Some(entities)) => {
                let own = entities
                    .iter()
                    .filter_map(|entity| entity.cache_seconds)
                    .min()
                    .map(DurationMs::from_secs);
                let age = configured.or(own).map_or(MAX_AGE, |age| age.min(MAX_AGE));
                may_ask
                    && (now.since(self.fetched) >= age
                        || entities.iter().any(|entity| is_expired(entity, now)))
            }
        }
    }

    fn usable(&self, now: UnixMs) -> Result<Arc<[EntityDescriptor]>, Error> {
        let entities = self.entities.as_ref().filter(|_| now.since(self.fetched) < MAX_STALE_AGE);
        let entities = entities.ok_or_else(|| peer_failure(&self.failure))?;
        if entities.iter().any(|entity| is_expired(entity, now)) {
            return Ok(entities.iter().filter(|entity| !is_expired(entity, now)).cloned().collect());
        }
        Ok(Arc::clone(entities))
    }
}

fn is_expired(entity: &EntityDescriptor, now: UnixMs) -> bool {
    entity.valid_until.is_some_and(|until| until <= now)
}

/// The freshness that a caller needs of cached metadata.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MetadataFreshness {
    /// The cached copy, until it expires. The duration overrides the document's `cacheDuration`.
    Cached(Option<DurationMs>),
    /// A new copy because a signature did not verify, unless one was fetched in the last ten seconds.
    AfterFailure,
    /// A new copy, at an administrator's request.
    Reloaded,
}

impl Core {
    /// Returns the entities in the metadata at a URL of an identity provider. Expired ones are left out.
    ///
    /// # Errors
    /// The URL is forbidden or unreachable, or its document is no metadata.
    pub async fn saml_metadata(
        &self,
        realm: &RealmId,
        provider: &IdentityProvider,
        url: &str,
        freshness: MetadataFreshness,
    ) -> Result<Arc<[EntityDescriptor]>, Error> {
        self.cached_metadata(realm, url, UrlSource::of_provider(provider), freshness).await
    }

    /// Like [`Self::saml_metadata`], for a client's URL, which a registered client has chosen itself.
    ///
    /// # Errors
    /// As [`Self::saml_metadata`].
    pub async fn saml_client_metadata(
        &self,
        realm: &RealmId,
        client: &Client,
        url: &str,
        freshness: MetadataFreshness,
    ) -> Result<Arc<[EntityDescriptor]>, Error> {
        self.cached_metadata(realm, url, UrlSource::of_client(client), freshness).await
    }

    async fn cached_metadata(
        &self,
        realm: &RealmId,
        url: &str,
        source: UrlSource,
        freshness: MetadataFreshness,
    ) -> Result<Arc<[EntityDescriptor]>, Error> {
        let key = (realm.clone(), self.caches.generation(realm), url.to_owned(), source);
        let entry =
            self.saml_metadata.0.get_or_insert_with(&key, || Ok::<_, ()>(Arc::default())).unwrap_or_default();
        // Concurrent callers wait for one request.
        let mut entry = entry.lock().await;
        let now = self.cluster.local_view().now();
        if entry.is_due(freshness, now) {
            let body = self.outbound.get(url, source).await.map_err(|error| error.to_string());
            entry.attempted = now;
            match body.and_then(|body| metadata::read(&body).map_err(|error| error.to_string())) {
                Ok(entities) => (entry.entities, entry.fetched) = (Some(entities.into()), now),
                Err(reason) => {
                    tracing::warn!(%realm, reason, "failed to fetch SAML metadata");
                    entry.failure = reason;
                    if freshness == MetadataFreshness::Reloaded {
                        return Err(peer_failure(&entry.failure));
                    }
                }
            }
        }
        entry.usable(now)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn metadata_is_renewed_when_it_is_old_or_suspect_but_not_in_a_flood() {
        let at = |secs: i64| UnixMs::from_secs(1_000_000 + secs);
        let entity = EntityDescriptor {
            cache_seconds: Some(600),
            valid_until: Some(at(3_000)),
            ..EntityDescriptor::default()
        };
        let entry =
            Entry { entities: Some([entity].into()), fetched: at(0), attempted: at(0), ..Entry::default() };
        let hourly = MetadataFreshness::Cached(Some(DurationMs::from_secs(3_600)));
        for (freshness, due) in
            [(MetadataFreshness::AfterFailure, 10), (MetadataFreshness::Cached(None), 600), (hourly, 3_000)]
        {
            assert!(
                !entry.is_due(freshness, at(due - 1)) && entry.is_due(freshness, at(due)),
                "{freshness:?}"
            );
        }
        assert_eq!(
            [2_999, 3_000].map(|secs| entry.usable(at(secs)).ok().map(|all| all.len())),
            [Some(1), Some(0)]
        );
        assert!(entry.usable(at(48 * 3_600)).is_err());
    }
}
