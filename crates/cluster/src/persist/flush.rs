//! The leader's loop: takes what is dirty, writes it, says so in the log.

use std::{sync::Arc, time::Instant};

use tokio::{
    sync::watch,
    time::{sleep, timeout},
};

use super::{ALONE, CHECK, GATHER, MARKED, PAUSE, sieve::Sieve};
use crate::{
    Error, View,
    backing::{Backing, BackingError, Batch, Flushed},
    command::{Command, Durability, MarkPersisted, Outcome},
    engine::proposer::Proposer,
    machine::{Body, dirty::Waiting},
    row::{Row, RowKey, Version},
    shared::{Shared, as_f64},
};

/// Writes for as long as this node leads.
pub(super) struct Writer {
    pub(super) proposer: Arc<Proposer>,
    shared: Arc<Shared>,
    pub(super) backing: Arc<dyn Backing>,
    sieve: Sieve,
    checked: Option<Instant>,
    /// Since when there has been something to write.
    behind: Option<Instant>,
    /// The slot that eviction goes on with.
    pub(super) evicted_to: u16,
    /// Whether notices of a lost log were looked for since this node leads.
    pub(super) has_notices: bool,
}

/// Why a round ended early; the next one tries again.
#[derive(Debug, thiserror::Error)]
pub(super) enum Stopped {
    #[error(transparent)]
    Database(#[from] BackingError),
    #[error(transparent)]
    Log(#[from] Error),
}

/// What the state says that a round needs.
struct Due {
    changes: Vec<Waiting>,
    rows: Vec<Row>,
    is_more: bool,
    version: Version,
    flushed: Version,
    is_redoing: bool,
}

impl Writer {
    pub(super) fn new(proposer: Arc<Proposer>, shared: Arc<Shared>, backing: Arc<dyn Backing>) -> Self {
        Self {
            proposer,
            shared,
            backing,
            sieve: Sieve::new(),
            checked: None,
            behind: None,
            evicted_to: 0,
            has_notices: false,
        }
    }

    /// Before the first session is asked for: a log that never wrote anything finds out whether there are rows of a lost
    /// one, or it would say "no" where it cannot tell.
    ///
    /// # Errors
    /// [`Error::Away`]: the database does not say.
    pub(super) async fn prepare(&self) -> Result<(), Error> {
        if self.view().persisted() > Version::default() {
            return Ok(());
        }
        self.say_what_is_durable().await?;
        self.begin().await.map_err(|stopped| match stopped {
            Stopped::Database(error) => Error::Away(error),
            Stopped::Log(error) => error,
        })
    }

    pub(super) async fn run(mut self) {
        let mut away = None;
        let mut applied = self.proposer.applied.clone();
        loop {
            if !self.proposer.leads() {
                // Whoever leads next looks first; leading begins with an entry.
                (self.checked, self.behind, self.has_notices) = (None, None, false);
                away = None;
                self.sieve = Sieve::new();
                metrics::gauge!("keyraft_cluster_rows_set_aside").set(0.0);
                metrics::gauge!("keyraft_cluster_flush_lag_seconds").set(0.0);
                rest(&mut applied).await;
                continue;
            }
            match self.round().await {
                Ok(is_more) => {
                    if away.take().is_some() {
                        tracing::info!("the database is back");
                    }
                    if !is_more {
                        rest(&mut applied).await;
                    }
                }
                Err(stopped) => {
                    if away.is_none() {
                        tracing::warn!(error = %stopped, "rows of sessions wait to be written");
                    }
                    if away.get_or_insert_with(Instant::now).elapsed() >= ALONE {
                        self.proposer.lead_where_rows_are().await;
                    }
                    sleep(PAUSE).await;
                }
            }
            self.tell();
        }
    }

    /// How much waits, and for how long something has.
    fn tell(&mut self) {
        let waiting = self.view().dirty_count();
        self.behind = (waiting > 0).then(|| self.behind.unwrap_or_else(Instant::now));
        let lag = self.behind.map(|since| since.elapsed()).unwrap_or_default();
        metrics::gauge!("keyraft_cluster_rows_set_aside").set(as_f64(self.sieve.aside()));
        metrics::gauge!("keyraft_cluster_dirty").set(as_f64(waiting));
        metrics::gauge!("keyraft_cluster_flush_lag_seconds").set(lag.as_secs_f64());
    }

    /// One batch, if there is anything to write; says whether the next is to follow at once.
    async fn round(&mut self) -> Result<bool, Stopped> {
        self.say_what_is_durable().await?;
        if self.view().persisted() == Version::default() {
            self.begin().await?;
        }
        self.evict().await?;
        self.take_over_notices().await?;
        let mut due = self.due();
        if due.rows.is_empty() && self.checked.is_some_and(|at| at.elapsed() < CHECK) {
            return Ok(false);
        }
        let keys: Vec<_> = due.rows.iter().map(|row| (row.key.clone(), row.version)).collect();
        match self.write(&mut due).await {
            Ok(None) => {
                self.sieve.taken(&due.changes);
                self.checked = Some(Instant::now());
                self.mark(&keys, due.version).await?;
                return Ok(due.is_more);
            }
            Ok(Some(found)) => {
                self.sieve = Sieve::new();
                self.restored(found, due.flushed).await?;
            }
            Err(Stopped::Database(BackingError::Refused(error))) => {
                if !self.sieve.refused(&due.changes, Instant::now()) {
                    return Err(BackingError::Refused(error).into());
                }
                if let [(key, _)] = &keys[..] {
                    self.go_on_without(key).await?;
                    if self.sieve.is_all_refused() {
                        return Err(BackingError::Refused(error).into());
                    }
                    tracing::error!(?key, %error, "the database refuses a row; it stays in memory");
                }
            }
            Err(stopped) => return Err(stopped),
        }
        Ok(true)
    }

    /// While everything is written again, sessions wait for all ends and loads for all rows; not for this one.
    async fn go_on_without(&self, key: &RowKey) -> Result<(), Error> {
        if self.view().loads_held() {
            self.propose(Command::Postpone { keys: vec![key.clone()] }).await?;
        }
        Ok(())
    }

    /// Writes what is due, or only looks where nothing is; the position where the database is behind it.
    async fn write(&self, due: &mut Due) -> Result<Option<Version>, Stopped> {
        // While everything is written again, the position is known to be behind.
        let flushed = if due.is_redoing { Version::default() } else { due.flushed };
        if due.rows.is_empty() {
            let found = self.backing.position().await?.unwrap_or_default();
            return Ok((found < flushed).then_some(found));
        }
        let batch = Batch { rows: std::mem::take(&mut due.rows), position: due.version, flushed };
        Ok(match self.backing.flush(batch).await? {
            Flushed::Done => None,
            Flushed::Behind(found) => Some(found),
        })
    }

    fn due(&mut self) -> Due {
        let state = self.shared.read();
        let (changes, is_more) = self.sieve.pick(&state.dirty, Instant::now());
        let rows = changes.iter().filter_map(|(rank, at, key)| state.row_of(*rank, *at, key)).collect();
        Due {
            changes,
            rows,
            is_more,
            version: state.version(),
            flushed: state.persisted,
            is_redoing: state.are_loads_held(),
        }
    }

    /// Has everything be durable, where the state does not say so yet.
    async fn say_what_is_durable(&self) -> Result<(), Error> {
        let all = Durability { online: true, offline: true, outbox: true };
        if self.view().durability() == all {
            return Ok(());
        }
        self.propose(Command::Durable(all)).await.map(drop)
    }

    /// Before this log's first batch: rows that are there are of a log that is lost, so a new epoch begins over them.
    /// That the log has begun to write is noted before it does: a position row then always is this log's own.
    async fn begin(&self) -> Result<(), Stopped> {
        let (epoch, version) = (self.view().epoch(), self.view().position());
        let found = self.backing.position().await?;
        // Another node may have become the leader and written that position while the read was under way.
        self.proposer.read().await?;
        if self.view().persisted() > Version::default() {
            return Ok(());
        }
        if let Some(found) = found.filter(|found| found.epoch >= epoch) {
            tracing::warn!(epoch = found.epoch + 1, "rows of a lost log were found; a new epoch begins");
            self.propose(Command::NewEpoch { epoch: found.epoch + 1, over_rows: true }).await?;
            return Box::pin(self.begin()).await;
        }
        self.mark(&[], version).await?;
        let batch = Batch { position: version, ..Batch::default() };
        self.backing.flush(batch).await?;
        Ok(())
    }

    /// An older copy of the database was put back.
    async fn restored(&self, found: Version, flushed: Version) -> Result<(), Stopped> {
        tracing::error!(
            ?found,
            ?flushed,
            "the database is older than what was written to it; all is written again"
        );
        metrics::counter!("keyraft_cluster_database_restored_total").increment(1);
        self.propose(Command::Restored { position: found }).await?;
        let position = self.view().position();
        self.backing.flush(Batch { position, ..Batch::default() }).await?;
        Ok(())
    }

    async fn mark(&self, keys: &[(RowKey, Version)], position: Version) -> Result<(), Error> {
        if keys.is_empty() && self.view().persisted() > Version::default() {
            return Ok(());
        }
        let mut rest = keys;
        loop {
            let (rows, behind) = rest.split_at(rest.len().min(MARKED));
            let mark = MarkPersisted { rows: rows.to_vec(), position };
            self.propose(Command::MarkPersisted(mark)).await?;
            rest = behind;
            if rest.is_empty() {
                return Ok(());
            }
        }
    }

    pub(super) fn view(&self) -> View {
        View::new(Arc::clone(&self.shared))
    }

    pub(super) async fn propose(&self, command: Command) -> Result<Outcome, Error> {
        self.proposer.propose(Body::Command(Box::new(command))).await
    }
}

/// Waits until something was applied, and then for others to come along; after a while in any case.
async fn rest(applied: &mut watch::Receiver<u64>) {
    if matches!(timeout(CHECK, applied.changed()).await, Ok(Err(_))) {
        // The engine has stopped, and this task is about to be.
        sleep(PAUSE).await;
    }
    sleep(GATHER).await;
}
