//! Caches a document that a provider serves, and bounds the rate at which it is fetched.

use std::time::Duration;

use tokio::{sync::Mutex, time::Instant};
use url::Url;

use super::UpstreamError;

/// The age after which a document is fetched again.
pub(super) const FRESH: Duration = Duration::from_mins(5);
/// The age up to which a document is used while it cannot be fetched again.
pub(super) const USABLE: Duration = Duration::from_hours(1);
/// The minimum time after a failed or early fetch before the next one.
pub(super) const PAUSE: Duration = Duration::from_secs(10);

/// One cached document. Concurrent callers share a fetch.
#[derive(Debug)]
pub(super) struct Cached<T>(Mutex<Option<Entry<T>>>);

#[derive(Debug)]
struct Entry<T> {
    url: Url,
    document: Option<(Instant, T)>,
    next_fetch: Instant,
    error: UpstreamError,
}

impl<T> Default for Cached<T> {
    fn default() -> Self {
        Self(Mutex::new(None))
    }
}

impl<T: Clone> Cached<T> {
    /// Returns the document at `url`. A fresh one is fetched again early if it does not suffice, as when it lacks a key.
    pub(super) async fn get(
        &self,
        url: &Url,
        suffices: impl FnOnce(&T) -> bool,
        fetch: impl Future<Output = Result<T, UpstreamError>>,
    ) -> Result<T, UpstreamError> {
        let mut slot = self.0.lock().await;
        slot.take_if(|entry| entry.url != *url);
        let entry = slot.get_or_insert_with(|| Entry {
            url: url.clone(),
            document: None,
            next_fetch: Instant::now(),
            error: UpstreamError::Unreachable("the document was not fetched".to_owned()),
        });
        let fresh = entry.younger_than(FRESH);
        let is_early = fresh.is_some();
        if !fresh.is_some_and(suffices) && Instant::now() >= entry.next_fetch {
            // Anyone can present an unknown key id. The pause starts first, so that a cancelled request counts too.
            if is_early {
                entry.next_fetch = Instant::now() + PAUSE;
            }
            match fetch.await {
                Ok(document) => entry.document = Some((Instant::now(), document)),
                Err(error) => {
                    tracing::warn!(%error, "failed to fetch a document of an identity provider");
                    (entry.error, entry.next_fetch) = (error, Instant::now() + PAUSE);
                }
            }
        }
        entry.younger_than(USABLE).cloned().ok_or_else(|| entry.error.clone())
    }
}

impl<T> Cached<T> {
    pub(super) async fn clear(&self) {
        *self.0.lock().await = None;
    }
}

impl<T> Entry<T> {
    fn younger_than(&self, age: Duration) -> Option<&T> {
        self.document.as_ref().filter(|(at, _)| at.elapsed() < age).map(|(_, document)| document)
    }
}
