//! The adjustments that Keycloak makes to every imported realm, whatever its version. None changes behaviour.

use keyraft_model::{action_id, client_attribute};
use serde_json::{Value, json};

use crate::{
    contents::{
        self,
        clients::{self, ADMIN_CONSOLE},
        edit::{self, each, list, object},
        flows,
    },
    realm_data::Representation,
};

const REDIRECTOR: &str = "identity-provider-redirector";

/// Completes the representation's own clients, mappers and browser flow.
pub(super) fn before_completion(given: &mut Representation) {
    for client in each(given, "clients") {
        object(client, "attributes").entry(client_attribute::POST_LOGOUT_REDIRECT_URIS).or_insert(json!("+"));
    }
    for owners in ["clients", "clientScopes"] {
        each(given, owners).flat_map(|owner| each(owner, "protocolMappers")).for_each(mapper);
    }
    // Derived from the OTP policy. Older exports have display names here, not message keys.
    given.shift_remove("otpSupportedApplications");
    if given.contains_key("keycloakVersion") {
        drop_repeated_settings(given);
    }
    if let Some(browser) = edit::named(given, flows::ALL, "alias", "browser") {
        let redirector = json!({"authenticator": REDIRECTOR, "requirement": "ALTERNATIVE", "priority": 25});
        edit::add(list(browser, flows::EXECUTIONS), "authenticator", redirector);
    }
}

fn mapper(mapper: &mut Representation) {
    // Consent moved from mappers to client scopes in version 4.
    mapper.retain(|field, _| field != "consentRequired" && field != "consentText");
    if let Some(Value::Object(config)) = mapper.get_mut("config")
        && let Some(in_id_token) = config.get("id.token.claim").cloned()
    {
        config.entry("userinfo.token.claim").or_insert(in_id_token);
    }
}

/// Removes the realm attributes in which older exports repeat a field. Current exports repeat only client timeouts.
fn drop_repeated_settings(given: &mut Representation) {
    let is_field = |name: &&String| !name.starts_with("client") && !name.starts_with("oauth2");
    let fields: Vec<_> = given.keys().filter(is_field).cloned().collect();
    object(given, "attributes")
        .retain(|name, _| !name.starts_with("_browser_header.") && !fields.contains(name));
}

/// Removes from each client the client scopes of the other protocol, such as `role_list` from an OpenID Connect client.
fn drop_foreign_scopes(given: &mut Representation) {
    let scopes = given.get("clientScopes").cloned().unwrap_or_default();
    for client in each(given, "clients") {
        let protocol = edit::text(client, "protocol").unwrap_or("openid-connect").to_owned();
        let is_foreign = |name: &Value| {
            let scope = name.as_str().and_then(|name| edit::find(&scopes, "name", name));
            scope.and_then(|scope| scope["protocol"].as_str()).is_some_and(|own| own != protocol)
        };
        for field in ["defaultClientScopes", "optionalClientScopes"] {
            if let Some(Value::Array(names)) = client.get_mut(field) {
                names.retain(|name| !is_foreign(name));
            }
        }
    }
}

/// Adds the disabled required action `delete_account` and the admin console's locale mapper.
pub(super) fn after_completion(given: &mut Representation) {
    drop_foreign_scopes(given);
    contents::add_required_action(given, action_id::DELETE_ACCOUNT);
    let mappers = clients::built_in(given, ADMIN_CONSOLE)["protocolMappers"].take();
    if let (Some(console), Value::Array(mappers)) = (clients::find(given, ADMIN_CONSOLE), mappers) {
        for mapper in mappers {
            edit::add(list(console, "protocolMappers"), "name", mapper);
        }
    }
}
