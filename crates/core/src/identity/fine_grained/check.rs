//! The questions that fine-grained admin permissions answer.

use std::collections::BTreeSet;

use keyraft_model::{ClientUuid, GroupId, OrganizationId, RoleId};

use crate::UserRecord;

/// An action on one entity or, with `None`, on all entities of its kind.
#[derive(Clone, Copy, Debug)]
#[expect(missing_docs, reason = "each variant is named after its entity")]
pub enum Check<'a> {
    User(UserAction, Option<&'a UserRecord>),
    Group(GroupAction, Option<&'a GroupId>),
    Client(ClientAction, Option<&'a ClientUuid>),
    Role(RoleAction, &'a RoleId),
    Organization(OrganizationAction, Option<&'a OrganizationId>),
}

/// An action on a user.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[expect(missing_docs, reason = "the variants are Keycloak's scopes")]
pub enum UserAction {
    View,
    Manage,
    Impersonate,
    MapRoles,
    ManageGroupMembership,
    ResetPassword,
}

/// An action on a group.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[expect(missing_docs, reason = "the variants are Keycloak's scopes")]
pub enum GroupAction {
    View,
    Manage,
    ViewMembers,
    ManageMembers,
    ManageMembership,
}

/// An action on a client.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[expect(missing_docs, reason = "the variants are Keycloak's scopes")]
pub enum ClientAction {
    View,
    Manage,
    Configure,
}

/// An action on a role.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[expect(missing_docs, reason = "the variants are Keycloak's scopes")]
pub enum RoleAction {
    Map,
    MapComposite,
    MapClientScope,
}

/// An action on an organization.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[expect(missing_docs, reason = "the variants are Keycloak's scopes")]
pub enum OrganizationAction {
    View,
    Manage,
}

/// A kind of entity that is listed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[expect(missing_docs, reason = "each variant is named after its entities")]
pub enum ListedKind {
    Users,
    Groups,
    Clients,
    Organizations,
}

/// The entities that a list shows: those that are allowed and not denied.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Visible {
    /// Whether every entity is allowed.
    pub allows_all: bool,
    /// The ids of allowed entities.
    pub allowed: BTreeSet<String>,
    /// The ids of denied entities.
    pub denied: BTreeSet<String>,
    /// The groups whose direct members are allowed. Subgroups that inherit this are listed too.
    pub allowed_groups: BTreeSet<GroupId>,
    /// The groups whose direct members are denied. Subgroups that inherit this are listed too.
    pub denied_groups: BTreeSet<GroupId>,
}

impl UserAction {
    pub(super) fn scope(self) -> &'static str {
        match self {
            Self::View => "view",
            Self::Manage => "manage",
            Self::Impersonate => "impersonate",
            Self::MapRoles => "map-roles",
            Self::ManageGroupMembership => "manage-group-membership",
            Self::ResetPassword => "reset-password",
        }
    }
}

impl GroupAction {
    pub(super) fn scope(self) -> &'static str {
        match self {
            Self::View => "view",
            Self::Manage => "manage",
            Self::ViewMembers => "view-members",
            Self::ManageMembers => "manage-members",
            Self::ManageMembership => "manage-membership",
        }
    }
}

impl RoleAction {
    pub(super) fn scope(self) -> &'static str {
        match self {
            Self::Map => "map-role",
            Self::MapComposite => "map-role-composite",
            Self::MapClientScope => "map-role-client-scope",
        }
    }

    /// The scope on a client that allows this action for all its roles.
    pub(super) fn scope_of_client(self) -> &'static str {
        match self {
            Self::Map => "map-roles",
            Self::MapComposite => "map-roles-composite",
            Self::MapClientScope => "map-roles-client-scope",
        }
    }
}
