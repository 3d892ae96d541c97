//! A simulated disk: writes are durable only after a sync, and a crash loses some or all of the rest.

use std::{
    collections::VecDeque,
    fmt::Debug,
    io,
    ops::RangeBounds,
    sync::{
        Arc, Mutex, MutexGuard, PoisonError,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use futures::{Stream, stream};
use openraft::{
    RaftLogReader,
    storage::{IOFlushed, LogState, RaftLogStorage},
};
use tokio::{
    sync::{Notify, oneshot},
    task::AbortHandle,
};

use super::rng::SimRng;
use crate::engine::{
    flushed::FlushCallback,
    index::Index,
    layout::{Entry, Record},
    types::{LogEntry, LogId, Types, Vote},
};

/// The sync behavior of a disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum SyncBehavior {
    /// Syncs in a few milliseconds, rarely more.
    Quick,
    /// Syncs like a disk shared with other workloads.
    Slow,
    /// Takes half a second for each sync.
    Worn,
    /// Acknowledges a sync before it is done.
    Lying,
}

/// The data that survives a crash.
#[derive(Clone, Debug, Default)]
pub(super) struct Disk(Arc<Mutex<Index>>);

/// A log on a disk, while its node runs.
#[derive(Clone, Debug)]
pub(super) struct SimLog {
    current: Arc<Mutex<Index>>,
    pending: Arc<Pending>,
}

/// Writes that are not yet synced.
#[derive(Default)]
struct Pending {
    writes: Mutex<VecDeque<(Vec<Record>, Option<FlushCallback>)>>,
    written: Notify,
    /// Every sync fails from now on, and what was written since the last one is lost.
    is_broken: AtomicBool,
}

impl Debug for Pending {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Pending")
    }
}

/// Cuts a node's power.
#[derive(Debug)]
pub(super) struct Power {
    disk: Disk,
    pending: Arc<Pending>,
    syncs: AbortHandle,
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

impl Disk {
    /// Starts a node from the disk's durable contents.
    pub(super) fn open(&self, rng: SimRng, behavior: SyncBehavior) -> (SimLog, Power) {
        let current = Arc::new(Mutex::new(lock(&self.0).clone()));
        let pending = Arc::<Pending>::default();
        let syncs = tokio::spawn(sync(self.clone(), Arc::clone(&pending), rng, behavior)).abort_handle();
        let power = Power { disk: self.clone(), pending: Arc::clone(&pending), syncs };
        (SimLog { current, pending }, power)
    }

    fn keep(&self, records: &[Record]) {
        let mut index = lock(&self.0);
        for record in records {
            index.record(record).unwrap();
        }
    }
}

async fn sync(disk: Disk, pending: Arc<Pending>, rng: SimRng, behavior: SyncBehavior) {
    loop {
        let waiting = lock(&pending.writes).len();
        if waiting == 0 {
            pending.written.notified().await;
            continue;
        }
        if behavior == SyncBehavior::Lying {
            for (_, flushed) in lock(&pending.writes).iter_mut() {
                if let Some(flushed) = flushed.take() {
                    flushed.send(Ok(()));
                }
            }
        }
        tokio::time::sleep(match behavior {
            SyncBehavior::Lying => rng.millis(100, 400),
            SyncBehavior::Slow => rng.millis(20, 200),
            SyncBehavior::Worn => Duration::from_millis(500),
            SyncBehavior::Quick if rng.percent(3) => rng.millis(20, 120),
            SyncBehavior::Quick => rng.millis(0, 4),
        })
        .await;
        let is_broken = pending.is_broken.load(Ordering::Relaxed);
        for _ in 0..waiting {
            let Some((records, flushed)) = lock(&pending.writes).pop_front() else { break };
            if !is_broken {
                disk.keep(&records);
            }
            if let Some(flushed) = flushed {
                flushed.send(if is_broken { Err(io::Error::other("the disk is broken")) } else { Ok(()) });
            }
        }
    }
}

impl Power {
    /// Makes every sync fail until the node restarts.
    pub(super) fn break_disk(&self) {
        self.pending.is_broken.store(true, Ordering::Relaxed);
    }

    pub(super) fn has_broken_disk(&self) -> bool {
        self.pending.is_broken.load(Ordering::Relaxed)
    }

    /// Cuts the power. A prefix of the unsynced writes may reach the disk, unless the disk is broken.
    pub(super) fn cut(self, rng: &SimRng) {
        self.syncs.abort();
        let mut writes = lock(&self.pending.writes);
        let kept = if self.has_broken_disk() { 0 } else { rng.below(writes.len() as u64 + 1) };
        for _ in 0..kept {
            if let Some((records, _)) = writes.pop_front() {
                self.disk.keep(&records);
            }
        }
        writes.clear();
    }
}

impl SimLog {
    fn write(&self, records: Vec<Record>, flushed: Option<FlushCallback>) -> io::Result<()> {
        let mut current = lock(&self.current);
        for record in &records {
            current.record(record)?;
        }
        lock(&self.pending.writes).push_back((records, flushed));
        self.pending.written.notify_one();
        Ok(())
    }

    /// Returns all entries.
    pub(super) fn entries(&self) -> Vec<Entry> {
        lock(&self.current).entries(&(..)).cloned().collect()
    }
}

impl RaftLogReader<Types> for SimLog {
    async fn try_get_log_entries<R: RangeBounds<u64> + Clone + Debug + Send>(
        &mut self,
        range: R,
    ) -> io::Result<Vec<LogEntry>> {
        let entries: Vec<_> = lock(&self.current).entries(&range).cloned().collect();
        entries.iter().map(TryInto::try_into).collect()
    }

    async fn entries_stream<R>(&mut self, range: R) -> impl Stream<Item = io::Result<LogEntry>> + Send
    where
        R: RangeBounds<u64> + Clone + Debug + Send,
    {
        let entries: Vec<_> = lock(&self.current).entries(&range).cloned().collect();
        stream::iter(entries.into_iter().map(|entry| LogEntry::try_from(&entry)))
    }

    async fn read_vote(&mut self) -> io::Result<Option<Vote>> {
        Ok(lock(&self.current).vote())
    }
}

impl RaftLogStorage<Types> for SimLog {
    type LogReader = Self;

    async fn get_log_state(&mut self) -> io::Result<LogState<Types>> {
        let index = lock(&self.current);
        Ok(LogState { last_purged_log_id: index.purged(), last_log_id: index.last() })
    }

    async fn get_log_reader(&mut self) -> Self {
        self.clone()
    }

    async fn save_vote(&mut self, vote: &Vote) -> io::Result<()> {
        let (flushed, done) = oneshot::channel();
        self.write(vec![Record::Vote(vote.into())], Some(FlushCallback::Waiter(flushed)))?;
        done.await.map_err(|_| io::Error::other("the power was cut"))?
    }

    async fn append<I>(&mut self, entries: I, callback: IOFlushed<Types>) -> io::Result<()>
    where
        I: IntoIterator<Item = LogEntry> + Send,
        I::IntoIter: Send,
    {
        let records = entries.into_iter().map(|entry| Entry::try_from(&entry).map(Record::Append));
        let records = records.collect::<io::Result<_>>()?;
        self.write(records, Some(FlushCallback::entries(callback)))
    }

    async fn truncate_after(&mut self, last: Option<LogId>) -> io::Result<()> {
        self.write(vec![Record::TruncateAfter(last.as_ref().map(Into::into))], None)
    }

    async fn purge(&mut self, upto: LogId) -> io::Result<()> {
        self.write(vec![Record::Purge((&upto).into())], None)
    }
}
