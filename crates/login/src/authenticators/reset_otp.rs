//! `reset-otp`: has the user set up a new OTP device after the flow.
//!
//! Old devices are deleted when the new one is saved, not when the link is opened: a mail scanner opens links too.

use keyraft_core::required_actions::Action;
use keyraft_model::credential_type;

use crate::flow::{Context, Outcome, Refusal, tree::NodeId};

pub(super) fn authenticate(node: NodeId, context: &mut Context<'_>) -> Result<Outcome, Refusal> {
    let devices = context.facts.credentials.iter().filter(|kind| **kind == credential_type::OTP).count();
    context.completion.replaces_otp |= match context.config(node).get("action_on_otp_reset_flag") {
        // The page on which the user picks the device is not built.
        Some("Remove one") if devices > 1 => {
            return Err(Refusal::NotBuilt("reset-otp (Remove one)".to_owned()));
        }
        Some("Remove one" | "Remove all") => true,
        _ => false,
    };
    context.completion.resets.push(Action::ConfigureTotp);
    Ok(Outcome::Success)
}
