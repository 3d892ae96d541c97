//! The invariant of read leases: a node that holds one has applied every entry that any node has called settled.

use std::{sync::Arc, time::Duration};

use super::{clients::History, world::World};

/// The interval between checks, which is short against a lease and against the delays of the network.
const INTERVAL: Duration = Duration::from_millis(10);

/// Checks the invariant until the simulation ends.
pub(super) async fn watch(world: Arc<World>, history: Arc<History>) {
    // Kept here, because a node forgets it when it crashes.
    let mut settled = 0;

    while !history.is_over() {
        let nodes = world.running();
        for peers in nodes.iter().filter_map(|node| node.proposer.peers.as_ref()) {
            settled = peers.leases.settled().max(settled);
        }

        for node in nodes.iter().filter(|node| node.proposer.holds_lease()) {
            let id = node.proposer.id;
            let applied = *node.proposer.applied.borrow();
            if applied < settled {
                world.note(&format!("{id} holds a lease and has applied {applied}"));
                history.report_violation(format!(
                    "leases include endings: {id} has {applied} of {settled} entries"
                ));
                return;
            }
        }
        tokio::time::sleep(INTERVAL).await;
    }
}
