//! Keeps the members of a help desk from resetting each other's passwords.
//!
//! Keycloak's permissions cannot deny `reset-password` for a group, so the help desk's permission is known by its name.

use keyraft_authz::PolicySet;
use keyraft_model::{
    GroupId,
    authorization::{Policy, Rule},
};

use super::applied_policies;
use crate::RealmView;

/// The name of the permission to view all users and reset their passwords.
pub const ACCESS: &str = "help-desk-access";

/// Returns the help desk's permission if one of its policies admits a member of these groups.
pub(super) fn permission_of<'a>(
    set: &'a PolicySet,
    realm: &RealmView,
    joined: &[GroupId],
) -> Option<&'a Policy> {
    let access = set.policy_by_name(ACCESS).filter(|policy| policy.rule.is_permission())?;
    let is_below = |id: &GroupId| {
        joined.iter().flat_map(|own| realm.groups.with_ancestors(own)).any(|above| above.id == *id)
    };
    let is_member =
        applied_policies(set, [access]).into_iter().any(|(policy, is_negated)| match &policy.rule {
            Rule::Group { groups, .. } if !is_negated => groups
                .iter()
                .any(|named| joined.contains(&named.id) || (named.extend_children && is_below(&named.id))),
            _ => false,
        });
    is_member.then_some(access)
}
