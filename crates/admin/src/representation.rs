//! Builds Keycloak's representations, with fields in Keycloak's order.

mod client;
mod realm;
mod role;
mod session;
mod user;

pub(crate) use client::{client, client_scope, effective_mapper, scope_reference};
pub(crate) use keyraft_core::groups::representation::{GroupShape, group};
pub(crate) use realm::{realm, realm_brief, realm_outline};
pub(crate) use role::{role, roles};
pub(crate) use session::session;
pub(crate) use user::{access, credential, user};

use serde_json::{Map, Value};

/// A JSON object under construction.
pub(crate) type Members = Map<String, Value>;

/// Adds a field if it has a value.
pub(crate) fn put_some(members: &mut Members, name: &str, value: Option<impl Into<Value>>) {
    if let Some(value) = value {
        members.insert(name.to_owned(), value.into());
    }
}

/// Adds a field.
pub(crate) fn put(members: &mut Members, name: &str, value: impl Into<Value>) {
    members.insert(name.to_owned(), value.into());
}

/// Serializes a model entity to a JSON object. This cannot fail for the model's types.
pub(crate) fn plain(entity: &impl serde::Serialize) -> Members {
    match serde_json::to_value(entity) {
        Ok(Value::Object(members)) => members,
        _ => Members::new(),
    }
}
