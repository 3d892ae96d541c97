//! Lists the background jobs of all layers, for the binary to run.

use std::{sync::Arc, time::Duration};

use crate::{Core, Error, services::jobs::Job};

/// Returns the jobs of this crate.
pub fn jobs() -> Vec<Job> {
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
                Box::pin(async move { Ok(keyraft_store::users::prefix_cache::refresh(&core.store).await?) })
            }),
        },
        Job {
            name: "planner statistics",
            every: Duration::from_secs(10),
            hurries: false,
            round: Arc::new(|core| Box::pin(refresh_statistics(core))),
        },
        Job {
            name: "old events",
            every: Duration::from_mins(1),
            hurries: false,
            round: Arc::new(|core| Box::pin(crate::services::events::prune(core))),
        },
        Job {
            name: "brokered sessions",
            every: Duration::from_mins(1),
            hurries: false,
            round: Arc::new(|core| Box::pin(crate::broker::sessions::prune(core))),
        },
        Job {
            name: "migrated sessions",
            every: Duration::from_mins(1),
            hurries: false,
            round: Arc::new(|core| Box::pin(prune_migrated_sessions(core))),
        },
        Job {
            name: "unused images",
            every: Duration::from_hours(1),
            hurries: false,
            round: Arc::new(|core| Box::pin(crate::storage::images::prune_round(core))),
        },
        Job {
            name: "abandoned brokered logins",
            every: Duration::from_mins(1),
            hurries: false,
            round: Arc::new(|core| Box::pin(crate::broker::logins::reap_round(core))),
        },
        Job {
            name: "signing keys",
            every: Duration::from_secs(30),
            hurries: false,
            round: Arc::new(|core| Box::pin(crate::services::key_rotation::round(core))),
        },
        Job {
            name: "migrated revocations",
            every: Duration::from_mins(10),
            hurries: false,
            round: Arc::new(|core| Box::pin(crate::auth::cut_off::reap_round(core))),
        },
        crate::directory::sync::schedule::job(),
        crate::services::webhooks::delivery::job(crate::provisioning::converge::send),
        crate::provisioning::reconcile::job(),
        Job {
            name: "old provisioning links",
            every: Duration::from_mins(10),
            hurries: false,
            round: Arc::new(|core| {
                Box::pin(async move { Ok(keyraft_store::provisioning::sweep(&core.store).await?) })
            }),
        },
        crate::services::webhooks::retention::job(),
    ]
}

/// The most expired session rows that one round deletes from each sixteenth of the table.
const REAP_BATCH: i64 = 500;

async fn reap(core: Core) -> Result<(), Error> {
    let now = core.cluster.view().await?.now();
    let reaped = keyraft_store::sessions::reap(&core.store, now, REAP_BATCH).await?;
    metrics::counter!("keyraft_rows_reaped_total").increment(reaped.sessions);
    Ok(())
}

async fn refresh_statistics(core: Core) -> Result<(), Error> {
    keyraft_store::users::statistics::refresh_outdated(&core.store).await?;
    Ok(())
}

async fn prune_migrated_sessions(core: Core) -> Result<(), Error> {
    let now = core.cluster.view().await?.now();
    Ok(keyraft_store::migrated_sessions::prune(&core.store, now).await?)
}

async fn sweep(core: Core) -> Result<(), Error> {
    let mut outcome = Ok(());
    for realm in keyraft_store::realms::list_pending_sweep(&core.store).await? {
        // A realm that fails in every round must not block the realms after it.
        if let Err(error) = keyraft_store::realms::sweep(&core.store, &realm).await {
            tracing::debug!(%realm, %error, "failed to purge a deleted realm");
            outcome = Err(error.into());
        }
    }
    outcome
}
