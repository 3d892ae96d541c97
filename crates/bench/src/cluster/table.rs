//! Formats the cluster benchmark as a table, with a row per measurement and a column per log.

use std::{
    fmt::{self, Write as _},
    time::Duration,
};

use super::{
    STEADY, WRITERS,
    group::LogStorage,
    refresh::RefreshRates,
    replica::{Burst, VALUE},
};
use crate::{process, table::count};

/// The results of one run.
#[derive(Debug, Default)]
pub(crate) struct Results {
    /// The first is the one that the others are compared with.
    pub(crate) logs: Vec<LogResults>,
    pub(crate) refresh_rates: Option<RefreshRates>,
    /// The duration of one fsync.
    pub(crate) sync: Duration,
    /// Other disks, each with the duration of one fsync.
    pub(crate) disks: Vec<(String, Duration)>,
    /// The machine's load average at the start.
    pub(crate) load: String,
}

/// The results for one log.
#[derive(Debug, Default)]
pub(crate) struct LogResults {
    name: String,
    pub(crate) rates: Vec<(LogStorage, usize, Rate)>,
    /// The result of 64 writers limited to [`STEADY`], synced to disk.
    pub(crate) steady: Option<Rate>,
    /// For each of [`Results::disks`]: 64 writers unthrottled, and limited to [`STEADY`].
    pub(crate) disks: Vec<(Rate, Rate)>,
    /// Failover times in ascending order.
    pub(crate) failovers: Vec<Duration>,
    /// Bytes per session: accounted, and resident.
    pub(crate) bytes: Option<(f64, f64)>,
}

/// The result of a burst, and the CPU time that all nodes spent on it.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Rate {
    pub(crate) burst: Burst,
    pub(crate) cpu: f64,
}

impl Rate {
    /// Returns the commands per second.
    pub(crate) fn per_second(&self) -> f64 {
        if self.burst.micros == 0 { 0.0 } else { self.burst.count as f64 * 1e6 / self.burst.micros as f64 }
    }

    /// Formats the throughput and latencies.
    pub(crate) fn summary(&self) -> String {
        let Burst { p50, p99, p999, .. } = self.burst;
        format!("{} ({} / {} / {})", count(self.per_second()), millis(p50), millis(p99), millis(p999))
    }
}

impl LogResults {
    /// Creates empty results for the named log.
    pub(crate) fn new(name: &str) -> Self {
        Self { name: name.to_owned(), ..Self::default() }
    }

    fn rate(&self, storage: LogStorage, writers: usize) -> Option<&Rate> {
        let found = self.rates.iter().find(|(of, count, _)| (*of, *count) == (storage, writers));
        found.map(|(_, _, rate)| rate)
    }

    fn cpu(&self) -> Option<String> {
        let rate = self.rate(LogStorage::Disk, 64)?;
        Some(format!("{:.2} s", rate.cpu * 10_000.0 / rate.burst.count as f64))
    }

    /// Formats the median, 99th percentile and maximum of the failover times.
    pub(crate) fn failover(&self) -> String {
        let at = |share: usize| self.failovers.get(self.failovers.len() * share / 100);
        let (Some(median), Some(most), Some(last)) = (at(50), at(99), self.failovers.last()) else {
            return "–".to_owned();
        };
        let times = [median, most, last].map(|took| count(took.as_secs_f64() * 1e3)).join(" / ");
        format!("{times} ms ({} kills)", self.failovers.len())
    }
}

impl Results {
    /// Formats the results as Markdown.
    ///
    /// # Errors
    /// Never fails: writing to a `String` always succeeds.
    pub(crate) fn markdown(&self) -> Result<String, fmt::Error> {
        let mut text = String::new();
        let (first, others) =
            self.logs.split_first().map_or(("", &[][..]), |(one, all)| (one.name.as_str(), all));
        let heads = others.iter().fold(String::new(), |heads, log| heads + " " + &log.name + " |");
        writeln!(text, "| Three nodes with TLS | {first} |{heads}")?;
        writeln!(text, "|---|---:|{}", "---:|".repeat(others.len()))?;
        let mut row = |what: &str, cell: &dyn Fn(&LogResults) -> Option<String>| {
            let cells = self.logs.iter().map(|log| cell(log).unwrap_or_else(|| "–".to_owned()));
            let cells = cells.fold(String::new(), |cells, cell| cells + " " + &cell + " |");
            writeln!(text, "| {what} |{cells}")
        };
        for (storage, what) in [
            (LogStorage::Disk, "fsynced to disk"),
            (LogStorage::Memory, "log files on tmpfs"),
            (LogStorage::Process, "no log files"),
        ] {
            for writers in WRITERS {
                let plural = if writers == 1 { "" } else { "s" };
                let what = format!("commands/s, {what}, {writers} writer{plural} (p50 / p99 / p99.9)");
                row(&what, &|log| log.rate(storage, writers).map(Rate::summary))?;
            }
        }
        let held = format!(
            "commands/s, fsynced to disk, 64 writers limited to {} (p50 / p99 / p99.9)",
            count(STEADY.into())
        );
        row(&held, &|log| log.steady.map(|rate| rate.summary()))?;
        for (at, (name, sync)) in self.disks.iter().enumerate() {
            let on = |log: &LogResults| log.disks.get(at).copied();
            let what = format!("commands/s, fsynced to {name} (one fsync: {}), 64 writers", took(*sync));
            row(&what, &|log| on(log).map(|(most, _)| most.summary()))?;
            let held =
                format!("commands/s, fsynced to {name}, 64 writers limited to {}", count(STEADY.into()));
            row(&held, &|log| on(log).map(|(_, steady)| steady.summary()))?;
        }
        row("CPU time of all nodes per 10,000 fsynced commands, 64 writers", &LogResults::cpu)?;
        let killed = "failover: leader killed to next command (p50 / p99 / max)";
        row(killed, &|log| Some(log.failover()))?;
        let bytes = |log: &LogResults| {
            log.bytes.map(|(own, all)| format!("{} accounted, {} resident", count(own), count(all)))
        };
        row("bytes per session with two clients, on the leader", &bytes)?;
        if let Some(refresh_rates) = &self.refresh_rates {
            let rest = " |".repeat(others.len());
            for (what, rate) in refresh_rates.rows() {
                let all = count(rate.per_second);
                let cpu = count(rate.per_cpu_second);
                writeln!(text, "| {what} | {all} ({cpu} per CPU-second) |{rest}")?;
            }
        }
        let machine = process::machine();
        let sync = took(self.sync);
        let load = &self.load;
        write!(
            text,
            "\nHardware: {machine}, shared by the nodes and the load generator. One fsync of 4 KiB takes {sync}.\n\
             Load average at the start: {load}. A command carries {VALUE} bytes.\n"
        )?;
        Ok(text)
    }
}

fn took(span: Duration) -> String {
    millis(u64::try_from(span.as_micros()).unwrap_or(u64::MAX))
}

fn millis(micros: u64) -> String {
    let millis = micros as f64 / 1e3;
    if millis < 10.0 { format!("{millis:.2} ms") } else { format!("{millis:.0} ms") }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rates_and_failovers_include_tail_percentiles() {
        let burst = Burst { count: 60_000, micros: 3_000_000, p50: 1_234, p99: 2_900, p999: 31_400 };
        let rate = Rate { burst, cpu: 3.0 };
        let failovers = (1..=100).map(|at| Duration::from_millis(at * 10)).collect();
        let log_results =
            LogResults { failovers, rates: vec![(LogStorage::Disk, 64, rate)], ..LogResults::new("it") };

        assert_eq!(rate.summary(), "20,000 (1.23 ms / 2.90 ms / 31 ms)");
        assert_eq!(log_results.failover(), "510 / 1,000 / 1,000 ms (100 kills)");
        assert_eq!(log_results.cpu().as_deref(), Some("0.50 s"));
        assert_eq!(LogResults::new("none").failover(), "–");
    }

    #[test]
    fn each_log_has_a_column() {
        let mut logs = vec![LogResults::new("one"), LogResults::new("two")];
        logs[1].disks.push((Rate::default(), Rate::default()));
        let disks = vec![("another disk".to_owned(), Duration::from_micros(160))];
        let text = Results { logs, disks, ..Results::default() }.markdown().expect("text");

        assert!(text.starts_with("| Three nodes with TLS | one | two |\n|---|---:|---:|\n"), "{text}");
        assert!(text.contains("64 writers (p50 / p99 / p99.9) | – | – |"), "{text}");
        assert!(text.contains("another disk (one fsync: 0.16 ms), 64 writers | – | 0 ("), "{text}");
    }
}
