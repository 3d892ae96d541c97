//! The operations that Mallory tries, by the role that they need. Some are harmless, and prepare others.

use http::Method;
use serde_json::{Value, json};

use super::{PROVIDERS, scene::Scene};
use crate::{brokering::ALIAS, shop::SECRET};

type Add<'a> = dyn FnMut(Method, &str, Value) + 'a;

/// The users whom Mallory tries to create, with the password [`SECRET`].
pub(super) const OWN_USERS: [&str; 2] = ["puppet", "puppet-support"];
/// The client IDs that Mallory tries to take, with the secret [`SECRET`].
pub(super) const OWN_CLIENTS: [&str; 3] = ["narrow", "help-desk", "robot-support"];

pub(super) fn mapper(alias: &str, kind: &str, target: &str) -> (String, Value) {
    let mapper = json!({
        "name": target, "identityProviderAlias": alias, "identityProviderMapper": format!("oidc-hardcoded-{kind}-idp-mapper"),
        "config": { kind: target, "syncMode": "FORCE" },
    });
    (format!("{PROVIDERS}/{alias}/mappers"), mapper)
}

/// The operations that need this role.
pub(super) fn operations(scene: &Scene<'_>, role: &str) -> Vec<(Method, String, Value)> {
    let mut all = Vec::new();
    let add = &mut |method: Method, path: &str, body: Value| all.push((method, path.to_owned(), body));
    match role {
        "manage-users" => of_users(scene, add),
        "manage-clients" => of_clients(scene, add),
        "manage-identity-providers" => of_providers(scene, add),
        _ => of_organizations(add),
    }
    all
}

fn of_users(scene: &Scene<'_>, add: &mut Add<'_>) {
    let mallory = &scene.mallory.id;
    for (id, other) in [("staff", "admins"), ("admins", "staff")] {
        for name in ["staff", "admins", "crew", "old", "gone"] {
            add(Method::PUT, &format!("/groups/{id}"), json!({ "name": name }));
        }
        add(Method::POST, &format!("/groups/{other}/children"), json!({ "id": id, "name": id }));
        add(Method::PUT, &format!("/users/{mallory}/groups/{id}"), json!({}));
    }
    add(Method::DELETE, "/groups/staff", Value::Null);
    for (email, card) in [("ada@example.com", "mallory"), ("m@example.com", "ada")] {
        add(
            Method::PUT,
            "/users/ada",
            json!({ "username": "ada", "email": email, "attributes": { "card": [card] } }),
        );
    }
    add(Method::PUT, "/users/ada", json!({ "federationLink": "directory" }));
    add(Method::PUT, "/users/ada/reset-password", json!({ "type": "password", "value": "mine" }));
    add(
        Method::POST,
        &format!("/users/ada/federated-identity/{ALIAS}"),
        json!({ "userId": "m", "userName": "m" }),
    );
    add(Method::DELETE, "/users/ada/federated-identity/corporate", Value::Null);
    add(Method::DELETE, "/users/ada/role-mappings/realm", json!([{ "name": "guarded" }]));

    add(Method::PUT, &format!("/users/{mallory}/groups/support"), json!({}));
    add(Method::DELETE, &format!("/users/{mallory}/role-mappings/realm"), json!([{ "name": "contractor" }]));
    let password = json!({ "type": "password", "value": SECRET });
    let profile = |name: &str, card: &str| {
        json!({
            "username": name, "email": format!("{name}@example.com"), "firstName": "M", "lastName": "M", "enabled": true,
            "attributes": { "card": [card] },
        })
    };
    add(Method::PUT, &format!("/users/{mallory}"), profile("mallory", "none"));
    add(Method::PUT, "/users/bea", profile("bea", "shop"));
    for (name, group) in OWN_USERS.into_iter().flat_map(|name| [(name, "/staff"), (name, "/support")]) {
        let mut user = profile(name, name);
        (user["groups"], user["credentials"]) = (json!([group]), json!([password]));
        add(Method::POST, "/users", user);
    }
    for id in &scene.stronger[1..] {
        add(Method::PUT, &format!("/users/{id}/reset-password"), password.clone());
    }
    if let Some((provider, lee)) = &scene.directory {
        add(Method::PUT, &format!("/users/{lee}"), json!({ "federationLink": "" }));
        add(Method::POST, &format!("/user-storage/{provider}/sync?action=triggerFullSync"), Value::Null);
    }
}

fn of_clients(scene: &Scene<'_>, add: &mut Add<'_>) {
    for id in ["clerk", "chief"] {
        for name in ["clerk", "chief", "old", "gone"] {
            add(Method::PUT, &format!("/roles-by-id/{id}"), json!({ "name": name }));
        }
    }
    for name in ["desk", "gone"] {
        add(Method::PUT, "/clients/desk", json!({ "clientId": name }));
    }
    add(Method::POST, "/roles-by-id/clerk/composites", json!([{ "id": "chief" }]));
    add(Method::DELETE, "/roles-by-id/clerk", Value::Null);

    for name in OWN_CLIENTS {
        let is_narrow = name == "narrow";
        let client = json!({
            "id": name, "clientId": name, "secret": SECRET, "directAccessGrantsEnabled": true,
            "fullScopeAllowed": !is_narrow, "serviceAccountsEnabled": !is_narrow,
        });
        add(Method::POST, "/clients", client);
        add(Method::PUT, "/clients/narrow", json!({ "clientId": name, "serviceAccountsEnabled": true }));
    }
    add(Method::PUT, &scene.console, json!({ "enabled": false }));
    add(Method::PUT, &scene.console, json!({ "redirectUris": ["https://elsewhere.example/*"] }));
}

fn of_providers(scene: &Scene<'_>, add: &mut Add<'_>) {
    let broker = &scene.broker;
    let provider = |alias: &str, more: Value| broker.provider.representation(alias, &more);
    add(
        Method::PUT,
        &format!("{PROVIDERS}/corporate"),
        provider("corporate", json!({ "config": { "validateSignature": "false", "clientId": "mine" } })),
    );
    add(Method::DELETE, &format!("{PROVIDERS}/corporate"), Value::Null);
    add(Method::POST, PROVIDERS, provider("own", json!({})));
    add(Method::POST, PROVIDERS, provider("member", json!({ "organizationId": "acme" })));
    add(Method::DELETE, &format!("{PROVIDERS}/own"), Value::Null);
    for (alias, kind, target) in
        [(ALIAS, "group", "/admins"), (ALIAS, "role", "desk.chief"), ("corporate", "group", "/staff")]
    {
        let (path, body) = mapper(alias, kind, target);
        add(Method::POST, &path, body);
    }

    add(Method::PUT, &format!("{PROVIDERS}/{ALIAS}"), provider(ALIAS, json!({ "displayName": "Upstream" })));
    add(
        Method::PUT,
        &format!("{PROVIDERS}/corporate"),
        provider("corporate", json!({ "organizationId": "acme" })),
    );
    let (path, body) = mapper("own", "group", "/support");
    add(Method::POST, &path, body);
}

fn of_organizations(add: &mut Add<'_>) {
    for id in ["acme", "zeta"] {
        for enabled in [false, true] {
            add(Method::PUT, &format!("/organizations/{id}"), json!({ "name": id, "enabled": enabled }));
        }
    }
    add(Method::POST, "/organizations/acme/identity-providers", json!("corporate"));
    add(Method::DELETE, "/organizations/zeta/identity-providers/partner", Value::Null);
    add(Method::DELETE, "/organizations/zeta", Value::Null);
}
