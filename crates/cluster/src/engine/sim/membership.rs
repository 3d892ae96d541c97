//! Random changes of the membership, made as the leader's membership loop makes them.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use openraft::{ChangeMembers, async_runtime::WatchReceiver, raft::Precondition};
use tokio::time::{sleep, timeout};

use super::world::World;
use crate::{Member, engine::proposer::Proposer};

/// The time after which a change is given up.
const CHANGE_TIMEOUT: Duration = Duration::from_secs(3);

/// The interval between checks whether a change can be made.
const POLL: Duration = Duration::from_millis(50);

/// Makes one change at the leader: adds the missing node, removes the learner, or lets it replace a voter.
pub(super) async fn change(world: Arc<World>) {
    let Some(leader) = leader_of(&world) else { return };
    let metrics = leader.raft.metrics().borrow_watched().clone();
    let membership = metrics.membership_config.membership();

    let change = match membership.non_write_voter_ids().next() {
        None => ChangeMembers::AddNodes(missing(&world, &leader)),
        Some(learner) if world.rng.percent(50) => {
            let leaving = BTreeSet::from([learner]);
            while !leader.end_leases_of(&leaving, metrics.vote.leader_id.term) {
                sleep(POLL).await;
            }
            ChangeMembers::RemoveNodes(leaving)
        }
        Some(learner) => {
            let others: Vec<u64> = membership.voter_ids().filter(|id| *id != leader.id).collect();
            let Some(kept) = world.rng.pick(&others) else { return };
            ChangeMembers::ReplaceAllVoters([leader.id, kept, learner].into())
        }
    };

    world.note(&format!("{} changes the membership: {change:?}", leader.id));
    let guard = [
        Precondition::LastMembershipLogId { last_membership_log_id: *metrics.membership_config.log_id() },
        Precondition::CommittedLeaderId { committed_leader_id: metrics.vote.leader_id },
    ];
    drop(timeout(CHANGE_TIMEOUT, leader.raft.change_membership_if(change, true, guard)).await);
    leader.end_leases_of(&BTreeSet::new(), metrics.vote.leader_id.term);
}

/// Makes every node a member.
pub(super) async fn admit_all(world: &World) {
    loop {
        if let Some(leader) = leader_of(world)
            && leader.read().await.is_ok()
        {
            let missing = missing(world, &leader);
            if missing.is_empty() {
                return;
            }
            let added = leader.raft.change_membership(ChangeMembers::AddNodes(missing), true);
            drop(timeout(CHANGE_TIMEOUT, added).await);
        }
        sleep(POLL).await;
    }
}

fn leader_of(world: &World) -> Option<Arc<Proposer>> {
    let leaders: Vec<_> = world.running().into_iter().filter(|node| node.proposer.leads()).collect();
    world.rng.pick(&leaders).map(|node| node.proposer)
}

fn missing(world: &World, leader: &Proposer) -> BTreeMap<u64, Member> {
    let config = Arc::clone(&leader.raft.metrics().borrow_watched().membership_config);
    let mut missing = world.members.clone();
    missing.retain(|id, _| config.membership().get_node(id).is_none());
    missing
}
