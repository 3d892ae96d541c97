//! `organization`: enforces `requiresUserMembership`.
//!
//! Keycloak asks for the username here and checks the membership at once. Keyraft leaves the username to the next
//! alternative and checks when the flow has succeeded, so that only an authenticated user learns the result.

use keyraft_core::{
    RealmView, UserRecord,
    admin::{flows::providers::Config, organizations},
};

use crate::flow::{Context, FlowFailure, Outcome, tree::NodeId};

pub(super) fn authenticate(node: NodeId, context: &mut Context<'_>) -> Outcome {
    context.completion.requires_membership |= requires_membership(context.config(node), context.facts.realm);
    Outcome::Attempted
}

pub(super) fn requires_membership(config: Config<'_>, realm: &RealmView) -> bool {
    config.flag("requiresUserMembership")
        && organizations::are_enabled(realm)
        && realm.organizations.iter().next().is_some()
}

/// Checks that the user is a member of every organization in `aliases`, and of at least one that is enabled.
///
/// # Errors
/// [`FlowFailure::NotMember`].
pub fn check_membership(realm: &RealmView, user: &UserRecord, aliases: &[String]) -> Result<(), FlowFailure> {
    let mut own = realm.organizations.of_user(&user.user);
    own.retain(|organization| organization.enabled);
    if let Some(alias) = aliases.iter().find(|alias| !own.iter().any(|one| one.alias == **alias)) {
        let name = realm.organizations.find_by_alias(alias).map_or(alias, |one| &one.name);
        return Err(FlowFailure::NotMember(Some(name.clone())));
    }
    if own.is_empty() { Err(FlowFailure::NotMember(None)) } else { Ok(()) }
}
