//! Loads certificate revocation lists from URLs and files, and keeps this node's copies.

use std::{
    path::{Component, Path, PathBuf},
    sync::{Arc, OnceLock},
    time::SystemTime,
};

use keyraft_crypto::pkix::crl::Crl;
use keyraft_model::{DurationMs, RealmId, UnixMs};
use quick_cache::sync::Cache;
use tokio::{io::AsyncReadExt as _, sync::Mutex};

use crate::{
    Core,
    services::outbound::{OutboundError, UrlSource},
};

/// The maximum number of lists that a node keeps.
const MAX_LISTS: usize = 128;
/// The maximum size of a list.
const MAX_BYTES: usize = 32 << 20;
/// The shortest interval between two requests for one list.
const MIN_INTERVAL: DurationMs = DurationMs::from_secs(10);
/// The longest time after which a list is loaded again. A CA may publish a revocation before the next update is due.
const MAX_AGE: DurationMs = DurationMs::from_secs(300);

static FOLDER: OnceLock<PathBuf> = OnceLock::new();

/// Sets the folder that the paths of CRL files are relative to, once per process.
pub fn set_crl_folder(folder: PathBuf) {
    FOLDER.get_or_init(|| folder);
}

/// The realm, its cache generation and the location.
type Key = (RealmId, u64, String);

/// The size and modification time of a file.
type Version = (u64, Option<SystemTime>);

/// This node's copies, by [`Key`]. Clearing the realm's caches drops them on every node.
#[derive(Debug)]
pub(crate) struct CrlCache(Cache<Key, Arc<Mutex<Entry>>>);

impl Default for CrlCache {
    fn default() -> Self {
        Self(Cache::new(MAX_LISTS))
    }
}

#[derive(Debug, Default)]
struct Entry {
    crl: Option<Arc<Crl>>,
    version: Option<Version>,
    attempted: UnixMs,
    /// The reason why the last attempt failed; empty if it succeeded.
    failure: String,
}

impl Entry {
    fn result(&self) -> Result<Arc<Crl>, String> {
        self.crl.clone().ok_or_else(|| self.failure.clone())
    }

    fn is_due(&self, now: UnixMs) -> bool {
        let is_current = self.crl.as_ref().is_some_and(|crl| !crl.is_outdated(now.secs()));
        now.since(self.attempted) >= if is_current { MAX_AGE } else { MIN_INTERVAL }
    }
}

/// Whether a location is an HTTP or HTTPS URL.
pub(super) fn is_http(location: &str) -> bool {
    url::Url::parse(location).is_ok_and(|url| matches!(url.scheme(), "http" | "https"))
}

fn file_of(location: &str) -> Result<PathBuf, String> {
    if location.get(..4).is_some_and(|start| start.eq_ignore_ascii_case("ldap")) && location.contains(":/") {
        return Err("is at an LDAP URL, which is not supported".into());
    }
    // Keycloak appends the path to the folder, so a leading slash does not make it absolute.
    let path = Path::new(location.trim_start_matches('/'));
    // Prevents path traversal.
    if !path.components().all(|part| matches!(part, Component::Normal(_) | Component::CurDir)) {
        return Err("is outside the configuration folder".into());
    }
    Ok(FOLDER.get().ok_or("is in no configuration folder")?.join(path))
}

async fn version_of(path: &Path) -> Result<Version, String> {
    let metadata = tokio::fs::metadata(path).await.ok().filter(std::fs::Metadata::is_file);
    let metadata = metadata.ok_or("is not a file in the configuration folder")?;
    Ok((metadata.len(), metadata.modified().ok()))
}

async fn read(path: &Path) -> std::io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    tokio::fs::File::open(path).await?.take(MAX_BYTES as u64 + 1).read_to_end(&mut bytes).await?;
    if bytes.len() > MAX_BYTES { Err(std::io::ErrorKind::FileTooLarge.into()) } else { Ok(bytes) }
}

impl Core {
    /// Returns the list at a URL or path, or the last copy if its URL fails. The error completes "the CRL …".
    pub(super) async fn crl(&self, realm: &RealmId, location: &str) -> Result<Arc<Crl>, String> {
        let file = if is_http(location) { None } else { Some(file_of(location)?) };
        let key = (realm.clone(), self.caches.generation(realm), location.to_owned());
        let entry = self.crls.0.get_or_insert_with(&key, || Ok::<_, ()>(Arc::default())).unwrap_or_default();
        // Concurrent callers wait for one request.
        let mut entry = entry.lock_owned().await;
        let version = match &file {
            Some(path) => Some(version_of(path).await?),
            None => None,
        };
        if entry.version != version || entry.is_due(self.cluster.local_view().now()) {
            let core = self.clone();
            let realm = realm.clone();
            let location = location.to_owned();
            // A task outlives a caller that gives up. Otherwise each waiting caller would begin a slow request anew.
            let reload = tokio::spawn(async move {
                let loaded = core.load_crl(&location, file.as_deref()).await;
                (entry.version, entry.attempted) = (version, core.cluster.local_view().now());
                match loaded {
                    Ok(crl) => (entry.crl, entry.failure) = (Some(Arc::new(crl)), String::new()),
                    Err(reason) => {
                        tracing::warn!(%realm, %location, "failed to load a CRL: it {reason}");
                        entry.failure = reason;
                        // The copy of a file that was replaced lacks the new revocations.
                        if file.is_some() {
                            entry.crl = None;
                        }
                    }
                }
                entry.result()
            });
            return reload.await.map_err(|_| "cannot be loaded".to_owned())?;
        }
        entry.result()
    }

    async fn load_crl(&self, location: &str, file: Option<&Path>) -> Result<Crl, String> {
        let bytes = if let Some(path) = file {
            read(path).await.map_err(|error| format!("cannot be read ({})", error.kind()))?
        } else {
            // A distribution point is signed by a CA that the operator trusts, and is often on a private network.
            let fetched = self.outbound.get_large(location, UrlSource::Administrator, MAX_BYTES).await;
            fetched.map_err(|error| match error {
                OutboundError::TooLong => format!("exceeds {} MiB", MAX_BYTES >> 20),
                other => format!("cannot be fetched ({other})"),
            })?
        };
        let parsed = tokio::task::spawn_blocking(move || Crl::parse(bytes)).await;
        Ok(parsed.unwrap_or(Err("cannot be parsed"))?)
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn crl_path_cannot_leave_the_folder() {
        for location in ["../a.crl", "/crls/../../a.crl"] {
            assert_eq!(super::file_of(location), Err("is outside the configuration folder".into()));
        }
    }
}
