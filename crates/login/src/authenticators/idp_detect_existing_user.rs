//! `idp-detect-existing-broker-user`: refuses a user without an account. A later step must prove that they own it.

use crate::flow::{
    Context, FlowFailure, Outcome,
    first_login::{FirstLoginFacts, NoAccount},
    tree::NodeId,
};

pub(super) fn authenticate(
    _: NodeId,
    first: FirstLoginFacts,
    context: &mut Context<'_>,
) -> Result<Outcome, FlowFailure> {
    first.existing.ok_or(FlowFailure::NoAccount(NoAccount::NotFound))?;
    let was_found = std::mem::replace(&mut context.has_found_account, true);
    Ok(if was_found { Outcome::Attempted } else { Outcome::Success })
}
