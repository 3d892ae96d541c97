//! Clients, client scopes and their mappers.

use keyraft_core::{
    RealmView,
    actor::{Actor, Permission},
    clients::{self, VisibleClient},
};
use keyraft_model::{ClientScope, ProtocolMapper};
use serde_json::{Value, json};

use super::{Members, plain, put, put_some};

/// A client as Keycloak's `ClientRepresentation`, with the caller's `access`.
pub(crate) fn client(realm: &RealmView, visible: &VisibleClient, by: &Actor) -> Members {
    let mut shown = clients::representation(realm, &visible.client);
    let manage = by.has(Permission::ManageClients) && !visible.is_management;
    put(
        &mut shown,
        "access",
        json!({"view": by.has(Permission::ViewClients), "configure": manage, "manage": manage}),
    );
    shown
}

/// A client scope as Keycloak's `ClientScopeRepresentation`.
pub(crate) fn client_scope(scope: &ClientScope) -> Value {
    let mut shown = plain(scope);
    shown.shift_remove("_scopeMappings");
    shown.into()
}

/// Returns the short form of a client scope for lists. A realm's lists include the protocol.
pub(crate) fn scope_reference(scope: &ClientScope, protocol: bool) -> Value {
    let mut shown = Members::new();
    put(&mut shown, "id", scope.id.as_str());
    put(&mut shown, "name", scope.name.as_str());
    put_some(&mut shown, "protocol", scope.protocol.clone().filter(|_| protocol));
    shown.into()
}

/// Returns a mapper as the mapper endpoints show it, with the effective values of unset options filled in.
pub(crate) fn effective_mapper(mapper: &ProtocolMapper) -> Value {
    let mut shown = mapper.clone();
    let kind = mapper.protocol_mapper.as_str();
    if !kind.starts_with("oidc-") {
        return plain(&shown).into();
    }
    let set = &mapper.config;
    let is_on = |name: &str| set.get(name).is_some_and(|value| value == "true").to_string();
    match kind {
        // Each option defaults to `true`.
        "oidc-audience-resolve-mapper" | "oidc-allowed-origins-mapper" => {
            for name in [ACCESS, INTROSPECTION] {
                let is_on = set.get(name).is_none_or(|value| value == "true");
                shown.config.insert(name.to_owned(), is_on.to_string());
            }
        }
        "oidc-nonce-backwards-compatible-mapper" => {}
        "oidc-organization-membership-mapper" => {
            for (name, value) in ORGANIZATION_DEFAULTS {
                shown.config.entry(name.to_owned()).or_insert_with(|| value.to_owned());
            }
        }
        _ => {
            for (from, to) in [(ACCESS, INTROSPECTION), (ID, USERINFO)] {
                if set.contains_key(from) {
                    shown.config.entry(to.to_owned()).or_insert_with(|| is_on(from));
                }
            }
        }
    }
    plain(&shown).into()
}

const ACCESS: &str = "access.token.claim";
const INTROSPECTION: &str = "introspection.token.claim";
const ID: &str = "id.token.claim";
const USERINFO: &str = "userinfo.token.claim";

/// The default configuration of the organization membership mapper.
const ORGANIZATION_DEFAULTS: [(&str, &str); 5] = [
    ("claim.name", "organization"),
    ("jsonType.label", "String"),
    ("multivalued", "true"),
    ("addOrganizationAttributes", "false"),
    ("addOrganizationId", "false"),
];
