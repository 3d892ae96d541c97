//! `bench cluster`: measures a three-node cluster and compares it with other replicated logs in the same run.
//!
//! The nodes are three processes on this machine, connected by TLS. Writers run at the leader, each with one write in
//! flight. The benchmark measures the logs alone (files on disk and in memory), then leader failover, then complete
//! servers.

pub(crate) mod log;

mod front;
mod group;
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
    group::{Group, Kept, Program},
    table::{Findings, Logged, Rate},
};
use crate::{process, say};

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
    say(&format!("\n{text}"));
    if let Some(path) = &options.markdown {
        tokio::fs::write(path, text).await?;
    }
    Ok(())
}

async fn measure(options: &Options, on_disk: &PathBuf, in_memory: &PathBuf) -> Result<Findings> {
    tokio::fs::create_dir_all(on_disk).await?;
    let mut findings =
        Findings { sync: syncs::median(on_disk)?, load: process::load(), ..Findings::default() };
    for disk in &options.disks {
        findings.disks.push((disk.name.clone(), syncs::median(&disk.folder)?));
    }
    say(&format!("{} µs per fsync of 4 KiB; load {}", findings.sync.as_micros(), findings.load));
    let own = Program {
        name: "Keyraft".to_owned(),
        binary: std::env::current_exe()?,
        words: vec!["node".to_owned()],
        kept: &[Kept::Disk, Kept::Memory],
    };
    let peers = options.peers.iter().map(|peer| {
        let (name, binary) = peer.split_once('=').with_context(|| format!("{peer:?} is not NAME=PROGRAM"))?;
        let kept = &[Kept::Disk, Kept::Memory, Kept::Process];
        Ok(Program { name: name.to_owned(), binary: binary.into(), words: Vec::new(), kept })
    });
    let programs = std::iter::once(Ok(own)).chain(peers).collect::<Result<Vec<_>>>()?;
    for (at, program) in programs.iter().enumerate() {
        let mut logged = Logged::new(&program.name);
        for kept in program.kept.iter().copied() {
            let folder = if kept == Kept::Disk { on_disk } else { in_memory };
            let mut group = Group::start(program, kept, folder).await?;
            for writers in WRITERS {
                let rate = best(&mut group, writers, 0, options).await?;
                say(&format!("{} on {kept:?}, {writers} writers: {}", program.name, rate.told()));
                logged.rates.push((kept, writers, rate));
            }
            if kept == Kept::Disk {
                let steady = best(&mut group, 64, STEADY, options).await?;
                say(&format!("{}, 64 writers limited to {STEADY}: {}", program.name, steady.told()));
                logged.steady = Some(steady);
                let kills = if at == 0 { options.kills } else { options.kills_of_peers };
                logged.failovers = failovers(&mut group, kills).await?;
                say(&format!("{}: a leader killed {kills} times: {}", program.name, logged.failover()));
            } else if kept == Kept::Memory && options.sessions > 0 {
                logged.bytes = group.fill(options.sessions).await?;
            }
            group.end().await?;
        }
        for disk in &options.disks {
            logged.disks.push(on(disk, program, options).await?);
        }
        findings.logs.push(logged);
    }
    if let (Some(binary), Some(database)) = (&options.server, &options.database) {
        let span = Duration::from_secs_f64(options.seconds);
        findings.front = Some(front::measure(binary, database, on_disk, (span, options.rounds)).await?);
    }
    Ok(findings)
}

/// Measures 64 writers on another disk, unthrottled and rate-limited.
async fn on(disk: &Disk, program: &Program, options: &Options) -> Result<(Rate, Rate)> {
    let mut group = Group::start(program, Kept::Disk, &disk.folder).await?;
    let (most, steady) =
        (best(&mut group, 64, 0, options).await?, best(&mut group, 64, STEADY, options).await?);
    group.end().await?;
    say(&format!(
        "{} on {}, 64 writers: {}, rate-limited: {}",
        program.name,
        disk.name,
        most.told(),
        steady.told()
    ));
    Ok((most, steady))
}

/// Returns the best round after one warm-up round: the highest throughput or, with a rate limit, the lowest latency.
async fn best(group: &mut Group, writers: usize, held_to: u32, options: &Options) -> Result<Rate> {
    let span = Duration::from_secs_f64(options.seconds);
    group.burst(writers, span / 2, held_to).await?;
    let mut rounds = Vec::new();
    for _ in 0..options.rounds.max(1) {
        let (burst, cpu) = group.burst(writers, span, held_to).await?;
        ensure!(burst.count > 0, "nothing was written");
        rounds.push(Rate { burst, cpu });
    }
    let merit = |rate: &Rate| if held_to == 0 { rate.per_second() } else { 1.0 / rate.burst.p99 as f64 };
    rounds.into_iter().max_by(|one, other| merit(one).total_cmp(&merit(other))).context("no round")
}

/// Returns the failover times in ascending order.
async fn failovers(group: &mut Group, kills: usize) -> Result<Vec<Duration>> {
    let (mut took, mut told) = (Vec::new(), Instant::now());
    for kill in 0..kills {
        took.push(group.lose_leader().await?);
        if told.elapsed() > Duration::from_secs(30) {
            say(&format!("  {} of {kills} leaders killed", kill + 1));
            told = Instant::now();
        }
    }
    took.sort_unstable();
    Ok(took)
}
