//! `script-<file>`: takes the verdict of a deployed script. It identifies no user and verifies no credential.

use super::Authenticate;
use crate::{
    custom_steps::script::PendingScript,
    flow::{
        Context, FlowFailure, Outcome,
        tree::{NodeId, Tree},
    },
};

pub(super) struct Script;

impl Authenticate for Script {
    fn authenticate(&self, node: NodeId, context: &mut Context<'_>) -> Result<Outcome, FlowFailure> {
        let step = &context.tree.nodes[node];
        let pending = PendingScript {
            execution: step.id.clone(),
            provider: step.name.to_owned(),
            has_user: context.is_user_known,
            has_alternatives: context.open_alternatives > 0,
        };
        // Prevents user enumeration: an unknown username is led on, where its script would fail for want of a user.
        let is_unknown_username = context.is_user_known && context.facts.user.is_none();
        let passes = match context.facts.scripts.filter(|_| !is_unknown_username) {
            Some(state) => state.passes(&pending).ok_or(FlowFailure::AwaitsScript(pending))?,
            None => !skips_credentials(context.tree, node),
        };
        Ok(if passes { Outcome::Success } else { Outcome::Attempted })
    }
}

/// Whether a step is in an alternative that checks no credential. A script that does not run is assumed to pass unless it
/// is, so that the flow goes on to the credentials that it can ask for.
fn skips_credentials(tree: &Tree<'_>, step: NodeId) -> bool {
    tree.around(step).find(|id| tree.nodes[*id].is_alternative()).is_some_and(|alternative| {
        let mut inside = tree.nodes.iter().enumerate().filter(|(id, _)| tree.contains(alternative, *id));
        inside.all(|(_, node)| node.provider.is_none_or(|row| row.verifies.is_none()))
    })
}
