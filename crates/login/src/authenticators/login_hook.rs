//! `keyraft-login-hook`: lets a hook allow or deny the login.
//!
//! The step only notes the hook, which is called when the flow has succeeded. So an unauthenticated caller can neither
//! cause calls nor learn the hook's opinion of a user.

use keyraft_model::setting::flow_config;

use super::Authenticate;
use crate::flow::{Context, FlowFailure, Outcome, tree::NodeId};

pub(super) struct LoginHook;

impl Authenticate for LoginHook {
    fn authenticate(&self, node: NodeId, context: &mut Context<'_>) -> Result<Outcome, FlowFailure> {
        let step = &context.tree.nodes[node];
        // As an alternative, it would let users skip the credential beside it.
        let hook = step.config.filled(flow_config::LOGIN_HOOK.key).filter(|_| !step.is_alternative());
        let hook = hook.ok_or_else(|| FlowFailure::Broken(step.name.to_owned()))?.to_owned();
        if !context.completion.login_hooks.contains(&hook) {
            context.completion.login_hooks.push(hook);
        }
        Ok(Outcome::Success)
    }
}
