//! Runs background jobs on one node of the cluster, under a lease in the Raft log.
//!
//! A standalone node simply runs them. In a cluster, one lease covers all jobs. Its holder renews it; if the holder
//! dies, another node acquires it a few seconds later and continues. No job runs in between, and a slow holder may
//! overlap with the next one, so every job must be safe to run twice.

use std::{
    fmt,
    sync::{Arc, Mutex, PoisonError},
    time::{Duration, Instant},
};

use futures::{FutureExt as _, future::BoxFuture};
use keyraft_cluster::{
    Cluster,
    command::{Command, Outcome},
};
use keyraft_model::DurationMs;
use tokio::{sync::Notify, task::JoinSet};

use crate::{Core, Error, loops::Pulse};

/// The lease's name.
const LEASE: &str = "jobs";
/// The lease's duration, which is also the pause in jobs after its holder dies.
const SPAN: Duration = Duration::from_secs(6);
/// The interval at which the holder renews the lease and other nodes try to acquire it.
const LOOK: Duration = Duration::from_secs(2);

/// This node's state of the job lease.
#[derive(Clone, Debug, Default)]
pub(crate) struct Duty {
    until: Arc<Mutex<Option<Instant>>>,
    hurry: Arc<Notify>,
    /// Whether this node has released the lease for good. Locked while the lease is requested, so that it is not
    /// reacquired during its release.
    is_over: Arc<tokio::sync::Mutex<bool>>,
}

impl Duty {
    /// Whether this node holds the lease, measured on its own clock from the time of the request.
    pub(crate) fn is_held(&self) -> bool {
        self.until().is_some_and(|until| Instant::now() < until)
    }

    fn until(&self) -> Option<Instant> {
        *self.until.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn set(&self, until: Option<Instant>) {
        *self.until.lock().unwrap_or_else(PoisonError::into_inner) = until;
    }
}

impl Core {
    /// Starts the next round of jobs with [`Job::hurries`] immediately, if this node holds the lease.
    pub fn hurry(&self) {
        self.duty.hurry.notify_one();
    }
}

/// A background job that one node runs for the cluster.
#[derive(Clone)]
pub struct Job {
    /// Its name, in logs and metrics.
    pub name: &'static str,
    /// The pause between two rounds.
    pub every: Duration,
    /// Whether [`Core::hurry`] starts the next round immediately.
    pub hurries: bool,
    /// Runs one round. The next round picks up unfinished work.
    pub round: Arc<dyn Fn(Core) -> BoxFuture<'static, Result<(), Error>> + Send + Sync>,
}

impl fmt::Debug for Job {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Job").field("name", &self.name).finish_non_exhaustive()
    }
}

/// Returns the jobs of this crate.
pub fn own() -> Vec<Job> {
    vec![
        Job {
            name: "rows of sessions",
            every: Duration::from_secs(30),
            hurries: false,
            round: Arc::new(|core| Box::pin(reap(core))),
        },
        Job {
            name: "deleted realms",
            every: Duration::from_secs(10),
            hurries: false,
            round: Arc::new(|core| Box::pin(sweep(core))),
        },
        Job {
            name: "deleted organizations",
            every: Duration::from_secs(30),
            hurries: false,
            round: Arc::new(|core| {
                Box::pin(async move { Ok(keyraft_store::organizations::sweep(&core.store).await?) })
            }),
        },
        Job {
            name: "shortlists",
            every: Duration::from_secs(5),
            hurries: false,
            round: Arc::new(|core| {
                Box::pin(async move { Ok(keyraft_store::users::shortlists::tend(&core.store).await?) })
            }),
        },
        Job {
            name: "old events",
            every: Duration::from_mins(1),
            hurries: false,
            round: Arc::new(|core| Box::pin(crate::events::prune(core))),
        },
        Job {
            name: "signing keys",
            every: Duration::from_secs(30),
            hurries: false,
            round: Arc::new(|core| Box::pin(crate::key_rotation::round(core))),
        },
    ]
}

/// Runs the jobs while this node holds the lease, until the store is closed or the lease is released.
pub async fn run(core: Core, jobs: Vec<Job>, pulse: Pulse) {
    let holder = keyraft_crypto::random::uuid();
    // Dropping this value aborts the jobs, also if this loop panics.
    let _work: JoinSet<()> = jobs.into_iter().map(|job| repeat(core.clone(), job)).collect();
    while !core.store.is_closed() && ask(&core, &holder).await {
        pulse.tick();
        tokio::time::sleep(LOOK).await;
    }
    core.duty.set(None);
}

/// Tries to acquire or renew the lease. Returns `false` if this node has released it for good.
async fn ask(core: &Core, holder: &str) -> bool {
    let is_over = core.duty.is_over.lock().await;
    if *is_over {
        return false;
    }
    let asked = Instant::now();
    // A response that arrives after the lease's duration is meaningless.
    match tokio::time::timeout(SPAN, hold(&core.cluster, holder)).await {
        Ok(Ok(true)) => core.duty.set(Some(asked + SPAN)),
        Ok(Ok(false)) => core.duty.set(None),
        // A node that cannot reach the Raft log keeps its lease until it expires.
        Ok(Err(error)) => tracing::debug!(%error, "failed to renew the job lease"),
        Err(_) => tracing::debug!("timed out renewing the job lease"),
    }
    true
}

/// Runs the jobs of a standalone node until the store is closed. No other node could run them, so no lease is written.
pub async fn run_alone(core: Core, jobs: Vec<Job>, pulse: Pulse) {
    let _work: JoinSet<()> = jobs.into_iter().map(|job| repeat(core.clone(), job)).collect();
    while !core.store.is_closed() {
        core.duty.set(Some(Instant::now() + SPAN));
        pulse.tick();
        tokio::time::sleep(LOOK).await;
    }
    core.duty.set(None);
}

/// Acquires a free lease or renews this node's own, and returns whether it is held. If another node holds it, nothing
/// is written.
async fn hold(cluster: &Cluster, holder: &str) -> Result<bool, keyraft_cluster::Error> {
    let view = cluster.view().await?;
    if view.lease(LEASE).is_some_and(|lease| lease.holder != holder && view.now() < lease.expires) {
        return Ok(false);
    }
    let lifespan = DurationMs(i64::try_from(SPAN.as_millis()).unwrap_or(i64::MAX));
    let take = Command::TakeLease { job: LEASE.to_owned(), holder: holder.to_owned(), lifespan };
    match cluster.write(take).await? {
        Outcome::Lease(lease) => Ok(lease.holder == holder),
        _ => Ok(false),
    }
}

/// Releases the lease early, so that another node can continue immediately. This node never acquires it again.
pub async fn give_back(core: &Core) {
    // If a request to the Raft log is stuck, the lease is kept until it expires.
    let Ok(mut is_over) = tokio::time::timeout(LOOK, core.duty.is_over.lock()).await else { return };
    *is_over = true;
    drop(is_over);
    let Ok(view) = core.cluster.view().await else { return };
    let Some(lease) = view.lease(LEASE).filter(|_| core.duty.is_held()) else { return };
    core.duty.set(None);
    let release = Command::ReleaseLease { job: LEASE.to_owned(), holder: lease.holder };
    if let Err(error) = core.cluster.write(release).await {
        tracing::debug!(%error, "failed to release the job lease");
    }
}

/// Whether a job that has failed this many rounds in a row is logged as a warning: the third, then every thirtieth.
fn is_warned_of(failures: u64) -> bool {
    failures % 30 == 3
}

async fn repeat(core: Core, job: Job) {
    let mut failures = 0;
    loop {
        tokio::select! {
            () = tokio::time::sleep(job.every) => {}
            () = core.duty.hurry.notified(), if job.hurries => {}
        }
        if !core.duty.is_held() {
            continue;
        }
        // A round that panics is retried like one that fails.
        let round = std::panic::AssertUnwindSafe((job.round)(core.clone())).catch_unwind().await;
        let outcome = match round {
            Ok(Ok(())) => {
                failures = 0;
                "done"
            }
            Ok(Err(error)) => {
                failures += 1;
                let error = crate::error::chain(&error);
                if is_warned_of(failures) {
                    tracing::warn!(
                        job = job.name,
                        failures,
                        error,
                        "background job keeps failing; will retry"
                    );
                } else {
                    tracing::debug!(job = job.name, failures, error, "background job failed; will retry");
                }
                "failed"
            }
            Err(_) => {
                tracing::error!(job = job.name, "background job panicked");
                "panicked"
            }
        };
        metrics::counter!("keyraft_job_rounds_total", "job" => job.name, "outcome" => outcome).increment(1);
    }
}

/// The most expired session rows that one round deletes from each sixteenth of the table.
const REAPED: i64 = 500;

async fn reap(core: Core) -> Result<(), Error> {
    let now = core.cluster.view().await?.now();
    let reaped = keyraft_store::sessions::reap(&core.store, now, REAPED).await?;
    metrics::counter!("keyraft_rows_reaped_total").increment(reaped.sessions);
    Ok(())
}

async fn sweep(core: Core) -> Result<(), Error> {
    let mut outcome = Ok(());
    for realm in keyraft_store::realms::list_doomed(&core.store).await? {
        // A realm that fails in every round must not block the realms after it.
        if let Err(error) = keyraft_store::realms::sweep(&core.store, &realm).await {
            tracing::debug!(%realm, %error, "failed to purge a deleted realm");
            outcome = Err(error.into());
        }
    }
    outcome
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_job_that_keeps_failing_is_warned_of_but_not_in_every_round() {
        assert_eq!((1..=70).filter(|failures| is_warned_of(*failures)).collect::<Vec<_>>(), [3, 33, 63]);
    }
}
