//! Delegated administrators: filtered lists, refusals outside their grants, and agreement of the API and the console.

use anyhow::{Context as _, Result};
use http::Method;
use keyraft_harness::{Keyraft, Person, Realm};
use keyraft_realm::admin_roles::{AdminRole, AdminRoles};
use serde_json::{Value, json};

use crate::{
    console::{Console, administrator},
    keyraft,
    support::shop::{Reply, reply},
};

const QUERY_ROLES: [AdminRole; 4] =
    [AdminRole::QueryUsers, AdminRole::QueryGroups, AdminRole::QueryClients, AdminRole::QueryOrganizations];

/// The start of each route below one entity, and the path of such an entity that is not granted.
const HIDDEN: [(&str, &str); 5] = [
    ("users/{user-id}", "users/zed"),
    ("users/{user-id}", "users/u3"),
    ("groups/{group-id}", "groups/vault"),
    ("clients/{client-uuid}", "clients/bank"),
    ("organizations/{org-id}", "organizations/zeta"),
];

/// The admin permissions of a realm that has them enabled.
pub(crate) struct Policies<'a> {
    realm: &'a Realm<'a>,
    base: String,
}

impl<'a> Policies<'a> {
    pub(crate) async fn of(realm: &'a Realm<'a>) -> Result<Self> {
        let clients = realm.keyraft().read(&realm.path("/clients?clientId=admin-permissions")).await?;
        let id = clients[0]["id"].as_str().context("no admin-permissions client")?;
        Ok(Self { realm, base: format!("/clients/{id}/authz/resource-server") })
    }

    /// Creates a policy or permission; `kind` is a path such as `policy/user`.
    pub(crate) async fn add(&self, kind: &str, body: Value) -> Result<()> {
        let path = self.realm.path(&format!("{}/{kind}", self.base));
        self.realm.keyraft().admin(Method::POST, &path, Some(body)).await.map(drop)
    }

    /// Applies a policy to scopes, separated by spaces, of some entities, or of all if none is given.
    pub(crate) async fn apply(&self, policy: &str, kind: &str, ids: &[&str], scopes: &str) -> Result<()> {
        let name = format!("{policy} {kind} {} {scopes}", ids.join(" "));
        let scopes: Vec<_> = scopes.split(' ').collect();
        let body = json!({"name": name, "resourceType": kind, "resources": ids, "scopes": scopes, "policies": [policy]});
        self.add("permission/scope", body).await
    }
}

/// A realm in which Dana may manage the members of `staff` except `u3`, and may view a few other entities.
struct Scene<'a> {
    realm: Realm<'a>,
    dana: Person,
    token: String,
}

impl<'a> Scene<'a> {
    async fn set(keyraft: &'a Keyraft) -> Result<Self> {
        let named = |name: &str| json!({"id": name, "name": name});
        let user = |name: &str, group: &str| {
            json!({"id": name, "username": name, "enabled": true, "groups": [group], "realmRoles": ["reader"],
                   "email": format!("{name}@example.test"), "attributes": {"floor": ["1"]}})
        };
        let mut users: Vec<_> =
            (0..8).map(|n| user(&format!("u{n}"), if n % 2 == 1 { "/staff" } else { "/vault" })).collect();
        users.push(user("zed", "/vault"));
        let organization = |name: &str| json!({"id": name, "name": name, "alias": name, "domains": [{"name": format!("{name}.test")}]});
        let client = |name: &str| json!({"id": name, "clientId": name, "fullScopeAllowed": true});
        let cli = json!({"clientId": "cli", "publicClient": true, "directAccessGrantsEnabled": true});
        let settings = json!({
            "adminPermissionsEnabled": true,
            "organizationsEnabled": true,
            "users": users,
            "groups": [named("archive"), named("staff"), named("team"), named("vault")],
            "roles": {
                "realm": [named("reader"), named("writer")],
                "client": {"bank": [named("teller")], "blog": [named("author")]},
            },
            "adminEventsEnabled": true,
            "clients": [client("bank"), client("blog"), client("shop"), cli],
            "organizations": [organization("acme"), organization("zeta")],
        });
        let realm = keyraft.realm("delegation", settings).await?;
        let dana = administrator(&realm, "dana", &QUERY_ROLES.map(AdminRole::name)).await?;
        let policies = Policies::of(&realm).await?;
        policies.add("policy/user", json!({"name": "dana", "users": [dana.id]})).await?;
        policies
            .add("policy/user", json!({"name": "others", "users": [dana.id], "logic": "NEGATIVE"}))
            .await?;
        policies
            .apply("dana", "Groups", &["staff"], "view view-members manage-members manage-membership")
            .await?;
        policies.apply("dana", "Groups", &["team"], "view").await?;
        policies.apply("dana", "Users", &["u4"], "view map-roles").await?;
        policies.apply("others", "Users", &["u3"], "view manage").await?;
        policies.apply("dana", "Roles", &["writer"], "map-role").await?;
        policies.apply("dana", "Clients", &["shop"], "view manage").await?;
        policies.apply("dana", "Clients", &["blog"], "view").await?;
        policies.apply("dana", "Organizations", &["acme"], "view").await?;
        let form = [
            ("grant_type", "password"),
            ("client_id", "cli"),
            ("username", "dana"),
            ("password", dana.password.as_str()),
        ];
        let tokens = reply(keyraft.http().post(realm.endpoint("token")).form(&form)).await?;
        let token = tokens.text("access_token")?.to_owned();
        Ok(Self { realm, dana, token })
    }

    async fn send(&self, method: &str, path: &str, body: Value) -> Result<Reply> {
        let keyraft = self.realm.keyraft();
        let url = format!("{}{}", keyraft.url(), self.realm.path(&format!("/{path}")));
        let request = keyraft.http().request(method.parse()?, url).bearer_auth(&self.token);
        reply(if body.is_null() { request } else { request.json(&body) }).await
    }

    /// The ids in a list, separated by spaces, or the body if it is no list.
    async fn read(&self, path: &str) -> Result<String> {
        let Reply { body, .. } = self.send("GET", path, Value::Null).await?;
        let Some(list) = body.as_array() else { return Ok(body.to_string()) };
        Ok(list.iter().filter_map(|item| item["id"].as_str()).collect::<Vec<_>>().join(" "))
    }
}

/// The paths of a route below hidden entities, with a placeholder for each other parameter.
fn hidden_paths(route: &str) -> impl Iterator<Item = String> {
    HIDDEN.iter().filter_map(move |(start, entity)| {
        let rest = route.strip_prefix(start)?.split('/');
        let rest: Vec<_> = rest.map(|part| if part.starts_with('{') { "x" } else { part }).collect();
        Some(format!("{entity}{}", rest.join("/")))
    })
}

#[crate::ci_test]
async fn manager_of_one_client_keeps_its_vault_expression_but_names_no_other() -> Result<()> {
    let keyraft = keyraft().await?;
    let scene = Scene::set(&keyraft).await?;
    let own = json!({"secret": "${vault.shop}"});
    keyraft.admin(Method::PUT, &scene.realm.path("/clients/shop"), Some(own.clone())).await?;

    assert_eq!(scene.send("PUT", "clients/shop", own).await?.status, 204);
    for other in [
        json!({"secret": "${vault.ldap}"}),
        json!({"attributes": {"client.secret.rotated": "${vault.ldap}"}}),
    ] {
        assert_eq!(scene.send("PUT", "clients/shop", other).await?.status, 403);
    }
    Ok(())
}

#[crate::ci_test]
async fn lists_pages_and_counts_hold_only_granted_entities() -> Result<()> {
    let keyraft = keyraft().await?;
    let scene = Scene::set(&keyraft).await?;

    for (path, expected) in [
        ("users", "u1 u4 u5 u7"),
        ("users?first=1&max=2", "u4 u5"),
        ("users?first=3&max=2", "u7"),
        ("users/count", "4"),
        ("users?search=u&first=2", "u5 u7"),
        ("users/count?search=u", "4"),
        ("users?search=u u u u u&max=2", "u1 u4"),
        ("users?search=id:u1 u2 u3", "u1"),
        ("users?username=zed&exact=true", ""),
        ("users?q=floor:1&first=1&max=1", "u4"),
        ("users/count?email=example", "4"),
        ("ui-ext/brute-force-user?max=2", "u1 u4"),
        ("users/u1/groups", "staff"),
        ("users/u4/groups", ""),
        ("users/u4/role-mappings/realm/available", "writer"),
        ("groups", "staff team"),
        ("groups?first=1&max=1", "team"),
        ("groups?search=a", "staff team"),
        ("groups/count", r#"{"count":2}"#),
        ("groups/staff/members", "u1 u5 u7"),
        ("groups/staff/members?first=1&max=1", "u5"),
        ("clients", "blog shop"),
        ("clients?first=1&max=1", "shop"),
        ("clients?clientId=b&search=true", "blog"),
        ("clients?clientId=bank", ""),
        ("clients/shop/scope-mappings/clients/blog/composite", "author"),
        ("clients/shop/scope-mappings/clients/bank/composite", ""),
        ("clients/shop/evaluate-scopes/scope-mappings/blog/granted", "author"),
        ("clients/shop/evaluate-scopes/scope-mappings/bank/granted", ""),
        ("organizations", "acme"),
        ("organizations/count", "1"),
    ] {
        assert_eq!(scene.read(path).await?, expected, "{path}");
    }
    let access = scene.send("GET", "users/u4", Value::Null).await?.body["access"].take();
    assert_eq!([&access["view"], &access["mapRoles"], &access["manage"]], [true, true, false]);
    Ok(())
}

#[crate::ci_test]
async fn every_route_and_page_refuses_entities_that_are_not_granted() -> Result<()> {
    let keyraft = keyraft().await?;
    let scene = Scene::set(&keyraft).await?;
    let roles: AdminRoles = QUERY_ROLES.into_iter().collect();
    let mut tried = 0;

    for (method, route, permission) in keyraft_admin::operations() {
        let Some(route) = route.strip_prefix("~/") else { continue };
        // These check each user for themselves.
        let is_filtered_list = matches!(route, "ui-ext/brute-force-user" | "user-jobs");
        let is_closed = !route.contains('{') && !permission.allows(roles) && !is_filtered_list;
        for path in hidden_paths(route).chain(is_closed.then(|| route.to_owned())) {
            let body = if method == "GET" { Value::Null } else { json!({}) };
            let status = scene.send(method, &path, body).await?.status;
            // Such a handler checks for itself, and may first find that the client is no resource server.
            let is_absent = route.contains("/authz/") && status == 404;
            assert!(status == 403 || is_absent, "{method} {path}: {status}");
            tried += 1;
        }
    }
    let mut console = Console::as_user(&scene.realm, &scene.dana).await?;
    for route in keyraft_console::admin::routes().iter().filter(|route| !route.view.allows(roles)) {
        for path in hidden_paths(&route.path) {
            assert_eq!(console.get(&path).await?.status(), 403, "{path}");
            tried += 1;
        }
    }

    assert!(tried > 300, "{tried}");
    Ok(())
}

#[tokio::test]
async fn api_and_console_allow_the_same() -> Result<()> {
    let keyraft = keyraft().await?;
    let scene = Scene::set(&keyraft).await?;
    let mut console = Console::as_user(&scene.realm, &scene.dana).await?;
    let role = |name: &str| json!([{"id": name, "name": name}]);
    let password = json!({"type": "password", "value": "a new password"});

    for (page, method, path, body, is_allowed) in [
        ("users/u1", "GET", "users/u1", Value::Null, true),
        ("users/u1/credentials/password", "PUT", "users/u1/reset-password", password.clone(), true),
        ("users/u4/credentials/password", "PUT", "users/u4/reset-password", password, false),
        ("users/u4/roles/assign", "POST", "users/u4/role-mappings/realm", role("writer"), true),
        ("users/u1/impersonate", "POST", "users/u1/impersonation", Value::Null, false),
        ("users/u4/delete", "DELETE", "users/u4", Value::Null, false),
        ("users/new", "POST", "users", json!({"username": "new", "groups": ["/staff"]}), true),
        ("groups/staff/members", "GET", "groups/staff/members", Value::Null, true),
        ("groups/team/members", "GET", "groups/team/members", Value::Null, false),
        ("groups/staff/delete", "DELETE", "groups/staff", Value::Null, false),
        ("clients/shop/roles/new", "POST", "clients/shop/roles", json!({"name": "clerk"}), true),
        ("clients/blog/roles/new", "POST", "clients/blog/roles", json!({"name": "clerk"}), false),
        ("organizations/acme", "GET", "organizations/acme", Value::Null, true),
    ] {
        let shown = console.get(page).await?.status();
        let answered = scene.send(method, path, body).await?.status;
        assert_eq!(shown, if is_allowed { 200 } else { 403 }, "{page}");
        assert!(if is_allowed { answered < 300 } else { answered == 403 }, "{method} {path}: {answered}");
    }
    for (method, path, body) in [
        ("POST", "users", json!({"username": "other"})),
        ("POST", "users", json!({"username": "other", "groups": ["/staff", "/vault"]})),
        ("DELETE", "users/u4/role-mappings/realm", role("reader")),
    ] {
        assert_eq!(scene.send(method, path, body).await?.status, 403, "{method} {path}");
    }
    let removal = "ui-ext/role-mapping-delete/users/u4";
    assert_eq!(scene.send("POST", removal, json!([{"roleId": "writer"}])).await?.status, 204);
    let events = keyraft.read(&scene.realm.path("/admin-events?operationTypes=DELETE")).await?;
    assert_eq!(events[0]["resourcePath"], removal);
    for (page, shown, hidden) in [
        ("users", "u5@example.test", "u3@example.test"),
        ("groups/staff/members", "u5@example.test", "u3@example.test"),
        ("groups", "team", "vault"),
        ("clients", "blog", "bank"),
        ("organizations", "acme", "zeta"),
    ] {
        let text = console.open(page).await?.text();
        assert!(text.contains(shown) && !text.contains(hidden), "{page}: {text}");
    }
    for (_, entity) in HIDDEN {
        let id = entity.rsplit('/').next().unwrap_or_default();
        for page in [format!("find?q={id}"), format!("users?q={id}")] {
            assert!(!console.open(&page).await?.0.body.contains(entity), "{page}");
        }
    }
    assert!(console.open("find?q=u5").await?.0.body.contains("users/u5"));
    Ok(())
}
