//! Keycloak's `RoleRepresentation`, and references to roles by name.

use indexmap::IndexMap;
use keyraft_model::{ClientUuid, JsonObject, MultiAttributes, RealmId, Role, RoleId};
use serde::Serialize;

/// The fields that follow from a role's container and composites.
pub const DERIVED: &[&str] = &["composite", "clientRole", "containerId"];

/// A role in a response, an admin event or an export.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct RoleRepresentation<'a> {
    id: &'a RoleId,
    name: &'a str,
    #[serde(skip_serializing_if = "Option::is_none")]
    description: Option<&'a str>,
    composite: bool,
    client_role: bool,
    container_id: &'a str,
    /// The attributes, except in the brief form.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub attributes: Option<&'a MultiAttributes>,
    /// The unknown fields, in an export.
    #[serde(flatten)]
    pub extra: Option<&'a JsonObject>,
    /// The roles that a composite role includes, in an export.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub composites: Option<RoleNames<'a>>,
}

impl<'a> RoleRepresentation<'a> {
    /// Returns the fields that every form has.
    pub fn brief(realm_id: &'a RealmId, role: &'a Role) -> Self {
        Self {
            id: &role.id,
            name: &role.name,
            description: role.description.as_deref(),
            composite: !role.composites.is_empty(),
            client_role: role.client.is_some(),
            container_id: role.client.as_ref().map_or(realm_id.as_str(), ClientUuid::as_str),
            attributes: None,
            extra: None,
            composites: None,
        }
    }

    /// Returns the form of a realm file, given the names of the role's composites.
    pub fn exported(realm_id: &'a RealmId, role: &'a Role, composites: RoleNames<'a>) -> Self {
        Self {
            attributes: Some(&role.attributes),
            extra: Some(&role.extra),
            composites: (!role.composites.is_empty()).then_some(composites),
            ..Self::brief(realm_id, role)
        }
    }
}

/// Role names by `clientId`, in the order in which the clients first occur.
pub type ClientRoleNames<'a> = IndexMap<&'a str, Vec<&'a str>>;

/// A set of roles by name, collected from pairs of a `clientId` (`None` for the realm) and a name.
#[derive(Debug, Default, Serialize)]
pub struct RoleNames<'a> {
    /// The realm roles.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub realm: Vec<&'a str>,
    /// The client roles.
    #[serde(skip_serializing_if = "ClientRoleNames::is_empty")]
    pub client: ClientRoleNames<'a>,
}

impl<'a> FromIterator<(Option<&'a str>, &'a str)> for RoleNames<'a> {
    fn from_iter<I: IntoIterator<Item = (Option<&'a str>, &'a str)>>(roles: I) -> Self {
        let mut names = Self::default();
        for (client_id, name) in roles {
            match client_id {
                Some(client_id) => names.client.entry(client_id).or_default().push(name),
                None => names.realm.push(name),
            }
        }
        names
    }
}
