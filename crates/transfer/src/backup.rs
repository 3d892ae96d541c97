//! Writes a backup of the whole database to a stream, checks one, and restores one.
//!
//! `docs/internals/decisions/0072-backup-file.md` describes the file and the reasons for it.

mod file;
mod orphans;

use std::io::{self, Read, Write};

use keyraft_crypto::seal::{DataKey, KeyPurpose, MasterKeys};
use keyraft_model::UnixMs;
use keyraft_store::{
    Db, Isolation, Tx,
    backup::{self, RowValues, Snapshot, Table},
    migrate,
};

use self::file::{BackupReader, BackupWriter, Line, TableStart};
pub use self::{file::Header, orphans::Orphans};
use crate::progress::{Stage, StageCounter};

/// The size of the lines after which a restore inserts their rows.
const BATCH_BYTES: usize = 1 << 20;

/// The reason why a backup cannot be written or restored.
#[derive(Debug, thiserror::Error)]
pub enum BackupError {
    /// The stream failed.
    #[error(transparent)]
    Io(#[from] io::Error),
    /// The database failed or cannot be used.
    #[error(transparent)]
    Store(#[from] keyraft_store::Error),
    /// The stream does not begin like a backup.
    #[error(
        "it was not written by `keyraft backup`, or was decompressed since; realm exports are read by `keyraft import`"
    )]
    NotABackup,
    /// The stream ends early, or its bytes have changed.
    #[error("it is incomplete or damaged: {0}")]
    Damaged(String),
    /// The backup has a file format or a schema that this release does not know.
    #[error("it is from a later release of Keyraft; use that release")]
    LaterRelease,
    /// No master key unwraps the data key.
    #[error("none of the master keys opens it; add the key that the server had to KEYRAFT_MASTER_KEY")]
    WrongMasterKey,
    /// No server has used the database.
    #[error("it holds no data")]
    NoData,
    /// The target of a restore is in use.
    #[error("the database already holds data; restore into an empty one")]
    HasData,
    /// A row exceeds the limit of a line.
    #[error("a row is larger than {} MiB", file::MAX_LINE_BYTES >> 20)]
    RowTooLarge,
    /// So many rows lack their parent that the database must have been damaged.
    #[error("more than {} of its rows belong to rows that it lacks", orphans::MAX_ORPHANS)]
    TooManyOrphans,
}

/// The description of a complete backup.
#[derive(Debug)]
pub struct Contents {
    /// Its first line.
    pub header: Header,
    /// The number of rows.
    pub rows: u64,
}

/// A backup that this release can restore.
#[derive(Debug)]
pub struct CheckedBackup {
    /// Its description.
    pub contents: Contents,
    /// The rows that a restore skips, because the row that their foreign key names is missing.
    pub orphans: Orphans,
}

/// Writes all rows of one snapshot, without changing the database.
pub async fn write(
    db: &Db,
    masters: &MasterKeys,
    now: UnixMs,
    to: impl Write,
    progress: &StageCounter,
) -> Result<Contents, BackupError> {
    let snapshot = Snapshot::take(db).await?;
    let written = write_snapshot(&snapshot, masters, now, to, progress).await;
    snapshot.end().await;
    written
}

async fn write_snapshot(
    snapshot: &Snapshot,
    masters: &MasterKeys,
    now: UnixMs,
    to: impl Write,
    progress: &StageCounter,
) -> Result<Contents, BackupError> {
    let data_keys = snapshot.data_keys().await?.into_iter().map(|key| key.wrapped).collect();
    let header = Header::new(now, snapshot.steps().to_vec(), data_keys);
    let mut writer = BackupWriter::begin(to, &header, checksum_key(&header, masters)?)?;

    // These tables come even before the count: on CockroachDB, their snapshot can expire while it scans the
    // large tables.
    progress.begin(Stage::new("backing up short-lived rows", None));
    for table in snapshot.short_lived_tables() {
        write_table(snapshot, table, &mut writer, progress).await?;
    }

    progress.begin(Stage::new("counting rows", None));
    let lasting_rows = snapshot.count_lasting_rows().await?;

    progress.begin(Stage::new("backing up rows", Some(lasting_rows)));
    for table in snapshot.lasting_tables() {
        write_table(snapshot, table, &mut writer, progress).await?;
    }

    Ok(Contents { rows: writer.finish()?, header })
}

async fn write_table(
    snapshot: &Snapshot,
    table: &Table,
    writer: &mut BackupWriter<impl Write>,
    progress: &StageCounter,
) -> Result<(), BackupError> {
    writer.table(&TableStart::of(table))?;

    let mut last = None;
    loop {
        let mut page = snapshot.page(table, last.as_ref()).await?;
        page.iter().try_for_each(|row| writer.row(row))?;
        progress.advance(page.len());

        last = page.pop();
        if last.is_none() {
            return Ok(());
        }
    }
}

/// Reads a backup to its end, and checks that this release can restore it with these master keys.
///
/// `reopen` returns the backup from its start, once for each pass.
pub fn check<R: Read>(
    reopen: impl Fn() -> io::Result<R>,
    masters: &MasterKeys,
) -> Result<CheckedBackup, BackupError> {
    let (mut reader, header) = open(reopen()?, masters)?;
    // The reader verifies the checksum when it reaches the end.
    while reader.advance()? {}
    let contents = Contents { header, rows: reader.rows() };

    let orphans = orphans::find(contents.rows, || open_again(reopen()?, masters, &contents))?;
    Ok(CheckedBackup { contents, orphans })
}

/// Creates the schema in an empty database, and writes a [checked](check) backup's rows in one transaction.
///
/// `reopen` returns the backup from its start, once for each attempt.
pub async fn restore<R: Read + Send>(
    db: &Db,
    masters: &MasterKeys,
    checked: &CheckedBackup,
    reopen: impl Fn() -> io::Result<R> + Sync,
) -> Result<(), BackupError> {
    if backup::holds_data(db).await? {
        return Err(BackupError::HasData);
    }
    migrate::run(db, "restore").await?;
    db.write_long(Isolation::ReadCommitted, async |tx| load(&tx, reopen()?, masters, checked).await).await
}

/// Inserts the rows of a backup, except its orphans.
///
/// The reader compares the checksum at the last line, so the transaction is rolled back if the file has
/// changed since its check.
async fn load(
    tx: &Tx,
    from: impl Read,
    masters: &MasterKeys,
    checked: &CheckedBackup,
) -> Result<(), BackupError> {
    let mut reader = open_again(from, masters, &checked.contents)?;
    backup::begin_restore(tx).await?;

    let mut batch = Batch::default();
    while reader.advance()? {
        match reader.line()? {
            Line::Table(start) => {
                batch.insert(tx).await?;
                batch.table = Some(start.table()?);
            }
            // `reader.rows()` is the number of the current row.
            Line::Row(_) if checked.orphans.has_row(reader.rows()) => {}
            Line::Row(row) => {
                batch.rows.push(row);
                batch.bytes += reader.line_bytes();
                if batch.bytes >= BATCH_BYTES {
                    batch.insert(tx).await?;
                }
            }
        }
    }

    batch.insert(tx).await?;
    Ok(backup::finish_restore(tx, &checked.contents.header.steps).await?)
}

/// Rows of one table that wait for their insertion.
#[derive(Default)]
struct Batch {
    table: Option<&'static Table>,
    rows: Vec<RowValues>,
    bytes: usize,
}

impl Batch {
    async fn insert(&mut self, tx: &Tx) -> Result<(), BackupError> {
        self.bytes = 0;
        match self.table {
            Some(table) => Ok(backup::insert(tx, table, std::mem::take(&mut self.rows)).await?),
            None if self.rows.is_empty() => Ok(()),
            None => Err(BackupError::Damaged("a row belongs to no table".to_owned())),
        }
    }
}

/// Opens a backup, and refuses one whose schema has migration steps that this release does not know.
fn open<R: Read>(from: R, masters: &MasterKeys) -> Result<(BackupReader<R>, Header), BackupError> {
    BackupReader::begin(from, |header| {
        if migrate::knows(&header.steps) {
            checksum_key(header, masters)
        } else {
            Err(BackupError::LaterRelease)
        }
    })
}

/// Opens a backup for another pass. What earlier passes have found holds only for the same backup.
fn open_again<R: Read>(
    from: R,
    masters: &MasterKeys,
    first: &Contents,
) -> Result<BackupReader<R>, BackupError> {
    let (reader, header) = open(from, masters)?;
    if header != first.header {
        return Err(BackupError::Damaged("it was replaced while it was read".to_owned()));
    }
    Ok(reader)
}

/// Derives the key of the checksum from the newest data key, which is the first. A restored server needs all
/// data keys, so the master keys must open all of them.
fn checksum_key(header: &Header, masters: &MasterKeys) -> Result<DataKey, BackupError> {
    let keys = header.data_keys.iter().map(|wrapped| masters.unwrap(wrapped)).collect::<Result<Vec<_>, _>>();
    let keys = keys.map_err(|_| BackupError::WrongMasterKey)?;
    Ok(keys.first().ok_or(BackupError::NoData)?.derive(KeyPurpose::BackupChecksum, ""))
}
