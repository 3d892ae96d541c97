//! Simulates a group under faults, on simulated time, and checks named invariants after every step.
//!
//! The network drops, delays, duplicates, reorders and partitions. Disks lose unsynced writes, are slow or break. Nodes
//! crash, stall and restart, their clocks run at different rates, and the membership changes.
//!
//! A seed determines the faults and requests. openraft picks its own election timeouts, so a failed seed may pass the
//! next time; its history is therefore written to a file. The default is 300 seeds. Set `KEYRAFT_SEEDS=20000` for more,
//! `KEYRAFT_MINUTES=30` for as many as fit in that time, `KEYRAFT_FIRST_SEED` for the first seed, and `KEYRAFT_HISTORY`
//! for the file's folder.

mod clients;
mod clocks;
mod disk;
mod leases;
mod membership;
mod network;
mod rng;
mod scenarios;
mod world;

use std::{
    ops::Range,
    path::PathBuf,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::{Duration, Instant},
};

use self::{clients::History, world::World};

/// Faults per seed.
const STEPS: u64 = 12;
/// The time a group may take to converge after the faults end.
const RECOVERY: Duration = Duration::from_secs(30);
/// The limit of simulated time per seed. A group that lost acknowledged entries may request them endlessly.
const LIMIT: Duration = Duration::from_mins(2);

/// Runs one seed.
///
/// # Errors
/// The violated invariant.
async fn run(world: &Arc<World>) -> Result<Arc<History>, String> {
    for id in world.members.keys() {
        world.start(*id).await;
    }
    let history = Arc::<History>::default();
    tokio::spawn(leases::watch(Arc::clone(world), Arc::clone(&history)));
    // Leases begin once the leader has heard from every member, which may be never if the faults come first.
    if world.rng.percent(75) {
        drop(tokio::time::timeout(RECOVERY, membership::admit_all(world)).await);
    }
    let clients: Vec<_> =
        (0..4).map(|_| tokio::spawn(clients::run(Arc::clone(world), Arc::clone(&history)))).collect();
    for _ in 0..STEPS {
        tokio::time::sleep(world.rng.millis(50, 600)).await;
        world.disturb().await;
        world.check()?;
        history.check()?;
    }
    world.recover().await;
    history.stop();
    for client in clients {
        client.await.map_err(|error| error.to_string())?;
    }
    let recovered = tokio::time::timeout(RECOVERY, clients::settle(world, &history)).await;
    recovered.map_err(|_| "liveness: the group never agreed after its faults had ended".to_owned())??;
    world.check()?;
    history.check()?;
    for id in world.members.keys() {
        world.crash(*id);
    }
    Ok(history)
}

/// Writes the history of a failed seed and returns the file's path.
fn save_history(seed: u64, what: &str, world: &World) -> PathBuf {
    let folder = std::env::var_os("KEYRAFT_HISTORY").map_or_else(std::env::temp_dir, PathBuf::from);
    let path = folder.join(format!("keyraft-seed-{seed}.txt"));
    drop(std::fs::create_dir_all(&folder));
    drop(std::fs::write(&path, format!("seed {seed}: {what}\n{}\n", world.history())));
    path
}

/// The totals of a run.
#[derive(Debug)]
struct RunTotals {
    seeds: u64,
    answered: u64,
    /// The times that a node with a lease was checked for an ended session.
    leased_reads: u64,
}

/// Runs seeds on simulated time until one fails or the time is up.
fn run_all(seeds: Range<u64>, until: Option<Instant>, lies: bool) -> Result<RunTotals, String> {
    let next = AtomicU64::new(seeds.start);
    let answered = AtomicU64::new(0);
    let leased_reads = AtomicU64::new(0);
    let ran = AtomicU64::new(0);
    let work = || -> Result<(), String> {
        loop {
            let seed = next.fetch_add(1, Ordering::Relaxed);
            if seed >= seeds.end || until.is_some_and(|until| Instant::now() >= until) {
                return Ok(());
            }
            let runtime =
                tokio::runtime::Builder::new_current_thread().enable_time().start_paused(true).build();
            let runtime = runtime.map_err(|error| error.to_string())?;
            let (world, outcome) = runtime.block_on(async {
                let world = World::new(seed, 3 + seed / 4 % 2, lies);
                let outcome = tokio::time::timeout(LIMIT, run(&world)).await;
                let outcome = outcome.unwrap_or_else(|_| Err(format!("liveness: not done after {LIMIT:?}")));
                (world, outcome)
            });
            runtime.shutdown_timeout(Duration::from_secs(1));
            ran.fetch_add(1, Ordering::Relaxed);
            match outcome {
                Ok(history) => {
                    answered.fetch_add(history.answered(), Ordering::Relaxed);
                    leased_reads.fetch_add(history.leased_reads(), Ordering::Relaxed);
                }
                Err(what) => {
                    next.store(seeds.end, Ordering::Relaxed);
                    let kept = if lies { PathBuf::new() } else { save_history(seed, &what, &world) };
                    return Err(format!("seed {seed}: {what}; its history: {}", kept.display()));
                }
            }
        }
    };
    std::thread::scope(|scope| {
        let threads: Vec<_> = (0..2).map(|_| scope.spawn(work)).collect();
        threads.into_iter().try_for_each(|thread| thread.join().map_err(|_| "a panic".to_owned())?)
    })?;
    Ok(RunTotals {
        seeds: ran.into_inner(),
        answered: answered.into_inner(),
        leased_reads: leased_reads.into_inner(),
    })
}

fn from_environment(name: &str) -> Option<u64> {
    std::env::var(name).ok().and_then(|text| text.parse().ok())
}

#[test]
fn invariants_hold_under_random_faults() {
    let first = from_environment("KEYRAFT_FIRST_SEED").unwrap_or(0);
    let until =
        from_environment("KEYRAFT_MINUTES").map(|minutes| Instant::now() + Duration::from_mins(minutes));
    let count = from_environment("KEYRAFT_SEEDS").unwrap_or(if until.is_some() { u64::MAX / 2 } else { 300 });

    let ran = run_all(first..first + count, until, false);

    match ran {
        Ok(RunTotals { seeds, answered, leased_reads }) => {
            assert!(leased_reads > 5 * seeds, "only {leased_reads} reads had a lease");
            assert!(answered > 10 * seeds, "only {answered} commands were answered");
            #[expect(clippy::print_stdout, reason = "a soak test reports its progress")]
            {
                println!(
                    "{seeds} seeds from {first}, {answered} answers, {leased_reads} reads under a lease, no violation"
                );
            }
        }
        Err(what) => panic!("{what}"),
    }
}

/// The suite must detect an injected bug: disks that acknowledge before they sync.
#[test]
fn simulation_detects_disks_that_acknowledge_before_sync() {
    let found = run_all(0..300, None, true);

    assert!(found.is_err(), "nothing was lost");
}
