//! Builds Keycloak's `GroupRepresentation`, for the admin API and for admin events.

use std::collections::HashMap;

use keyraft_model::{ClientUuid, Group};
use serde_json::{Map, Value, json};

use crate::{
    RealmView,
    actor::{Actor, Permission},
};

/// How much of a group is shown.
#[derive(Clone, Copy, Debug)]
pub struct GroupShape<'a> {
    /// Attributes and roles too; `client_id`s of the clients whose roles groups hold.
    pub full: Option<&'a HashMap<ClientUuid, String>>,
    /// How many groups stand in it.
    pub counted: bool,
    /// What the caller may do with it.
    pub access: Option<&'a Actor>,
}

/// A group as Keycloak's `GroupRepresentation`, with the given groups in it.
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
        put("subGroupCount", tree.children(Some(&group.id)).len().into());
    }
    put("subGroups", inner.into());
    if let Some(client_ids) = shape.full {
        put("attributes", json!(group.attributes));
        let (realm_roles, client_roles) = role_names(realm, group, client_ids);
        put("realmRoles", realm_roles.into());
        put("clientRoles", client_roles.into());
    }
    if let Some(by) = shape.access {
        put("access", access(by));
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

fn access(by: &Actor) -> Value {
    let (view, manage) = (by.has(Permission::ViewGroups), by.has(Permission::ManageUsers));
    json!({
        "view": view,
        "viewMembers": by.has(Permission::ViewUsers),
        "manageMembers": manage,
        "manage": manage,
        "manageMembership": manage,
    })
}
