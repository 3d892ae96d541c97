//! `idp-detect-existing-broker-user`: refuses a user without an account. A later step must prove that they own it.

use super::{Authenticate, Property};
use crate::flow::{Context, FlowFailure, Outcome, first_login::NoAccount, tree::NodeId};

pub(super) struct IdpDetectExistingUser;

impl Authenticate for IdpDetectExistingUser {
    fn authenticate(&self, node: NodeId, context: &mut Context<'_>) -> Result<Outcome, FlowFailure> {
        context.in_first_login(node, |_, first, context| {
            first.existing.ok_or(FlowFailure::NoAccount(NoAccount::NotFound))?;
            let was_found = std::mem::replace(&mut context.has_found_account, true);
            Ok(if was_found { Outcome::Attempted } else { Outcome::Success })
        })
    }

    fn properties(&self) -> &'static [Property] {
        &[Property::FindsAccount]
    }
}
