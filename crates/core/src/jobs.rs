//! What one node does for all: jobs in the background, under a lease in the log.
//!
//! A node that is alone simply does them. Among several one lease covers them all. Its holder prolongs it while it
//! lives; when it dies another node takes it a few seconds later and goes on with the same jobs. Between the two nobody
//! works, and a holder that was slow may still be at work when the next begins: so each job may be done twice, and does
//! no harm by it.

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
/// How long it is taken for, and so how long after a holder's death nobody works.
const SPAN: Duration = Duration::from_secs(6);
/// How often it is prolonged, and how often the others look whether it is free.
const LOOK: Duration = Duration::from_secs(2);

/// Whether this node has the jobs.
#[derive(Clone, Debug, Default)]
pub(crate) struct Duty {
    until: Arc<Mutex<Option<Instant>>>,
    hurry: Arc<Notify>,
    /// Whether this node is done with it for good. Held while the lease is asked for, so that none is taken behind the
    /// back of who gives it back.
    is_over: Arc<tokio::sync::Mutex<bool>>,
}

impl Duty {
    /// Whether it holds the lease now, by its own clock, which ran since it asked.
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
    /// Has the job that hurries begin at once, if it is this node's to do.
    pub fn hurry(&self) {
        self.duty.hurry.notify_one();
    }
}

/// A job that one node does for all.
#[derive(Clone)]
pub struct Job {
    /// Its name, in logs and metrics.
    pub name: &'static str,
    /// How long after one round the next begins.
    pub every: Duration,
    /// Whether the next begins at once where [`Core::hurry`] is called.
    pub hurries: bool,
    /// One round. What it left undone the next one does.
    pub round: Arc<dyn Fn(Core) -> BoxFuture<'static, Result<(), Error>> + Send + Sync>,
}

impl fmt::Debug for Job {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Job").field("name", &self.name).finish_non_exhaustive()
    }
}

/// The jobs of this room.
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

/// Does the jobs while this node has the duty, until the store is closed or the lease is given back.
pub async fn run(core: Core, jobs: Vec<Job>, pulse: Pulse) {
    let holder = keyraft_crypto::random::uuid();
    // They end with this value, also where this loop panics.
    let _work: JoinSet<()> = jobs.into_iter().map(|job| repeat(core.clone(), job)).collect();
    while !core.store.is_closed() && ask(&core, &holder).await {
        pulse.tick();
        tokio::time::sleep(LOOK).await;
    }
    core.duty.set(None);
}

/// Asks for the lease, unless this node gave it back for good; says whether it did not.
async fn ask(core: &Core, holder: &str) -> bool {
    let is_over = core.duty.is_over.lock().await;
    if *is_over {
        return false;
    }
    let asked = Instant::now();
    // An answer that comes after the lease has run out says nothing any more.
    match tokio::time::timeout(SPAN, hold(&core.cluster, holder)).await {
        Ok(Ok(true)) => core.duty.set(Some(asked + SPAN)),
        Ok(Ok(false)) => core.duty.set(None),
        // Whoever cannot reach the log keeps what it has until that runs out.
        Ok(Err(error)) => tracing::debug!(%error, "the lease of the jobs was not prolonged"),
        Err(_) => tracing::debug!("the lease of the jobs was not prolonged in time"),
    }
    true
}

/// Does the jobs of a node that is alone, until the store is closed: nobody else could, so nothing is written to say so.
pub async fn run_alone(core: Core, jobs: Vec<Job>, pulse: Pulse) {
    let _work: JoinSet<()> = jobs.into_iter().map(|job| repeat(core.clone(), job)).collect();
    while !core.store.is_closed() {
        core.duty.set(Some(Instant::now() + SPAN));
        pulse.tick();
        tokio::time::sleep(LOOK).await;
    }
    core.duty.set(None);
}

/// Takes or prolongs the lease where it is free or held already; says whether it is held. A lease of another node
/// is left alone without a word to the log.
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

/// Gives the lease back early, for the next node to go on at once. This one takes it no more.
pub async fn give_back(core: &Core) {
    // Who waits for a log that does not answer keeps the lease until it runs out.
    let Ok(mut is_over) = tokio::time::timeout(LOOK, core.duty.is_over.lock()).await else { return };
    *is_over = true;
    drop(is_over);
    let Ok(view) = core.cluster.view().await else { return };
    let Some(lease) = view.lease(LEASE).filter(|_| core.duty.is_held()) else { return };
    core.duty.set(None);
    let release = Command::ReleaseLease { job: LEASE.to_owned(), holder: lease.holder };
    if let Err(error) = core.cluster.write(release).await {
        tracing::debug!(%error, "the lease of the jobs was not given back");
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
        // One that panics is tried again like one that fails.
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
                tracing::error!(job = job.name, "a job panicked");
                "panicked"
            }
        };
        metrics::counter!("keyraft_job_rounds_total", "job" => job.name, "outcome" => outcome).increment(1);
    }
}

/// Rows of sessions deleted in one round, of each sixteenth.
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
        // One that fails each round must not keep those behind it for ever.
        if let Err(error) = keyraft_store::realms::sweep(&core.store, &realm).await {
            tracing::debug!(%realm, %error, "a deleted realm was not swept");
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
