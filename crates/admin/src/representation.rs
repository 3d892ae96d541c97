//! Builds Keycloak's representations, with fields in Keycloak's order.

mod client;
mod realm;
mod role;
mod session;
mod user;

pub(crate) use client::{client, client_scope, effective_mapper, scope_reference};
pub(crate) use keyraft_management::groups::representation::{GroupShape, group};
pub(crate) use realm::{realm, realm_brief, realm_outline};
pub(crate) use role::{role, roles};
pub(crate) use session::session;
pub(crate) use user::{access, credential, user};

use serde_json::{Map, Value};

/// A JSON object under construction.
pub(crate) type JsonFields = Map<String, Value>;

/// Adds a field if it has a value.
pub(crate) fn put_some(fields: &mut JsonFields, name: &str, value: Option<impl Into<Value>>) {
    if let Some(value) = value {
        fields.insert(name.to_owned(), value.into());
    }
}

/// Adds a field.
pub(crate) fn put(fields: &mut JsonFields, name: &str, value: impl Into<Value>) {
    fields.insert(name.to_owned(), value.into());
}

/// Serializes a model entity to a JSON object. This cannot fail for the model's types.
pub(crate) fn plain(entity: &impl serde::Serialize) -> JsonFields {
    match serde_json::to_value(entity) {
        Ok(Value::Object(fields)) => fields,
        _ => JsonFields::new(),
    }
}
