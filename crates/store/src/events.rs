//! What happened at the doors of realms: written in batches, read by time, deleted when it is old.

use std::sync::atomic::{AtomicI64, Ordering};

use keyraft_model::{Event, RealmId, UnixMs};

use crate::{
    Db, Error, Source, Sql, Tx, doc,
    source::{Row, args},
    sql::statements,
};

statements! {
    INSERT = "INSERT INTO event (realm_id, id, at_ms, pos, kind, client_id, user_id, ip, doc) \
              VALUES ($1, $2, $3, $4, $5, $6, $7, $8, $9) ON CONFLICT (realm_id, id) DO NOTHING";
    NEWEST = "SELECT at_ms, pos, id, doc FROM event WHERE realm_id = $1 AND at_ms >= $2 AND at_ms <= $3 \
              AND ($4 = '' OR kind = $4) AND ($5 = '' OR client_id = $5) AND ($6 = '' OR user_id = $6) \
              AND ($7 = '' OR ip = $7) AND (at_ms, pos, id) < ($8, $9, $10) \
              ORDER BY at_ms DESC, pos DESC, id DESC LIMIT $11";
    OLDEST = "SELECT at_ms, pos, id, doc FROM event WHERE realm_id = $1 AND at_ms >= $2 AND at_ms <= $3 \
              AND ($4 = '' OR kind = $4) AND ($5 = '' OR client_id = $5) AND ($6 = '' OR user_id = $6) \
              AND ($7 = '' OR ip = $7) AND (at_ms, pos, id) > ($8, $9, $10) \
              ORDER BY at_ms, pos, id LIMIT $11";
    DELETE_BEFORE = "DELETE FROM event WHERE (realm_id, id) IN (SELECT realm_id, id FROM event \
                     WHERE realm_id = $1 AND at_ms >= $2 AND at_ms < $3 ORDER BY at_ms LIMIT $4) RETURNING at_ms";
}

/// Rows deleted by one statement.
const BATCH: u16 = 500;
/// Sorts behind every id.
const BEHIND: &str = "~";

/// An event with its id.
#[derive(Clone, Debug, PartialEq)]
pub struct Stored {
    /// A random UUID.
    pub id: String,
    /// What happened.
    pub event: Event,
}

/// Which events to read.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Filter {
    /// Only this kind; empty: every kind.
    pub kind: String,
    /// Only of this client; empty: of every client.
    pub client_id: String,
    /// Only of this user; empty: of everybody.
    pub user_id: String,
    /// Only from this address; empty: from everywhere.
    pub ip: String,
    /// Not before, in Unix milliseconds.
    pub from: i64,
    /// Not after, in Unix milliseconds.
    pub to: i64,
    /// Whether the oldest come first.
    pub ascending: bool,
}

impl Default for Filter {
    fn default() -> Self {
        Self {
            kind: String::new(),
            client_id: String::new(),
            user_id: String::new(),
            ip: String::new(),
            from: i64::MIN,
            to: i64::MAX,
            ascending: false,
        }
    }
}

/// Where a page ended.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Place {
    at: i64,
    pos: i64,
    id: String,
}

impl Place {
    /// Before the first row.
    pub fn start(ascending: bool) -> Self {
        if ascending {
            Self { at: i64::MIN, pos: i64::MIN, id: String::new() }
        } else {
            Self { at: i64::MAX, pos: i64::MAX, id: BEHIND.to_owned() }
        }
    }

    pub(crate) fn of(sql: Sql, row: &Row) -> Result<Self, Error> {
        Ok(Self { at: row.int(sql, 0)?, pos: row.int(sql, 1)?, id: row.text(sql, 2)? })
    }

    pub(crate) fn parts(&self) -> (i64, i64, &str) {
        (self.at, self.pos, &self.id)
    }
}

/// The next number of this process: of two events of one millisecond the later one has the higher.
pub(crate) fn next_pos() -> i64 {
    static NEXT: AtomicI64 = AtomicI64::new(0);
    NEXT.fetch_add(1, Ordering::Relaxed)
}

/// Writes events in one transaction; one that is there already stays as it is.
///
/// # Errors
/// [`Error::Unavailable`].
pub async fn insert(db: &Db, events: &[Stored]) -> Result<(), Error> {
    db.write(async |tx: Tx| {
        for stored in events {
            let event = &stored.event;
            // Strangers choose some of these, and an index has a limit. The document has them whole.
            let text = |text: &Option<String>| -> String {
                text.iter()
                    .flat_map(|text| text.chars())
                    .map(|c| if c == '\0' { '\u{fffd}' } else { c })
                    .take(255)
                    .collect()
            };
            let args = args![
                event.realm_id.as_str(),
                &stored.id,
                event.time.0,
                next_pos(),
                &event.kind,
                text(&event.client_id),
                text(&event.user_id),
                text(&event.ip_address),
                doc::write(event)?,
            ];
            tx.exec(INSERT, args).await?;
        }
        Ok(())
    })
    .await
}

/// A page of events behind `after`, and where it ended; `None`: there are no more.
///
/// # Errors
/// [`Error::Unavailable`].
pub async fn list(
    on: &impl Source,
    realm: &RealmId,
    filter: &Filter,
    after: &Place,
    limit: i64,
) -> Result<(Vec<Stored>, Option<Place>), Error> {
    let sql = if filter.ascending { OLDEST } else { NEWEST };
    let args = args![
        realm.as_str(),
        filter.from,
        filter.to,
        &filter.kind,
        &filter.client_id,
        &filter.user_id,
        &filter.ip,
        after.at,
        after.pos,
        &after.id,
        limit,
    ];
    let rows = on.rows(sql.planned_anew(), args).await?;
    let is_full = i64::try_from(rows.len()).is_ok_and(|count| count == limit);
    let end = rows.last().filter(|_| is_full).map(|row| Place::of(sql, row)).transpose()?;
    let stored = |row| Ok(Stored { id: Row::text(row, sql, 2)?, event: doc::read(sql, row, 3)? });
    Ok((rows.iter().map(stored).collect::<Result<_, Error>>()?, end))
}

/// Deletes a realm's events of before `before`, and says how many there were.
///
/// # Errors
/// [`Error::Unavailable`]; what is left is left for the next time.
pub async fn delete_before(db: &Db, realm: &RealmId, before: UnixMs) -> Result<u64, Error> {
    delete(db, DELETE_BEFORE, realm, before).await
}

/// Deletes in batches, oldest first. Each starts where the last one ended, so as not to step over deleted rows.
pub(crate) async fn delete(db: &Db, sql: Sql, realm: &RealmId, before: UnixMs) -> Result<u64, Error> {
    let (mut deleted, mut from) = (0, i64::MIN);
    loop {
        let args = args![realm.as_str(), from, before.0, i64::from(BATCH)];
        let rows = db.rows_alone(sql.planned_anew(), args).await?;
        for row in &rows {
            (deleted, from) = (deleted + 1, from.max(row.int(sql, 0)?));
        }
        if rows.len() < usize::from(BATCH) {
            return Ok(deleted);
        }
    }
}
