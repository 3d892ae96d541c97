//! `conditional-level-of-authentication`: holds if its level is needed and the session does not have it.

use keyraft_realm::flows::providers::{ExecutionConfig, FlowCondition};

use crate::flow::{Context, Status, levels::Level, tree::NodeId};

pub(super) fn holds(config: ExecutionConfig<'_>, context: &mut Context<'_>) -> bool {
    let level = Level::of(config);
    // A login has to begin somewhere, so the first level is taken whatever the request asks for.
    let Some(current) = context.levels.current else { return true };
    if context.facts.level < Some(level.number) {
        return false;
    }
    let session = context.facts.session.filter(|_| context.has_session);
    if !session.is_some_and(|session| level.is_valid(&session.level_ages)) {
        return true;
    }
    context.levels.current = Some(current.max(level.number));
    context.levels.verified = context.levels.verified.max(Some(level.number));
    false
}

/// Grants the level of a sub-flow that has succeeded.
pub(crate) fn on_success(flow: NodeId, context: &mut Context<'_>) {
    let tree = context.tree;
    for &(id, condition) in &tree.nodes[flow].conditions {
        if condition != FlowCondition::Level || context.status[id] != Status::Held {
            continue;
        }
        let number = Level::of(context.config(id)).number;
        context.levels.current = Some(number);
        if context.has_verified_in(flow) {
            context.levels.verified = context.levels.verified.max(Some(number));
            context.completion.new_levels.push(number);
        }
    }
}
