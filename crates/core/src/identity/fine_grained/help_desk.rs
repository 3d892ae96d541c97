//! The rules of a help desk that Keycloak's permissions cannot state: its further rights, and that its members cannot
//! reset each other's passwords.
//!
//! Its permission and policies are therefore known by their names. The policy of a right belongs to no permission, so it
//! has no effect in Keycloak.

use keyraft_authz::PolicySet;
use keyraft_model::{
    GroupId,
    authorization::{Policy, Rule},
};
use keyraft_realm::admin_roles::Permission;

use super::{Grants, applied_policies};
use crate::RealmView;

/// The name of the permission to view all users and reset their passwords.
pub const ACCESS: &str = "help-desk-access";

/// The further rights of a help desk, each with the name of the policy that grants it.
pub const RIGHTS: [(Permission, &str); 4] = [
    (Permission::UnlockUser, "help-desk-unlock"),
    (Permission::SendResetLink, "help-desk-reset-link"),
    (Permission::RemoveSecondFactor, "help-desk-remove-factor"),
    (Permission::ViewRefusals, "help-desk-refusals"),
];

impl Grants {
    /// Whether the administrator is a member of a help desk that has this right.
    pub(crate) fn has_help_desk_right(&self, realm: &RealmView, right: Permission) -> bool {
        let grants =
            |name: &str| self.set.policy_by_name(name).is_some_and(|policy| self.satisfies(realm, policy));
        self.is_version_2()
            && RIGHTS.iter().any(|(own, policy)| *own == right && grants(policy))
            && grants(ACCESS)
    }
}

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
