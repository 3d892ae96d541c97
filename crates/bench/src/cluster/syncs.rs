//! Measures the cost of one fsync on a disk, independently of any log.

use std::{
    fs::File,
    io::Write as _,
    path::Path,
    time::{Duration, Instant},
};

use anyhow::Result;

/// The number of samples.
const COUNT: usize = 200;

/// Returns the median time to append 4 KiB to a file in `folder` and sync it.
pub(crate) fn median(folder: &Path) -> Result<Duration> {
    let path = folder.join("syncs");
    let mut file = File::options().create(true).append(true).open(&path)?;
    let mut took = Vec::new();
    for _ in 0..COUNT {
        let began = Instant::now();
        file.write_all(&[7; 4_096])?;
        file.sync_data()?;
        took.push(began.elapsed());
    }
    std::fs::remove_file(&path)?;
    took.sort_unstable();
    Ok(took[COUNT / 2])
}
