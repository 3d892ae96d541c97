//! Exports clients and scope mappings.

use keyraft_model::{JsonObject, RoleId, Secrets as _, secrets::mask};
use keyraft_realm::{
    representation::{
        client::{ClientRepresentation, ClientScopeNames},
        role::RoleNames,
    },
    view::ClientData,
};
use serde_json::{Value, json};

use super::{Labels, Secrets};
use crate::realm_data::RealmData;

pub(super) fn clients(data: &RealmData, labels: &Labels<'_>, secrets: Secrets) -> Value {
    data.clients.iter().map(|entry| client(entry, labels, secrets)).collect()
}

fn client(entry: &ClientData, labels: &Labels<'_>, secrets: Secrets) -> JsonObject {
    let mut client = entry.client.clone();
    if secrets == Secrets::Masked {
        client.visit_secrets(&mut |_, text| mask(text));
    }
    let scopes = ClientScopeNames {
        default: labels.scope_names(&client.default_client_scopes),
        optional: labels.scope_names(&client.optional_client_scopes),
    };
    ClientRepresentation::exported(&client, scopes).to_object()
}

/// Returns the non-empty `scopeMappings` and `clientScopeMappings` of client scopes and, optionally, of clients.
pub(super) fn scope_mappings(data: &RealmData, labels: &Labels<'_>, of_clients_too: bool) -> JsonObject {
    let mut of_realm = Vec::new();
    let mut of_clients = JsonObject::new();
    let mut add = |holder: &str, name: &str, roles: &[RoleId]| {
        let RoleNames { realm, client } = labels.role_names(roles);
        if !realm.is_empty() {
            of_realm.push(json!({holder: name, "roles": realm}));
        }
        for (client_id, roles) in client {
            if let Value::Array(list) = of_clients.entry(client_id).or_insert_with(|| json!([])) {
                list.push(json!({holder: name, "roles": roles}));
            }
        }
    };
    for entry in data.clients.iter().filter(|_| of_clients_too) {
        add("client", &entry.client.client_id, &entry.scope_mappings);
    }
    for scope in &data.parts.client_scopes {
        add("clientScope", &scope.name, &scope.scope_mappings);
    }
    let mut fields = JsonObject::new();
    if !of_realm.is_empty() {
        fields.insert("scopeMappings".into(), Value::Array(of_realm));
    }
    if !of_clients.is_empty() {
        fields.insert("clientScopeMappings".into(), Value::Object(of_clients));
    }
    fields
}
