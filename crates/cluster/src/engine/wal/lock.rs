//! Locks a log folder for one process.

use std::{
    fs::{File, TryLockError},
    io,
    path::Path,
};

/// The lock on a log folder, held until it is dropped.
#[derive(Debug)]
pub(crate) struct Lock(File);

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

impl Drop for Lock {
    /// Unlocks explicitly: a child process shares the open file between `fork` and `exec`, so closing it is not enough.
    fn drop(&mut self) {
        if let Err(error) = self.0.unlock() {
            tracing::debug!(%error, "failed to unlock the log folder");
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lock_is_released_although_its_file_is_still_shared() {
        let dir = std::env::temp_dir().join(format!("keyraft-lock-{:032x}", rand::random::<u128>()));
        std::fs::create_dir(&dir).unwrap();
        let lock = Lock::take(&dir).unwrap();
        let _inherited = lock.0.try_clone().unwrap();
        assert!(Lock::take(&dir).is_err());

        drop(lock);

        assert!(Lock::take(&dir).is_ok());
        std::fs::remove_dir_all(dir).unwrap();
    }
}
