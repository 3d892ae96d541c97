//! Reads every row of the database from one snapshot, and writes such rows into an empty database.
//!
//! Rows are copied as they are stored, so secrets stay encrypted. The tables come from the text of the
//! migrations.

mod restore;
mod tables;

use serde_json::Value;

pub use self::{
    restore::{begin_restore, finish_restore, holds_data, insert},
    tables::{ForeignKey, Table, tables},
};
use crate::{
    Db, DbFlavor, Error, ReadSource, Sql, Tx, bulk,
    data_keys::{self, WrappedKey},
    migrate, snapshot,
};

/// The tables for which the manual advises a `gc.ttlseconds` of ten minutes on CockroachDB.
///
/// A backup reads them first, because their snapshot expires after that time. None of them may have a foreign
/// key, since it would be read before the table that it refers to.
pub const SHORT_LIVED: [&str; 6] =
    ["change", "realm_journal", "broker_login", "workflow_event", "webhook_message", "workflow_run"];

/// The values of one row, in the order of its table's columns.
pub type RowValues = Vec<Value>;

/// The database at one moment.
#[derive(Debug)]
pub struct Snapshot {
    tx: Tx,
    /// The IDs of the migration steps that had been applied.
    steps: Vec<String>,
}

impl Snapshot {
    /// Takes a snapshot. The schema may be that of an earlier release.
    ///
    /// # Errors
    /// [`Error::Refused`] for a database without a schema, or with that of a later release; [`Error::Unavailable`].
    pub async fn take(db: &Db) -> Result<Self, Error> {
        let tx = Tx::snapshot(db, snapshot::begin(db.flavor()));
        let steps = migrate::applied(&tx).await?;
        if steps.is_empty() {
            return Err(Error::Refused("it has no tables of Keyraft".into()));
        }
        if !migrate::knows(&steps) {
            return Err(Error::Refused("a later release has migrated it; use that release".into()));
        }

        Ok(Self { tx, steps })
    }

    /// Returns the migration steps that had been applied.
    pub fn steps(&self) -> &[String] {
        &self.steps
    }

    /// Returns the tables that existed, the short-lived ones first.
    ///
    /// Each table comes after the table that its foreign key refers to.
    pub fn tables(&self) -> impl Iterator<Item = &'static Table> {
        self.short_lived_tables().chain(self.lasting_tables())
    }

    /// Returns the [short-lived](SHORT_LIVED) tables that existed. Read them before any other table is scanned.
    pub fn short_lived_tables(&self) -> impl Iterator<Item = &'static Table> {
        self.existing_tables().filter(|table| SHORT_LIVED.contains(&table.name.as_str()))
    }

    /// Returns the other tables that existed, each after the table that its foreign key refers to.
    pub fn lasting_tables(&self) -> impl Iterator<Item = &'static Table> {
        self.existing_tables().filter(|table| !SHORT_LIVED.contains(&table.name.as_str()))
    }

    fn existing_tables(&self) -> impl Iterator<Item = &'static Table> {
        tables().iter().filter(|table| self.steps.contains(&table.step))
    }

    /// Returns the data keys, newest first.
    pub async fn data_keys(&self) -> Result<Vec<WrappedKey>, Error> {
        data_keys::list(&self.tx).await
    }

    /// Returns the number of rows in the [lasting tables](Self::lasting_tables), which it scans.
    pub async fn count_lasting_rows(&self) -> Result<u64, Error> {
        let mut count = 0;
        for table in self.lasting_tables() {
            for row in self.tx.rows(table.count, Vec::new()).await? {
                count += row.int(tables::TOTAL)?.unsigned_abs();
            }
        }
        Ok(count)
    }

    /// Returns the rows that follow `after`: as many as fit into a few MiB, and none at the table's end.
    pub async fn page(&self, table: &Table, after: Option<&RowValues>) -> Result<Vec<RowValues>, Error> {
        let (reads, mut args) = match after {
            Some(row) => (&table.next_page, table.key_of(row)?),
            None => (&table.first_page, Vec::new()),
        };

        // Count the rows that fit, from their sizes alone.
        let mut bytes = 0;
        let mut count = 0_i64;
        for row in self.tx.rows(reads.sizes, args.clone()).await? {
            count += 1;
            bytes += row.int(tables::SIZE)?.unsigned_abs();
            if bytes >= bulk::BYTES as u64 {
                break;
            }
        }

        args.push(count.into());
        let rows = self.tx.rows(reads.rows, args).await?;
        rows.iter().map(|row| table.values_of(row)).collect()
    }

    /// Releases the snapshot.
    pub async fn end(self) {
        self.tx.roll_back().await;
    }
}

/// Returns this module's statements for CockroachDB, for tests that parse them.
pub fn statements() -> Vec<Sql> {
    let mut statements = Vec::new();
    for table in tables() {
        statements.extend([
            table.count,
            table.first_page.sizes,
            table.first_page.rows,
            table.next_page.sizes,
            table.next_page.rows,
            table.insert,
        ]);
    }

    statements.extend(restore::ALL.iter().copied());
    statements.push(snapshot::begin(DbFlavor::Cockroach));
    statements
}
