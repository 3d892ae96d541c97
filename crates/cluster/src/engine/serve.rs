//! Handles peer requests: Raft messages, snapshots, forwarded commands and read indexes. Delegates membership requests
//! and peer queries.

use std::{
    fmt,
    sync::{Arc, OnceLock, Weak},
};

use futures::{FutureExt, future, future::BoxFuture};
use tokio::sync::Mutex;

use crate::{
    engine::{
        convert,
        incoming::{Incoming, Step},
        proposer::{Proposer, Who},
        types::{LogId, Snapshot},
    },
    net::{
        Serve,
        wire::{AppendResult, Appended, Ballot, Chunk, Hello, Received, Refusal, Request, Response, Word},
    },
};

/// Identifies this node to peers and decides which peers are admitted.
pub(crate) trait Gate: fmt::Debug + Send + Sync + 'static {
    /// Returns this node's handshake message.
    fn hello(&self) -> Hello;

    /// Checks whether the peer that sent this handshake message may connect.
    ///
    /// # Errors
    /// The reason for the rejection.
    fn admit(&self, peer: &Hello) -> Result<(), Refusal>;

    /// Returns the address at which discovery found a member that is unreachable at its recorded address.
    fn place(&self, id: u64) -> Option<String>;

    /// Handles a membership request.
    fn members(&self, from: Hello, question: Vec<u8>) -> BoxFuture<'static, Vec<u8>>;
}

/// Handles peer queries, such as those for cached documents.
pub(crate) trait Copies: fmt::Debug + Send + Sync + 'static {
    /// Handles one encoded query.
    fn answer(&self, question: Vec<u8>) -> BoxFuture<'static, Vec<u8>>;
}

/// The server side of a node. It listens before Raft is running and rejects requests until then.
#[derive(Debug)]
pub(crate) struct Server {
    gate: Arc<dyn Gate>,
    node: OnceLock<Weak<Proposer>>,
    incoming: Arc<Mutex<Incoming>>,
    copies: OnceLock<Arc<dyn Copies>>,
}

impl Server {
    /// Creates a server that has no node to serve yet.
    pub(crate) fn new(gate: Arc<dyn Gate>, incoming: Incoming) -> Self {
        let incoming = Arc::new(Mutex::new(incoming));
        Self { gate, node: OnceLock::new(), incoming, copies: OnceLock::new() }
    }

    /// Starts serving requests for this node.
    pub(crate) fn serve(&self, node: &Arc<Proposer>) {
        // Set once, during assembly.
        drop(self.node.set(Arc::downgrade(node)));
    }

    /// Sets the handler for peer queries.
    pub(crate) fn set_copies(&self, copies: Arc<dyn Copies>) {
        drop(self.copies.set(copies));
    }

    fn answer(&self, node: Arc<Proposer>, from: &Hello, request: Request) -> BoxFuture<'static, Response> {
        match request {
            Request::Append(request) => match convert::append_request(&request) {
                Ok(rpc) => append(node, rpc, request.word).boxed(),
                Err(error) => {
                    tracing::error!(%error, "this version cannot decode the leader's entries");
                    refuse(Refusal::Unknown)
                }
            },
            Request::Vote(ballot) => vote(node, ballot).boxed(),
            Request::PreVote(ballot) => pre_vote(node, ballot).boxed(),
            Request::Transfer(transfer) => async move {
                match node.raft.handle_transfer_leader(transfer.into()).await {
                    Ok(result) => Response::Transfer(result.into()),
                    Err(_) => Response::Refused(Refusal::Stopped),
                }
            }
            .boxed(),
            Request::Snapshot(chunk) => snapshot(node, Arc::clone(&self.incoming), chunk).boxed(),
            Request::Propose(entries) => match from.id {
                Some(id) => async move { Response::Proposed(node.propose_for(id, entries).await) }.boxed(),
                None => refuse(Refusal::Stranger("a node without an id proposes nothing".to_owned())),
            },
            Request::ReadIndex => async move {
                let index = match &node.peers {
                    Some(peers) if node.lead.borrow().who == Who::Here => peers.rounds.join().await,
                    _ => None,
                };
                index.map_or(Response::Refused(Refusal::NotLeader), Response::ReadIndex)
            }
            .boxed(),
            Request::Members(_) | Request::Entities(_) => refuse(Refusal::Unknown),
        }
    }
}

impl Serve for Server {
    fn hello(&self) -> Hello {
        self.gate.hello()
    }

    fn admit(&self, peer: &Hello) -> Result<(), Refusal> {
        self.gate.admit(peer)
    }

    fn place(&self, id: u64) -> Option<String> {
        self.gate.place(id)
    }

    fn serve(&self, from: &Hello, request: Request) -> BoxFuture<'static, Response> {
        match request {
            Request::Members(question) => {
                self.gate.members(from.clone(), question).map(Response::Members).boxed()
            }
            Request::Entities(question) => match self.copies.get() {
                Some(copies) => copies.answer(question).map(Response::Entities).boxed(),
                None => refuse(Refusal::Unknown),
            },
            request => match self.node.get().and_then(Weak::upgrade) {
                Some(node) => self.answer(node, from, request),
                None => refuse(Refusal::Stopped),
            },
        }
    }
}

fn refuse(refusal: Refusal) -> BoxFuture<'static, Response> {
    future::ready(Response::Refused(refusal)).boxed()
}

async fn append(
    node: Arc<Proposer>,
    rpc: openraft::raft::AppendEntriesRequest<super::types::Types>,
    word: Option<Word>,
) -> Response {
    let committed = entries(rpc.leader_commit.as_ref());
    // Until it has committed an entry of its own, a leader does not know what its predecessors committed. Counting this
    // as leader contact would mark a node as current that lacks acknowledged writes.
    let knows = rpc.leader_commit.as_ref().is_some_and(|last| last.leader_id == rpc.vote.leader_id);
    let Ok(response) = node.raft.append_entries(rpc).await else {
        return Response::Refused(Refusal::Stopped);
    };
    let result = convert::append_result(&response);
    if let Some(word) = word.filter(|_| knows)
        && !matches!(result, AppendResult::HigherVote(_))
    {
        node.word.heard(word, committed);
    }
    let boot_us = u64::try_from(node.word.now()).unwrap_or(0);
    Response::Append(Appended { result, boot_us })
}

async fn vote(node: Arc<Proposer>, ballot: Ballot) -> Response {
    match node.raft.vote(ballot.into()).await {
        Ok(response) => Response::Vote((&response).into()),
        Err(_) => Response::Refused(Refusal::Stopped),
    }
}

async fn pre_vote(node: Arc<Proposer>, ballot: Ballot) -> Response {
    match node.raft.pre_vote(ballot.into()).await {
        Ok(response) => Response::Vote((&response).into()),
        Err(_) => Response::Refused(Refusal::Stopped),
    }
}

async fn snapshot(node: Arc<Proposer>, incoming: Arc<Mutex<Incoming>>, chunk: Chunk) -> Response {
    // Held until the snapshot is installed, because a second transfer would write to the same file.
    let mut incoming = incoming.lock().await;
    let vote = chunk.vote;
    let file = match incoming.take(chunk).await {
        Ok(Step::Answer(received)) => return Response::Snapshot(received),
        Ok(Step::Whole(file)) => file,
        Err(error) => {
            tracing::error!(%error, "failed to store a snapshot chunk");
            return Response::Snapshot(Received::Restart);
        }
    };
    let meta = match super::applier::blocking(move || Ok((file.head()?.meta()?, file))).await {
        Ok((meta, file)) => Snapshot { meta, snapshot: file },
        Err(error) => {
            tracing::error!(%error, "failed to decode a snapshot");
            return Response::Snapshot(Received::Restart);
        }
    };
    match node.raft.install_full_snapshot(vote.into(), meta).await {
        Ok(response) => Response::Snapshot(Received::Whole((&response.vote).into())),
        Err(_) => Response::Refused(Refusal::Stopped),
    }
}

/// Returns the number of entries up to and including a log ID.
pub(crate) fn entries(last: Option<&LogId>) -> u64 {
    last.map_or(0, |id| id.index + 1)
}
