//! Publishes committed entity changes to all nodes, so that no cache serves stale data.
//!
//! A transaction that changes an entity also writes a change row. After COMMIT, its node publishes the change to the
//! Raft log, deletes the row, and waits until all members have applied it. A write is therefore visible on every node
//! when it returns.
//!
//! A row that remains belongs to a node that died in between, or to a CLI command that ran beside the server. Any node
//! that finds it publishes it, unless the log has it already. Such a row is kept for another minute, because its own
//! node may be alive and need it to resolve a COMMIT whose response was lost.

use std::{
    collections::HashMap,
    sync::Arc,
    time::{Duration, Instant},
};

use keyraft_store::{
    AfterCommit, Change, Db, changes,
    changes::{Kind, Place, Standing},
};
use tokio::time::{MissedTickBehavior, interval};

use crate::{Core, cache::Caches, copies::fill::Writers, log::Log, loops::Pulse};

/// The polling interval. A dead node's change is published after two polls: within two seconds even on a busy machine.
const EVERY: Duration = Duration::from_millis(500);
/// A row is orphaned if it is older than this, or was already present at the previous poll.
const PATIENCE: Duration = Duration::from_secs(1);
/// Time for which a row is kept after another node has published it.
const STAY: Duration = Duration::from_millis(changes::STAY_MS.unsigned_abs());
/// The number of rows per read.
const PAGE: i64 = 500;
/// The longest that a writer waits for its change to be published.
const TELLING: Duration = Duration::from_secs(3);

/// Drops the cache entries that a change affects.
fn empty(caches: &Caches, change: &Change) {
    let realm = change.realm.as_str().into();
    match change.kind {
        Kind::Whole => caches.drop_all(&realm),
        Kind::Realm => caches.drop_realm(&realm),
        Kind::Client => caches.drop_client(&realm, &change.entity.as_str().into()),
        Kind::User => caches.drop_user(&realm, &change.entity.as_str().into()),
    }
}

/// Returns the hook that runs after each COMMIT. It runs to completion even if the writer stops waiting.
pub(crate) fn after_commit(
    caches: Arc<Caches>,
    log: Log,
    writers: Arc<Writers>,
) -> impl Fn(Db, Vec<Change>) -> AfterCommit + Send + Sync + 'static {
    move |store, committed| {
        for change in &committed {
            empty(&caches, change);
        }
        let telling = crate::spans::spawn(told(store, log.clone(), Arc::clone(&writers), committed));
        Box::pin(async move {
            // The change is committed even after a timeout, and its row remains until some node publishes it.
            let _ = tokio::time::timeout(TELLING, telling).await;
        })
    }
}

async fn told(store: Db, log: Log, writers: Arc<Writers>, committed: Vec<Change>) {
    match log.publish(&committed).await {
        Ok(()) => {
            // The writer need not wait for this.
            tokio::spawn(async move { forget(&store, &committed).await });
            // The change made every cached entry stale, so an outage that begins now needs the new one in the disk
            // cache.
            tokio::join!(log.applied_everywhere(), writers.wait());
        }
        Err(error) => tracing::warn!(%error, "failed to publish cache invalidation; will retry"),
    }
}

async fn forget(store: &Db, told: &[Change]) {
    if let Err(error) = changes::delete(store, told).await {
        tracing::debug!(%error, "failed to delete change rows; they will be published again");
    }
}

/// Polls for unpublished changes until the store is closed. A database outage is logged once and then waited out.
pub async fn follow(core: Core, pulse: Pulse) {
    let mut left = LeftBehind::new(STAY);
    let mut is_away = false;
    let mut interval = interval(EVERY);
    interval.set_missed_tick_behavior(MissedTickBehavior::Delay);
    while !core.store.is_closed() {
        interval.tick().await;
        match left.look(&core).await {
            Ok(()) => is_away = false,
            Err(error) if !is_away && !core.store.is_closed() => {
                is_away = true;
                tracing::warn!(%error, "failed to publish orphaned cache invalidations");
            }
            Err(_) => {}
        }
        pulse.tick();
    }
}

/// The change rows that this node has seen, by id.
#[derive(Debug)]
struct LeftBehind {
    seen: HashMap<String, Seen>,
    round: u64,
    stay: Duration,
}

/// The state of one change row. Its age is measured locally, because the clocks of nodes differ.
#[derive(Debug)]
struct Seen {
    first: Instant,
    round: u64,
    is_told: bool,
}

impl LeftBehind {
    fn new(stay: Duration) -> Self {
        Self { seen: HashMap::new(), round: 0, stay }
    }

    /// Publishes each orphaned change once, and deletes rows whose retention has passed.
    async fn look(&mut self, core: &Core) -> Result<(), crate::Error> {
        self.round += 1;
        let mut place = Some(Place::default());
        while let Some(after) = place {
            let (standing, end) = changes::list(&core.store, &after, PAGE).await?;
            self.tell(&core.log, &standing).await?;
            if core.duty.is_held() {
                self.delete_old(&core.store, &standing).await?;
            }
            place = end;
        }
        let round = self.round;
        self.seen.retain(|_, seen| seen.round == round);
        Ok(())
    }

    async fn tell(&mut self, log: &Log, standing: &[Standing]) -> Result<(), crate::Error> {
        let due: Vec<Change> = standing
            .iter()
            .filter(|row| self.is_due(row))
            .map(|row| row.change.clone())
            .filter(|change| !log.knows(change))
            .collect();
        if !due.is_empty() {
            log.publish(&due).await?;
            metrics::counter!("keyraft_changes_left_behind_total").increment(due.len() as u64);
        }
        for row in standing {
            if let Some(seen) = self.seen.get_mut(&row.change.id) {
                seen.is_told |= log.knows(&row.change);
            }
        }
        for change in &due {
            self.mark_published(change);
        }
        Ok(())
    }

    /// Records that a row is present. Returns whether its change must be published.
    fn is_due(&mut self, row: &Standing) -> bool {
        let round = self.round;
        let new = || Seen { first: Instant::now(), round, is_told: false };
        let seen = self.seen.entry(row.change.id.clone()).or_insert_with(new);
        let stood = seen.round < round;
        seen.round = round;
        !seen.is_told && (stood || row.age >= PATIENCE)
    }

    fn mark_published(&mut self, change: &Change) {
        if let Some(seen) = self.seen.get_mut(&change.id) {
            seen.is_told = true;
        }
    }

    async fn delete_old(&self, store: &Db, standing: &[Standing]) -> Result<(), keyraft_store::Error> {
        let is_old = |row: &&Standing| {
            let seen = self.seen.get(&row.change.id);
            seen.is_some_and(|seen| seen.is_told && seen.first.elapsed() >= self.stay)
        };
        let old: Vec<Change> = standing.iter().filter(is_old).map(|row| row.change.clone()).collect();
        changes::delete(store, &old).await
    }
}

#[cfg(test)]
mod tests {
    use keyraft_cluster::Cluster;
    use keyraft_crypto::{password::Hasher, seal::MasterKeys};
    use keyraft_model::Realm;
    use keyraft_store::{Settings, realms};

    use super::*;
    use crate::{outbound::Outbound, seal};

    async fn standing(store: &Db) -> usize {
        changes::list(store, &Place::default(), PAGE).await.expect("reads").0.len()
    }

    #[tokio::test]
    async fn what_was_left_behind_is_told_once_and_its_row_stays_for_who_asks_after_his_commit() {
        let folder = std::env::temp_dir().join(format!("keyraft-changes-{}", keyraft_crypto::random::uuid()));
        let settings = Settings::new(format!("sqlite:{}", folder.join("k.db").display()));
        let masters = MasterKeys::parse(["a passphrase of more than 32 characters"]).expect("is long enough");
        let (store, keys) = seal::open_store(&settings, &masters, "here").await.expect("opens");
        let (other, _) = seal::open_store(&settings, &masters, "there").await.expect("opens");
        let cluster =
            Cluster::open(keyraft_cluster::Settings::new(folder.join("cluster"))).await.expect("opens");
        let hasher = Hasher::with_threads(1).expect("starts");
        let core = Core::new(store, cluster, hasher, keys, Outbound::new(true).expect("is made"));
        let realm = Realm { id: "r".into(), realm: "demo".into(), ..Realm::default() };
        other.write(async |tx| realms::insert(&tx, &realm).await).await.expect("inserts");
        core.duty.set(Some(Instant::now() + Duration::from_mins(1)));

        let mut left = LeftBehind::new(STAY);
        for _ in 0..4 {
            left.look(&core).await.expect("tells");
        }
        assert_eq!((core.cluster.changes_seq(), standing(&other).await), (1, 1));

        // Another node finds the change published, and eventually deletes the row.
        let mut left = LeftBehind::new(Duration::ZERO);
        for _ in 0..2 {
            left.look(&core).await.expect("deletes");
        }
        assert_eq!((core.cluster.changes_seq(), standing(&other).await), (1, 0));
        std::fs::remove_dir_all(folder).expect("is removed");
    }
}
