//! Works on one job for a limited time, under a lease in the database.
//!
//! The result of a row that may have changed something is stored before the next row begins, and only by the lease's
//! holder. So an interruption repeats at most one such row, and a node that has lost the lease finishes at most one.

use std::time::Duration;

use keyraft_core::{Core, Error};
use keyraft_model::{DurationMs, EntityKind};
use keyraft_store::{
    leases::LeaseRenewal,
    user_jobs::{self, UserJobKey, UserJobLease, rows::StoredResult},
};
use tokio::time::Instant;

use super::{
    INPUT_RETENTION, JobState, RETENTION, RowOutcome,
    step::{Report, Step},
    stored::{self, Definition, Item, PART_ROWS, Progress},
    worker::JobTexts,
};
use crate::AdministrationExt as _;

/// The lease's duration, which is also the pause of a job whose node dies.
const LEASE: DurationMs = DurationMs::from_secs(10);
/// Renewals run beside the work, because one row can wait long for a directory or a mail server.
const RENEWAL: LeaseRenewal =
    LeaseRenewal { name: "user job", interval: Duration::from_secs(3), span: LEASE.to_std() };
/// The time after which a job makes way for those that wait.
const LENGTH: Duration = Duration::from_secs(5);
/// The pause after a turn that failed.
const RETRY: DurationMs = DurationMs::from_secs(5);
/// The most turns in a row without a result. None is counted while the database is unavailable.
const MAX_CLAIMS: i64 = 60;
/// The number of consecutive failed emails that stops a job.
const MAX_UNSENT: u32 = 20;

/// The reason why a turn ends.
enum End {
    /// Its time is up.
    Paused,
    /// The job was cancelled, deleted, or claimed by another node.
    Lost,
    Finished {
        dry_run: bool,
    },
    Stopped(String),
}

/// A claimed job.
pub(super) struct Turn {
    core: Core,
    texts: JobTexts,
    lease: UserJobLease,
    /// The number of claims since the last result, including this one.
    claims: i64,
    progress: Progress,
    /// The results that `progress` counts and the database does not have yet.
    pending: Vec<StoredResult>,
}

impl Turn {
    /// Claims a job, unless another node is faster.
    pub(super) async fn claim(core: &Core, texts: JobTexts, key: UserJobKey) -> Result<Option<Self>, Error> {
        let lease = UserJobLease { key, holder: keyraft_crypto::random::uuid() };
        let now = core.now().await?;
        let claimed =
            core.write(async |tx| user_jobs::claim(&tx, &lease, now, now.plus(LEASE)).await).await?;
        let Some((claims, progress)) = claimed else { return Ok(None) };
        let progress = stored::decode(&progress)?;
        Ok(Some(Self { core: core.clone(), texts, lease, claims, progress, pending: Vec::new() }))
    }

    pub(super) async fn run(mut self) {
        let core = self.core.clone();
        let lease = self.lease.clone();
        tracing::debug!(job = %lease.key, "working on a user job");
        let worked = tokio::select! {
            worked = Box::pin(self.work()) => worked,
            never = RENEWAL.forever(|| renew(&core, &lease)) => match never {},
        };
        let ended = match worked {
            Ok(end) => self.end(end).await,
            Err(error) => self.postpone().await.and(Err(error)),
        };
        if let Err(error) = ended
            && !core.store.is_closed()
        {
            tracing::warn!(job = %lease.key, error = keyraft_realm::error::chain(&error), "user job interrupted; will retry");
        }
    }

    async fn work(&mut self) -> Result<End, Error> {
        if self.claims > MAX_CLAIMS {
            return Ok(End::Stopped(
                "The server failed repeatedly at the next row. Its log has the cause.".into(),
            ));
        }
        let core = self.core.clone();
        let key = self.lease.key.clone();
        let deadline = Instant::now() + LENGTH;
        let now = core.now().await?;
        let Some(record) = user_jobs::find(&core.store, &key, now).await? else { return Ok(End::Lost) };
        let job: Definition = stored::decode(&record.doc)?;
        let mut items = Vec::new().into_iter();
        let mut is_repeated = self.progress.is_in_turn || self.claims > 1;
        self.progress.is_in_turn = true;
        for position in self.progress.counts.processed()..job.total {
            if self.progress.unsent >= MAX_UNSENT {
                return Ok(End::Stopped(format!(
                    "{MAX_UNSENT} emails in a row failed. Test the realm's email settings."
                )));
            }
            if Instant::now() >= deadline && !is_repeated {
                return Ok(End::Paused);
            }
            if items.len() == 0 {
                items = self.rest_of_part(position).await?.into_iter();
            }
            let item = items.next().ok_or(Error::NotFound(EntityKind::Job))?;
            let Some(realm) = &core.realm_by_id(&key.realm).await? else {
                // A node of a release without jobs leaves them behind when it purges a realm.
                user_jobs::delete(&core.store, &key).await?;
                return Ok(End::Lost);
            };
            let actor = &match job.author.actor(&core, realm).await? {
                Ok(actor) => actor,
                Err(reason) => return Ok(End::Stopped(reason)),
            };
            let step = Step { admin: core.admin(), actor, realm, job: &job, texts: self.texts, is_repeated };
            let report = step.run(position, &item).await?;
            self.count(position, &report)?;
            let may_have_written = !job.dry_run && report.result.outcome != RowOutcome::Skipped;
            if may_have_written || items.len() == 0 {
                if !self.save().await? {
                    return Ok(End::Lost);
                }
                is_repeated = false;
            }
            // A row that caches can answer never waits, and would keep requests off this thread.
            tokio::task::yield_now().await;
        }
        Ok(End::Finished { dry_run: job.dry_run })
    }

    /// Reads the rows from `position` to the end of its part.
    async fn rest_of_part(&self, position: u32) -> Result<Vec<Item>, Error> {
        let part =
            user_jobs::rows::find_input(&self.core.store, &self.lease.key, position / PART_ROWS).await?;
        let items: Vec<Item> = stored::decode(&part.ok_or(Error::NotFound(EntityKind::Job))?)?;
        Ok(items.into_iter().skip((position % PART_ROWS) as usize).collect())
    }

    fn count(&mut self, position: u32, Report { result, mailed }: &Report) -> Result<(), Error> {
        self.pending.push(StoredResult {
            position,
            outcome: result.outcome.as_str(),
            doc: stored::encode(result)?,
        });
        self.progress.counts.add(result.outcome);
        if let Some(is_sent) = *mailed {
            self.progress.unsent = if is_sent { 0 } else { self.progress.unsent + 1 };
        }
        metrics::counter!("keyraft_user_job_rows_total", "outcome" => result.outcome.as_str()).increment(1);
        Ok(())
    }

    /// Stores the pending results, and returns whether this turn may continue.
    async fn save(&mut self) -> Result<bool, Error> {
        let results = std::mem::take(&mut self.pending);
        let progress = stored::encode(&self.progress)?;
        let lease = &self.lease;
        Ok(self.core.write(async |tx| user_jobs::advance(&tx, lease, &progress, &results).await).await?)
    }

    async fn end(&mut self, end: End) -> Result<(), Error> {
        let (state, kept_for, keeps_input) = match end {
            End::Lost => return Ok(()),
            End::Paused => (JobState::Running, DurationMs(0), true),
            End::Finished { dry_run: true } => (JobState::Finished, INPUT_RETENTION, true),
            End::Finished { dry_run: false } => (JobState::Finished, RETENTION, false),
            End::Stopped(reason) => {
                tracing::warn!(job = %self.lease.key, reason, "user job stopped");
                self.progress.error = Some(reason);
                (JobState::Stopped, RETENTION, false)
            }
        };
        self.progress.is_in_turn = false;
        if self.save().await? && self.release(state, kept_for).await? && !keeps_input {
            user_jobs::rows::delete_input(&self.core.store, &self.lease.key).await?;
        }
        Ok(())
    }

    async fn postpone(&self) -> Result<(), Error> {
        self.release(JobState::Running, RETRY).await.map(drop)
    }

    async fn release(&self, state: JobState, span: DurationMs) -> Result<bool, Error> {
        let due = self.core.now().await?.plus(span);
        Ok(self.core.write(async |tx| user_jobs::release(&tx, &self.lease, state, due).await).await?)
    }
}

async fn renew(core: &Core, lease: &UserJobLease) -> Result<bool, Error> {
    let now = core.now().await?;
    Ok(user_jobs::renew(&core.store, lease, now.plus(LEASE)).await?)
}
