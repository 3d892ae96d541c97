//! Kills hung commands, so that a test that never ends fails only its own suite.

use std::{
    collections::BTreeMap,
    env,
    ffi::OsStr,
    fs,
    process::Command,
    sync::mpsc::{self, RecvTimeoutError, Sender},
    thread::{self, JoinHandle},
    time::Duration,
};

/// The variable with the seconds for which a test waits for a server.
pub(crate) const WAIT: &str = "KEYRAFT_TEST_TIMEOUT";
const DEFAULT_WAIT: u64 = 60;
/// The time limit of one command, as a multiple of that.
const WAITS: u64 = 40;

/// A watchdog that runs until it is notified that its command has ended.
pub(crate) struct Watchdog {
    ended: Sender<()>,
    watcher: JoinHandle<bool>,
    limit: Duration,
}

impl Watchdog {
    /// Starts watching the process of a command and all its descendants.
    pub(crate) fn start(command: &Command, process: u32) -> Self {
        let limit = limit(command, env::var_os(WAIT).as_deref());
        let (ended, end) = mpsc::channel();
        let watcher = thread::spawn(move || {
            let late = end.recv_timeout(limit) == Err(RecvTimeoutError::Timeout);
            if late {
                kill(&process_tree(process, &parents()));
            }
            late
        });
        Self { ended, watcher, limit }
    }

    /// Stops watching. Returns a failure message if the command was killed.
    pub(crate) fn done(self) -> Option<String> {
        drop(self.ended);
        let late = self.watcher.join().unwrap_or_default();
        late.then(|| format!("killed after {} minutes", self.limit.as_secs() / 60))
    }
}

/// Returns the time limit of a command. It grows with the command's own value of [`WAIT`], or else with the inherited one.
fn limit(command: &Command, inherited_wait: Option<&OsStr>) -> Duration {
    let own_wait = command.get_envs().find(|(name, _)| *name == WAIT).and_then(|(_, value)| value);
    let wait = own_wait.or(inherited_wait).and_then(|seconds| seconds.to_str()?.parse().ok());

    Duration::from_secs(WAITS * wait.unwrap_or(DEFAULT_WAIT).max(DEFAULT_WAIT))
}

/// Returns the parent of every process, if `/proc` is available.
fn parents() -> BTreeMap<u32, u32> {
    let entries = fs::read_dir("/proc").into_iter().flatten().filter_map(Result::ok);
    let processes = entries.filter_map(|entry| entry.file_name().to_str()?.parse().ok());
    processes.filter_map(|process: u32| Some((process, parent(process)?))).collect()
}

/// Reads the parent from `/proc/PID/stat`, where it follows the name in parentheses and the state.
fn parent(process: u32) -> Option<u32> {
    let stat = fs::read_to_string(format!("/proc/{process}/stat")).ok()?;
    stat.rsplit_once(')')?.1.split_whitespace().nth(1)?.parse().ok()
}

/// Returns a process and all its descendants, parents first.
fn process_tree(root: u32, parents: &BTreeMap<u32, u32>) -> Vec<u32> {
    let mut process_tree = vec![root];
    let mut next = 0;
    while let Some(parent) = process_tree.get(next).copied() {
        process_tree.extend(parents.iter().filter(|(_, of)| **of == parent).map(|(child, _)| *child));
        next += 1;
    }
    process_tree
}

fn kill(processes: &[u32]) {
    let ids = processes.iter().map(u32::to_string);
    // Some of the processes may have exited already.
    let _ = Command::new("kill").arg("-KILL").args(ids).status();
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn process_tree_contains_exactly_the_descendants() {
        let parents = BTreeMap::from([(2, 1), (3, 1), (4, 2), (5, 4), (6, 3)]);

        assert_eq!(process_tree(2, &parents), [2, 4, 5]);
    }

    #[test]
    fn limit_grows_with_the_wait_of_the_tests_and_is_at_least_forty_minutes() {
        for (own_wait, inherited_wait, minutes) in [
            (None, None, 40),
            (None, Some("240"), 160),
            (None, Some("5"), 40),
            (Some("420"), Some("240"), 280),
        ] {
            let mut command = Command::new("true");
            command.envs(own_wait.map(|seconds| (WAIT, seconds)));

            assert_eq!(limit(&command, inherited_wait.map(OsStr::new)), Duration::from_mins(minutes));
        }
    }

    #[test]
    fn finished_command_is_not_killed() {
        let mut command = Command::new("true");
        let mut child = command.spawn().unwrap();
        let watch = Watchdog::start(&command, child.id());

        child.wait().unwrap();

        assert_eq!(watch.done(), None);
    }
}
