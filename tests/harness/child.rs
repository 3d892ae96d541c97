//! A process that a test starts, and that ends with the test.

use std::{
    fs::File,
    path::{Path, PathBuf},
    process::{Command, ExitStatus, Stdio},
    time::{Duration, Instant},
};

use anyhow::{Context as _, Result, bail};
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use uuid::Uuid;

use crate::{eventually, not_yet, ready_if};

/// Raises the open file limit of this process and its future children to the hard limit. Some systems default to 1,024.
///
/// # Errors
/// The system refuses.
pub fn many_files() -> Result<()> {
    /// macOS may refuse its own hard limit, which is "unlimited", but accepts this one.
    const OPEN_MAX: u64 = 10_240;

    let limit = getrlimit(Resource::Nofile);
    let current = limit.maximum.or_else(|| limit.current.map(|current| current.max(OPEN_MAX)));
    Ok(setrlimit(Resource::Nofile, Rlimit { current, ..limit })?)
}

/// A running program with a folder of its own; both go away when the value is dropped.
#[derive(Debug)]
pub struct Child {
    process: std::process::Child,
    folder: PathBuf,
    name: String,
    /// Bytes at the start of the log that belong to earlier tests.
    log_start: usize,
}

impl Child {
    /// Makes an empty folder for a program called `name`.
    ///
    /// # Errors
    /// A file system error.
    pub fn folder(name: &str) -> Result<PathBuf> {
        // Short, because a node's control socket is below it: macOS allows 104 bytes, of which `TMPDIR` takes 49.
        let (random, ..) = Uuid::new_v4().as_fields();
        let folder = std::env::temp_dir().join(format!("keyraft-test-{name}-{random:08x}"));
        std::fs::create_dir_all(&folder).with_context(|| format!("making {}", folder.display()))?;
        Ok(folder)
    }

    /// Starts `command`. Its output goes to `log` in `folder`, which is removed at the end.
    ///
    /// # Errors
    /// The program cannot be started.
    pub fn start(name: &str, folder: PathBuf, command: &mut Command) -> Result<Self> {
        let log = File::create(folder.join("log"))?;
        let process = command
            .stdin(Stdio::null())
            .stdout(log.try_clone()?)
            .stderr(log)
            .spawn()
            .with_context(|| format!("starting {name}"))?;
        Ok(Self { process, folder, name: name.to_owned(), log_start: 0 })
    }

    /// Waits until `ready` returns true.
    ///
    /// # Errors
    /// The program has ended, or is not ready in time; the error carries the end of its log.
    pub async fn wait_until(&mut self, mut ready: impl AsyncFnMut() -> bool) -> Result<()> {
        eventually(async || {
            if ready().await {
                return Ok(());
            }
            if let Some(status) = self.process.try_wait()? {
                bail!("it ended ({status})");
            }
            Err(not_yet("it is still starting"))
        })
        .await
        .with_context(|| format!("{} is not ready:\n{}", self.name, self.log()))
    }

    /// Kills the program and starts `command` in its place, appending to the log.
    ///
    /// # Errors
    /// The program cannot be started.
    pub fn crash(&mut self, command: &mut Command) -> Result<()> {
        self.kill()?;
        self.start_again(command)
    }

    /// Kills the program.
    ///
    /// # Errors
    /// An operating system error.
    pub fn kill(&mut self) -> Result<()> {
        self.process.kill()?;
        self.process.wait()?;
        Ok(())
    }

    /// Asks the program to end, and waits until it has.
    ///
    /// # Errors
    /// It does not end in time.
    pub async fn terminate(&mut self) -> Result<()> {
        self.ask_to_end();
        eventually(async || ready_if!(self.has_ended()?, "it still runs"))
            .await
            .with_context(|| format!("{} does not end:\n{}", self.name, self.log()))
    }

    /// Starts `command` in the place of the program that has ended; the log goes on.
    ///
    /// # Errors
    /// The program cannot be started.
    pub fn start_again(&mut self, command: &mut Command) -> Result<()> {
        let log = File::options().append(true).open(self.folder.join("log"))?;
        let command = command.stdin(Stdio::null()).stdout(log.try_clone()?).stderr(log);
        self.process = command.spawn().with_context(|| format!("starting {} again", self.name))?;
        Ok(())
    }

    /// The program is running.
    ///
    /// # Errors
    /// It has ended; the error carries the end of its log.
    pub fn still_runs(&mut self) -> Result<()> {
        if let Some(status) = self.process.try_wait()? {
            bail!("{} ended ({status}):\n{}", self.name, self.log());
        }
        Ok(())
    }

    /// Pauses or resumes the program. A pause returns once every thread has stopped.
    ///
    /// # Errors
    /// An operating system error.
    pub fn freeze(&self, still: bool) -> Result<()> {
        use rustix::process::{Pid, Signal, WaitId, WaitIdOptions, kill_process, waitid};
        let id = Pid::from_raw(i32::try_from(self.process.id())?).context("a process has an id")?;
        kill_process(id, if still { Signal::STOP } else { Signal::CONT })?;
        if still {
            waitid(WaitId::Pid(id), WaitIdOptions::STOPPED | WaitIdOptions::EXITED | WaitIdOptions::NOWAIT)?;
        }
        Ok(())
    }

    /// Whether the program has ended by itself.
    ///
    /// # Errors
    /// An operating system error.
    pub fn has_ended(&mut self) -> Result<bool> {
        Ok(self.process.try_wait()?.is_some())
    }

    /// Returns the program's exit status once it has ended.
    pub(crate) fn exit_status(&mut self) -> Result<Option<ExitStatus>> {
        Ok(self.process.try_wait()?)
    }

    /// The id of the process.
    pub fn id(&self) -> u32 {
        self.process.id()
    }

    /// Everything that the program has written.
    pub fn whole_log(&self) -> String {
        std::fs::read(self.folder.join("log")).map_or_default(|log| {
            String::from_utf8_lossy(log.get(self.log_start..).unwrap_or_default()).into_owned()
        })
    }

    /// Hides what the program has written so far from [`Child::whole_log`] and [`Child::log`].
    pub(crate) fn restart_log(&mut self) -> Result<()> {
        self.log_start = usize::try_from(std::fs::metadata(self.folder.join("log"))?.len())?;
        Ok(())
    }

    /// The last lines of what the program has written.
    pub fn log(&self) -> String {
        tail(&self.whole_log())
    }

    /// The folder that goes away with the program.
    pub fn path(&self) -> &Path {
        &self.folder
    }
}

impl Drop for Child {
    fn drop(&mut self) {
        self.end();
        // A folder that stays behind harms nothing.
        let _ = std::fs::remove_dir_all(&self.folder);
    }
}

impl Child {
    /// Asks the program to stop, so that it can stop its own children, and kills it after 5 seconds.
    fn end(&mut self) {
        if !matches!(self.process.try_wait(), Ok(None)) {
            return;
        }
        self.ask_to_end();
        let asked = Instant::now();
        while asked.elapsed() < Duration::from_secs(5) {
            if !matches!(self.process.try_wait(), Ok(None)) {
                return;
            }
            std::thread::sleep(Duration::from_millis(10));
        }
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}

impl Child {
    pub(crate) fn ask_to_end(&self) {
        let Ok(id) = i32::try_from(self.process.id()) else { return };
        if let Some(pid) = rustix::process::Pid::from_raw(id) {
            let _ = rustix::process::kill_process(pid, rustix::process::Signal::TERM);
        }
    }
}

/// Returns the last lines of a log.
pub(crate) fn tail(log: &str) -> String {
    let lines: Vec<&str> = log.lines().collect();
    lines[lines.len().saturating_sub(30)..].join("\n")
}
