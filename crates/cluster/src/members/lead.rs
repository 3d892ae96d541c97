//! The leader's membership loop: one change at a time, as `plan` decides.

use std::{
    collections::{BTreeMap, BTreeSet},
    path::Path,
    sync::{Arc, Weak},
    time::Duration,
};

use openraft::{ChangeMembers, Instant as _, RaftMetrics, ServerState, raft::Precondition};
use tokio::{
    sync::watch,
    time::{Instant, interval},
};

use super::{
    Members, lock,
    plan::{self, Change, Outlook, Seen},
    message::{Answer, Claim},
};
use crate::{
    Member,
    command::Command,
    engine::{proposer::Lead, types::Types},
    lab,
    machine::Body,
    versions,
};

/// The interval between checks of the membership.
const LOOK: Duration = Duration::from_millis(500);
/// The interval between reads of the replicas file.
const REPLICAS: Duration = Duration::from_secs(10);
/// The maximum age of a heartbeat from which a member's supported version is taken.
const PULSES: Duration = Duration::from_secs(5);
/// The timeout of a membership change, so that losing the quorum meanwhile does not block the loop.
const CHANGE: Duration = Duration::from_secs(10);
/// The start of the refusal that a joining node gets while another change is in progress.
pub(super) const CHANGING: &str = "the membership is changing";

/// Maintains the membership while this node is the leader.
pub(super) async fn lead(members: Arc<Members>) {
    let mut every = interval(LOOK);
    let mut replicas = Replicas::default();
    let mut leads_since = None;
    let mut written = 0;
    let mut lead = members.proposer.get().and_then(Weak::upgrade).map(|proposer| proposer.lead.clone());
    loop {
        tokio::select! {
            _ = every.tick() => {}
            // A new leader starts immediately, because nothing is served until the state reaches its epoch.
            () = changed(&mut lead) => {}
        }
        replicas.look(members.founding.replicas_file.as_deref()).await;
        let Some(metrics) = members.raft_metrics() else { continue };
        if metrics.state != ServerState::Leader {
            leads_since = None;
            let mut known = lock(&members.known);
            known.moved.clear();
            known.unwanted.clear();
            continue;
        }
        let since = *leads_since.get_or_insert_with(Instant::now);
        members.begin_epoch().await;
        members.follow_row(&metrics, &mut written).await;
        members.raise_version(&metrics).await;
        if let Some(change) = members.next_change(&metrics, since, replicas.wanted) {
            members.change(&metrics, change).await;
        }
    }
}

/// Waits until the leader changes.
async fn changed(lead: &mut Option<watch::Receiver<Lead>>) {
    if let Some(watch) = lead
        && watch.changed().await.is_ok()
    {
        return;
    }
    // The engine has stopped, and this task is about to be aborted.
    std::future::pending::<()>().await;
}

/// The contents of the replicas file.
#[derive(Debug, Default)]
struct Replicas {
    wanted: Option<u64>,
    looked: Option<Instant>,
}

impl Replicas {
    async fn look(&mut self, file: Option<&Path>) {
        let Some(file) = file else { return };
        if self.looked.is_some_and(|looked| looked.elapsed() < REPLICAS) {
            return;
        }
        self.looked = Some(Instant::now());
        let wanted = match tokio::fs::read_to_string(file).await {
            Ok(text) => text.trim().parse().ok().filter(|wanted| *wanted > 0),
            Err(_) => None,
        };
        if wanted.is_none() && self.wanted.is_some() {
            tracing::warn!(file = %file.display(), "the replicas file holds no number; members are removed by timeout only");
        }
        if wanted.is_some() && wanted != self.wanted {
            tracing::info!(replicas = wanted, "read the desired number of nodes from the replicas file");
        }
        self.wanted = wanted;
    }
}

impl Members {
    fn next_change(
        &self,
        metrics: &RaftMetrics<Types>,
        since: Instant,
        replicas: Option<u64>,
    ) -> Option<Change> {
        let seen = Self::seen(metrics, since);
        let config = metrics.membership_config.membership();
        let known = lock(&self.known);
        let differs = |(id, member): &(&u64, &Member)| config.get_node(id).is_some_and(|now| now != *member);
        let moved: BTreeMap<u64, Member> =
            known.moved.iter().filter(differs).map(|(id, member)| (*id, member.clone())).collect();
        plan::next(&Outlook {
            me: metrics.id,
            is_joint: config.get_joint_config().len() > 1,
            members: &seen,
            moved: &moved,
            unwanted: &known.unwanted,
            replicas,
            patience: self.founding.patience,
            lost: self.timing.lost,
        })
    }

    /// Returns the members as this leader sees them. One that never responded counts as silent since this leadership
    /// began.
    pub(super) fn seen(metrics: &RaftMetrics<Types>, since: Instant) -> Vec<Seen> {
        let config = metrics.membership_config.membership();
        let voters: BTreeSet<u64> = config.voter_ids().collect();
        let last = metrics.last_log_index.unwrap_or(0);
        let silent = |id: &u64| {
            let acked = metrics.heartbeat.as_ref().and_then(|heartbeat| heartbeat.get(id)).copied().flatten();
            acked.map_or_else(|| since.elapsed(), |acked| acked.elapsed())
        };
        let lag = |id: &u64| {
            let matched = metrics.replication.as_ref()?.get(id)?.as_ref()?.index;
            Some(last.saturating_sub(matched))
        };
        let seen = |(id, member): (&u64, &Member)| Seen {
            id: *id,
            name: member.name.clone(),
            is_voter: voters.contains(id),
            silent: if *id == metrics.id { Duration::ZERO } else { silent(id) },
            lag: if *id == metrics.id { Some(0) } else { lag(id) },
        };
        config.nodes().map(seen).collect()
    }

    /// Applies a change, unless the membership has changed meanwhile.
    async fn change(&self, metrics: &RaftMetrics<Types>, change: Change) {
        let Some(raft) = self.raft.get() else { return };
        let guard = [Precondition::LastMembershipLogId {
            last_membership_log_id: *metrics.membership_config.log_id(),
        }];
        let config = metrics.membership_config.membership();
        let names = |ids: &BTreeSet<u64>| {
            let name = |id| config.get_node(id).map_or("?", |member| member.name.as_str());
            ids.iter().map(name).collect::<Vec<_>>().join(", ")
        };
        let (change, words) = match change {
            Change::Finish => (
                ChangeMembers::AddVoterIds(BTreeSet::new()),
                "completing an interrupted change".to_owned(),
            ),
            Change::Move(moved) => {
                let words = moved.values().map(ToString::to_string).collect::<Vec<_>>().join(", ");
                (ChangeMembers::SetNodes(moved), words)
            }
            Change::Voters(voters) => {
                let words = format!("the voters are now {}", names(&voters));
                (ChangeMembers::ReplaceAllVoters(voters), words)
            }
            Change::Forget(gone) => {
                let words = format!("removing {}", names(&gone));
                (ChangeMembers::RemoveNodes(gone), words)
            }
        };
        tracing::info!("changing the membership: {words}");
        let changed = raft.change_membership_if(change, true, guard);
        match tokio::time::timeout(CHANGE, changed).await {
            Ok(Ok(_)) => {}
            Ok(Err(error)) => tracing::warn!(%error, "membership change failed"),
            Err(_) => tracing::warn!("membership change timed out"),
        }
    }

    /// Adds a node as a learner.
    pub(super) async fn admit_learner(&self, claim: Claim) -> Answer {
        if let Err(why) = self.verify(&claim).await {
            return Answer::No(why);
        }
        let (Some(raft), Some(metrics)) = (self.raft.get(), self.raft_metrics()) else {
            return Answer::NoLeader;
        };
        let config = metrics.membership_config.membership();
        match config.get_node(&claim.id) {
            Some(member) if *member == claim.member => return Answer::Done,
            Some(_) => return self.note_known_move(claim),
            None => {}
        }
        let twin = config.nodes().find(|(id, member)| member.name == claim.member.name && **id != claim.id);
        if let Some((id, member)) = twin
            && self.verify(&Claim { id: *id, member: member.clone() }).await.is_ok()
        {
            return Answer::No(format!(
                "a node named {} is a member, and answers at {}",
                member.name, member.addr
            ));
        }
        let guard = [Precondition::LastMembershipLogId {
            last_membership_log_id: *metrics.membership_config.log_id(),
        }];
        tracing::info!(node = %claim.member, id = claim.id, "adding a node as a learner");
        let nodes = BTreeMap::from([(claim.id, claim.member)]);
        let added = raft.change_membership_if(ChangeMembers::AddNodes(nodes), true, guard);
        match tokio::time::timeout(CHANGE, added).await {
            Ok(Ok(_)) => Answer::Done,
            Ok(Err(error)) => Answer::No(format!("{CHANGING}: {error}")),
            Err(_) => Answer::NoLeader,
        }
    }

    fn note_known_move(&self, claim: Claim) -> Answer {
        lock(&self.known).moved.insert(claim.id, claim.member);
        Answer::Done
    }

    /// Starts the new epoch in the state. Single-use values issued earlier are rejected from then on.
    async fn begin_epoch(&self) {
        let Some(proposer) = self.proposer.get().and_then(Weak::upgrade) else { return };
        let epoch = self.epoch();
        // The log may already contain the start of the epoch.
        if !proposer.caught_up().await || proposer.shared.epoch() >= epoch {
            return;
        }
        let command = Command::NewEpoch { epoch, over_rows: self.founding.registry.is_some() };
        match proposer.propose(Body::Command(Box::new(command))).await {
            Ok(_) => tracing::warn!(
                epoch,
                "a new epoch begins; single-use codes and tokens issued earlier are rejected"
            ),
            Err(error) => tracing::warn!(%error, "failed to start the new epoch; will retry"),
        }
    }

    /// Raises the cluster version once every member supports the next one.
    async fn raise_version(&self, metrics: &RaftMetrics<Types>) {
        let Some(proposer) = self.proposer.get().and_then(Weak::upgrade) else { return };
        let supports: Vec<_> = {
            let known = lock(&self.known);
            let heard: BTreeMap<u64, u32> =
                known.recent(PULSES).map(|(id, heard)| (id, heard.pulse.supports)).collect();
            let of = |id: &u64| {
                if *id == metrics.id { Some(versions::supported()) } else { heard.get(id).copied() }
            };
            metrics.membership_config.membership().nodes().map(|(id, _)| of(id)).collect()
        };
        if let Some(next) = versions::next(self.cluster_version(), &supports) {
            if let Err(error) = proposer.propose(Body::Version(next)).await {
                tracing::warn!(%error, "failed to raise the cluster version; will retry");
            } else {
                tracing::info!(version = next, "raised the cluster version, which every member supports");
            }
        }
        if lab::waits_for_next(false) && proposer.propose(Body::Unknown(lab::OF_NEXT.into())).await.is_ok() {
            lab::waits_for_next(true);
            tracing::info!("a command of the next release was applied");
        }
    }

    /// Updates the members' names in the cluster's database row when they change.
    async fn follow_row(&self, metrics: &RaftMetrics<Types>, written: &mut u64) {
        let Some(registry) = &self.founding.registry else { return };
        let committed = &metrics.committed_membership_config;
        let Some(at) = committed.log_id().as_ref().map(|id| id.index.max(1)) else { return };
        if at <= *written {
            return;
        }
        let names = committed.membership().nodes().map(|(_, member)| member.name.clone()).collect();
        match registry.set_members(self.epoch(), at, names).await {
            Ok(()) => *written = at,
            Err(error) => tracing::debug!(%error, "failed to update the cluster's database row"),
        }
    }
}
