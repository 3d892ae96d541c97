//! Builds Keycloak's `GroupRepresentation`, for the admin API and for admin events.

use std::collections::HashMap;

use keyraft_core::{
    RealmView,
    identity::actor::{Actor, Resource},
};
use keyraft_model::{ClientUuid, Group};
use keyraft_realm::admin_roles::Permission;
use serde_json::{Map, Value, json};

/// The level of detail of a group representation.
#[derive(Clone, Copy, Debug)]
pub struct GroupShape<'a> {
    /// Includes attributes and roles; holds the `client_id` of each client whose roles the groups have.
    pub full: Option<&'a HashMap<ClientUuid, String>>,
    /// Whether to include the number of subgroups.
    pub counted: bool,
    /// Includes the `access` field for a caller with these permissions.
    pub access: Option<&'a Actor>,
}

/// Returns Keycloak's `GroupRepresentation` with the given subgroups.
pub fn group(realm: &RealmView, group: &Group, shape: GroupShape<'_>, inner: Vec<Value>) -> Value {
    let (tree, mut shown) = (realm.tree_of(&group.id), Map::new());
    let mut put = |name: &str, value: Value| shown.insert(name.to_owned(), value);
    put("id", group.id.as_str().into());
    put("name", group.name.as_str().into());
    if let Some(description) = &group.description {
        put("description", json!(description));
    }
    put("path", tree.path(&group.id).into());
    if let Some(parent) = &group.parent {
        put("parentId", json!(parent));
    }
    if shape.counted {
        let count = match shape.access.filter(|by| by.has_grants()) {
            Some(by) => tree
                .iter_children(Some(&group.id))
                .filter(|child| by.may(realm, Permission::ViewGroups, Resource::Group(&child.id)))
                .count(),
            None => tree.count_children(Some(&group.id)),
        };
        put("subGroupCount", count.into());
    }
    put("subGroups", inner.into());
    if let Some(client_ids) = shape.full {
        put("attributes", json!(group.attributes));
        let (realm_roles, client_roles) = role_names(realm, group, client_ids);
        put("realmRoles", realm_roles.into());
        put("clientRoles", client_roles.into());
    }
    if let Some(by) = shape.access {
        put("access", access(realm, group, by));
    }
    shown.into()
}

fn role_names(
    realm: &RealmView,
    group: &Group,
    client_ids: &HashMap<ClientUuid, String>,
) -> (Vec<String>, Map<String, Value>) {
    let mut of_realm = Vec::new();
    let mut of_clients = Map::new();
    for role in group.roles.iter().filter_map(|id| realm.roles.find(id)) {
        match role.client.as_ref() {
            None => of_realm.push(role.name.clone()),
            Some(client) => {
                let Some(client_id) = client_ids.get(client) else { continue };
                let names = of_clients.entry(client_id.clone()).or_insert_with(|| json!([]));
                if let Value::Array(names) = names {
                    names.push(role.name.clone().into());
                }
            }
        }
    }
    (of_realm, of_clients)
}

fn access(realm: &RealmView, group: &Group, by: &Actor) -> Value {
    let may = |permission| by.may(realm, permission, Resource::Group(&group.id));
    json!({
        "view": may(Permission::ViewGroups),
        "viewMembers": may(Permission::ViewUsers),
        "manageMembers": may(Permission::ManageGroupMembers),
        "manage": may(Permission::ManageUsers),
        "manageMembership": may(Permission::ManageGroupMembership),
    })
}
