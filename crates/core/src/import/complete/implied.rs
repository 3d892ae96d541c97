//! Writes down the values that Keycloak adds to every imported realm, whatever its version. None changes behaviour.

use serde_json::{Value, json};

use crate::{
    contents::{
        self,
        clients::{self, ADMIN_CONSOLE},
        edit::{self, each, list, object},
        flows,
    },
    image::Representation,
};

const REDIRECTOR: &str = "identity-provider-redirector";

/// Completes the representation's own clients, mappers and browser flow.
pub(super) fn before_completion(given: &mut Representation) {
    for client in each(given, "clients") {
        object(client, "attributes").entry("post.logout.redirect.uris").or_insert(json!("+"));
    }
    for owners in ["clients", "clientScopes"] {
        let mappers = each(given, owners).flat_map(|owner| each(owner, "protocolMappers"));
        for config in mappers.filter_map(|mapper| mapper.get_mut("config")?.as_object_mut()) {
            if let Some(in_id_token) = config.get("id.token.claim").cloned() {
                config.entry("userinfo.token.claim").or_insert(in_id_token);
            }
        }
    }
    if let Some(browser) = edit::named(given, flows::ALL, "alias", "browser") {
        let redirector = json!({"authenticator": REDIRECTOR, "requirement": "ALTERNATIVE", "priority": 25});
        edit::add(list(browser, flows::EXECUTIONS), "authenticator", redirector);
    }
}

/// Adds the disabled required action `delete_account` and the admin console's locale mapper.
pub(super) fn after_completion(given: &mut Representation) {
    contents::add_required_action(given, "delete_account");
    let mappers = clients::built_in(given, ADMIN_CONSOLE)["protocolMappers"].take();
    if let (Some(console), Value::Array(mappers)) = (clients::find(given, ADMIN_CONSOLE), mappers) {
        for mapper in mappers {
            edit::add(list(console, "protocolMappers"), "name", mapper);
        }
    }
}
