//! An answer embeds only the users, roles, groups and organizations that its caller may see.

use anyhow::Result;
use http::Method;
use keyraft_harness::{Keyraft, Realm};
use serde_json::{Value, json};

use crate::{
    console::{administrator, agent::Console},
    in_process,
    support::shop::Shop,
    tokens::eligibility::{call, password_grant, put},
};

/// Keycloak's operations.
const SPECIFICATION: &str = include_str!("../../../../crates/admin/src/routes/specification.txt");

/// Reads that the specification lacks.
const EXTENSIONS: [&str; 8] = [
    "/ui-ext/sessions",
    "/ui-ext/sessions/client?clientId=app",
    "/ui-ext/available-roles/clients/app?max=999",
    "/ui-ext/effective-roles/users/ann",
    "/ui-ext/effective-roles/groups/team",
    "/ui-ext/role-mappings/roles/outer",
    "/users/ann/end-dates",
    "/groups?search=inner&briefRepresentation=false",
];

/// A text that only a hidden entity has, and the admin role that may view that entity.
const MARKERS: [(&str, &str); 5] = [
    ("hidden-user", "view-users"),
    ("hidden-group", "view-users"),
    ("hidden-realm-role", "view-realm"),
    ("hidden-client-role", "view-clients"),
    ("hidden-organization", "view-organizations"),
];

async fn realm_of(keyraft: &Keyraft) -> Result<Realm<'_>> {
    let roles = json!({ "realm": ["hidden-realm-role"], "client": { "app": ["hidden-client-role"] } });
    let with_roles = |mut holder: Value| {
        holder["realmRoles"] = json!(["hidden-realm-role", "outer"]);
        holder["clientRoles"] = roles["client"].clone();
        holder
    };
    let inner = with_roles(json!({ "name": "inner" }));
    let settings = json!({
        "organizationsEnabled": true,
        "clients": [{ "id": "app", "clientId": "app" }],
        "roles": {
            "realm": [{ "name": "hidden-realm-role" }, { "id": "outer", "name": "outer", "composites": roles }],
            "client": { "app": [{ "name": "hidden-client-role" }, { "name": "outer", "composites": roles }] },
        },
        "scopeMappings": [{ "client": "app", "roles": ["hidden-realm-role"] }],
        "groups": [
            with_roles(json!({ "id": "team", "name": "team", "subGroups": [inner] })),
            with_roles(json!({ "name": "hidden-group" })),
        ],
        "defaultGroups": ["/hidden-group"],
        "users": [with_roles(json!({ "id": "ann", "username": "ann", "groups": ["/team"] }))],
        "identityProviders": [{ "alias": "corp", "providerId": "github" }],
        "organizations": [{
            "id": "hidden-organization", "name": "acme", "alias": "acme", "identityProviders": [{ "alias": "corp" }],
            "groups": [with_roles(json!({ "id": "of-acme", "name": "team" }))],
        }],
    });
    keyraft.realm("embedded", settings).await
}

async fn set_limits(realm: &Realm<'_>, has_protections: bool, release: &str) -> Result<()> {
    let attributes = json!({ "keyraft.admin-protections": has_protections.to_string(), "keyraft.keycloak-release": release });
    put(realm, "", json!({ "attributes": attributes })).await
}

/// Signs in through `admin-cli`, whose tokens the admin protections accept.
async fn token_with(realm: &Realm<'_>, name: &str, roles: &[&str]) -> Result<String> {
    let person = administrator(realm, name, roles).await?;
    let keyraft = realm.keyraft();
    let url = format!("{}/realms/{}/protocol/openid-connect/token", keyraft.url(), realm.name());
    let form = [
        ("grant_type", "password"),
        ("client_id", "admin-cli"),
        ("username", person.name.as_str()),
        ("password", person.password.as_str()),
    ];
    Ok(crate::support::shop::reply(keyraft.http().post(url).form(&form))
        .await?
        .text("access_token")?
        .to_owned())
}

/// Every read of the realm whose parameters the scene has a value for. `shop` is the id of the client that has a session.
fn reads(realm: &str, shop: &str) -> Vec<String> {
    let sessions = format!("clients/{shop}/user-sessions");
    let values = [
        ("clients/{client-uuid}/user-sessions", sessions.as_str()),
        ("{org-id}/groups/{group-id}", "hidden-organization/groups/of-acme"),
        ("{org-id}", "hidden-organization"),
        ("{client-uuid}", "app"),
        ("{client-id}", "app"),
        ("{client}", "app"),
        ("{clientUuid}", "app"),
        ("{targetClientUuid}", "app"),
        ("{roleContainerId}", realm),
        ("{role-name}", "outer"),
        ("{role-id}", "outer"),
        ("{group-id}", "team"),
        ("{path}", "team"),
        ("{user-id}", "ann"),
        ("{alias}", "corp"),
    ];
    let mut reads = Vec::from(EXTENSIONS.map(str::to_owned));
    for route in SPECIFICATION.lines().filter_map(|line| line.strip_prefix("GET ~")) {
        let route = route.split(' ').next().unwrap_or_default();
        let path = values.iter().fold(route.to_owned(), |path, (name, value)| path.replace(name, value));
        if !path.contains('{') {
            reads.push(format!("{path}?briefRepresentation=false"));
        }
    }
    reads
}

#[crate::ci_test]
async fn no_read_embeds_what_the_callers_role_may_not_view() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let realm = realm_of(&keyraft).await?;
    let shop = Shop::open(&realm, "shop").await?;
    password_grant(&shop, &realm.person("hidden-user").await?, "openid").await?;
    set_limits(&realm, true, "26.8").await?;
    let reads = reads(realm.name(), &shop.uuid);

    let mut leaks = Vec::new();
    for role in [
        "view-clients",
        "view-users",
        "view-realm",
        "view-identity-providers",
        "view-organizations",
        "query-groups",
    ] {
        let token = token_with(&realm, role, &[role]).await?;
        let mut bodies = String::new();
        for path in &reads {
            let body = call(&realm, &token, Method::GET, path, Value::Null).await?.body.to_string();
            for (marker, viewer) in MARKERS {
                if role != viewer && body.contains(marker) {
                    leaks.push(format!("{role} reads {marker} at {path}"));
                }
            }
            bodies.push_str(&body);
        }
        for (marker, _) in MARKERS.iter().filter(|(_, viewer)| *viewer == role) {
            assert!(bodies.contains(marker), "{role} still reads {marker}");
        }
    }

    assert!(leaks.is_empty(), "{leaks:#?}");
    Ok(())
}

#[tokio::test]
async fn embedded_entities_are_hidden_only_with_both_switches_and_not_from_those_who_map_them() -> Result<()>
{
    let keyraft = in_process(&[]).await?;
    let realm = realm_of(&keyraft).await?;
    let shop = Shop::open(&realm, "shop").await?;
    password_grant(&shop, &realm.person("hidden-user").await?, "openid").await?;
    let scope =
        realm.create("/client-scopes", json!({ "name": "extra", "protocol": "openid-connect" })).await?;
    set_limits(&realm, true, "26.8").await?;
    let viewer = token_with(&realm, "viewer", &["view-clients", "view-identity-providers"]).await?;
    let manager = token_with(&realm, "manager", &["manage-clients"]).await?;
    let sessions = format!("/clients/{}/user-sessions", shop.uuid);
    let default = format!("/default-default-client-scopes/{scope}");

    for (has_protections, release, is_limited) in
        [(true, "26.7", false), (false, "26.8", false), (true, "26.8", true)]
    {
        set_limits(&realm, has_protections, release).await?;

        for path in [sessions.as_str(), "/clients/app/scope-mappings", "/identity-provider/instances/corp"] {
            let shown = call(&realm, &viewer, Method::GET, path, Value::Null).await?;
            assert_eq!(
                (shown.status, shown.body.to_string().contains("hidden-")),
                (200, !is_limited),
                "{path}"
            );
        }
        for method in [Method::PUT, Method::DELETE] {
            let status = call(&realm, &manager, method, &default, Value::Null).await?.status;
            assert_eq!(status, if is_limited { 403 } else { 204 });
        }
        let mapped = call(&realm, &manager, Method::GET, "/clients/app/scope-mappings", Value::Null).await?;
        assert!(mapped.body.to_string().contains("hidden-realm-role"));
    }

    // A provider that is written back as it was shown keeps its organization.
    let editor = token_with(&realm, "editor", &["manage-identity-providers"]).await?;
    let path = "/identity-provider/instances/corp";
    let shown = call(&realm, &editor, Method::GET, path, Value::Null).await?.body;
    assert_eq!(call(&realm, &editor, Method::PUT, path, shown).await?.status, 204);
    assert_eq!(keyraft.read(&realm.path(path)).await?["organizationId"], "hidden-organization");
    Ok(())
}

#[crate::ci_test]
async fn the_console_hides_the_roles_that_the_api_does() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let realm = realm_of(&keyraft).await?;
    set_limits(&realm, true, "26.8").await?;

    for (name, roles, is_shown) in
        [("viewer", &["view-users"][..], false), ("manager", &["manage-users"][..], true)]
    {
        let person = administrator(&realm, name, roles).await?;
        let mut console = Console::as_user(&realm, &person).await?;

        for page in ["users/ann/roles", "groups/team/roles"] {
            assert_eq!(
                console.open(page).await?.text().contains("hidden-realm-role"),
                is_shown,
                "{name} {page}"
            );
        }
    }
    Ok(())
}
