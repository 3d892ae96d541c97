//! `idp-add-organization-member`: adds the user to the identity provider's organization when the flow has succeeded.
//!
//! The step is set up only if the provider belongs to an enabled organization, which the interpreter has checked.

use crate::flow::{Context, Outcome};

pub(super) fn authenticate(context: &mut Context<'_>) -> Outcome {
    context.completion.first_login.joins_organization = true;
    Outcome::Success
}
