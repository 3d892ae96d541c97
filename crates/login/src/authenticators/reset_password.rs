//! `reset-password`: has the user choose a new password after the flow.

use keyraft_core::realm::required_actions::Action;
use keyraft_model::{Requirement, credential_type};

use crate::flow::{Context, Outcome, tree::NodeId};

pub(super) fn authenticate(node: NodeId, context: &mut Context<'_>) -> Outcome {
    let is_due = match context.tree.nodes[node].requirement {
        Requirement::Required => true,
        Requirement::Conditional => context.facts.credentials.contains(&credential_type::PASSWORD),
        Requirement::Alternative | Requirement::Disabled => false,
    };
    context.completion.resets.extend(is_due.then_some(Action::UpdatePassword));
    // Keycloak's `conditional-credential` counts this step as a use of the password.
    context.used.push(credential_type::PASSWORD);
    Outcome::Success
}
