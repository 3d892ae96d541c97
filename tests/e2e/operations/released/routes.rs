//! HTTP routes, checked by sending each one to a running server.

use std::{cmp::Reverse, collections::BTreeSet};

use anyhow::{Context as _, Result};
use http::{Method, header::ACCEPT};
use keyraft_harness::{Keyraft, free_port};
use serde_json::{Value, json};

use super::{BINARY, List};
use crate::support::shop::reply;

/// The name and id of everything in the test's realm, and so the value of the variables in a path.
const NAME: &str = "probe";
const RESOURCE_SERVER: &str = "/authz/resource-server";
const UNKNOWN: &str = "no-such-route";

#[crate::ci_test]
async fn released_routes_are_still_served() -> Result<()> {
    let port = free_port()?.to_string();
    let keyraft = Keyraft::start_with(BINARY, &["start-dev"], &[("KC_HTTP_MANAGEMENT_PORT", &port)]).await?;
    keyraft.admin(Method::POST, "/admin/realms", Some(realm())).await?;
    let url = format!("{}/{UNKNOWN}", keyraft.url());
    let webhook = json!({ "id": NAME, "name": NAME, "url": url, "types": ["*"], "enabled": false });
    keyraft.admin(Method::POST, &format!("/admin/realms/{NAME}/webhooks"), Some(webhook)).await?;
    let hook = json!({ "name": NAME, "kind": "login", "url": url });
    keyraft.admin(Method::POST, &format!("/admin/realms/{NAME}/hooks"), Some(hook)).await?;
    let provisioning = format!("/admin/realms/{NAME}/clients/{NAME}/provisioning");
    keyraft.admin(Method::PUT, &provisioning, Some(json!({ "url": url }))).await?;
    let main_port = Prober::new(&keyraft, keyraft.url()).await?;
    let management_port = Prober::new(&keyraft, &format!("http://127.0.0.1:{port}")).await?;

    let built = built_operations(&keyraft.read("/admin/openapi.json").await?);
    let mut operations = List::read("admin-operations.txt")?;
    operations.append(|_| Ok(built.clone()))?;
    // Some operations that are not supported validate the request before they answer 501.
    let built: Vec<_> = built.iter().map(|route| fill_in(route)).collect();
    let unbuilt = operations.items.iter().filter(|route| !built.contains(&fill_in(route)));
    operations.require_none_missing(&unbuilt.cloned().collect::<Vec<_>>())?;

    for absent in ["GET /admin/realms/{realm}/users/absent", "PUT /realms/{realm}/account/groups"] {
        assert!(main_port.why_absent(absent).await?.is_some(), "the probe finds {absent}");
    }
    management_port.require_all(&List::read("management-routes.txt")?).await?;
    main_port.require_all(&List::read("routes.txt")?).await?;
    // Until a link has been emailed, this answers like an unknown route. `organizations::self_service::link` reads it.
    operations.items.retain(|route| !(route.starts_with("GET") && route.ends_with("/set-up-link")));
    // Last, because it deletes the realm.
    main_port.require_all(&operations).await
}

/// The operations that neither answer 501 nor are reserved with 405 for a later Keycloak.
fn built_operations(openapi: &Value) -> BTreeSet<String> {
    let mut built = BTreeSet::new();
    for (path, methods) in openapi["paths"].as_object().into_iter().flatten() {
        for (method, operation) in methods.as_object().into_iter().flatten() {
            if operation["x-keyraft-built"] == true && operation["responses"].get("405").is_none() {
                built.insert(format!("{} {path}", method.to_uppercase()));
            }
        }
    }
    built
}

/// A realm with the entities that paths go through. Without them, a route that is gone and a route that is
/// served would both answer "User not found". It has no mail sender and no admin URL, so nothing is called.
fn realm() -> Value {
    json!({
        "realm": NAME, "enabled": true, "organizationsEnabled": true, "scimApiEnabled": true,
        "attributes": { "CreateDefaultClientScopes": "true" },
        "users": [{
            "id": NAME, "username": NAME, "enabled": true, "email": "probe@example.test",
            "firstName": "Probe", "lastName": "Probe", "realmRoles": ["default-roles-probe"],
            "credentials": [{ "type": "password", "value": NAME }],
        }],
        "clients": [
            { "id": NAME, "clientId": NAME, "publicClient": true, "baseUrl": "https://app.example.test" },
            { "id": "api", "clientId": "api", "serviceAccountsEnabled": true, "authorizationServicesEnabled": true },
            { "clientId": "app", "publicClient": true, "directAccessGrantsEnabled": true },
        ],
        "clientScopes": [{ "id": NAME, "name": NAME, "protocol": "openid-connect" }],
        "groups": [{ "id": NAME, "name": NAME }],
        "roles": { "realm": [{ "id": NAME, "name": NAME }], "client": { NAME: [{ "name": NAME }] } },
        "identityProviders": [{
            "alias": NAME, "providerId": "oidc",
            "config": {
                "clientId": NAME, "clientSecret": NAME, "tokenUrl": "https://idp.example.test/token",
                "authorizationUrl": "https://idp.example.test/auth",
            },
        }, {
            "alias": "saml", "providerId": "saml",
            "config": { "singleSignOnServiceUrl": "https://idp.example.test/sso" },
        }],
        "organizations": [{ "id": NAME, "name": NAME, "alias": NAME, "members": [{ "username": NAME }] }],
    })
}

/// Replaces the variables of a route.
fn fill_in(route: &str) -> String {
    let is_of_resource_server = route.contains(RESOURCE_SERVER);
    let segments = route.split('/').map(|segment| match segment {
        "{client-uuid}" if is_of_resource_server => "api",
        // There, the last segment is the id of a policy instead.
        "{type}" if is_of_resource_server && route.ends_with("{type}") && !route.starts_with("POST") => NAME,
        "{type}" if is_of_resource_server => "aggregate",
        "{what}" if is_of_resource_server => "scopes",
        "{alias}" if route.ends_with("/endpoint/descriptor") => "saml",
        "{kind}" | "{type}" => "roles",
        variable if variable.starts_with('{') => NAME,
        literal => literal,
    });
    segments.collect::<Vec<_>>().join("/")
}

/// The route with its last literal segment replaced by one that no route has.
fn unknown_sibling(route: &str) -> String {
    let mut segments: Vec<_> = route.split('/').collect();
    let literal = segments.iter().rposition(|segment| !segment.is_empty() && !segment.starts_with('{'));
    // The first segment is the method.
    if let Some(segment) = segments.get_mut(literal.unwrap_or_default().max(1)) {
        *segment = UNKNOWN;
    }
    segments.join("/")
}

/// Distinguishes the routes of one port from unknown ones.
struct Prober<'a> {
    keyraft: &'a Keyraft,
    base: String,
    user_token: String,
    /// The statuses and bodies that unknown routes get.
    not_found: Vec<(u16, String)>,
}

impl<'a> Prober<'a> {
    async fn new(keyraft: &'a Keyraft, base: &str) -> Result<Self> {
        let form = [("grant_type", "password"), ("client_id", "app"), ("username", NAME), ("password", NAME)];
        let endpoint = format!("{}/realms/{NAME}/protocol/openid-connect/token", keyraft.url());
        let tokens = reply(keyraft.http().post(endpoint).form(&form)).await?;
        let user_token = tokens.text("access_token")?.to_owned();
        let mut prober = Self { keyraft, base: base.to_owned(), user_token, not_found: Vec::new() };
        for parent in [
            "",
            "/realms/{realm}",
            "/realms/{realm}/protocol",
            "/realms/{realm}/account",
            "/admin/realms/{realm}",
        ] {
            let response = prober.send(&format!("GET {parent}/{UNKNOWN}")).await?;
            prober.not_found.push(response);
        }
        Ok(prober)
    }

    async fn require_all(&self, list: &List) -> Result<()> {
        // Deletions come last, children before their parents.
        let mut routes: Vec<_> = list.items.iter().collect();
        routes.sort_by_key(|route| (route.starts_with("DELETE"), Reverse(route.matches('/').count())));
        let mut missing = Vec::new();
        for route in routes {
            missing.extend(self.why_absent(route).await?.map(|why| format!("{route} ({why})")));
        }
        list.require_none_missing(&missing)
    }

    /// The response of a route that is not served; `None` if it is.
    async fn why_absent(&self, route: &str) -> Result<Option<String>> {
        if route.contains(RESOURCE_SERVER) {
            self.restore_resource_server().await?;
        }
        // A removed `/users/count` is answered by `/users/{id}`, exactly as its unknown sibling is.
        let sibling = self.send(&unknown_sibling(route)).await?;
        let response = self.send(route).await?;
        let is_absent =
            matches!(response.0, 405 | 501) || response == sibling || self.not_found.contains(&response);
        Ok(is_absent.then(|| format!("{} {}", response.0, response.1)))
    }

    /// Creates the entities of the resource server again, because several routes delete the same one.
    async fn restore_resource_server(&self) -> Result<()> {
        let entities = json!({
            "scopes": [{ "id": NAME, "name": NAME }], "resources": [{ "_id": NAME, "name": NAME }],
            "policies": [{ "id": NAME, "name": NAME, "type": "aggregate" }],
        });
        let path = format!("/admin/realms/{NAME}/clients/api{RESOURCE_SERVER}/import");
        self.keyraft.admin(Method::POST, &path, Some(entities)).await.map(drop)
    }

    async fn send(&self, route: &str) -> Result<(u16, String)> {
        let route = fill_in(route);
        let (method, path) = route.split_once(' ').with_context(|| format!("{route} has no method"))?;
        let token =
            if path.starts_with("/admin") { self.keyraft.token().await? } else { self.user_token.clone() };
        let request = self.keyraft.http().request(method.parse()?, format!("{}{path}", self.base));
        let mut request = request.bearer_auth(token).header(ACCEPT, "application/json");
        // Without a user id in its body, this operation answers like an unknown route.
        if method == "POST" && path.ends_with("/members") {
            request = request.json(NAME);
        }
        // Without a body, these answer like the creation of a policy of an unknown type.
        if method == "POST" && path.contains(RESOURCE_SERVER) {
            let field = if path.ends_with("/evaluate") { "userId" } else { "name" };
            request = request.json(&json!({ field: NAME }));
        }
        let response = request.send().await?;
        Ok((response.status().as_u16(), response.text().await?))
    }
}
