//! Writes a batch of rows and the log position in one transaction. A row is replaced only by a higher version.

use std::{borrow::Cow, sync::LazyLock};

use keyraft_model::RealmId;

use super::{BUCKETS, DeliveryRow, FenceRow, RowVersion, SessionRow, SignIn, bucket, fences, sign_ins};
use crate::{
    Db, Error, ReadSource, Sql, Tx, realm_migrations,
    source::{Arg, args},
    sql::statements,
};

statements! {
    PUT_SESSION = "INSERT INTO user_session (sid, offline, realm_id, user_id, ended, started_ms, expires_ms, bucket, \
                    doc, epoch, idx) VALUES ($1, $2, $3, $4, $5, $6, $7, $8, $9, $10, $11) \
                   ON CONFLICT (sid, offline) DO UPDATE SET ended = excluded.ended, started_ms = excluded.started_ms, \
                    expires_ms = excluded.expires_ms, doc = excluded.doc, epoch = excluded.epoch, idx = excluded.idx \
                   WHERE user_session.epoch < excluded.epoch \
                    OR (user_session.epoch = excluded.epoch AND user_session.idx < excluded.idx)";
    PUT_DELIVERY = "INSERT INTO outbox (id, settled, expires_ms, doc, epoch, idx) VALUES ($1, $2, $3, $4, $5, $6) \
                    ON CONFLICT (id) DO UPDATE SET settled = excluded.settled, expires_ms = excluded.expires_ms, \
                     doc = excluded.doc, epoch = excluded.epoch, idx = excluded.idx \
                    WHERE outbox.epoch < excluded.epoch \
                     OR (outbox.epoch = excluded.epoch AND outbox.idx < excluded.idx)";
    FIND_POSITION = "SELECT epoch, idx FROM flush_position WHERE name = $1";
    LOCK_POSITION = "UPDATE flush_position SET idx = idx WHERE name = $1";
    PUT_POSITION = "INSERT INTO flush_position (name, epoch, idx) VALUES ($1, $2, $3) \
                    ON CONFLICT (name) DO UPDATE SET epoch = excluded.epoch, idx = excluded.idx \
                    WHERE flush_position.epoch < excluded.epoch \
                     OR (flush_position.epoch = excluded.epoch AND flush_position.idx < excluded.idx)";
}

/// The key of the only position row.
pub(super) const POSITION: &str = "sessions";
/// The number of rows per statement. A batch is split into chunks of this size, then into small chunks and single rows.
const ROWS: usize = 25;
/// The number of rows in a small chunk, which covers a whole batch on a server with few concurrent logins.
const FEW: usize = 5;
const COLUMNS: usize = 11;

/// The rows that one flush writes.
#[derive(Clone, Debug, Default)]
pub struct FlushBatch {
    /// Fences. They are written first, so that a reader of a session row finds the fence that ended it.
    pub fences: Vec<FenceRow>,
    /// Live and ended sessions, at most one per `sid` and kind.
    pub sessions: Vec<SessionRow>,
    /// The sign-ins that began or renewed the live ones among `sessions`.
    pub sign_ins: Vec<SignIn>,
    /// Logout notifications.
    pub deliveries: Vec<DeliveryRow>,
    /// The log position that this batch flushes up to, as known to its writer.
    pub position: RowVersion,
    /// The position that the log has recorded as flushed. A database that is behind it has lost rows.
    pub flushed: RowVersion,
}

/// The outcome of a flush.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FlushOutcome {
    /// Every row was written, unless a later version was already stored or a migration superseded it.
    Done,
    /// Nothing was written: the database is behind the last flush, so an older backup was restored.
    Behind(RowVersion),
}

/// Writes a batch in one transaction.
///
/// # Errors
/// [`Error::Unavailable`]; [`Error::OutcomeUnknown`], after which it is safe to retry.
pub async fn flush(db: &Db, batch: &FlushBatch) -> Result<FlushOutcome, Error> {
    db.write(async |tx| {
        let found = super::position(&tx).await?.unwrap_or_default();
        if found < batch.flushed {
            return Ok(FlushOutcome::Behind(found));
        }
        let kept = without_superseded(&tx, batch).await?;
        let batch = kept.as_ref();
        for fence in &batch.fences {
            fences::put(&tx, fence).await?;
        }
        sign_ins::put(&tx, batch).await?;
        put_sessions(&tx, &batch.sessions).await?;
        put_clients(&tx, &batch.sessions).await?;
        for delivery in &batch.deliveries {
            put_delivery(&tx, delivery).await?;
        }
        let RowVersion { epoch, index } = batch.position;
        tx.exec(PUT_POSITION, args![POSITION, epoch, index]).await?;
        Ok::<_, Error>(FlushOutcome::Done)
    })
    .await
}

/// Drops the rows that do not exceed their realm's [floor](realm_migrations).
async fn without_superseded<'a>(tx: &Tx, batch: &'a FlushBatch) -> Result<Cow<'a, FlushBatch>, Error> {
    let lowest =
        batch.sessions.iter().map(|row| row.version).chain(batch.fences.iter().map(|row| row.version)).min();
    let Some(lowest) = lowest else { return Ok(Cow::Borrowed(batch)) };
    let floors = realm_migrations::floors(tx, lowest).await?;
    if floors.is_empty() {
        return Ok(Cow::Borrowed(batch));
    }
    let is_later =
        |realm: &RealmId, version: RowVersion| floors.get(realm).is_none_or(|floor| version > *floor);
    let mut kept = batch.clone();
    kept.sessions.retain(|row| is_later(&row.realm, row.version));
    kept.fences.retain(|row| is_later(&row.realm, row.version));
    kept.sign_ins.retain(|sign_in| kept.sessions.iter().any(|row| row.realm == sign_in.realm));
    Ok(Cow::Owned(kept))
}

/// Orders a transaction among the flushes: each commits before it, or is retried and then sees its writes.
pub(crate) async fn exclude_flushes(tx: &Tx) -> Result<(), Error> {
    tx.exec(LOCK_POSITION, args![POSITION]).await.map(drop)
}

pub(super) async fn find_position(on: &impl ReadSource) -> Result<Option<RowVersion>, Error> {
    let row = on.row(FIND_POSITION, args![POSITION]).await?;
    row.map(|row| super::version(FIND_POSITION, &row, 0)).transpose()
}

async fn put_sessions(tx: &Tx, rows: &[SessionRow]) -> Result<(), Error> {
    #[cfg(debug_assertions)]
    if has_end_deletes_row_bug() {
        return put_or_delete(tx, rows).await;
    }
    let mut rest = rows;
    for (sql, rows) in [(upsert_many(), ROWS), (upsert_few(), FEW), (PUT_SESSION, 1)] {
        let pieces = rest.chunks_exact(rows);
        rest = pieces.remainder();
        for piece in pieces {
            tx.exec(sql, piece.iter().flat_map(session_args).collect()).await?;
        }
    }
    Ok(())
}

/// Whether the injected bug `end-deletes-row` is on: ending a session deletes its row. It exists only in builds with
/// debug assertions.
#[cfg(debug_assertions)]
fn has_end_deletes_row_bug() -> bool {
    std::env::var("KEYRAFT_TEST_PLANT").is_ok_and(|bug| bug == "end-deletes-row")
}

#[cfg(debug_assertions)]
async fn put_or_delete(tx: &Tx, rows: &[SessionRow]) -> Result<(), Error> {
    for row in rows {
        if row.doc.is_some() {
            tx.exec(PUT_SESSION, session_args(row)).await?;
        } else {
            super::reap::delete(tx, &row.sid, row.offline, row.expires).await?;
        }
    }
    Ok(())
}

pub(crate) fn session_args(row: &SessionRow) -> Vec<Arg> {
    let SessionRow { sid, offline, realm, user, started, expires, doc, version, .. } = row;
    let ended = doc.is_none();
    let bucket = bucket(sid);
    debug_assert!((0..BUCKETS).contains(&bucket), "a remainder is below its divisor");
    let doc = doc.as_deref().unwrap_or_default();
    args![
        sid,
        *offline,
        realm.as_str(),
        user.as_str(),
        ended,
        started.0,
        expires.0,
        bucket,
        doc,
        version.epoch,
        version.index
    ]
}

/// Indexes sessions by client. Existing rows are kept, because the session's document is authoritative.
async fn put_clients(tx: &Tx, sessions: &[SessionRow]) -> Result<(), Error> {
    let mut rows = Vec::new();
    for session in sessions {
        rows.extend(session.clients.iter().map(|client| {
            args![session.realm.as_str(), client.as_str(), session.offline, session.sid.as_str()]
        }));
    }
    for rows in rows.chunks(ROWS) {
        let mut rows = rows.to_vec();
        // Pad with the last row, which does not conflict, so that one statement serves every row count.
        while let Some(last) = rows.last().filter(|_| rows.len() < ROWS).cloned() {
            rows.push(last);
        }
        tx.exec(insert_clients(), rows.concat()).await?;
    }
    Ok(())
}

async fn put_delivery(tx: &Tx, row: &DeliveryRow) -> Result<(), Error> {
    let doc = row.doc.as_deref().unwrap_or_default();
    let RowVersion { epoch, index } = row.version;
    tx.exec(PUT_DELIVERY, args![&row.id, row.doc.is_none(), row.expires.0, doc, epoch, index]).await?;
    Ok(())
}

/// Returns [`PUT_SESSION`] for [`ROWS`] rows.
pub(super) fn upsert_many() -> Sql {
    static TEXT: LazyLock<String> = LazyLock::new(|| repeated(PUT_SESSION.text, COLUMNS, ROWS));
    Sql::new("keyraft_store::sessions::flush::PUT_SESSIONS", &TEXT)
}

/// Returns [`PUT_SESSION`] for [`FEW`] rows.
pub(super) fn upsert_few() -> Sql {
    static TEXT: LazyLock<String> = LazyLock::new(|| repeated(PUT_SESSION.text, COLUMNS, FEW));
    Sql::new("keyraft_store::sessions::flush::PUT_FEW_SESSIONS", &TEXT)
}

/// Returns the insert of [`ROWS`] client index rows.
pub(super) fn insert_clients() -> Sql {
    const ONE: &str = "INSERT INTO user_session_client (realm_id, client_id, offline, sid) \
                       VALUES ($1, $2, $3, $4) ON CONFLICT (realm_id, client_id, offline, sid) DO NOTHING";
    static TEXT: LazyLock<String> = LazyLock::new(|| repeated(ONE, 4, ROWS));
    Sql::new("keyraft_store::sessions::flush::PUT_CLIENTS", &TEXT)
}

/// Expands a single-row INSERT with `columns` parameters to `rows` rows.
pub(super) fn repeated(text: &str, columns: usize, rows: usize) -> String {
    let row = |row: usize| {
        let names = (1..=columns).map(|column| format!("${}", row * columns + column));
        format!("({})", names.collect::<Vec<_>>().join(", "))
    };
    let rows = (0..rows).map(row).collect::<Vec<_>>().join(", ");
    text.replacen(&row(0), &rows, 1)
}
