//! Runs closures as transactions, and retries them when the database requires it.
//!
//! The closure must have no effect except through its [`Tx`]. Isolation is SERIALIZABLE on every database, except for
//! imports; the code must still be correct under READ COMMITTED. Changed entities are collected ([`change_set`]) and written
//! to `change` before COMMIT. Those rows also show whether a COMMIT whose response was lost took effect.

use std::{
    sync::{Arc, Mutex as StdMutex, PoisonError},
    time::{Duration, Instant},
};

use keyraft_model::{ErasedArc, ProviderEntries, RealmId, UserId};
use sqlx::{Sqlite, Transaction};
use tokio::sync::{Mutex, SemaphorePermit};

use crate::{
    Db, DbFlavor, EntityChange, Error, ReadSource, Sealer, Sql,
    change_set::{ChangeKind, ChangeSet},
    changes, clock,
    db::Pools,
    erased::{Body, BoxFuture, Failed, Outcome, Value, erase, restore},
    error::Failure,
    pool::PooledConnection,
    realm_journal::CompositeChange,
    retry::{Limits, MAX_RUNS, backoff},
    source::{self, Arg, Row},
    spans::traced,
    sql::statements,
    workflows::events::Watch,
};

statements! {
    BEGIN_PG = "BEGIN ISOLATION LEVEL SERIALIZABLE";
    BEGIN_PG_LONG = "BEGIN ISOLATION LEVEL READ COMMITTED";
    BEGIN_PG_READ = "BEGIN ISOLATION LEVEL SERIALIZABLE READ ONLY";
}

const BEGIN_LITE: &str = "BEGIN IMMEDIATE";
const COMMIT: &str = "COMMIT";
/// The time allowed for finding out the outcome of a COMMIT.
const LOOK_UP_TIMEOUT: Duration = Duration::from_secs(2);

/// The isolation level of a write transaction on PostgreSQL and CockroachDB. SQLite has a single writer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Isolation {
    /// Behaves as if it ran alone, and is retried after a read-write conflict with another transaction.
    Serializable,
    /// Sees concurrent commits, and is not retried because of them.
    ReadCommitted,
}

enum Conn {
    Pg(PooledConnection),
    Lite(Transaction<'static, Sqlite>),
}

struct Shared {
    flavor: DbFlavor,
    conn: Mutex<Option<Conn>>,
    failure: StdMutex<Option<Failure>>,
    change_set: StdMutex<ChangeSet>,
    sealer: Arc<dyn Sealer>,
    watch: Watch,
    counter_bucket: u8,
}

/// An open transaction. Clones share it; once it has ended, every statement fails.
#[derive(Clone)]
pub struct Tx(ErasedArc<Shared>);

enum End {
    Done(Outcome),
    Retry(Failure, Failed),
    /// The response to COMMIT was lost.
    InDoubt(Doubt),
}

/// A transaction that may have been committed.
struct Doubt {
    since_ms: i64,
    value: Value,
    changes: Vec<EntityChange>,
}

impl Doubt {
    /// Returns the id of its first change.
    fn mark(&self) -> Option<String> {
        self.changes.first().map(|change| change.id.clone())
    }
}

impl Db {
    /// Runs `body` in a transaction and commits what it did if it returns `Ok`; rolls back otherwise.
    ///
    /// `body` is retried from its start for up to 10 s when the database requires it, so it must have no effect except
    /// through its [`Tx`]. It runs at most 24 times after conflicts, and 8 times after other failures.
    /// After 6 conflicts, the node's other calls of this method wait for each run.
    ///
    /// # Errors
    /// The error of `body`; [`Error::Unavailable`], [`Error::OutcomeUnknown`].
    pub async fn write<T, E, F, R>(&self, body: F) -> Result<T, E>
    where
        F: Fn(Tx) -> R + Sync,
        R: Future<Output = Result<T, E>> + Send,
        T: Send + 'static,
        E: From<Error> + Send + 'static,
    {
        restore(self.write_boxed(Limits::SHORT, Isolation::Serializable, &|tx| erase(body(tx))).await)
    }

    /// Like [`Db::write`], for long work such as an import: it runs at most 8 times, without a time limit.
    ///
    /// A busy server always has concurrent writes, so work that only inserts rows unknown to others should use
    /// [`Isolation::ReadCommitted`].
    ///
    /// # Errors
    /// As [`Db::write`].
    pub async fn write_long<T, E, F, R>(&self, isolation: Isolation, body: F) -> Result<T, E>
    where
        F: Fn(Tx) -> R + Sync,
        R: Future<Output = Result<T, E>> + Send,
        T: Send + 'static,
        E: From<Error> + Send + 'static,
    {
        restore(self.write_boxed(Limits::LONG, isolation, &|tx| erase(body(tx))).await)
    }

    fn write_boxed<'a>(
        &'a self,
        limits: Limits,
        isolation: Isolation,
        body: &'a Body<'_>,
    ) -> BoxFuture<'a, Outcome> {
        traced("write transaction", self.flavor(), Box::pin(self.write_within(limits, isolation, body)))
    }

    async fn write_within(&self, limits: Limits, isolation: Isolation, body: &Body<'_>) -> Outcome {
        let started = Instant::now();
        let mut doubt = None;
        let mut run = 0;
        let mut conflicts = 0;
        loop {
            run += 1;
            let permit = if limits.is_gated { self.write_gate().enter(conflicts).await } else { None };
            let end = match self.admit(BEGIN_PG.name) {
                Ok(()) => self.run_once(body, isolation, doubt.as_ref().and_then(Doubt::mark), permit).await,
                Err(error) => End::Done(Err(error.into())),
            };
            let mut max_runs = MAX_RUNS;
            let error = match (end, doubt.take()) {
                (End::Done(Ok(value)), _) => return Ok(value),
                (End::Done(Err(error)), None) => return Err(error),
                (End::Done(Err(error)), Some(earlier)) => {
                    // The earlier run may have committed in the meantime and caused this one to fail.
                    return self.look_up(earlier).await?.map_err(|_| error);
                }
                (End::InDoubt(now), None) => match self.look_up(now).await? {
                    Ok(value) => return Ok(value),
                    Err(earlier) => {
                        doubt = Some(earlier);
                        Error::OutcomeUnknown.into()
                    }
                },
                // At most one of the two runs was committed.
                (End::InDoubt(_), Some(_)) => return Err(Error::OutcomeUnknown.into()),
                (End::Retry(failure, error), earlier) => {
                    if failure == Failure::Retry {
                        conflicts += 1;
                        max_runs = limits.runs_after_conflict;
                    }
                    doubt = earlier;
                    error
                }
            };
            if run >= max_runs || started.elapsed() >= limits.time {
                return Err(if doubt.is_some() { Error::OutcomeUnknown.into() } else { error });
            }
            tokio::time::sleep(backoff(run)).await;
        }
    }

    /// Runs `body` on one snapshot of the database. Writes are rejected or rolled back.
    ///
    /// # Errors
    /// The error of `body`; [`Error::Unavailable`].
    pub async fn read<T, E, F, R>(&self, body: F) -> Result<T, E>
    where
        F: Fn(Tx) -> R + Sync,
        R: Future<Output = Result<T, E>> + Send,
        T: Send + 'static,
        E: From<Error> + Send + 'static,
    {
        restore(self.read_boxed(&|tx| erase(body(tx))).await)
    }

    fn read_boxed<'a>(&'a self, body: &'a Body<'_>) -> BoxFuture<'a, Outcome> {
        traced("read transaction", self.flavor(), Box::pin(self.read_snapshot(body)))
    }

    async fn read_snapshot(&self, body: &Body<'_>) -> Outcome {
        let mut run = 0;
        loop {
            run += 1;
            self.admit(BEGIN_PG_READ.name)?;
            let tx = match self.begin(None).await {
                Ok(tx) => tx,
                Err((failure, _)) if failure.may_retry() && run < MAX_RUNS => continue,
                Err((_, error)) => return Err(error.into()),
            };
            let result = body(tx.clone()).await;
            tx.roll_back().await;
            self.record(BEGIN_PG_READ.name, tx.failure());
            match tx.failure() {
                Some(failure) if failure.may_retry() && run < MAX_RUNS => {
                    tokio::time::sleep(backoff(run)).await;
                }
                _ => return result,
            }
        }
    }

    /// Runs the transaction once. After a run in doubt, the first change reuses that run's id (`mark`), so that at most
    /// one of them commits.
    async fn run_once(
        &self,
        body: &Body<'_>,
        isolation: Isolation,
        mark: Option<String>,
        permit: Option<SemaphorePermit<'_>>,
    ) -> End {
        let tx = match self.begin(Some(isolation)).await {
            Ok(tx) => tx,
            Err((failure, error)) if failure.may_retry() => return End::Retry(failure, error.into()),
            Err((_, error)) => return End::Done(Err(error.into())),
        };
        let end = self.run_in(&tx, body, mark, permit).await;
        self.record(BEGIN_PG.name, tx.failure());
        end
    }

    /// Runs `body` and ends the transaction.
    async fn run_in(
        &self,
        tx: &Tx,
        body: &Body<'_>,
        mark: Option<String>,
        permit: Option<SemaphorePermit<'_>>,
    ) -> End {
        let value = match body(tx.clone()).await {
            Ok(value) if tx.failure().is_none() => value,
            // A closure that swallowed a failure must not commit half of its work.
            Ok(_) => return tx.abort(unavailable(COMMIT).into()).await,
            Err(error) => return tx.abort(error).await,
        };
        for (realm, users) in tx.change_set(ChangeSet::take_to_provision) {
            if self.may_provision(&realm)
                && let Err(error) = crate::provisioning::enqueue_changed(tx, &realm, users).await
            {
                return tx.abort(error.into()).await;
            }
        }
        let changes = match tx.write_changes(mark).await {
            Ok(changes) => changes,
            Err(error) => return tx.abort(error.into()).await,
        };
        let committed = tx.commit().await;
        // The commit hook may wait for other nodes.
        drop(permit);
        match committed {
            Ok(()) => {
                self.committed(changes).await;
                tx.watch().committed();
                End::Done(Ok(value))
            }
            Err((Failure::Retry, error)) => End::Retry(Failure::Retry, error.into()),
            Err((failure, _)) if failure.may_have_committed() => {
                End::InDoubt(Doubt { since_ms: clock::now_ms(), value, changes })
            }
            Err((_, error)) => End::Done(Err(error.into())),
        }
    }

    /// Checks in the `change` rows whether a COMMIT whose response was lost took effect. Returns the doubt if it has
    /// not so far.
    ///
    /// # Errors
    /// [`Error::OutcomeUnknown`] when the outcome cannot be determined.
    async fn look_up(&self, doubt: Doubt) -> Result<Result<Value, Doubt>, Error> {
        let Some(change) = doubt.changes.first() else { return Err(Error::OutcomeUnknown) };
        let began = Instant::now();
        for run in 1.. {
            match changes::exists(self, change).await {
                Ok(true) => {
                    self.committed(doubt.changes).await;
                    return Ok(Ok(doubt.value));
                }
                Ok(false) if clock::now_ms() - doubt.since_ms < changes::MIN_RETENTION_MS / 2 => {
                    return Ok(Err(doubt));
                }
                _ if began.elapsed() > LOOK_UP_TIMEOUT => break,
                _ => tokio::time::sleep(backoff(run)).await,
            }
        }
        Err(Error::OutcomeUnknown)
    }

    /// Begins a transaction that writes, or without `isolation` one that only reads.
    async fn begin(&self, isolation: Option<Isolation>) -> Result<Tx, (Failure, Error)> {
        let begin = match isolation {
            Some(Isolation::Serializable) => BEGIN_PG,
            Some(Isolation::ReadCommitted) => BEGIN_PG_LONG,
            None => BEGIN_PG_READ,
        };
        let conn = match self.pools() {
            Pools::Pg(pool) => match pool.acquire().await {
                Ok(mut connection) => connection.begin(begin.text).await.map(|()| Conn::Pg(connection)),
                Err(error) => Err(error),
            },
            Pools::Lite { writer, .. } if isolation.is_some() => {
                writer.begin_with(BEGIN_LITE).await.map(Conn::Lite)
            }
            Pools::Lite { readers, .. } => readers.begin().await.map(Conn::Lite),
        };
        // A success proves nothing: CockroachDB answers BEGIN without reading a range.
        if let Err(error) = &conn {
            let name = if isolation.is_some() { BEGIN_PG.name } else { BEGIN_PG_READ.name };
            self.record(name, Some(Failure::of(error)));
        }
        let conn = conn.map_err(|error| (Failure::of(&error), Error::from_driver(begin.name, error)))?;
        Ok(Tx(ErasedArc::new(Shared {
            flavor: self.flavor(),
            conn: Mutex::new(Some(conn)),
            failure: StdMutex::new(None),
            change_set: StdMutex::new(ChangeSet::default()),
            sealer: self.shared_sealer(),
            watch: Watch::new(self.watcher()),
            counter_bucket: rand::random_range(0..=u8::MAX),
        })))
    }
}

impl Tx {
    /// Returns the database's flavor.
    pub(crate) fn flavor(&self) -> DbFlavor {
        self.0.flavor
    }

    /// Returns the state of its events for workflows.
    pub(crate) fn watch(&self) -> &Watch {
        &self.0.watch
    }

    /// Returns which row it updates of a counter that is the sum of up to 256 rows. The row is random, so that concurrent
    /// transactions rarely conflict, and the same throughout, so that two cannot deadlock.
    pub(crate) fn counter_bucket(&self) -> i64 {
        self.0.counter_bucket.into()
    }

    /// Runs a statement and returns how many rows it changed.
    pub(crate) fn exec(&self, sql: Sql, args: Vec<Arg>) -> BoxFuture<'_, Result<u64, Error>> {
        let run = Box::pin(async move {
            source::check(&args)?;
            let mut conn = self.0.conn.lock().await;
            let result = match conn.as_mut().ok_or_else(|| unavailable(sql.name))? {
                Conn::Pg(connection) => connection.exec(sql, args).await,
                Conn::Lite(tx) => source::lite_exec(&mut **tx, sql, args).await,
            };
            result.map_err(|error| self.failed(sql.name, error))
        });
        traced(sql.name, self.flavor(), run)
    }

    /// Records that an entity changed. `ver` is its new version if the statement returned one; otherwise the row's
    /// version is incremented before the commit.
    pub(crate) fn changed(&self, kind: ChangeKind, realm: &str, entity: &str, ver: Option<i64>) {
        self.change_set(|change_set| change_set.add(kind, realm, entity, ver));
    }

    /// Records that a role, group or organization changed, or its list of roles. Nodes then read only that part of the
    /// realm again, so every one that a statement affects must be named.
    pub(crate) fn changed_part(&self, realm: &str, id: &str) {
        self.change_set(|change_set| change_set.add_part(realm, id));
    }

    /// Records that a version of a realm's settings differs from the one before only in these entries.
    pub(crate) fn changed_provider(&self, realm: &str, ver: i64, sealed: ProviderEntries) {
        self.change_set(|change_set| change_set.add_provider(realm, ver, sealed));
    }

    /// Records a row of composites that this transaction really inserted or deleted. Nodes repeat that without reading the parent.
    pub(crate) fn changed_composite(&self, realm: &str, change: CompositeChange) {
        self.change_set(|change_set| change_set.add_composite(realm, change));
    }

    /// Records that a user's attributes, roles or groups changed, for the applications that the realm provisions.
    pub(crate) fn provision(&self, realm: &RealmId, user: &UserId) {
        self.change_set(|change_set| change_set.add_to_provision(realm, user));
    }

    /// Records that a realm was inserted. No cache holds it yet, so changes within it need not be recorded.
    pub(crate) fn realm_is_new(&self, realm: &str) {
        self.change_set(|change_set| change_set.realm_is_new(realm));
    }

    fn change_set<T>(&self, change: impl FnOnce(&mut ChangeSet) -> T) -> T {
        change(&mut self.0.change_set.lock().unwrap_or_else(PoisonError::into_inner))
    }

    fn failure(&self) -> Option<Failure> {
        *self.0.failure.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn failed(&self, statement: &'static str, error: sqlx::Error) -> Error {
        // Keep the first failure: later ones in the same transaction are only its consequences.
        let mut failure = self.0.failure.lock().unwrap_or_else(PoisonError::into_inner);
        failure.get_or_insert(Failure::of(&error));
        Error::from_driver(statement, error)
    }

    /// Assigns new versions to the changed entities and writes the `change` rows, the first one with the id `mark`.
    async fn write_changes(&self, mut mark: Option<String>) -> Result<Vec<EntityChange>, Error> {
        let changed = self.change_set(ChangeSet::take);
        let mut changes = Vec::with_capacity(changed.len());
        for ((kind, realm, entity), ver) in changed {
            let ver = match ver {
                Some(ver) => ver,
                None => crate::change_set::bump_version(self, kind, &realm, &entity).await?,
            };
            let id = mark.take().map_or_else(changes::new_id, Ok)?;
            let change = EntityChange { id, realm, kind, entity, ver };
            changes::insert(self, &change).await?;
            if kind == ChangeKind::Realm {
                let ids = self.change_set(|change_set| change_set.take_parts(&change.realm));
                let providers = self.change_set(|change_set| change_set.take_providers(&change.realm));
                let composites = self.change_set(|change_set| change_set.take_composites(&change.realm));
                crate::realm_journal::record(self, &change, ids, providers, composites).await?;
            }
            changes.push(change);
        }
        Ok(changes)
    }

    async fn commit(&self) -> Result<(), (Failure, Error)> {
        let conn = self.0.conn.lock().await.take();
        let result = match conn.ok_or_else(|| (Failure::Other, unavailable(COMMIT)))? {
            Conn::Pg(mut connection) => connection.commit().await,
            Conn::Lite(tx) => tx.commit().await,
        };
        result.map_err(|error| (Failure::of(&error), self.failed(COMMIT, error)))
    }

    async fn abort(&self, error: Failed) -> End {
        self.roll_back().await;
        match self.failure() {
            Some(failure) if failure.may_retry() => End::Retry(failure, error),
            _ => End::Done(Err(error)),
        }
    }

    async fn roll_back(&self) {
        // A connection that cannot roll back is closed by the driver, which ends the transaction too.
        match self.0.conn.lock().await.take() {
            Some(Conn::Pg(mut connection)) => connection.roll_back().await,
            Some(Conn::Lite(tx)) => drop(tx.rollback().await),
            None => {}
        }
    }

    /// Returns the initial version of a new row: the current time, so that versions also increase across deletion.
    pub(crate) fn first_ver() -> i64 {
        clock::now_ms()
    }

    /// Returns the version that announces the deletion of a row at `ver`. It must be higher for caches to drop the row,
    /// even if the node that inserted it had a clock ahead of this one's.
    pub(crate) fn deleted_ver(ver: i64) -> i64 {
        Self::first_ver().max(ver.saturating_add(1))
    }
}

impl ReadSource for Tx {
    fn rows(&self, sql: Sql, args: Vec<Arg>) -> BoxFuture<'_, Result<Vec<Row>, Error>> {
        let run = Box::pin(async move {
            source::check(&args)?;
            let mut conn = self.0.conn.lock().await;
            let result = match conn.as_mut().ok_or_else(|| unavailable(sql.name))? {
                Conn::Pg(connection) => connection.rows(sql, args).await,
                Conn::Lite(tx) => source::lite_rows(&mut **tx, sql, args).await,
            };
            result.map_err(|error| self.failed(sql.name, error))
        });
        traced(sql.name, self.flavor(), run)
    }

    fn sealer(&self) -> &dyn Sealer {
        self.0.sealer.as_ref()
    }
}

impl std::fmt::Debug for Tx {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Tx(…)")
    }
}

fn unavailable(statement: &'static str) -> Error {
    Error::Unavailable { statement, source: None }
}
