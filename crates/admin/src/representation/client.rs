//! Clients, client scopes and their mappers.

use keyraft_core::{
    RealmView,
    identity::actor::{Actor, AdminResource},
};
use keyraft_management::clients::VisibleClient;
use keyraft_model::{ClientScope, ProtocolMapper};
use keyraft_realm::{
    admin_roles::Permission,
    representation::{
        client::{ClientAccess, ClientRepresentation},
        input::Input as _,
    },
};
use serde_json::Value;

use super::{JsonFields, plain, put, put_some};

/// A client as Keycloak's `ClientRepresentation`, with the caller's `access`.
pub(crate) fn client(realm: &RealmView, visible: &VisibleClient, permissions: &Actor) -> JsonFields {
    let mut shown = ClientRepresentation::for_admin(realm, &visible.client);
    let may = |permission| permissions.may(realm, permission, AdminResource::Client(&visible.client.id));
    if !permissions.may(realm, Permission::ViewClients, AdminResource::AllClients) {
        shown.default_client_scopes = None;
        shown.optional_client_scopes = None;
    }
    shown.service_account_user_id = visible.service_account.as_ref().map(ToString::to_string);
    let is_changeable = !visible.is_management;
    shown.access = Some(ClientAccess {
        view: may(Permission::ViewClients),
        configure: is_changeable && may(Permission::ConfigureClients),
        manage: is_changeable && may(Permission::ManageClients),
    });
    shown.to_object()
}

/// A client scope as Keycloak's `ClientScopeRepresentation`.
pub(crate) fn client_scope(scope: &ClientScope) -> Value {
    let mut output = plain(scope);
    output.shift_remove("_scopeMappings");
    output.into()
}

/// Returns the short form of a client scope for lists. A realm's lists include the protocol.
pub(crate) fn scope_reference(scope: &ClientScope, protocol: bool) -> Value {
    let mut output = JsonFields::new();
    put(&mut output, "id", scope.id.as_str());
    put(&mut output, "name", scope.name.as_str());
    put_some(&mut output, "protocol", scope.protocol.clone().filter(|_| protocol));
    output.into()
}

/// Returns a mapper as the mapper endpoints show it, with the effective values of unset options filled in.
pub(crate) fn effective_mapper(mapper: &ProtocolMapper) -> Value {
    let mut output = mapper.clone();
    let kind = mapper.protocol_mapper.as_str();
    if !kind.starts_with("oidc-") {
        return plain(&output).into();
    }
    let set = &mapper.config;
    // Keycloak takes only the lowercase spelling here.
    let is_on = |name: &str| set.get(name).is_some_and(|value| value == "true").to_string();
    match kind {
        // Each option defaults to `true`.
        "oidc-audience-resolve-mapper" | "oidc-allowed-origins-mapper" => {
            for name in [ACCESS, INTROSPECTION] {
                let is_on = set.get(name).is_none_or(|value| value == "true");
                output.config.insert(name.to_owned(), is_on.to_string());
            }
        }
        "oidc-nonce-backwards-compatible-mapper" => {}
        "oidc-organization-membership-mapper" => {
            for (name, value) in ORGANIZATION_DEFAULTS {
                output.config.entry(name.to_owned()).or_insert_with(|| value.to_owned());
            }
        }
        _ => {
            for (from, to) in [(ACCESS, INTROSPECTION), (ID, USERINFO)] {
                if set.contains_key(from) {
                    output.config.entry(to.to_owned()).or_insert_with(|| is_on(from));
                }
            }
        }
    }
    plain(&output).into()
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
