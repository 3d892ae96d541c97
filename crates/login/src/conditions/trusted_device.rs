//! `keyraft-conditional-trusted-device`: holds if the user has trusted this browser.

use keyraft_model::{HasSettings as _, setting::flow_config};
use keyraft_realm::flows::extensions::TRUST_CONDITION;

use crate::{
    authenticators::Property,
    flow::{Context, Device, levels, tree::NodeId},
};

/// Trust does not count towards a level above 1, whether that level is requested or the sub-flow would grant it.
pub(super) fn holds(node: NodeId, context: &Context<'_>) -> bool {
    let tree = context.tree;
    let facts = context.facts;
    if tree.nodes[node].name == TRUST_CONDITION && context.config(node).0.is_none() {
        return false;
    }
    let is_step_up = facts.level.max(levels::highest_around(tree, node)) > Some(1);
    // The login that grants the trust keeps its second factor when the flow is run again.
    let is_new = tree.steps_with(Property::TrustsDevice).any(|step| context.has_answer(step));
    let is_trusted = context.is_user_known && facts.device == Device::Trusted && !is_step_up && !is_new;
    is_trusted != context.config(node).setting(flow_config::NEGATE)
}
