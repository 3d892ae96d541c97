//! The database interface of this crate: rows that are written in batches and read when a session is not in memory.
//!
//! `core` implements it on top of the store. Only requests that need a row wait for the database.

use std::fmt;

use futures::future::BoxFuture;
use keyraft_model::{ClientUuid, RealmId, UnixMs, UserId};

use crate::{
    row::{LoadRow, Row, Version},
    session::Kind,
};

/// The reason a database operation failed.
#[derive(Debug, thiserror::Error)]
pub enum BackingError {
    /// The database is unreachable or did not respond, so the result is unknown.
    #[error("the database is unavailable")]
    Unavailable(#[source] Box<dyn std::error::Error + Send + Sync>),
    /// The database rejected the operation and would reject a retry as well.
    #[error("the database rejected the operation")]
    Refused(#[source] Box<dyn std::error::Error + Send + Sync>),
}

/// Rows to be written in one transaction.
#[derive(Clone, Debug, Default)]
pub struct Batch {
    /// The rows; each may only replace one of a lower version.
    pub rows: Vec<Row>,
    /// The new value of the position row, unless it has already reached it.
    pub position: Version,
    /// The position that is known to be flushed. A database behind it has lost rows.
    pub flushed: Version,
}

/// The result of writing a batch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Flushed {
    /// The rows are stored in these versions or later ones.
    Done,
    /// Nothing was written, because the position row holds this version, which is behind the flushed position.
    Behind(Version),
}

/// Session rows read from the database.
#[derive(Clone, Debug, Default)]
pub struct FoundRows {
    /// The rows found, including those of ended sessions.
    pub rows: Vec<LoadRow>,
    /// The value of the position row before the rows were read.
    pub position: Version,
}

/// The realm, user or client whose sessions are listed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SessionOwner {
    /// All sessions of a realm.
    Realm(RealmId),
    /// The sessions of a user.
    User(RealmId, UserId),
    /// The sessions that may contain a client session of this client.
    Client(RealmId, ClientUuid),
}

/// The realms whose rows a migration wrote past the log.
#[derive(Clone, Debug, Default)]
pub struct Migrations {
    /// The realms that await their reload, each with the id of the run that wrote it.
    pub written: Vec<(RealmId, String)>,
    /// An upper bound on the expiry of their rows.
    pub stored_until: UnixMs,
    /// Whether any realm was reloaded earlier, possibly by a lost log.
    pub is_any_open: bool,
}

/// Storage of rows in one database.
pub trait Backing: Send + Sync + fmt::Debug + 'static {
    /// Writes a batch in one transaction.
    fn flush(&self, batch: Batch) -> BoxFuture<'_, Result<Flushed, BackingError>>;

    /// Reads the position row; `None` if nothing was ever flushed.
    fn position(&self) -> BoxFuture<'_, Result<Option<Version>, BackingError>>;

    /// Reads the rows of sessions, and then the fences of their realms and users.
    fn find(&self, sessions: Vec<(String, Kind)>) -> BoxFuture<'_, Result<FoundRows, BackingError>>;

    /// Lists at most `limit` of the owner's sessions that are live at `now`, ordered by user and session ID, starting
    /// after `after`.
    fn list(
        &self,
        owner: SessionOwner,
        kind: Kind,
        now: UnixMs,
        after: Option<(UserId, String)>,
        limit: usize,
    ) -> BoxFuture<'_, Result<FoundRows, BackingError>>;

    /// Reads at most `limit` rows of unsettled logout notifications, ordered by ID, starting after `after`. See
    /// [`Row::of_stored_notification`].
    fn notifications(
        &self,
        after: Option<u64>,
        limit: usize,
    ) -> BoxFuture<'_, Result<Vec<Row>, BackingError>>;

    /// Reads the state of migrated realms.
    fn migrations(&self) -> BoxFuture<'_, Result<Migrations, BackingError>>;

    /// Opens a realm that was reloaded for `run`, unless a later run has begun. No batch writes its rows before that, nor
    /// afterwards those up to the version `floor`.
    fn open_realm(
        &self,
        realm: RealmId,
        run: String,
        floor: Version,
    ) -> BoxFuture<'_, Result<(), BackingError>>;
}
