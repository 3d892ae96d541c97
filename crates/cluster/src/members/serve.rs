//! Handles membership requests from other nodes.

use std::{sync::Arc, time::Duration};

use futures::{FutureExt, future::BoxFuture};
use keyraft_model::UnixMs;
use openraft::ReadPolicy;
use tokio::time::Instant;

use super::{
    Members,
    known::Heard,
    lock,
    message::{Answer, Claim, Letter, Pulse, Question, decode, encode},
    registry::joiner_id,
    seat::{ask, pass_on},
};
use crate::{Member, engine::types::Types, net::Target, time, versions};

/// The maximum number of times a request is forwarded: once to the leader, and once more if the leader has just
/// changed.
const HOPS: u8 = 2;

impl Members {
    /// Handles a request from an admitted peer.
    pub(crate) fn serve(self: &Arc<Self>, bytes: &[u8]) -> BoxFuture<'static, Vec<u8>> {
        let (members, letter) = (Arc::clone(self), decode::<Letter>(bytes));
        async move {
            let answer = match letter {
                Some(letter) => members.answer(letter).await,
                None => Answer::Unknown,
            };
            encode(&answer)
        }
        .boxed()
    }

    /// Handles a request, or forwards it to the leader.
    pub(super) async fn answer(self: &Arc<Self>, letter: Letter) -> Answer {
        if letter.question.is_for_the_leader() && !self.is_leader() {
            return self.to_the_leader(letter).await;
        }
        match letter.question {
            Question::Pulse => Answer::Pulse(self.pulse()),
            Question::Fresh => Answer::Fresh(lock(&self.known).fresh.iter().copied().collect()),
            Question::Seat => self.new_seat().await,
            Question::Join(claim) => self.admit_learner(claim).await,
            Question::Moved(claim) => self.note_move(claim).await,
            Question::Remove(name) => self.remove(&name).await,
            Question::Transfer(name) => self.transfer(name.as_deref()).await,
            Question::Status => Answer::Status(Box::new(self.status())),
            Question::IsMember(id) => self.is_member(id).await,
        }
    }

    async fn to_the_leader(&self, letter: Letter) -> Answer {
        let (Some(net), Some(metrics)) = (self.net.get(), self.raft_metrics()) else {
            return Answer::NoLeader;
        };
        let leader = metrics.current_leader.filter(|leader| Some(*leader) != self.id());
        let Some(leader) = leader.filter(|_| letter.hops < HOPS) else { return Answer::NoLeader };
        let Some(target) = self.target_of(leader, &metrics) else { return Answer::NoLeader };
        let letter = Letter { hops: letter.hops + 1, ..letter };
        pass_on(net, &target, &letter).await.unwrap_or(Answer::NoLeader)
    }

    /// Returns the target for a member, preferring the address at which discovery found it.
    pub(super) fn target_of(&self, id: u64, metrics: &openraft::RaftMetrics<Types>) -> Option<Target> {
        let member = metrics.membership_config.membership().get_node(&id)?;
        let addr = self.address(id).unwrap_or_else(|| member.addr.clone());
        Some(Target::member(id, &Member::new(member.name.clone(), addr)))
    }

    /// Returns this node's status heartbeat.
    pub(super) fn pulse(&self) -> Pulse {
        let metrics = self.raft_metrics();
        let of = |read: fn(&openraft::RaftMetrics<Types>) -> u64| metrics.as_ref().map_or(0, read);
        Pulse {
            id: self.id(),
            epoch: self.epoch(),
            clock: time::wall_us() / 1_000,
            supports: versions::supported(),
            term: of(|metrics| metrics.current_term),
            leader: metrics.as_ref().and_then(|metrics| metrics.current_leader),
            applied: of(|metrics| metrics.last_applied.as_ref().map_or(0, |id| id.index)),
            last: of(|metrics| metrics.last_log_index.unwrap_or(0)),
            unready: self.unready(),
        }
    }

    /// Records a peer's status heartbeat.
    pub(super) fn heard(&self, id: u64, pulse: Pulse, sent_ms: i64, took: Duration) {
        let half = i64::try_from(took.as_millis() / 2).unwrap_or(i64::MAX);
        let offset = pulse.clock.saturating_sub(sent_ms.saturating_add(half));
        self.clocks.note(id, UnixMs(pulse.clock.saturating_add(half)));
        lock(&self.known).pulses.insert(id, Heard { pulse, at: Instant::now(), offset });
    }

    /// Assigns an ID that no disk ever had, derived from the index of a newly committed entry.
    async fn new_seat(&self) -> Answer {
        let Some(raft) = self.raft.get() else { return Answer::NoLeader };
        match raft.write_blank().await {
            Ok(written) => {
                let epoch = self.epoch();
                Answer::Seat { epoch, id: joiner_id(epoch, written.log_id.index) }
            }
            Err(_) => Answer::NoLeader,
        }
    }

    /// Checks linearizably whether an ID is a member.
    async fn is_member(&self, id: u64) -> Answer {
        let Some(raft) = self.raft.get() else { return Answer::NoLeader };
        if raft.ensure_linearizable(ReadPolicy::ReadIndex).await.is_err() {
            return Answer::NoLeader;
        }
        let metrics = self.raft_metrics();
        let is_member =
            metrics.is_some_and(|metrics| metrics.membership_config.membership().get_node(&id).is_some());
        Answer::IsMember(is_member)
    }

    /// Checks that the node that claims an ID is reachable at its claimed address and under its claimed name.
    ///
    /// # Errors
    /// A human-readable reason.
    pub(super) async fn verify(&self, claim: &Claim) -> Result<(), String> {
        let Some(net) = self.net.get() else { return Err("starting".to_owned()) };
        let member = &claim.member;
        if Some(claim.id) == self.id() {
            return Ok(());
        }
        let hello = net
            .dial(&member.addr)
            .await
            .map_err(|error| format!("{} is not to be reached at {}: {error}", member.name, member.addr))?;
        if hello.id != Some(claim.id) || hello.name != member.name {
            return Err(format!("{} answers at {}, not {}", hello.name, member.addr, member.name));
        }
        Ok(())
    }

    async fn note_move(&self, claim: Claim) -> Answer {
        match self.verify(&claim).await {
            Ok(()) => {
                tracing::info!(member = %claim.member, "a member has a new address");
                lock(&self.known).moved.insert(claim.id, claim.member);
                Answer::Done
            }
            Err(why) => Answer::No(why),
        }
    }

    /// Sends a request to each known node in turn until one can handle it.
    pub(super) async fn ask_anybody(&self, question: &Question) -> Option<Answer> {
        let (Some(net), Some(metrics)) = (self.net.get(), self.raft_metrics()) else { return None };
        let own = self.id();
        let members = metrics.membership_config.membership().nodes().map(|(id, _)| *id);
        let members = members.filter(|id| Some(*id) != own).filter_map(|id| self.target_of(id, &metrics));
        let found = self.finder.find().await.into_iter().filter(|addr| *addr != self.me.addr);
        let mut refused = None;
        for target in members.chain(found.map(Target::at)) {
            match ask(net, &target, question.clone()).await {
                None | Some(Answer::NoLeader | Answer::Unknown) => {}
                // Another node may admit this one.
                Some(Answer::No(why)) => refused = Some(Answer::No(why)),
                answer => return answer,
            }
        }
        refused
    }
}
