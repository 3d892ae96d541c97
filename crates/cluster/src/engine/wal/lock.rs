//! Locks a log folder for one process.

use std::{
    fs::{File, TryLockError},
    io,
    path::Path,
};

/// The lock on a log folder, held until it is dropped.
#[derive(Debug)]
pub(crate) struct Lock(#[expect(dead_code, reason = "an open file is the lock")] File);

impl Lock {
    /// Locks a folder.
    ///
    /// # Errors
    /// [`io::ErrorKind::WouldBlock`] if another process holds the lock.
    pub(crate) fn take(dir: &Path) -> io::Result<Self> {
        let file = File::options().create(true).truncate(false).write(true).open(dir.join("LOCK"))?;
        match file.try_lock() {
            Ok(()) => Ok(Self(file)),
            Err(TryLockError::Error(error)) => Err(error),
            Err(TryLockError::WouldBlock) => {
                let what = format!("another process uses {}; stop it first", dir.display());
                Err(io::Error::new(io::ErrorKind::WouldBlock, what))
            }
        }
    }
}
