//! The operations that Mallory tries, by the role that they need. Some are harmless, and prepare others.

use anyhow::Result;
use http::Method;
use serde_json::{Value, json};

use super::{PROVIDERS, scene::Scene};
use crate::{federation::brokering::ALIAS, support::shop::SECRET};

type Add<'a> = dyn FnMut(Method, &str, Value) + 'a;
type Operation = (Method, String, Value);

/// The most operations that are drawn for one sequence.
const STEPS: usize = 90;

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

/// Draws operations that need these roles. Each trigger of the workflow is inserted at a drawn place, so that no seed omits one.
pub(super) fn sequence(scene: &Scene<'_>, roles: &[&str], seed: u64) -> Result<Vec<Operation>> {
    let mut state = seed;
    let mut draw = |bound: usize| {
        state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        usize::try_from(state >> 33).map(|number| number % bound)
    };
    let all: Vec<_> = roles.iter().flat_map(|role| operations(scene, role)).collect();
    let mut drawn = Vec::new();
    for _ in 0..STEPS.min(3 * all.len()) {
        drawn.push(all[draw(all.len())?].clone());
    }
    for trigger in roles.iter().flat_map(|role| triggers(scene, role)) {
        drawn.insert(draw(drawn.len())?, trigger);
    }
    Ok(drawn)
}

/// The operations that need this role, and would start the workflow at once or at Mallory's next login.
fn triggers(scene: &Scene<'_>, role: &str) -> Vec<Operation> {
    let own = format!("/users/{}", scene.mallory.id);
    let mapping = |kind: &str, target: &str| {
        let (path, body) = mapper(ALIAS, kind, target);
        (Method::POST, path, body)
    };
    match role {
        "manage-users" => vec![
            (Method::PUT, format!("{own}/groups/on-call"), json!({})),
            (Method::POST, format!("{own}/role-mappings/realm"), json!([{ "id": "lead", "name": "lead" }])),
            (Method::POST, "/users".to_owned(), json!({ "username": "deputy", "groups": ["/on-call"] })),
            (Method::PUT, "/groups/on-call".to_owned(), json!({ "name": "gone" })),
        ],
        "manage-identity-providers" => vec![mapping("group", "/on-call"), mapping("role", "lead")],
        _ => Vec::new(),
    }
}

/// The operations that need this role.
fn operations(scene: &Scene<'_>, role: &str) -> Vec<Operation> {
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
