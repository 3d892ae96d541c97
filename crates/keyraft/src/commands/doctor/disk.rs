//! Measures the disk's fsync latency. A login completes only after a majority of nodes has synced it to disk.

#![expect(clippy::disallowed_methods, reason = "a command that serves no requests may block on its disk")]

use std::{
    fs,
    io::{self, Write as _},
    path::Path,
    time::{Duration, Instant},
};

use super::Finding;
use crate::dev;

/// The number of fsync samples.
const TIMES: usize = 21;
/// The fsync time above which every login is noticeably slower.
const SLOW: Duration = Duration::from_millis(20);

pub(super) fn look(folder: &Path) -> Finding {
    let measured = dev::make_folder(folder).and_then(|()| Ok(measure(folder)?));
    match measured {
        Ok((usual, longest)) => judge(folder, usual, longest),
        Err(error) => {
            let remedy = "Set data_dir to a folder that this user can write to, on a disk with free space.";
            Finding::wrong("disk", format!("{}: {error:#}", folder.display()), remedy)
        }
    }
}

/// Returns the median and the maximum time to write and sync 4 KiB.
fn measure(folder: &Path) -> io::Result<(Duration, Duration)> {
    let path = folder.join(format!("doctor-{}", std::process::id()));
    let mut file = fs::File::create(&path)?;
    let times = (0..TIMES).map(|_| {
        let began = Instant::now();
        file.write_all(&[0; 4_096])?;
        file.sync_data()?;
        Ok(began.elapsed())
    });
    let times: io::Result<Vec<Duration>> = times.collect();
    fs::remove_file(&path)?;
    let mut times = times?;
    times.sort_unstable();
    Ok((times[TIMES / 2], times[TIMES - 1]))
}

fn judge(folder: &Path, usual: Duration, longest: Duration) -> Finding {
    let millis = |span: Duration| span.as_secs_f64() * 1_000.0;
    let what = format!(
        "{}: a synced write takes {:.1} ms, the longest {:.1} ms",
        folder.display(),
        millis(usual),
        millis(longest)
    );
    if usual <= SLOW {
        return Finding::well("disk", what);
    }
    Finding::doubtful(
        "disk",
        what,
        "Each login waits for it. Give the nodes local SSDs, or volumes with more IOPS.",
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::commands::doctor::State;

    #[test]
    fn a_slow_disk_is_doubtful_and_one_that_takes_nothing_is_wrong() {
        let folder = std::env::temp_dir().join(format!("keyraft-doctor-{}", std::process::id()));
        let [fast, slow] = [1, 30].map(Duration::from_millis);

        assert_eq!(judge(&folder, fast, slow).state, State::Well);
        assert_eq!(judge(&folder, slow, slow).state, State::Doubtful);
        assert_ne!(look(&folder).state, State::Wrong);
        assert_eq!(fs::read_dir(&folder).expect("the folder").count(), 0, "nothing stays behind");
        assert_eq!(look(Path::new("/proc/nowhere")).state, State::Wrong);
        fs::remove_dir_all(folder).expect("to clean up");
    }
}
