//! Imports realm and client roles with their composites.

use keyraft_core::Error;
use keyraft_model::{JsonObject, Role};
use keyraft_realm::representation::role::DERIVED;
use serde_json::Value;

use super::{
    names::Names,
    shape::{assign_id, coerce_to_lists, entity, invalid_at, members, take_list, take_object, text, texts},
};
use crate::realm_data::Representation;

/// A role with its composites by name, and its JSON path.
struct PendingRole {
    role: Role,
    composites: Representation,
    path: String,
}

/// Takes the roles out of a representation.
pub(super) fn build(representation: &mut Representation, names: &mut Names) -> Result<Vec<Role>, Error> {
    let mut roles = take_object(representation, "roles", "$")?;
    let mut open = Vec::new();
    for (place, value) in take_list(&mut roles, "realm", "$.roles")?.into_iter().enumerate() {
        open.push(role(value, None, format!("$.roles.realm[{place}]"), names)?);
    }
    for (client_id, values) in take_object(&mut roles, "client", "$.roles")? {
        let path = format!("$.roles.client.{client_id}");
        names.client(&client_id, &path)?;
        let Value::Array(values) = values else { return Err(invalid_at(&path, "is not an array")) };
        for (place, value) in values.into_iter().enumerate() {
            open.push(role(value, Some(client_id.clone()), format!("{path}[{place}]"), names)?);
        }
    }
    open.into_iter().map(|open| with_composites(open, names)).collect()
}

fn role(value: Value, client: Option<String>, path: String, names: &mut Names) -> Result<PendingRole, Error> {
    let mut representation = members(value, &path)?;
    let composites = take_object(&mut representation, "composites", &path)?;
    let name = text(&representation, "name", &path)?.to_owned();
    representation.retain(|name, _| !DERIVED.contains(&name.as_str()));
    // The list that holds the role decides its client.
    representation.shift_remove("client");
    assign_id(&mut representation);
    coerce_to_lists(&mut representation, "attributes");
    let mut role: Role = entity(representation, &path)?;
    role.client = client.as_deref().map(|client| names.client(client, &path)).transpose()?;
    if names.roles.insert((client, name.clone()), role.id.clone()).is_some() {
        return Err(invalid_at(&path, &format!("the role {name:?} is duplicated")));
    }
    Ok(PendingRole { role, composites, path })
}

fn with_composites(pending: PendingRole, names: &Names) -> Result<Role, Error> {
    let PendingRole { mut role, mut composites, path } = pending;
    let path = format!("{path}.composites");
    for name in texts(take_list(&mut composites, "realm", &path)?, &path)? {
        role.composites.push(names.role(None, &name, &path)?);
    }
    for (client, values) in take_object(&mut composites, "client", &path)? {
        for name in list_of(values, &format!("{path}.client.{client}"))? {
            role.composites.push(names.role(Some(&client), &name, &path)?);
        }
    }
    Ok(role)
}

/// Returns the strings of a value that must be an array of strings.
pub(super) fn list_of(value: Value, path: &str) -> Result<Vec<String>, Error> {
    match value {
        Value::Array(items) => texts(items, path),
        _ => Err(invalid_at(path, "is not an array")),
    }
}

/// Takes `realmRoles` and `clientRoles` out of a group or user.
pub(super) fn take_role_mappings(
    representation: &mut JsonObject,
    names: &mut Names,
    path: &str,
) -> Result<Vec<keyraft_model::RoleId>, Error> {
    let mut held = Vec::new();
    for name in texts(take_list(representation, "realmRoles", path)?, &format!("{path}.realmRoles"))? {
        held.push(names.role_or_create(None, &name, &format!("{path}.realmRoles"))?);
    }
    for old in ["applicationRoles", "clientRoles"] {
        for (client, values) in take_object(representation, old, path)? {
            let path = format!("{path}.{old}.{client}");
            for name in list_of(values, &path)? {
                held.push(names.role_or_create(Some(&client), &name, &path)?);
            }
        }
    }
    Ok(held)
}
