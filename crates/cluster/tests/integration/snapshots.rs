//! Snapshots on a volume that is full.

use std::{
    fs,
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicU32, Ordering},
    },
};

use keyraft_cluster::{Cluster, ClusterSettings, Volume, session::SessionKind};

use crate::{
    common::{Folder, alice, sign_in},
    eventually, not_yet,
};

/// A volume that is full until it is emptied, or until it is asked for room if it has a cache.
#[derive(Debug, Default)]
struct FullVolume {
    has_cache: bool,
    is_emptied: AtomicBool,
    requests: AtomicU32,
}

impl Volume for FullVolume {
    fn free_bytes(&self) -> Option<u64> {
        Some(if self.is_emptied.load(Ordering::SeqCst) { u64::MAX } else { 0 })
    }

    fn reclaim(&self, _: u64) -> bool {
        self.requests.fetch_add(1, Ordering::SeqCst);
        self.is_emptied.fetch_or(self.has_cache, Ordering::SeqCst);
        self.has_cache
    }
}

async fn open(folder: &Folder, volume: &Arc<FullVolume>) -> Cluster {
    let volume = Some(Arc::clone(volume) as Arc<dyn Volume>);
    let settings =
        ClusterSettings { snapshot_after_bytes: 2_000, volume, ..ClusterSettings::new(folder.path()) };
    Cluster::open(settings).await.unwrap()
}

/// Signs in until a snapshot has asked the volume for room, and returns the sessions.
async fn sign_in_until_asked(cluster: &Cluster, volume: &FullVolume) -> Vec<String> {
    let mut sids = Vec::new();
    while volume.requests.load(Ordering::SeqCst) == 0 {
        assert!(sids.len() < 10_000, "no snapshot asked for room");
        sids.push(sign_in(cluster, &alice(), None).await.sid.expose().to_owned());
    }
    sids
}

async fn wait_for_snapshot(cluster: &Cluster) {
    let has_snapshot =
        async || if cluster.metrics().snapshot > 0 { Ok(()) } else { Err(not_yet("there is no snapshot")) };
    eventually(has_snapshot).await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn failed_snapshot_is_retried_and_loses_no_session() {
    let folder = Folder::new();
    let volume = Arc::new(FullVolume::default());
    let cluster = open(&folder, &volume).await;

    let mut sids = sign_in_until_asked(&cluster, &volume).await;
    // A failed attempt asks at most twice, so the third request proves that the node has survived a failure.
    let is_retried = async || {
        if volume.requests.load(Ordering::SeqCst) > 2 { Ok(()) } else { Err(not_yet("there was no retry")) }
    };
    eventually(is_retried).await.unwrap();
    sids.push(sign_in(&cluster, &alice(), None).await.sid.expose().to_owned());
    assert!(cluster.is_running());
    assert_eq!(cluster.metrics().snapshot, 0);

    // No further write is needed to start the next attempt.
    volume.is_emptied.store(true, Ordering::SeqCst);
    wait_for_snapshot(&cluster).await;

    cluster.shutdown().await.unwrap();
    let cluster = folder.open().await;
    let view = cluster.view().await.unwrap();
    assert!(sids.iter().all(|sid| view.session(sid, SessionKind::Online).is_some()));
}

#[tokio::test(flavor = "multi_thread")]
async fn snapshot_takes_the_room_of_the_cache() {
    let folder = Folder::new();
    let volume = Arc::new(FullVolume { has_cache: true, ..FullVolume::default() });
    let cluster = open(&folder, &volume).await;

    sign_in_until_asked(&cluster, &volume).await;

    wait_for_snapshot(&cluster).await;
    assert_eq!(volume.requests.load(Ordering::SeqCst), 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn start_deletes_unfinished_snapshots() {
    let folder = Folder::new();
    let snapshots = folder.path().join("snapshot");
    fs::create_dir_all(&snapshots).unwrap();
    for name in ["state.part", "incoming.part"] {
        fs::write(snapshots.join(name), "left by a crash").unwrap();
    }

    let _cluster = folder.open().await;

    assert_eq!(fs::read_dir(&snapshots).unwrap().count(), 0);
}
