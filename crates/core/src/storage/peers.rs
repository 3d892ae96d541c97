//! Queries the other members' disk caches for an entry that this node lacks.

use futures::{FutureExt as _, future::BoxFuture};
use keyraft_cluster::{CacheSource, Cluster};

use crate::storage::disk_cache::{DiskCache, DiskCacheKey};

/// The other members of the cluster, if any.
#[derive(Clone, Debug)]
pub(crate) struct Peers(Cluster);

impl Peers {
    /// Wraps a cluster handle.
    pub(crate) fn over(cluster: Cluster) -> Self {
        Self(cluster)
    }

    /// Returns the other members' files for a key, encrypted as they are on disk.
    pub(crate) async fn ask(&self, key: &DiskCacheKey<'_>) -> Vec<Vec<u8>> {
        self.0.fetch_from_peer_caches(key.bytes()).await
    }

    /// Returns the leader's file for a key, if the leader is another member and has one.
    pub(crate) async fn ask_leader(&self, key: &DiskCacheKey<'_>) -> Option<Vec<u8>> {
        self.0.fetch_from_leader_cache(key.bytes()).await
    }
}

impl CacheSource for DiskCache {
    fn copy(&self, key: Vec<u8>) -> BoxFuture<'static, Option<Vec<u8>>> {
        let disk_cache = self.clone();
        async move { disk_cache.find_sealed(&key).await }.boxed()
    }
}
