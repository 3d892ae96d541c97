//! Reads process statistics from the operating system, and stops processes.

#![expect(clippy::disallowed_methods, reason = "the load generator may wait for files")]

use std::{
    process::{Child, Command},
    time::{Duration, Instant},
};

use anyhow::Context as _;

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

/// Returns the CPU time of a process and its exited children, in seconds.
pub(crate) fn cpu_seconds(pid: u32) -> anyhow::Result<f64> {
    seconds(&std::fs::read_to_string(format!("/proc/{pid}/stat")).context("no such process")?)
}

fn seconds(stat: &str) -> anyhow::Result<f64> {
    // The process name is in parentheses and may contain any character.
    let rest = stat.rsplit_once(") ").context("unreadable stat")?.1;
    let fields: Vec<&str> = rest.split(' ').collect();
    let ticks = |index: usize| fields.get(index).and_then(|text| text.parse::<f64>().ok()).unwrap_or(0.0);
    Ok((ticks(11) + ticks(12)) / TICKS)
}

/// Returns the resident memory in bytes.
pub(crate) fn resident_bytes(pid: u32) -> anyhow::Result<f64> {
    status_bytes(pid, "VmRSS:")
}

/// Returns the peak resident memory of a process, in bytes.
pub(crate) fn peak_resident_bytes(pid: u32) -> anyhow::Result<f64> {
    status_bytes(pid, "VmHWM:")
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
