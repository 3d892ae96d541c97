//! Reads of sessions that may not be in memory, and of the entity changes recorded in the log.

use std::{sync::Arc, time::Duration};

use futures::future::BoxFuture;
use keyraft_model::{RealmId, UserId};

use crate::{
    AppliedEvent, CacheSource, Cluster, ClusterView, Error, RefusalSource,
    command::{ChangeRecord, SessionUse},
    session::{SessionKind, UserSession},
    view::Found,
};

/// The maximum number of load attempts per read.
const TRIES: u32 = 3;

impl Cluster {
    /// Like [`Cluster::view`], but loads the session first if necessary, so that a session missing from the view does
    /// not exist.
    ///
    /// # Errors
    /// As [`Cluster::view`]; [`Error::Unavailable`] if the database is needed and cannot be read.
    pub async fn view_of(&self, sid: &str, kind: SessionKind) -> Result<ClusterView, Error> {
        Ok(self.find(sid, kind, None).await?.0)
    }

    /// Returns the live session with this ID from memory or the database, with the view that contains it.
    ///
    /// A verified refresh token proves a use that the row may not reflect: a session whose row has expired is live if
    /// it was `used` since.
    ///
    /// # Errors
    /// As [`Cluster::view_of`].
    pub async fn find(
        &self,
        sid: &str,
        kind: SessionKind,
        used: Option<&SessionUse>,
    ) -> Result<(ClusterView, Option<Arc<UserSession>>), Error> {
        let found = self.find_or_load(sid, kind, used).await?;
        // Even a live session may have lost a client.
        self.before_reporting_endings().await?;
        Ok(found)
    }

    async fn find_or_load(
        &self,
        sid: &str,
        kind: SessionKind,
        used: Option<&SessionUse>,
    ) -> Result<(ClusterView, Option<Arc<UserSession>>), Error> {
        let mut has_asked = false;
        for _ in 0..TRIES {
            let view = self.view().await?;
            // A request without proof of a later use may already have found its row expired.
            let may_prove = !has_asked
                && used.is_some_and(|used| view.epoch_began().is_some_and(|began| used.at <= began));
            match view.find(sid, kind) {
                Found::Live(session) => return Ok((view, Some(session))),
                Found::Absent if !may_prove => return Ok((view, None)),
                Found::Absent | Found::NotLoaded => has_asked = true,
            }
            self.loader()?.load(&[(sid.to_owned(), kind)], used).await?;
        }
        Err(Error::evicted_repeatedly())
    }

    /// Like [`Cluster::view`], but loads the user's sessions first.
    ///
    /// # Errors
    /// As [`Cluster::view_of`].
    pub async fn view_of_user(
        &self,
        realm: &RealmId,
        user: &UserId,
        kind: SessionKind,
    ) -> Result<ClusterView, Error> {
        let mut view = self.view().await?;
        if view.may_be_stored_of_realm(realm) {
            let is_unknown = |sid: &str| matches!(view.find(sid, kind), Found::NotLoaded);
            Box::pin(self.loader()?.load_of_user(realm, user, kind, is_unknown)).await?;
            view = self.view().await?;
        }

        self.before_reporting_endings().await?;
        Ok(view)
    }

    /// Returns the sequence number of the last entity change applied here; see [`Cluster::change_of`].
    pub fn changes_seq(&self) -> u64 {
        self.shared().changes_seq()
    }

    /// Returns the highest sequence number of a change that is no longer tracked.
    pub fn changes_forgotten(&self) -> u64 {
        self.shared().read().changes.forgotten()
    }

    /// Returns a sequence number after which this node has applied no change of an entity of this kind.
    pub fn last_change_of_kind(&self, kind: &str) -> u64 {
        self.shared().read().changes.last_of_kind(kind)
    }

    /// Returns the last change of an entity applied here, if it is among the newest 100,000.
    pub fn change_of(&self, kind: &str, realm: &RealmId, entity: &str) -> Option<ChangeRecord> {
        self.shared().read().changes.of(kind, realm, entity)
    }

    /// The entity changes and sign-ins that this node has applied since the last call, for a single consumer.
    ///
    /// Returns `None` if some may be missing: on the first call, after a snapshot, or after more than 4,096.
    pub fn take_applied(&self) -> Option<Vec<AppliedEvent>> {
        self.shared().take_applied()
    }

    /// The state as this node has applied it. Unlike [`Cluster::view`] it may be stale, so it must not decide a request.
    pub fn local_view(&self) -> ClusterView {
        ClusterView::new(Arc::clone(self.shared()))
    }

    /// Returns the cluster's epoch. Sequence numbers from different epochs are not comparable.
    pub fn epoch(&self) -> u64 {
        self.shared().read().epoch.number
    }

    /// Returns the documents that other members have cached under this key, in their stored form.
    pub fn fetch_from_peer_caches(&self, key: Vec<u8>) -> BoxFuture<'_, Vec<Vec<u8>>> {
        Box::pin(self.engine().fetch_from_peer_caches(key))
    }

    /// Serves this node's cache to the other members, which query it while the database is unavailable.
    pub fn serve_cache(&self, source: Arc<dyn CacheSource>) {
        self.engine().serve_cache(source);
    }

    /// Returns each other member's answer to a search of its recent refusals; `None` for one that does not respond in
    /// time or does not know the query.
    pub fn search_peer_refusals(&self, query: Vec<u8>) -> BoxFuture<'_, Vec<Option<Vec<u8>>>> {
        Box::pin(self.engine().search_peer_refusals(query))
    }

    /// Serves this node's recent refusals to the other members.
    pub fn serve_refusals(&self, source: Arc<dyn RefusalSource>) {
        self.engine().serve_refusals(source);
    }

    /// Waits until every member has applied the writes acknowledged before this call. Members that are unresponsive for
    /// `silent` are not waited for, because by then they serve nothing.
    pub fn applied_everywhere(&self, silent: Duration) -> BoxFuture<'_, ()> {
        Box::pin(self.engine().applied_everywhere(silent))
    }
}
