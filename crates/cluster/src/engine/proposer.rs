//! From a command to its answer: numbered here, proposed where the leader is, asked again until it is known.
//!
//! A node that does not lead hands its entries to the leader, many at a time. Whatever happens on the way (a
//! leader that dies, a connection that breaks, a batch that is late), the same command is asked again under the
//! same number, and the state answers it once. Only the deadline, or silence from all leaders, ends that.

use std::{sync::Arc, time::Duration};

use futures::{TryStreamExt, future::BoxFuture};
use keyraft_model::UnixMs;
use openraft::{ServerState, async_runtime::WatchReceiver, error::RaftError};
use tokio::{
    sync::watch,
    time::{sleep, timeout},
};

use crate::{
    Error,
    command::{Command, Outcome},
    engine::{
        forward::Forwarder,
        frame,
        inflight::Inflight,
        reads::Rounds,
        types::{Proposal, Raft},
        word::Word,
    },
    lab,
    machine::{Body, Entry},
    net::{Net, Target, wire::Proposed},
    shared::Shared,
    versions,
};

/// How long a write may take before it is given up as unknown.
const WRITE_TIMEOUT: Duration = Duration::from_secs(10);
/// How long to wait before a command is asked again where nothing else says when.
const AGAIN: Duration = Duration::from_millis(20);

/// Who leads, as the rest of the engine goes by it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Lead {
    /// The term.
    pub(crate) term: u64,
    /// Its leader.
    pub(crate) who: Who,
}

/// Where the leader is.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) enum Who {
    /// None is known.
    #[default]
    Nobody,
    /// It is this node, and its time has begun.
    Here,
    /// It is a peer.
    At(Target),
    /// The engine has stopped.
    Stopped,
}

/// What makes a group of several.
#[derive(Debug)]
pub(crate) struct Peers {
    pub(crate) net: Net,
    pub(crate) forwarder: Forwarder,
    pub(crate) rounds: Rounds,
}

/// What proposes: everything that writing needs, shared with the housekeeping.
#[derive(Debug)]
pub(crate) struct Proposer {
    pub(crate) raft: Raft,
    pub(crate) shared: Arc<Shared>,
    pub(crate) inflight: Inflight,
    pub(crate) id: u64,
    pub(crate) boot: u64,
    /// The epoch of this node's seat.
    pub(crate) epoch: u64,
    pub(crate) word: Arc<Word>,
    /// Who leads.
    pub(crate) lead: watch::Receiver<Lead>,
    /// Entries applied to the state.
    pub(crate) applied: watch::Receiver<u64>,
    /// `None` where this node is alone.
    pub(crate) peers: Option<Peers>,
}

/// What became of one attempt.
enum Attempt {
    Answered(Outcome),
    Again,
    Failed(Error),
}

impl Proposer {
    /// Proposes a body and waits until it has been applied.
    ///
    /// # Errors
    /// [`Error::TooEarly`] before every member knows what is proposed; all others leave open whether it was applied.
    pub(crate) async fn propose(&self, body: Body) -> Result<Outcome, Error> {
        let needed = versions::since(&body);
        if self.shared.read().cluster_version < needed {
            return Err(Error::TooEarly(needed));
        }
        let begins = matches!(&body, Body::Command(command) if matches!(**command, Command::NewEpoch { .. }));
        let ticket = self.inflight.begin()?;
        let mut entry = Entry {
            // Whoever proposes it says when.
            time: UnixMs(0),
            origin: self.id,
            boot: self.boot,
            sequence: ticket.sequence,
            oldest: ticket.oldest,
            body,
        };
        let answered = async {
            if !begins {
                self.epoch_begun().await?;
            }
            match &self.peers {
                Some(peers) => self.ask_until_known(peers, entry).await,
                None => match self.write_here(&mut entry).await {
                    Attempt::Answered(outcome) => Ok(outcome),
                    Attempt::Again => Err(Error::NoQuorum),
                    Attempt::Failed(error) => Err(error),
                },
            }
        };
        timeout(WRITE_TIMEOUT, answered).await.unwrap_or(Err(Error::Timeout))
    }

    async fn ask_until_known(&self, peers: &Peers, mut entry: Entry) -> Result<Outcome, Error> {
        let mut lead = self.lead.clone();
        loop {
            let now = lead.borrow_and_update().clone();
            let attempt = async {
                match now.who {
                    Who::Here => self.write_here(&mut entry).await,
                    Who::At(_) => forward(peers, &entry).await,
                    Who::Nobody => std::future::pending().await,
                    Who::Stopped => Attempt::Failed(Error::Stopped),
                }
            };
            tokio::select! {
                biased;
                attempt = attempt => match attempt {
                    Attempt::Answered(outcome) => return Ok(outcome),
                    Attempt::Failed(error) => return Err(error),
                    Attempt::Again => {
                        if self.word.silence() >= super::word::SILENCE {
                            return Err(Error::NoQuorum);
                        }
                        // Another leader, if there is one, is asked at once.
                        pause(&mut lead).await?;
                    }
                },
                changed = lead.changed() => changed.map_err(|_| Error::Stopped)?,
                () = self.word.lost() => return Err(Error::NoQuorum),
            }
        }
    }

    async fn write_here(&self, entry: &mut Entry) -> Attempt {
        entry.time = self.shared.time.now();
        let proposal = match Proposal::new(entry) {
            Ok(proposal) => proposal,
            Err(error) => return Attempt::Failed(Error::Storage(error)),
        };
        match self.raft.client_write(proposal).await {
            Ok(response) => Attempt::Answered(Arc::unwrap_or_clone(response.data.0)),
            Err(RaftError::Fatal(_)) => Attempt::Failed(Error::Stopped),
            Err(RaftError::APIError(_)) => Attempt::Again,
        }
    }

    /// Proposes what another node asks to have proposed, in one go; answers are encoded, in its order.
    pub(crate) async fn propose_for(&self, origin: u64, entries: Vec<Vec<u8>>) -> Vec<Proposed> {
        let count = entries.len();
        let mut answers = vec![Proposed::Again; count];
        let (mut places, mut proposals) = (Vec::with_capacity(count), Vec::with_capacity(count));
        for (place, bytes) in entries.iter().enumerate() {
            match frame::decode::<Entry>(bytes) {
                // Nobody asks under another's name: his numbers would be used up.
                // Nor is anything proposed that this node cannot read: it would stop all that cannot.
                Ok(mut entry) if entry.origin == origin && is_known(&entry.body) => {
                    entry.time = self.shared.time.now();
                    if let Ok(proposal) = Proposal::new(&entry) {
                        places.push(place);
                        proposals.push(proposal);
                    }
                }
                _ => answers[place] = Proposed::Unreadable,
            }
        }
        if self.lead.borrow().who != Who::Here {
            return answers;
        }
        let Ok(mut results) = self.raft.client_write_many(proposals).await else { return answers };
        for place in places {
            match results.try_next().await {
                Ok(Some(Ok(written))) => {
                    answers[place] =
                        frame::encode(&*written.response.0).map_or(Proposed::Again, Proposed::Applied);
                }
                Ok(Some(Err(_))) => {}
                Ok(None) | Err(_) => break,
            }
        }
        answers
    }

    /// Whether the state is of this node's epoch. It is not after a recovery, until the log says that another begins:
    /// before that a code would be taken that was redeemed in the last one.
    fn is_of_epoch(&self) -> bool {
        self.shared.epoch() >= self.epoch
    }

    /// Waits until the state is of this node's epoch.
    async fn epoch_begun(&self) -> Result<(), Error> {
        if self.is_of_epoch() {
            return Ok(());
        }
        let mut applied = self.applied.clone();
        tokio::select! {
            begun = applied.wait_for(|_| self.is_of_epoch()) => begun.map(drop).map_err(|_| Error::Stopped),
            () = self.word.lost() => Err(Error::NoQuorum),
        }
    }

    /// Waits until the state holds every write that was answered before this was called.
    pub(crate) async fn read(&self) -> Result<(), Error> {
        if self.is_sole_leader()? && self.knows_all() {
            return Ok(());
        }
        let Some(peers) = &self.peers else { return Err(Error::NoQuorum) };
        crate::spans::traced("raft read", self.read_among(peers)).await
    }

    fn read_among<'a>(&'a self, peers: &'a Peers) -> BoxFuture<'a, Result<(), Error>> {
        Box::pin(async move {
            let mut lead = self.lead.clone();
            let current = async {
                self.epoch_begun().await?;
                loop {
                    if lead.borrow_and_update().who == Who::Stopped {
                        return Err(Error::Stopped);
                    }
                    if let Some(index) = peers.rounds.join().await {
                        let mut applied = self.applied.clone();
                        applied.wait_for(|applied| *applied >= index).await.map_err(|_| Error::Stopped)?;
                        return Ok(());
                    }
                    pause(&mut lead).await?;
                }
            };
            tokio::select! {
                current = current => current,
                () = self.word.lost() => Err(Error::NoQuorum),
            }
        })
    }

    /// Whether this node leads and nobody else could. It may have yet to apply its own log.
    pub(crate) fn is_sole_leader(&self) -> Result<bool, Error> {
        let metrics = self.raft.metrics();
        let metrics = metrics.borrow_watched();
        if metrics.running_state.is_err() {
            return Err(Error::Stopped);
        }
        // Asked for every request; `voter_ids` would make a set of them each time.
        let sets = metrics.membership_config.membership().get_joint_config();
        let is_sole = !sets.is_empty() && sets.iter().all(|voters| voters.iter().eq([&self.id]));
        Ok(is_sole && metrics.state == ServerState::Leader)
    }

    /// Whether this node leads and knows enough to propose on its own account.
    pub(crate) fn leads(&self) -> bool {
        self.is_leader() && self.knows_all()
    }

    fn is_leader(&self) -> bool {
        match self.peers {
            Some(_) => self.lead.borrow().who == Who::Here,
            None => self.is_sole_leader().unwrap_or(false),
        }
    }

    /// Whether what this node says is current: it has the leader's word, no older than 1.5 s of boot time, and
    /// has applied what was committed by then.
    pub(crate) fn is_informed(&self) -> bool {
        if self.is_sole_leader().unwrap_or(false) {
            return self.knows_all();
        }
        // One look at the word: whoever leads, or did until his engine stopped, is not held to what he had to know before.
        let Some((age, committed)) = self.word.newest() else { return false };
        let needed = committed.filter(|_| !self.is_leader()).or_else(|| self.first_of_term());
        age < super::word::SILENCE
            && self.is_of_epoch()
            && needed.is_some_and(|needed| *self.applied.borrow() >= needed)
    }

    /// Whether this node, which leads, has applied what was answered before it did: openraft calls it the leader while
    /// the log of its last run is still being applied.
    fn knows_all(&self) -> bool {
        self.is_of_epoch() && self.first_of_term().is_some()
    }

    /// As [`Self::is_informed`], once what was committed by the newest word is applied: a word comes before the
    /// entries that it speaks of. `false` as soon as there is no fresh word, and where that one grows too old first.
    pub(crate) async fn informed(&self) -> bool {
        let (mut applied, mut lead) = (self.applied.clone(), self.lead.clone());
        let caught_up = async {
            loop {
                applied.mark_unchanged();
                lead.mark_unchanged();
                if self.is_informed() {
                    return true;
                }
                let is_open = tokio::select! {
                    changed = applied.changed() => changed.is_ok(),
                    changed = lead.changed() => changed.is_ok(),
                    // What openraft says of itself follows what it did.
                    () = sleep(AGAIN) => true,
                };
                if !is_open {
                    return false;
                }
            }
        };
        let patience = super::word::SILENCE.saturating_sub(self.word.silence());
        timeout(patience, caught_up).await.unwrap_or(false)
    }

    /// Waits until this node has applied what was in its log when it began to lead; `false`: it leads no more.
    pub(crate) async fn caught_up(&self) -> bool {
        while self.is_leader() {
            if self.first_of_term().is_some() {
                return true;
            }
            sleep(AGAIN).await;
        }
        false
    }

    /// How much a leader must have applied to know what its predecessors answered: its own first entry.
    fn first_of_term(&self) -> Option<u64> {
        let metrics = self.raft.metrics();
        let metrics = metrics.borrow_watched();
        let applied = metrics.last_applied.as_ref()?;
        // Not the term alone: a node of a higher id may take over within one.
        (applied.leader_id == metrics.vote.leader_id).then_some(applied.index)
    }
}

fn is_known(body: &Body) -> bool {
    !matches!(body, Body::Unknown(bytes) if !lab::is_of_next(bytes))
}

/// Waits a moment, or for another leader.
async fn pause(lead: &mut watch::Receiver<Lead>) -> Result<(), Error> {
    match timeout(AGAIN, lead.changed()).await {
        // Whoever said who leads has gone, and the engine with it.
        Ok(Err(_)) => Err(Error::Stopped),
        Ok(Ok(())) | Err(_) => Ok(()),
    }
}

async fn forward(peers: &Peers, entry: &Entry) -> Attempt {
    let Ok(bytes) = frame::encode(entry) else { return Attempt::Again };
    match peers.forwarder.ask(bytes).await {
        Some(Proposed::Applied(bytes)) => match frame::decode(&bytes) {
            Ok(outcome) => Attempt::Answered(outcome),
            Err(error) => {
                tracing::error!(%error, "the leader's answer cannot be read by this version");
                Attempt::Again
            }
        },
        Some(Proposed::Unreadable) => {
            tracing::error!("the leader's version cannot read a command of this version");
            Attempt::Again
        }
        Some(Proposed::Again) | None => Attempt::Again,
    }
}
