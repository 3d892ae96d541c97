//! The resource servers that a node holds in memory, and the locks that let one request at a time change each.

use std::{
    collections::HashMap,
    sync::{Arc, Mutex as StdMutex, PoisonError, Weak},
};

use keyraft_authz::PolicySetEdit;
use keyraft_model::{ClientUuid, RealmId};
use quick_cache::{Weighter, sync::Cache};
use tokio::sync::{Mutex, OwnedMutexGuard};

use super::revision::Revision;
use crate::storage::cache::loads::Loads;

/// The capacity of the cache, in entities.
const CAPACITY: u64 = 2 * PolicySetEdit::MAX_ENTITIES as u64;

/// A realm and one of its clients.
pub(super) type Key = (RealmId, ClientUuid);

/// The version of the client and the generation of the realm at which a revision was found current.
pub(super) type Checked = (i64, u64);

type Entry = (Arc<Revision>, Option<Checked>);

#[derive(Clone)]
struct BySize;

impl Weighter<Key, Entry> for BySize {
    fn weight(&self, _: &Key, (revision, _): &Entry) -> u64 {
        revision.set.size() as u64 + 1
    }
}

/// The last revision that this node has seen of each resource server. An outdated one is the base for reading the next.
pub(crate) struct PolicySets {
    cache: Cache<Key, Entry, BySize>,
    pub(super) loads: Loads<Key, Revision>,
    pub(super) writers: Locks,
    pub(super) migrations: Locks,
}

impl PolicySets {
    pub(crate) fn new() -> Self {
        Self {
            // So few expected items give the cache one shard, which has room for the largest resource server.
            cache: Cache::with_weighter(32, CAPACITY, BySize),
            loads: Loads::default(),
            writers: Locks::default(),
            migrations: Locks::default(),
        }
    }

    pub(super) fn current(&self, key: &Key, now: Checked) -> Option<Arc<Revision>> {
        self.cache.get(key).filter(|(_, checked)| *checked == Some(now)).map(|(revision, _)| revision)
    }

    pub(super) fn last(&self, key: &Key) -> Option<Arc<Revision>> {
        self.cache.get(key).map(|(revision, _)| revision)
    }

    pub(super) fn put(&self, key: &Key, revision: &Arc<Revision>, checked: Option<Checked>) {
        self.cache.insert(key.clone(), (Arc::clone(revision), checked));
    }

    pub(super) fn remove(&self, key: &Key) {
        self.cache.remove(key);
    }
}

/// A fair lock for each resource server, which exists while it is held or awaited.
#[derive(Default)]
pub(super) struct Locks(StdMutex<HashMap<Key, Weak<Mutex<()>>>>);

impl Locks {
    pub(super) async fn lock(&self, key: &Key) -> OwnedMutexGuard<()> {
        self.of(key).lock_owned().await
    }

    fn of(&self, key: &Key) -> Arc<Mutex<()>> {
        let mut all = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        all.get(key).and_then(Weak::upgrade).unwrap_or_else(|| {
            let lock = Arc::default();
            all.retain(|_, other| other.strong_count() > 0);
            all.insert(key.clone(), Arc::downgrade(&lock));
            lock
        })
    }
}
