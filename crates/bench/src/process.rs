//! Reads process statistics from the operating system, and stops processes.

#![expect(clippy::disallowed_methods, reason = "the load generator may wait for files")]

use std::{
    process::{Child, Command, ExitStatus},
    time::{Duration, Instant},
};

use anyhow::Context as _;

/// The interval at which the kernel's high-water mark is read. A peak within the last interval would be missed.
const POLL: Duration = Duration::from_millis(20);

/// Clock ticks per second in `/proc/PID/stat`: 100 on every supported Linux.
const TICKS: f64 = 100.0;

/// The time that a process has to exit before it is killed.
const TIMEOUT: Duration = Duration::from_secs(30);

/// Stops a process with SIGTERM, as an operator would, so that it writes its files on exit.
pub(crate) fn end(process: &mut Child) {
    // The standard library can send only SIGKILL. `kill` is a builtin of every shell, but not always a program.
    let _ = Command::new("sh").args(["-c", &format!("kill {}", process.id())]).status();
    let began = Instant::now();
    while began.elapsed() < TIMEOUT && matches!(process.try_wait(), Ok(None)) {
        std::thread::sleep(Duration::from_millis(5));
    }
    let _ = process.kill();
    let _ = process.wait();
}

/// Returns the CPU time of a process, in seconds.
pub(crate) fn cpu_seconds(pid: u32) -> anyhow::Result<f64> {
    Ok(Stat::of(pid)?.own as f64 / TICKS)
}

/// Returns the CPU time of a process and its children, running or exited, such as PostgreSQL and its backends.
pub(crate) fn cpu_seconds_with_children(pid: u32) -> anyhow::Result<f64> {
    loop {
        let parent = Stat::of(pid)?;
        let children = Stat::all_in("/proc")?.filter(|stat| stat.parent == u64::from(pid));
        let running: u64 = children.map(|child| child.own + child.exited_children).sum();
        // A child that exited in between may be in neither sum.
        if Stat::of(pid)?.exited_children == parent.exited_children {
            return Ok((parent.own + parent.exited_children + running) as f64 / TICKS);
        }
    }
}

/// Returns the CPU time of a JVM's JIT compiler threads; zero for any other process.
pub(crate) fn jit_cpu_seconds(pid: u32) -> anyhow::Result<f64> {
    let folder = format!("/proc/{pid}/task");
    // Linux cuts the name `C2 CompilerThread0` to 15 bytes.
    let compilers = Stat::all_in(&folder)?.filter(|thread| thread.name.ends_with(" CompilerThre"));
    Ok(compilers.map(|thread| thread.own).sum::<u64>() as f64 / TICKS)
}

/// The `stat` file of a process or thread. Times are in ticks.
#[derive(Debug, PartialEq, Eq)]
struct Stat {
    name: String,
    parent: u64,
    own: u64,
    exited_children: u64,
}

impl Stat {
    fn of(pid: u32) -> anyhow::Result<Self> {
        let text = std::fs::read_to_string(format!("/proc/{pid}/stat")).context("no such process")?;
        Self::parse(&text).context("unreadable stat")
    }

    fn all_in(folder: &str) -> anyhow::Result<impl Iterator<Item = Self>> {
        let entries = std::fs::read_dir(folder).context("no such process")?.flatten();
        Ok(entries.filter_map(|entry| Self::parse(&std::fs::read_to_string(entry.path().join("stat")).ok()?)))
    }

    fn parse(text: &str) -> Option<Self> {
        // The name is in parentheses and may contain any character.
        let (name, rest) = text.split_once('(')?.1.rsplit_once(") ")?;
        let field = |index: usize| rest.split(' ').nth(index)?.parse::<u64>().ok();
        Some(Self {
            name: name.to_owned(),
            parent: field(1)?,
            own: field(11)? + field(12)?,
            exited_children: field(13)? + field(14)?,
        })
    }
}

/// Returns the resident memory in bytes.
pub(crate) fn resident_bytes(pid: u32) -> anyhow::Result<f64> {
    status_bytes(pid, "VmRSS:")
}

/// Returns the peak resident memory of a process, in bytes.
pub(crate) fn peak_resident_bytes(pid: u32) -> anyhow::Result<f64> {
    status_bytes(pid, "VmHWM:")
}

/// Waits for a process, and returns its exit status and its peak resident memory in MiB.
pub(crate) fn wait_with_peak(mut child: Child) -> anyhow::Result<(ExitStatus, f64)> {
    let mut peak = 0.0_f64;
    loop {
        peak = peak.max(peak_resident_bytes(child.id()).unwrap_or(0.0));
        match child.try_wait()? {
            Some(status) => return Ok((status, peak / f64::from(1 << 20))),
            None => std::thread::sleep(POLL),
        }
    }
}

fn status_bytes(pid: u32, field: &str) -> anyhow::Result<f64> {
    let status = std::fs::read_to_string(format!("/proc/{pid}/status")).context("no such process")?;
    let line = status.lines().find(|line| line.starts_with(field)).context("no memory figure")?;
    let kib: f64 = line
        .split_whitespace()
        .nth(1)
        .and_then(|text| text.parse().ok())
        .context("unreadable memory figure")?;
    Ok(kib * 1024.0)
}

/// Describes the machine: its number of cores and their model.
pub(crate) fn machine() -> String {
    let text = std::fs::read_to_string("/proc/cpuinfo").unwrap_or_default();
    let model = text.lines().find_map(|line| line.strip_prefix("model name")?.split_once(": "));
    let cores = text.lines().filter(|line| line.starts_with("processor")).count();
    format!("{cores} cores, {}", model.map_or("of an unnamed model", |(_, name)| name))
}

/// Returns the one-minute load average.
pub(crate) fn load() -> String {
    let text = std::fs::read_to_string("/proc/loadavg").unwrap_or_default();
    text.split(' ').next().unwrap_or("unknown").to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn stat_separates_own_time_from_that_of_exited_children() {
        let stat = Stat::parse("71 (a) (b) S 7 71 71 0 -1 4194304 90 80 0 0 1 20 300 4000 20 0 1");

        assert_eq!(stat, Some(Stat { name: "a) (b".to_owned(), parent: 7, own: 21, exited_children: 4300 }));
    }
}
