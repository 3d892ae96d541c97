//! `auth-conditional-otp-form`: the OTP form, unless a rule about the user or the request skips it.

use keyraft_core::auth::conditional_otp::{self, Decision};

use crate::flow::{Context, FlowFailure, Outcome, tree::NodeId};

/// A skipped step verifies nothing, so it counts neither as a credential nor for a level of authentication.
pub(super) fn authenticate(node: NodeId, context: &Context<'_>) -> Result<Outcome, FlowFailure> {
    // An OTP that was entered still counts if a later request has other headers.
    let asks = decide(node, context)?.asks || context.has_answer(&context.tree.nodes[node]);
    Ok(if asks { Outcome::Challenge } else { Outcome::Success })
}

/// Applies the step's rules. A pattern that cannot be compiled fails the login, because it may be one that forces.
pub(crate) fn decide(node: NodeId, context: &Context<'_>) -> Result<Decision, FlowFailure> {
    let facts = context.facts;
    let user = facts.user.map(|user| &user.user);
    conditional_otp::decide(context.config(node), user, facts.roles, facts.headers)
        .ok_or_else(|| FlowFailure::Broken(context.tree.nodes[node].name.to_owned()))
}
