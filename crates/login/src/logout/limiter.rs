//! Limits concurrent back-channel logout requests per client.
//!
//! A client that accepts connections but never responds holds each request until its timeout. If its users sign out
//! faster than that, its notifications would soon take all delivery capacity. So each client has a limited number of
//! requests in flight, and none queue behind an unresponsive one.

use std::{
    collections::HashMap,
    pin::pin,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::Duration,
};

use keyraft_model::ClientUuid;
use tokio::{
    sync::{Semaphore, SemaphorePermit},
    time::{Instant, timeout_at},
};

/// The maximum number of requests in flight per client.
const WIDTH: usize = 16;
/// The time without a successful request after which a client counts as unresponsive.
const PATIENCE: Duration = Duration::from_secs(1);

/// The limits of all clients seen in one delivery round.
#[derive(Debug, Default)]
pub(super) struct Lanes(Mutex<HashMap<ClientUuid, Arc<Lane>>>);

/// The request was not sent: the client is at its limit and completes none of its requests.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
#[error("the client has not answered earlier logout requests")]
pub(super) struct Silent;

#[derive(Debug)]
struct Lane {
    permits: Semaphore,
    /// The start of the first request since the last successful one.
    silent_since: Mutex<Option<Instant>>,
}

impl Lanes {
    /// Runs `post` once the client has a free slot.
    pub(super) async fn in_turn<E>(
        &self,
        client: &ClientUuid,
        post: impl Future<Output = Result<(), E>>,
    ) -> Result<Result<(), E>, Silent> {
        let new = || Arc::new(Lane { permits: Semaphore::new(WIDTH), silent_since: Mutex::new(None) });
        let lane = Arc::clone(locked(&self.0).entry(client.clone()).or_insert_with(new));
        let _turn = lane.enter().await?;
        locked(&lane.silent_since).get_or_insert_with(Instant::now);
        let posted = post.await;
        if posted.is_ok() {
            *locked(&lane.silent_since) = None;
        }
        Ok(posted)
    }
}

impl Lane {
    async fn enter(&self) -> Result<SemaphorePermit<'_>, Silent> {
        let mut turn = pin!(self.permits.acquire());
        loop {
            if let Ok(turn) = timeout_at(self.patient_until(), &mut turn).await {
                return Ok(turn.expect("the semaphore is never closed"));
            }
            if self.patient_until() <= Instant::now() {
                return Err(Silent);
            }
        }
    }

    fn patient_until(&self) -> Instant {
        locked(&self.silent_since).unwrap_or_else(Instant::now) + PATIENCE
    }
}

fn locked<T>(value: &Mutex<T>) -> MutexGuard<'_, T> {
    value.lock().unwrap_or_else(PoisonError::into_inner)
}

#[cfg(test)]
mod tests {
    use futures::future::join_all;

    use super::*;

    const DEADLINE: Duration = Duration::from_secs(5);

    /// Sends `count` concurrent requests to a client that needs `takes` for each. Returns how many were deferred, and
    /// when the last of those was.
    async fn put_off(lanes: &Lanes, client: &str, count: usize, takes: Duration) -> (usize, Duration) {
        let client = ClientUuid::from(client);
        let began = Instant::now();
        let post = || async {
            tokio::time::sleep(takes).await;
            if takes < DEADLINE { Ok(()) } else { Err(()) }
        };
        let one = |_| async { lanes.in_turn(&client, post()).await.err().map(|Silent| began.elapsed()) };
        let put_off: Vec<_> = join_all((0..count).map(one)).await.into_iter().flatten().collect();
        (put_off.len(), put_off.into_iter().max().unwrap_or_default())
    }

    #[tokio::test(start_paused = true)]
    async fn responsive_client_gets_all_queued_requests() {
        let lanes = Lanes::default();

        assert_eq!(put_off(&lanes, "shop", 256, PATIENCE / 2).await.0, 0);
    }

    #[tokio::test(start_paused = true)]
    async fn unresponsive_client_is_awaited_once_and_blocks_no_other() {
        let lanes = Lanes::default();

        let (first, other) = tokio::join!(
            put_off(&lanes, "silent", 100, DEADLINE),
            put_off(&lanes, "shop", 100, PATIENCE / 2)
        );
        let second = put_off(&lanes, "silent", 100, DEADLINE).await;

        assert_eq!((first, other.0), ((100 - WIDTH, PATIENCE), 0));
        assert_eq!(second, (100 - WIDTH, Duration::ZERO));
    }

    #[tokio::test(start_paused = true)]
    async fn recovered_client_is_awaited_again() {
        let lanes = Lanes::default();
        put_off(&lanes, "shop", 1, DEADLINE).await;

        put_off(&lanes, "shop", 1, PATIENCE / 2).await;

        assert_eq!(put_off(&lanes, "shop", 100, PATIENCE / 2).await.0, 0);
    }
}
