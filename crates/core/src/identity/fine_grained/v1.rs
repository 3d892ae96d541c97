//! Decides with the permissions of version 1, and names their resources and permissions as Keycloak does.
//!
//! Each protected entity has one resource, and one permission for each of its scopes. They are evaluated like those of
//! any resource server. No permission overrides another entity's grant.

use std::collections::BTreeSet;

use keyraft_authz::{
    PolicySet,
    evaluation::{self, EvaluationContext, ResourceAccess},
};
use keyraft_model::{RoleId, UnixMs};
use keyraft_realm::admin_roles::{AdminRoles, Permission};

use super::{
    Check, ClientAction, Grants, GroupAction, ListedKind, RoleAction, UserAction, Visible,
    permission_for_container, roles_suffice, v2::with_subgroups,
};
use crate::{ClientView, RealmView, UserRecord, authorization::requester};

pub(super) const TOKEN_EXCHANGE: &str = "token-exchange";
const USER_IMPERSONATED: &str = "user-impersonated";

/// Something that has a resource, with its id.
#[derive(Clone, Copy, Debug)]
pub(super) enum Subject<'a> {
    Users,
    Group(&'a str),
    Client(&'a str),
    Role(&'a str),
    IdentityProvider(&'a str),
}

impl Subject<'_> {
    pub(super) fn resource_name(self) -> String {
        match self {
            Self::Users => "Users".to_owned(),
            Self::Group(id) => format!("group.resource.{id}"),
            Self::Client(id) => format!("client.resource.{id}"),
            Self::Role(id) => format!("role.resource.{id}"),
            Self::IdentityProvider(id) => format!("idp.resource.{id}"),
        }
    }

    pub(super) fn resource_type(self) -> Option<&'static str> {
        match self {
            Self::Users => None,
            Self::Group(_) => Some("Group"),
            Self::Client(_) => Some("Client"),
            Self::Role(_) => Some("Role"),
            Self::IdentityProvider(_) => Some("IdentityProvider"),
        }
    }

    /// Its scopes, in the order of Keycloak's answer.
    pub(super) fn scopes(self) -> &'static [&'static str] {
        match self {
            Self::Users => {
                &["view", "manage", "map-roles", "manage-group-membership", "impersonate", USER_IMPERSONATED]
            }
            Self::Group(_) => &["view", "manage", "view-members", "manage-members", "manage-membership"],
            Self::Client(_) => &[
                "view",
                "manage",
                "configure",
                "map-roles",
                "map-roles-client-scope",
                "map-roles-composite",
                TOKEN_EXCHANGE,
            ],
            Self::Role(_) => &["map-role", "map-role-client-scope", "map-role-composite"],
            Self::IdentityProvider(_) => &[TOKEN_EXCHANGE],
        }
    }

    pub(super) fn permission_name(self, scope: &str) -> String {
        match self {
            Self::Users if scope == "impersonate" => "admin-impersonating.permission.users".to_owned(),
            Self::Users => format!("{scope}.permission.users"),
            Self::Group(id) => format!("{}.permission.group.{id}", scope.replace('-', ".")),
            Self::Client(id) => format!("{scope}.permission.client.{id}"),
            Self::Role(id) => format!("{scope}.permission.{id}"),
            Self::IdentityProvider(id) => format!("{scope}.permission.idp.{id}"),
        }
    }

    /// Whether its own permission for a scope has a policy.
    fn has_policies(self, set: &PolicySet, scope: &str) -> bool {
        set.policy_by_name(&self.permission_name(scope)).is_some_and(|found| !found.policies.is_empty())
    }
}

/// Whether the requester is granted one of `scopes`.
pub(super) fn is_granted(context: EvaluationContext<'_>, subject: Subject<'_>, scopes: &[&str]) -> bool {
    let set = context.set;
    let Some(resource) = set.resource_by_name(None, &subject.resource_name()) else { return false };
    let decide = |asked, wanted: &[&str]| {
        let asked = [ResourceAccess { resource: Some(resource), scopes: asked, ..ResourceAccess::default() }];
        let granted = evaluation::evaluate(context, &asked).unwrap_or_else(|error| {
            tracing::warn!(resource = resource.name, %error, "failed to evaluate an admin permission; it denies");
            Vec::new()
        });
        granted.iter().flat_map(|access| &access.scopes).any(|scope| wanted.contains(&scope.name.as_str()))
    };
    if matches!(subject, Subject::Users | Subject::Group(_)) {
        return decide(resource.scopes.iter().filter_map(|id| set.scope(id)).collect(), scopes);
    }
    // For these, Keycloak asks for one scope, and only if the entity's own permission has a policy.
    scopes.iter().any(|name| {
        subject.has_policies(set, name)
            && set.scope_by_name(name).is_some_and(|scope| decide(vec![scope], &[name]))
    })
}

/// Whether the `user-impersonated` permission limits the users who can be impersonated.
pub(super) fn restricts_impersonation(set: &PolicySet) -> bool {
    set.resource_by_name(None, &Subject::Users.resource_name()).is_some()
        && Subject::Users.has_policies(set, USER_IMPERSONATED)
}

/// Whether a user can be impersonated at all. The policies are evaluated for that user.
pub(super) fn is_impersonatable(
    set: &PolicySet,
    realm: &RealmView,
    user: &UserRecord,
    client: Option<&ClientView>,
    now: UnixMs,
) -> bool {
    !restricts_impersonation(set) || {
        let requester = &requester::of_user(realm, user, client, now);
        is_granted(EvaluationContext { set, realm, requester }, Subject::Users, &[USER_IMPERSONATED])
    }
}

fn has(grants: &Grants, realm: &RealmView, subject: Subject<'_>, scopes: &[&str]) -> bool {
    grants.context(realm).is_some_and(|context| is_granted(context, subject, scopes))
}

/// The scopes on all users, and those on a group, that allow reading or changing a user.
fn scopes_for_users(is_read: bool) -> (&'static [&'static str], &'static [&'static str]) {
    if is_read {
        (&["view", "manage"], &["view-members", "manage-members"])
    } else {
        (&["manage"], &["manage-members"])
    }
}

pub(super) fn allows(grants: &Grants, realm: &RealmView, roles: AdminRoles, check: Check<'_>) -> bool {
    let by_role = roles_suffice(roles, check);
    match check {
        Check::User(action @ UserAction::Impersonate, user) => {
            (by_role || has(grants, realm, Subject::Users, &[action.scope()]))
                && user.is_none_or(|user| is_impersonatable(&grants.set, realm, user, None, grants.now))
        }
        _ if by_role => true,
        Check::User(action, user) => allows_user(grants, realm, action, user),
        Check::Group(action, group) => {
            let on_group = |scopes: &[&str]| {
                group.is_some_and(|id| has(grants, realm, Subject::Group(id.as_str()), scopes))
            };
            match action {
                GroupAction::View | GroupAction::Manage | GroupAction::ManageMembership => {
                    on_group(&[action.scope(), "manage"])
                }
                GroupAction::ViewMembers | GroupAction::ManageMembers => {
                    let (on_users, on_members) = scopes_for_users(action == GroupAction::ViewMembers);
                    has(grants, realm, Subject::Users, on_users) || on_group(on_members)
                }
            }
        }
        Check::Client(action, client) => client.is_some_and(|id| {
            let scopes: &[&str] = match action {
                // A management client cannot be changed, so only `view` counts for it.
                _ if grants.management.contains(id) => &["view"],
                ClientAction::View => &["view", "configure", "manage"],
                ClientAction::Configure => &["configure", "manage"],
                ClientAction::Manage => &["manage"],
            };
            has(grants, realm, Subject::Client(id.as_str()), scopes)
        }),
        Check::Role(action, role) => allows_role(grants, realm, roles, action, role),
        Check::Organization(..) => false,
    }
}

fn allows_user(grants: &Grants, realm: &RealmView, action: UserAction, user: Option<&UserRecord>) -> bool {
    let on_users = |scopes: &[&str]| has(grants, realm, Subject::Users, scopes);
    let (of_users, of_members) = scopes_for_users(action == UserAction::View);
    let groups = user.into_iter().flat_map(|user| &user.groups);
    let mut groups = groups.flat_map(|group| realm.groups.with_ancestors(group));
    on_users(of_users)
        || matches!(action, UserAction::MapRoles | UserAction::ManageGroupMembership)
            && on_users(&[action.scope()])
        || groups.any(|group| has(grants, realm, Subject::Group(group.id.as_str()), of_members))
}

fn allows_role(
    grants: &Grants,
    realm: &RealmView,
    roles: AdminRoles,
    action: RoleAction,
    id: &RoleId,
) -> bool {
    let Some(role) = realm.roles.find(id) else { return false };
    let by_role = match action {
        RoleAction::Map => Permission::ManageUsers,
        RoleAction::MapComposite => permission_for_container(role),
        RoleAction::MapClientScope => Permission::ManageClients,
    };
    let of_client = role.client.as_ref().map(|client| Subject::Client(client.as_str()));
    by_role.allows(roles)
        || of_client.is_some_and(|client| has(grants, realm, client, &[action.scope_of_client()]))
        || has(grants, realm, Subject::Role(id.as_str()), &[action.scope()])
}

/// The ids of the entities that have a resource whose name starts like that of `kind`, which has an empty id.
fn protected<'a>(set: &'a PolicySet, kind: Subject<'_>) -> Vec<&'a str> {
    let prefix = kind.resource_name();
    set.resources().filter_map(|resource| resource.name.strip_prefix(&prefix)).collect()
}

pub(super) fn visible(grants: &Grants, realm: &RealmView, listing: ListedKind) -> Visible {
    let is_allowed = |check: Check<'_>| allows(grants, realm, AdminRoles::default(), check);
    let mut visible = Visible::default();
    match listing {
        ListedKind::Users if is_allowed(Check::User(UserAction::View, None)) => visible.allows_all = true,
        ListedKind::Users => {
            let groups = protected(&grants.set, Subject::Group("")).into_iter();
            let shown = groups.filter(|id| has(grants, realm, Subject::Group(id), scopes_for_users(true).1));
            visible.allowed_groups = with_subgroups(realm, &shown.collect::<BTreeSet<_>>());
        }
        ListedKind::Groups => {
            let groups = protected(&grants.set, Subject::Group("")).into_iter();
            let shown = groups.filter(|id| is_allowed(Check::Group(GroupAction::View, Some(&(*id).into()))));
            visible.allowed = shown.map(str::to_owned).collect();
        }
        ListedKind::Clients => {
            let clients = protected(&grants.set, Subject::Client("")).into_iter();
            let shown =
                clients.filter(|id| is_allowed(Check::Client(ClientAction::View, Some(&(*id).into()))));
            visible.allowed = shown.map(str::to_owned).collect();
        }
        ListedKind::Organizations => {}
    }
    visible
}
