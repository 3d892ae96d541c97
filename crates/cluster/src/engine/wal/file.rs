//! A file of the log: made of zeros, filled with records from its front.

use std::{
    collections::VecDeque,
    fs::{self, File},
    io,
    os::unix::fs::FileExt as _,
    path::{Path, PathBuf},
    sync::OnceLock,
};

use crate::engine::{frame::damaged, layout::Record, stored::Place, wal::record::Written};

/// Bytes that a file is made of. What is purged goes file by file.
const SIZE: u64 = 4 << 20;
/// With so many bytes of records it is full: there is room for the writes that are on their way.
pub(super) const FULL: u64 = SIZE / 16 * 15;
/// Zeros that are synced at once, few enough that the log's own syncs do not wait for them.
const PIECE: usize = 256 << 10;
/// Zeros that are written at once. Linux caches a file in pieces as large as the writes that made it, and walks a whole
/// piece for each record that is later synced into it.
const PAGE: usize = 4 << 10;
/// What a disk writes as one: a loss of power leaves each as it was or as it was to be.
const SECTOR: usize = 512;
/// What a file is called until it is the log's.
const PART: &str = "next.part";

/// A file of the log.
#[derive(Debug)]
pub(crate) struct LogFile {
    /// The offset of the log where it begins.
    pub(super) start: u64,
    path: PathBuf,
    /// There from when it is first written to.
    opened: OnceLock<File>,
}

/// The files in a folder, in their order.
pub(super) fn found(dir: &Path) -> io::Result<VecDeque<LogFile>> {
    let mut files = Vec::new();
    for entry in fs::read_dir(dir)? {
        let name = entry?.file_name();
        let digits = name.to_str().and_then(|name| name.strip_prefix("r-")?.strip_suffix(".wal"));
        let Some(Ok(start)) = digits.map(|digits| digits.replace('_', "").parse()) else { continue };
        let file = LogFile::new(dir, start);
        let _ = file.opened.set(File::options().read(true).write(true).open(&file.path)?);
        files.push(file);
    }
    files.sort_unstable_by_key(|file| file.start);
    Ok(files.into())
}

/// Makes a file of zeros that any [`LogFile`] can become. Blocking.
pub(super) fn make(dir: &Path) -> io::Result<File> {
    let path = dir.join(PART);
    // Never one that somebody may still write to.
    if path.exists() {
        fs::remove_file(&path)?;
    }
    let file = File::options().create_new(true).read(true).write(true).open(path)?;
    clear(&file, 0)?;
    Ok(file)
}

/// Makes zeros of what is behind that byte of a file, and has it grow to its size. A full disk may keep it smaller: then it
/// grows with what is written, as long as there is room.
fn clear(file: &File, from: u64) -> io::Result<()> {
    let end = file.metadata()?.len();
    let mut rest = vec![0; usize::try_from(end.saturating_sub(from)).map_err(io::Error::other)?];
    file.read_exact_at(&mut rest, from)?;
    if rest.iter().any(|byte| *byte != 0) {
        write_zeros(file, from, end)?;
    }
    match write_zeros(file, end.max(from), SIZE) {
        Err(error) if !is_full(&error) => Err(error),
        _ => file.sync_all(),
    }
}

fn write_zeros(file: &File, mut at: u64, end: u64) -> io::Result<()> {
    while at < end {
        let piece = usize::try_from(end - at).unwrap_or(PIECE).min(PIECE);
        for from in (0..piece).step_by(PAGE) {
            file.write_all_at(&[0; PAGE][..PAGE.min(piece - from)], at + from as u64)?;
        }
        file.sync_data()?;
        at += piece as u64;
    }
    Ok(())
}

fn is_full(error: &io::Error) -> bool {
    use io::ErrorKind::{FileTooLarge, QuotaExceeded, StorageFull};
    matches!(error.kind(), FileTooLarge | QuotaExceeded | StorageFull)
}

impl LogFile {
    /// One that is not there yet.
    pub(super) fn new(dir: &Path, start: u64) -> Self {
        // Twenty digits, in threes from the right.
        let digits = format!("{start:021}");
        let threes: Vec<_> = (0..7).map(|three| &digits[3 * three..3 * three + 3]).collect();
        let path = dir.join(format!("r-{}.wal", &threes.join("_")[1..]));
        Self { start, path, opened: OnceLock::new() }
    }

    /// The first of a log. Blocking.
    pub(super) fn create(dir: &Path) -> io::Result<Self> {
        let file = Self::new(dir, 0);
        file.begin(dir, make(dir)?)?;
        Ok(file)
    }

    /// Gives it what [`make`] made.
    pub(super) fn begin(&self, dir: &Path, made: File) -> io::Result<()> {
        fs::rename(dir.join(PART), &self.path)?;
        let _ = self.opened.set(made);
        sync_folder(dir)
    }

    /// Its name, for a person.
    pub(super) fn name(&self) -> String {
        self.path.file_name().unwrap_or_default().to_string_lossy().into_owned()
    }

    pub(super) fn file(&self) -> io::Result<&File> {
        self.opened.get().ok_or_else(|| io::Error::other(format!("{} has not been begun", self.name())))
    }

    /// Makes everything zeros again that is behind an offset of the log, and syncs what is before it.
    pub(super) fn clear(&self, from: u64) -> io::Result<()> {
        clear(self.file()?, from - self.start)
    }

    /// Reads the record at a place of it.
    pub(super) fn read_one(&self, place: Place) -> io::Result<Written> {
        let mut bytes = vec![0; place.size as usize];
        self.file()?.read_exact_at(&mut bytes, place.start - self.start)?;
        Written::read(&mut bytes.as_slice())
    }

    /// Reads all its records. At the end of the last file there may be some that a loss of power left unfinished: nobody
    /// was told that they are written, and they are passed over.
    pub(super) fn read(&self, is_last: bool) -> io::Result<Vec<(Place, Written)>> {
        let bytes = fs::read(&self.path)?;
        let (mut records, mut at) = (Vec::new(), 0);
        loop {
            let mut rest = &bytes[at..];
            match Written::read(&mut rest) {
                Ok(written) => {
                    let start = self.start + at as u64;
                    let size = u32::try_from(bytes.len() - at - rest.len()).map_err(io::Error::other)?;
                    records.push((Place { file: self.start, start, size }, written));
                    at = bytes.len() - rest.len();
                }
                Err(_) if bytes[at..].iter().all(|byte| *byte == 0) => return Ok(records),
                Err(_) if is_last && is_unfinished(&bytes, at) && !self.was_synced(&bytes, at) => {
                    tracing::warn!(
                        file = self.name(),
                        at,
                        "a write that was never acknowledged is passed over"
                    );
                    return Ok(records);
                }
                Err(error) => return Err(damaged(format!("{} at byte {at}: {error}", self.name()))),
            }
        }
    }

    /// Whether a record further on says that this byte was synced.
    fn was_synced(&self, bytes: &[u8], at: usize) -> bool {
        let offset = self.start + at as u64;
        (at + 1..bytes.len()).filter(|from| Written::is_change(&bytes[*from..])).any(|from| {
            matches!(Written::read(&mut &bytes[from..]), Ok(Written::Change(Record::Synced(upto))) if upto > offset)
        })
    }
}

/// Whether the record at that byte was not written to its end: it is cut, or a sector of it is still as the file was made.
/// Damage looks otherwise.
fn is_unfinished(bytes: &[u8], at: usize) -> bool {
    let end = at + Written::size(&bytes[at..]);
    // Every record begins with three zeros; they say nothing.
    let mut from = at + 3;
    while from < end {
        let next = (from / SECTOR + 1) * SECTOR;
        let Some(sector) = bytes.get(from..next.min(end)) else { return true };
        if sector.iter().all(|byte| *byte == 0) {
            return true;
        }
        from = next;
    }
    false
}

/// Takes files of a folder away; who has one open can still read it.
pub(super) fn remove<'a>(dir: &Path, files: impl IntoIterator<Item = &'a LogFile>) -> io::Result<()> {
    files.into_iter().try_for_each(|file| fs::remove_file(&file.path))?;
    sync_folder(dir)
}

/// Makes durable which files there are, and what they are called.
fn sync_folder(dir: &Path) -> io::Result<()> {
    File::options().read(true).open(dir)?.sync_all()
}
