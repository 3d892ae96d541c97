//! A range of log entries. Those that are only on disk are read lazily.

use std::io;

use futures::{Stream, StreamExt as _, stream};

use crate::engine::{applier::blocking, layout::Entry, stored::Place, types::LogEntry, wal::Files};

/// The number of entries read from files at a time.
const AT_ONCE: usize = 256;

/// The log's entries in a range.
pub(crate) struct Found {
    /// Indexes and locations of the entries that are only on disk.
    pub(crate) stored: Vec<(u64, Place)>,
    /// The files that contain them.
    pub(crate) files: Option<Files>,
    /// The subsequent entries, which are in memory.
    pub(crate) here: Vec<Entry>,
}

impl Found {
    /// Streams all entries. At startup the range may be the whole log, which is many times larger when decoded.
    pub(crate) fn stream(self) -> impl Stream<Item = io::Result<LogEntry>> + Send {
        let Self { stored, files, here } = self;
        let batches: Vec<_> = stored.chunks(AT_ONCE).map(<[_]>::to_vec).collect();
        let stored = stream::iter(batches).then(move |batch| read(batch, files.clone()));
        let here = stream::iter(here.into_iter().map(|entry| LogEntry::try_from(&entry)));
        stored.flat_map(stream::iter).chain(here)
    }
}

/// Reads entries from files, off the async threads.
async fn read(places: Vec<(u64, Place)>, files: Option<Files>) -> Vec<io::Result<LogEntry>> {
    let Some(files) = files else { return Vec::new() };
    let entry = move |(index, place): (u64, Place)| LogEntry::try_from(&place.read(index, &files)?);
    let read = blocking(move || places.into_iter().map(entry).collect::<io::Result<Vec<_>>>());
    match read.await {
        Ok(entries) => entries.into_iter().map(Ok).collect(),
        Err(error) => vec![Err(error)],
    }
}
