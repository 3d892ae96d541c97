//! Keycloak's `GroupRepresentation`.

use keyraft_model::{Group, GroupId, JsonObject, MultiAttributes};
use serde::Serialize;

use super::role::{ClientRoleNames, RoleNames};

/// The fields that follow from the tree or from the caller's permissions.
pub const DERIVED: &[&str] = &["path", "parentId", "subGroupCount", "access"];

/// The fields that list other entities. The admin API changes them through endpoints of their own.
pub const RELATIONS: &[&str] = &["subGroups", "realmRoles", "clientRoles"];

/// A group in a response, an admin event or an export.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct GroupRepresentation<'a> {
    #[serde(flatten)]
    extra: Option<&'a JsonObject>,
    id: &'a GroupId,
    name: &'a str,
    /// The description, unless it is hidden from the caller.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub description: Option<&'a str>,
    path: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    parent_id: Option<&'a GroupId>,
    /// The number of subgroups that the caller may view.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub sub_group_count: Option<usize>,
    /// All subgroups in an export; in a response, only those that lead to a search result.
    pub sub_groups: Vec<GroupRepresentation<'a>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    attributes: Option<&'a MultiAttributes>,
    #[serde(skip_serializing_if = "Option::is_none")]
    realm_roles: Option<Vec<&'a str>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    client_roles: Option<ClientRoleNames<'a>>,
    /// The caller's permissions, in a response.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub access: Option<GroupAccess>,
}

impl<'a> GroupRepresentation<'a> {
    /// Returns the fields that every form has. Only a group in a corrupt tree has no path.
    pub fn brief(group: &'a Group, path: Option<String>) -> Self {
        Self {
            extra: None,
            id: &group.id,
            name: &group.name,
            description: group.description.as_deref(),
            path,
            parent_id: group.parent.as_ref(),
            sub_group_count: None,
            sub_groups: Vec::new(),
            attributes: None,
            realm_roles: None,
            client_roles: None,
            access: None,
        }
    }

    /// Returns the brief form with attributes and roles.
    pub fn full(group: &'a Group, path: Option<String>, roles: RoleNames<'a>) -> Self {
        Self {
            attributes: Some(&group.attributes),
            realm_roles: Some(roles.realm),
            client_roles: Some(roles.client),
            ..Self::brief(group, path)
        }
    }

    /// Returns the full form with unknown fields and subgroups, for a realm file.
    pub fn exported(
        group: &'a Group,
        path: Option<String>,
        roles: RoleNames<'a>,
        sub_groups: Vec<Self>,
    ) -> Self {
        Self { extra: Some(&group.extra), sub_groups, ..Self::full(group, path, roles) }
    }
}

/// A caller's permissions on a group.
#[derive(Debug, Default, Serialize)]
#[serde(rename_all = "camelCase")]
#[expect(missing_docs, clippy::struct_excessive_bools, reason = "the fields are Keycloak's by name")]
pub struct GroupAccess {
    pub view: bool,
    pub view_members: bool,
    pub manage_members: bool,
    pub manage: bool,
    pub manage_membership: bool,
}
