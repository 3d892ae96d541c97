//! Evaluates the conditions of conditional sub-flows, one file each.

mod client_scope;
mod credential;
mod credential_configured;
pub(crate) mod level;
mod sub_flow_executed;
mod trusted_device;
mod user_attribute;
mod user_configured;
mod user_role;

use keyraft_realm::flows::providers::Condition;

use crate::flow::{Context, FlowFailure, tree::NodeId};

/// Whether the condition at `node` holds at this point of the login.
pub(crate) fn holds(
    condition: Condition,
    node: NodeId,
    context: &mut Context<'_>,
) -> Result<bool, FlowFailure> {
    let config = context.config(node);
    Ok(match condition {
        Condition::ClientScope => client_scope::holds(config, context),
        Condition::Credential => credential::holds(config, context),
        Condition::CredentialConfigured => credential_configured::holds(config, context)?,
        Condition::Level => level::holds(config, context),
        Condition::SubFlowExecuted => sub_flow_executed::holds(config, context),
        Condition::TrustedDevice => trusted_device::holds(node, context),
        Condition::UserAttribute => user_attribute::holds(config, context)?,
        Condition::UserConfigured => user_configured::holds(node, context),
        Condition::UserRole => user_role::holds(config, context),
    })
}
