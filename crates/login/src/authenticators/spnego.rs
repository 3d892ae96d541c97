//! `auth-spnego`: Kerberos is not built, so every browser is treated as one without a ticket.

use keyraft_model::Requirement;

use crate::flow::{Context, FlowFailure, Outcome, tree::NodeId};

pub(super) fn authenticate(node: NodeId, context: &Context<'_>) -> Result<Outcome, FlowFailure> {
    let node = &context.tree.nodes[node];
    if node.requirement == Requirement::Required { Err(node.not_built()) } else { Ok(Outcome::Attempted) }
}
