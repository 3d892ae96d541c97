//! A simulated network that delays, drops, duplicates and reorders messages, and partitions one or both directions.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::Duration,
};

use futures::{FutureExt, future::BoxFuture};
use tokio::{
    sync::oneshot,
    time::{Instant, sleep, sleep_until},
};

use super::rng::SimRng;
use crate::{
    Member,
    net::{
        CallError, Lane, Serve, Target, Transport,
        wire::{self, ClusterVersion, Hello},
    },
    versions,
};

/// The links between all nodes.
#[derive(Debug)]
pub(super) struct SimNetwork {
    rng: SimRng,
    state: Mutex<State>,
}

#[derive(Debug, Default)]
struct State {
    nodes: BTreeMap<u64, Arc<dyn Serve>>,
    /// The partitioned links, as (from, to).
    cut: BTreeSet<(u64, u64)>,
    /// The time until which the messages from and to a node are held, as in the buffers of a paused process.
    stalled: BTreeMap<u64, Instant>,
    faults: NetworkFaults,
}

/// The current fault rates of the network.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct NetworkFaults {
    /// The percentage of messages that are lost.
    pub(super) drop: u64,
    /// The percentage of messages that are duplicated.
    pub(super) double: u64,
    /// The maximum delay in milliseconds. Delays vary, so messages are reordered.
    pub(super) delay: u64,
}

impl SimNetwork {
    pub(super) fn new(rng: SimRng) -> Arc<Self> {
        Arc::new(Self { rng, state: Mutex::default() })
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn attach(&self, id: u64, node: Arc<dyn Serve>) {
        self.lock().nodes.insert(id, node);
    }

    pub(super) fn detach(&self, id: u64) {
        self.lock().nodes.remove(&id);
    }

    pub(super) fn cut(&self, from: u64, to: u64) {
        self.lock().cut.insert((from, to));
    }

    pub(super) fn stall(&self, id: u64, span: Duration) {
        self.lock().stalled.insert(id, Instant::now() + span);
    }

    pub(super) fn heal(&self) {
        self.lock().cut.clear();
    }

    pub(super) fn set_faults(&self, faults: NetworkFaults) {
        self.lock().faults = faults;
    }

    /// Simulates one direction of a message's trip; `None` if it is lost.
    async fn travel(&self, from: u64, to: u64) -> Option<()> {
        let faults = self.lock().faults;
        sleep(self.rng.millis(0, faults.delay.max(1))).await;
        let stalled_until = [from, to].iter().filter_map(|id| self.lock().stalled.get(id).copied()).max();
        if let Some(until) = stalled_until {
            sleep_until(until).await;
        }
        let is_lost = self.rng.percent(faults.drop) || self.lock().cut.contains(&(from, to));
        (!is_lost).then_some(())
    }

    async fn deliver(self: Arc<Self>, from: u64, to: u64, request: Vec<u8>) -> Option<Vec<u8>> {
        self.travel(from, to).await?;
        let node = self.lock().nodes.get(&to).cloned()?;
        let cluster_version = ClusterVersion { has: 0, supports: versions::supported() };
        let peer =
            Hello { id: Some(from), name: format!("node-{from}"), cluster_version, ..Hello::default() };
        let response = node.serve(&peer, wire::decode(&request).ok()?).await;
        self.travel(to, from).await?;
        wire::encode(&response).ok()
    }
}

/// One node's endpoint of the network.
#[derive(Debug)]
pub(super) struct SimTransport {
    pub(super) id: u64,
    pub(super) network: Arc<SimNetwork>,
}

impl Transport for SimTransport {
    fn call(
        &self,
        to: &Target,
        _: Lane,
        request: Vec<u8>,
        deadline: Duration,
    ) -> BoxFuture<'static, Result<Vec<u8>, CallError>> {
        let from = self.id;
        let network = Arc::clone(&self.network);
        let Some(to) = to.id else {
            return futures::future::ready(Err(CallError::Lost)).boxed();
        };
        if network.rng.percent(network.lock().faults.double) {
            tokio::spawn(Arc::clone(&network).deliver(from, to, request.clone()));
        }
        // The message is delivered even if the caller stops waiting.
        let (answer, answered) = oneshot::channel();
        tokio::spawn(async move {
            if let Some(response) = network.deliver(from, to, request).await {
                drop(answer.send(response));
            }
        });
        async move {
            match tokio::time::timeout(deadline, answered).await {
                Ok(Ok(response)) => Ok(response),
                Ok(Err(_)) | Err(_) => Err(CallError::Lost),
            }
        }
        .boxed()
    }

    fn silence(&self, _: &Target) -> Option<Duration> {
        None
    }

    fn dial(&self, _: String) -> BoxFuture<'static, Result<Hello, CallError>> {
        futures::future::ready(Err(CallError::Lost)).boxed()
    }

    fn keep(&self, _: &BTreeMap<u64, Member>) {}

    fn close(&self) {}
}
