//! The job that delivers pending messages.
//!
//! Each endpoint has a task of its own, so a slow one delays only its own messages. A message stays pending until its
//! result is stored: if the node dies first, the next holder of the job lease sends it again.

use std::{
    collections::HashMap,
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
    },
    time::Duration,
};

use futures::future::join_all;
use keyraft_model::UnixMs;
use keyraft_store::{
    Error as StoreError, Tx,
    webhook_messages::{self, Message, Queue, State},
};
use tokio::{
    sync::Semaphore,
    task::{Id, JoinSet},
};

use super::request;
use crate::{
    Core, Error,
    realm::webhooks::{PROVIDER_TYPE, Webhook},
    services::jobs::Job,
};

/// The interval at which the job looks for endpoints with messages due.
const INTERVAL: Duration = Duration::from_secs(1);
/// The maximum number of concurrent requests to one endpoint.
const PER_ENDPOINT: usize = 16;
/// The number of concurrent requests that the busy endpoints share. Each gets at least one.
const SHARED: usize = 512;
/// The number of database connections that deliveries use at a time, so that requests keep the others.
const CONNECTIONS: usize = 2;

pub(crate) fn job() -> Job {
    Job { name: "webhooks", every: INTERVAL, hurries: false, round: Arc::new(|core| Box::pin(run(core))) }
}

/// The state that the tasks of one round share.
struct Round {
    core: Core,
    /// The number of endpoints that have a task.
    busy: AtomicUsize,
    connections: Semaphore,
}

/// Runs one round, which lasts while any endpoint has messages due.
async fn run(core: Core) -> Result<(), Error> {
    let round = Arc::new(Round { core, busy: AtomicUsize::new(0), connections: Semaphore::new(CONNECTIONS) });
    let mut tasks: JoinSet<Result<(), Error>> = JoinSet::new();
    let mut busy: HashMap<Queue, Id> = HashMap::new();
    let mut outcome = Ok(());
    loop {
        while let Some(ended) = tasks.try_join_next_with_id() {
            let (id, result) =
                ended.unwrap_or_else(|error| (error.id(), Err(Error::Internal(error.to_string()))));
            busy.retain(|_, task| *task != id);
            outcome = outcome.and(result);
        }
        // The messages of a failed task are still due, so the round would never end and report the failure.
        if outcome.is_err() && tasks.is_empty() {
            return outcome;
        }
        if round.core.job_lease.is_held() {
            let now = round.core.cluster.view().await?.now();
            let mut due = webhook_messages::queues_due(&round.core.store, PROVIDER_TYPE, now).await?;
            due.retain(|queue| !busy.contains_key(queue));
            round.busy.store(busy.len() + due.len(), Ordering::Relaxed);
            for queue in due {
                let task = tasks.spawn(drain(Arc::clone(&round), queue.clone()));
                busy.insert(queue, task.id());
            }
        }
        if tasks.is_empty() {
            return outcome;
        }
        tokio::time::sleep(INTERVAL).await;
    }
}

/// Sends an endpoint's due messages in batches, until none is left or it accepts none of a batch.
async fn drain(round: Arc<Round>, queue: Queue) -> Result<(), Error> {
    let core = &round.core;
    while core.job_lease.is_held() {
        // Read for each batch, so that a new URL or secret applies at once.
        let Some(realm) = core.realm_by_id(&queue.realm).await? else { break };
        let found = realm.webhooks.iter().find(|webhook| webhook.id == queue.endpoint && webhook.enabled);
        let Some(webhook) = found else { break };
        let width = (SHARED / round.busy.load(Ordering::Relaxed).max(1)).clamp(1, PER_ENDPOINT);
        let connection = round.connections.acquire().await;
        let now = core.cluster.view().await?.now();
        let due = webhook_messages::due(&core.store, &queue, now, i64::try_from(width).unwrap_or(1)).await?;
        drop(connection);
        if due.is_empty() {
            break;
        }
        let requests: Vec<_> = due.into_iter().map(|message| attempt(core, webhook, message, now)).collect();
        let attempted = join_all(requests).await;
        record(&round, &attempted).await?;
        if !attempted.iter().any(|(message, _)| message.state == State::Delivered) {
            break;
        }
    }
    Ok(())
}

/// Sends a message. Returns it with its new state, and the time at which it was due.
async fn attempt(
    core: &Core,
    webhook: &Webhook,
    mut message: Message,
    now: UnixMs,
) -> (Message, Option<UnixMs>) {
    let was_due = message.due;
    let outcome = request::send(core, webhook, &message, now).await;
    request::settle(&mut message, outcome, true);
    (message, was_due)
}

async fn record(round: &Round, attempted: &[(Message, Option<UnixMs>)]) -> Result<(), Error> {
    let failed = attempted.iter().filter(|(message, _)| message.state == State::Failed).count();
    if let Some((message, _)) = attempted.first().filter(|_| failed > 0) {
        let (realm, webhook) = (message.queue.realm.as_str(), message.queue.endpoint.as_str());
        tracing::warn!(realm, webhook, failed, "webhook delivery failed; giving up on these messages");
    }
    let _connection = round.connections.acquire().await;
    let written = round.core.write(async |tx: Tx| {
        for (message, was_due) in attempted {
            webhook_messages::update(&tx, message, *was_due).await?;
        }
        Ok::<_, StoreError>(())
    });
    Ok(written.await?)
}
