//! `bench cluster`: measures a three-node cluster and compares it with other replicated logs in the same run.
//!
//! The nodes are three processes on this machine, connected by TLS. Writers run at the leader, each with one write in
//! flight. The benchmark measures the logs alone (files on disk and in memory), then leader failover, then complete
//! servers.

pub(crate) mod log;

mod group;
mod refresh;
mod replica;
mod syncs;
mod table;

use std::{
    path::PathBuf,
    str::FromStr,
    time::{Duration, Instant},
};

use anyhow::{Context as _, Result, ensure};
use clap::Args;

use self::{
    group::{Group, LogStorage, Program},
    table::{LogResults, Rate, Results},
};
use crate::{print_line, process};

/// The numbers of concurrent writers.
const WRITERS: [usize; 3] = [1, 64, 512];
/// The rate limit for 64 writers, in commands per second, used to measure latency without queueing.
const STEADY: u32 = 21_000;

/// Options of `bench cluster`.
#[derive(Args, Debug)]
pub(crate) struct Options {
    /// Keyraft's binary, for the measurements that need complete servers.
    #[arg(long, requires = "database")]
    server: Option<PathBuf>,
    /// URL of an empty database for those servers: `postgres://…`.
    #[arg(long)]
    database: Option<String>,
    /// `NAME=PROGRAM`: another log to compare, run by a program with the interface of `bench node`.
    #[arg(long = "peer")]
    peers: Vec<String>,
    /// Seconds per round.
    #[arg(long, default_value_t = 3.0)]
    seconds: f64,
    /// Rounds per number of writers; the best counts.
    #[arg(long, default_value_t = 3)]
    rounds: usize,
    /// Number of times that the leader is killed.
    #[arg(long, default_value_t = 100)]
    kills: usize,
    /// Number of leader kills for other logs, whose failover takes longer.
    #[arg(long, default_value_t = 10)]
    kills_of_peers: usize,
    /// Number of sessions created to measure memory per session.
    #[arg(long, default_value_t = 50_000)]
    sessions: usize,
    /// Directory for logs on disk (default: the temporary directory).
    #[arg(long)]
    folder: Option<PathBuf>,
    /// `NAME=FOLDER`: another disk to measure with 64 writers, to show the disk's share of the latency.
    #[arg(long = "disk")]
    disks: Vec<Disk>,
    /// Also write the table to this file.
    #[arg(long)]
    markdown: Option<PathBuf>,
}

/// A directory on a named disk.
#[derive(Clone, Debug)]
struct Disk {
    name: String,
    folder: PathBuf,
}

impl FromStr for Disk {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let (name, folder) = text.split_once('=').ok_or_else(|| format!("{text:?} is not NAME=FOLDER"))?;
        Ok(Self { name: name.to_owned(), folder: folder.into() })
    }
}

/// Runs all measurements and prints the table.
///
/// # Errors
/// Fails on the first error, because a rate that includes failures is meaningless.
pub(crate) async fn run(options: Options) -> Result<()> {
    let on_disk = options.folder.clone().unwrap_or_else(std::env::temp_dir);
    let on_disk = on_disk.join(format!("keyraft-bench-{}", std::process::id()));
    let in_memory = PathBuf::from(format!("/dev/shm/keyraft-bench-{}", std::process::id()));
    let measured = measure(&options, &on_disk, &in_memory).await;
    // Cleanup is best effort: leftover files do no harm.
    let _ = tokio::fs::remove_dir_all(&on_disk).await;
    let _ = tokio::fs::remove_dir_all(&in_memory).await;
    let text = measured?.markdown()?;
    print_line(&format!("\n{text}"));
    if let Some(path) = &options.markdown {
        tokio::fs::write(path, text).await?;
    }
    Ok(())
}

async fn measure(options: &Options, on_disk: &PathBuf, in_memory: &PathBuf) -> Result<Results> {
    tokio::fs::create_dir_all(on_disk).await?;
    let mut results = Results { sync: syncs::median(on_disk)?, load: process::load(), ..Results::default() };
    for disk in &options.disks {
        results.disks.push((disk.name.clone(), syncs::median(&disk.folder)?));
    }
    print_line(&format!("{} µs per fsync of 4 KiB; load {}", results.sync.as_micros(), results.load));
    let own = Program {
        name: "Keyraft".to_owned(),
        binary: std::env::current_exe()?,
        arguments: vec!["node".to_owned()],
        storage: &[LogStorage::Disk, LogStorage::Memory],
    };
    let peers = options.peers.iter().map(|peer| {
        let (name, binary) = peer.split_once('=').with_context(|| format!("{peer:?} is not NAME=PROGRAM"))?;
        let storage = &[LogStorage::Disk, LogStorage::Memory, LogStorage::Process];
        Ok(Program { name: name.to_owned(), binary: binary.into(), arguments: Vec::new(), storage })
    });
    let programs = std::iter::once(Ok(own)).chain(peers).collect::<Result<Vec<_>>>()?;
    for (at, program) in programs.iter().enumerate() {
        let mut log_results = LogResults::new(&program.name);
        for storage in program.storage.iter().copied() {
            let folder = if storage == LogStorage::Disk { on_disk } else { in_memory };
            let mut group = Group::start(program, storage, folder).await?;
            for writers in WRITERS {
                let rate = best(&mut group, writers, 0, options).await?;
                print_line(&format!(
                    "{} on {storage:?}, {writers} writers: {}",
                    program.name,
                    rate.summary()
                ));
                log_results.rates.push((storage, writers, rate));
            }
            if storage == LogStorage::Disk {
                let steady = best(&mut group, 64, STEADY, options).await?;
                print_line(&format!(
                    "{}, 64 writers limited to {STEADY}: {}",
                    program.name,
                    steady.summary()
                ));
                log_results.steady = Some(steady);
                let kills = if at == 0 { options.kills } else { options.kills_of_peers };
                log_results.failovers = failovers(&mut group, kills).await?;
                print_line(&format!(
                    "{}: a leader killed {kills} times: {}",
                    program.name,
                    log_results.failover()
                ));
            } else if storage == LogStorage::Memory && options.sessions > 0 {
                log_results.bytes = group.fill(options.sessions).await?;
            }
            group.end().await?;
        }
        for disk in &options.disks {
            log_results.disks.push(measure_disk(disk, program, options).await?);
        }
        results.logs.push(log_results);
    }
    if let (Some(binary), Some(database)) = (&options.server, &options.database) {
        let span = Duration::from_secs_f64(options.seconds);
        results.refresh_rates =
            Some(refresh::measure(binary, database, on_disk, span, options.rounds).await?);
    }
    Ok(results)
}

/// Measures 64 writers on another disk, unthrottled and rate-limited.
async fn measure_disk(disk: &Disk, program: &Program, options: &Options) -> Result<(Rate, Rate)> {
    let mut group = Group::start(program, LogStorage::Disk, &disk.folder).await?;
    let most = best(&mut group, 64, 0, options).await?;
    let steady = best(&mut group, 64, STEADY, options).await?;
    group.end().await?;
    print_line(&format!(
        "{} on {}, 64 writers: {}, rate-limited: {}",
        program.name,
        disk.name,
        most.summary(),
        steady.summary()
    ));
    Ok((most, steady))
}

/// Returns the best round after one warm-up round: the highest throughput or, with a rate limit, the lowest latency.
async fn best(group: &mut Group, writers: usize, rate_limit: u32, options: &Options) -> Result<Rate> {
    let span = Duration::from_secs_f64(options.seconds);
    group.burst(writers, span / 2, rate_limit).await?;
    let mut rounds = Vec::new();
    for _ in 0..options.rounds.max(1) {
        let (burst, cpu) = group.burst(writers, span, rate_limit).await?;
        ensure!(burst.count > 0, "nothing was written");
        rounds.push(Rate { burst, cpu });
    }
    let merit = |rate: &Rate| if rate_limit == 0 { rate.per_second() } else { 1.0 / rate.burst.p99 as f64 };
    rounds.into_iter().max_by(|one, other| merit(one).total_cmp(&merit(other))).context("no round")
}

/// Returns the failover times in ascending order.
async fn failovers(group: &mut Group, kills: usize) -> Result<Vec<Duration>> {
    let mut took = Vec::new();
    let mut last_report = Instant::now();
    for kill in 0..kills {
        took.push(group.kill_leader().await?);
        if last_report.elapsed() > Duration::from_secs(30) {
            print_line(&format!("  {} of {kills} leaders killed", kill + 1));
            last_report = Instant::now();
        }
    }
    took.sort_unstable();
    Ok(took)
}
