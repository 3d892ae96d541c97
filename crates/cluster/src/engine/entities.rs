//! Peer queries outside Raft: apply progress, peers that the leader cannot reach, cached documents and database
//! availability.

use std::{
    collections::BTreeSet,
    fmt,
    sync::{Arc, OnceLock},
    time::Duration,
};

use futures::{FutureExt, future, future::BoxFuture};
use openraft::async_runtime::WatchReceiver;
use serde::{Deserialize, Serialize};
use tokio::{
    sync::watch,
    time::{Instant, sleep_until, timeout},
};

use crate::{
    backing::Backing,
    engine::{
        Engine,
        proposer::{Proposer, Who},
        serve::Copies,
        word::Word,
    },
    net::{
        Lane, Target,
        wire::{self, Request, Response},
    },
};

/// The timeout for a peer's cache lookup.
const LOOK: Duration = Duration::from_millis(500);
/// The maximum time for which a peer waits for an entry on behalf of the requesting node.
const WAIT: Duration = Duration::from_secs(2);

/// A query to a peer. Variants may only be appended.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
enum Question {
    /// Asks the peer to respond once it has applied this many entries.
    Applied(u64),
    /// Requests the cached document with this key.
    Copy(Vec<u8>),
    /// Asks the leader which of these nodes have not responded for this many milliseconds.
    Silent(Vec<u64>, u64),
    /// Asks whether the peer can reach the database.
    Rows,
}

/// The reply to a query. Variants may only be appended.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
enum Answer {
    /// Whether the entries are applied.
    Applied(bool),
    /// The cached document, if there is one.
    Copy(Option<Vec<u8>>),
    /// The unresponsive nodes; empty if the peer is not the leader.
    Silent(Vec<u64>),
    /// Whether the peer can reach the database.
    Rows(bool),
}

/// This node's disk cache, as served to peers. The implementation seals the documents.
pub trait CopySource: Send + Sync + fmt::Debug + 'static {
    /// Returns the cached document with this key.
    fn copy(&self, key: Vec<u8>) -> BoxFuture<'static, Option<Vec<u8>>>;
}

/// Handles queries from peers.
#[derive(Debug)]
pub(crate) struct Entities {
    applied: watch::Receiver<u64>,
    word: Arc<Word>,
    source: OnceLock<Arc<dyn CopySource>>,
    rows: OnceLock<Arc<dyn Backing>>,
}

impl Entities {
    pub(crate) fn new(applied: watch::Receiver<u64>, word: Arc<Word>) -> Self {
        Self { applied, word, source: OnceLock::new(), rows: OnceLock::new() }
    }

    /// Sets the cache that is served to peers. Only the first call has an effect.
    pub(crate) fn serve(&self, source: Arc<dyn CopySource>) {
        drop(self.source.set(source));
    }

    fn reply(&self, question: Question) -> BoxFuture<'static, Answer> {
        match question {
            Question::Applied(count) => {
                let mut applied = self.applied.clone();
                async move {
                    let is_applied = timeout(WAIT, applied.wait_for(|applied| *applied >= count)).await;
                    Answer::Applied(matches!(is_applied, Ok(Ok(_))))
                }
                .boxed()
            }
            Question::Copy(key) => match self.source.get() {
                Some(source) => source.copy(key).map(Answer::Copy).boxed(),
                None => future::ready(Answer::Copy(None)).boxed(),
            },
            Question::Silent(mut peers, millis) => {
                peers.retain(|peer| self.word.is_silent(*peer, Duration::from_millis(millis)));
                future::ready(Answer::Silent(peers)).boxed()
            }
            Question::Rows => match self.rows.get().cloned() {
                Some(rows) => async move { Answer::Rows(rows.position().await.is_ok()) }.boxed(),
                None => future::ready(Answer::Rows(false)).boxed(),
            },
        }
    }
}

impl Copies for Entities {
    fn answer(&self, question: Vec<u8>) -> BoxFuture<'static, Vec<u8>> {
        // A query that cannot be decoded gets an empty reply.
        let Ok(question) = wire::decode(&question) else { return future::ready(Vec::new()).boxed() };
        self.reply(question).map(|answer| wire::encode(&answer).unwrap_or_default()).boxed()
    }
}

impl Engine {
    /// Waits until all members have applied what this node has applied.
    ///
    /// If a member does not confirm, waits for `silent`, after which any leader contact that it relies on is newer than
    /// these entries. A member is skipped only if the leader has not heard from it for that long either: being
    /// unreachable from this node does not prove that it has stopped serving.
    pub(crate) async fn applied_everywhere(&self, silent: Duration) {
        let Some(peers) = &self.proposer.peers else { return };
        let (count, began) = (*self.proposer.applied.borrow(), Instant::now());
        let mut targets = self.proposer.others();
        let is_away = |target: &Target| peers.net.silence(target).is_some_and(|silence| silence >= silent);
        let away: Vec<u64> = targets.iter().filter(|target| is_away(target)).filter_map(|of| of.id).collect();
        if !away.is_empty() {
            let gone = self.proposer.silent(away, silent).await;
            targets.retain(|target| target.id.is_none_or(|id| !gone.contains(&id)));
        }
        let answers = self.proposer.ask(&targets, &Question::Applied(count), silent).await;
        let confirmed = answers.iter().filter(|(_, answer)| matches!(answer, Answer::Applied(true))).count();
        if confirmed < targets.len() {
            sleep_until(began + silent).await;
        }
    }

    /// Returns the documents that other members have cached under this key.
    pub(crate) async fn ask_copies(&self, key: Vec<u8>) -> Vec<Vec<u8>> {
        let answers = self.proposer.ask(&self.proposer.others(), &Question::Copy(key), LOOK).await;
        let copy = |(_, answer)| match answer {
            Answer::Copy(copy) => copy,
            Answer::Applied(_) | Answer::Silent(_) | Answer::Rows(_) => None,
        };
        answers.into_iter().filter_map(copy).collect()
    }

    /// Serves this node's cache to other members.
    pub(crate) fn serve_copies(&self, source: Arc<dyn CopySource>) {
        if let Some(entities) = &self.entities {
            entities.serve(source);
        }
    }

    /// Lets other members query whether this node can reach the database.
    pub(crate) fn serve_rows(&self, rows: Arc<dyn Backing>) {
        if let Some(entities) = &self.entities {
            drop(entities.rows.set(rows));
        }
    }
}

impl Proposer {
    /// Transfers leadership to a member that can reach the database, if there is one. Called when this node cannot.
    pub(crate) async fn lead_where_rows_are(&self) {
        let voters: BTreeSet<u64> =
            self.raft.metrics().borrow_watched().membership_config.membership().voter_ids().collect();
        let mut others = self.others();
        others.retain(|other| other.id.is_some_and(|id| voters.contains(&id)));
        let answers = self.ask(&others, &Question::Rows, LOOK).await;
        let reaches = answers.into_iter().find(|(_, answer)| matches!(answer, Answer::Rows(true)));
        let Some(id) = reaches.and_then(|(id, _)| id) else { return };
        tracing::warn!(to = id, "database is unavailable only from this node; transferring leadership");
        if let Err(error) = self.raft.trigger().transfer_leader(id).await {
            tracing::warn!(%error, "leadership transfer failed");
        }
    }

    /// Returns the peers that the leader has not heard from for `span`; none if the leader does not respond.
    async fn silent(&self, peers: Vec<u64>, span: Duration) -> Vec<u64> {
        let who = self.lead.borrow().who.clone();
        let leader = match who {
            Who::Here => return peers.into_iter().filter(|peer| self.word.is_silent(*peer, span)).collect(),
            Who::At(leader) => leader,
            Who::Unknown | Who::Stopped => return Vec::new(),
        };
        let millis = u64::try_from(span.as_millis()).unwrap_or(u64::MAX);
        match self.ask(&[leader], &Question::Silent(peers, millis), LOOK).await.pop() {
            Some((_, Answer::Silent(silent))) => silent,
            _ => Vec::new(),
        }
    }

    fn others(&self) -> Vec<Target> {
        let metrics = self.raft.metrics();
        let metrics = metrics.borrow_watched();
        let nodes = metrics.membership_config.membership().nodes();
        let others = nodes.filter(|(id, _)| **id != self.id);
        others.map(|(id, member)| Target::member(*id, member)).collect()
    }

    /// Queries members concurrently and omits those that do not respond.
    async fn ask(
        &self,
        targets: &[Target],
        question: &Question,
        deadline: Duration,
    ) -> Vec<(Option<u64>, Answer)> {
        let Some(peers) = &self.peers else { return Vec::new() };
        let Ok(question) = wire::encode(question) else { return Vec::new() };
        let request = Request::PeerQuery(question);
        let calls = targets.iter().map(|target| {
            let (id, call) = (target.id, peers.net.call(target, Lane::Bulk, &request, deadline));
            async move { (id, call.await) }
        });
        let answers = future::join_all(calls).await;
        answers
            .into_iter()
            .filter_map(|(id, answer)| match answer {
                Ok(Response::PeerQuery(bytes)) => Some((id, wire::decode(&bytes).ok()?)),
                _ => None,
            })
            .collect()
    }
}
