//! The admin API of resource servers. The parity suite compares its responses with Keycloak's; these tests cover what
//! that cannot: admin roles, atomicity, round trips, and the input that Keycloak answers with 500 or accepts unsafely.

use anyhow::{Context as _, Result};
use http::Method;
use keyraft_harness::Realm;
use serde_json::{Value, json};

use crate::{
    admin::permissions::give_admin_roles,
    keyraft,
    support::shop::{Reply, Shop, reply},
};

/// A caller of one client's resource server.
struct Api<'a> {
    realm: &'a Realm<'a>,
    client: String,
    token: String,
}

impl<'a> Api<'a> {
    async fn create(realm: &'a Realm<'a>, client_id: &str) -> Result<Self> {
        let settings = json!({"serviceAccountsEnabled": true, "authorizationServicesEnabled": true});
        Ok(Self {
            realm,
            client: realm.client(client_id, settings).await?,
            token: realm.keyraft().token().await?,
        })
    }

    /// Sends a request such as `GET /scope`. A `null` body is left out.
    async fn send(&self, line: &str, body: &Value) -> Result<Reply> {
        let (method, path) = line.split_once(' ').context("no path")?;
        let keyraft = self.realm.keyraft();
        let path = self.realm.path(&format!("/clients/{}/authz/resource-server{path}", self.client));
        let request = keyraft.http().request(method.parse()?, format!("{}{path}", keyraft.url()));
        let request = request.bearer_auth(&self.token);
        reply(if body.is_null() { request } else { request.json(body) }).await
    }

    async fn expect(&self, status: u16, line: &str, body: Value) -> Result<Value> {
        let answer = self.send(line, &body).await?;
        assert_eq!(answer.status, status, "{line} {body}: {}", answer.body);
        Ok(answer.body)
    }

    async fn export(&self) -> Result<Value> {
        self.expect(200, "GET /settings", Value::Null).await
    }
}

fn entities() -> Value {
    json!({
        "roles": {"realm": [{"name": "reader"}], "client": {"https://web.example/app": [{"name": "editor"}]}},
        "groups": [{"name": "staff", "subGroups": [{"name": "night"}]}],
        "clients": [{"clientId": "https://web.example/app"}],
        "users": [
            {"username": "ann", "enabled": true, "email": "ann@example.com", "realmRoles": ["reader"]},
            {"username": "bob", "enabled": true},
        ],
    })
}

/// A resource server whose permissions come before the policies that they apply.
fn settings() -> Value {
    let policy =
        |name: &str, kind: &str, config: Value| json!({"name": name, "type": kind, "config": config});
    json!({
        "resources": [
            {"name": "doc", "uris": ["/docs/{id}"], "scopes": [{"name": "view"}, {"name": "edit"}]},
            {"name": "diary", "owner": {"name": "bob"}},
        ],
        "policies": [
            policy("may view", "scope", json!({"scopes": r#"["view"]"#, "applyPolicies": r#"["all"]"#})),
            policy("may edit", "scope", json!({"scopes": r#"["edit"]"#, "applyPolicies": r#"["editors"]"#})),
            policy("may read", "resource", json!({"resources": r#"["diary"]"#, "applyPolicies": r#"["bob"]"#})),
            policy("all", "aggregate", json!({"applyPolicies": r#"["readers","stock"]"#})),
            policy("readers", "role", json!({"roles": r#"[{"id":"reader","required":true}]"#})),
            policy("editors", "role", json!({"roles": r#"[{"id":"https://web.example/app/editor","required":true}]"#})),
            policy("bob", "user", json!({"users": r#"["bob"]"#})),
            policy("night", "group", json!({"groups": r#"[{"path":"/staff/night","extendChildren":true}]"#})),
            policy("stock", "js", json!({"code": "// by default, grants any permission associated with this policy\n$evaluation.grant();\n"})),
        ],
    })
}

#[crate::ci_test]
async fn resource_server_import_round_trips_and_is_evaluated() -> Result<()> {
    let keyraft = keyraft().await?;
    if keyraft.skip_unless_own() {
        return Ok(()); // Keycloak imports neither the script nor a permission on a user's resource
    }
    let realm = keyraft.realm("round-trip", entities()).await?;
    let api = Api::create(&realm, "api").await?;
    let copy = Api::create(&realm, "copy").await?;
    api.expect(204, "POST /import", settings()).await?;

    let exported = api.export().await?;
    for given in settings()["policies"].as_array().context("no policies")? {
        let found =
            exported["policies"].as_array().into_iter().flatten().find(|one| one["name"] == given["name"]);
        assert_eq!(found.map(|one| &one["config"]), Some(&given["config"]));
    }
    for target in [&copy, &api] {
        target.expect(204, "POST /import", exported.clone()).await?;
        assert_eq!(target.export().await?, exported);
    }

    for (user, roles, status, name) in [
        ("ann", json!([]), "PERMIT", "doc with scopes [view]"),
        ("bob", json!(["reader"]), "PERMIT", "doc with scopes [view]"),
        ("bob", json!([]), "DENY", "doc with scopes [view]"),
    ] {
        let resources = json!([{"name": "doc", "scopes": [{"name": "view"}]}]);
        let question = json!({"userId": user, "roleIds": roles, "resources": resources});
        let answer = copy.expect(200, "POST /policy/evaluate", question).await?;
        assert_eq!(
            (&answer["status"], &answer["results"][0]["resource"]["name"]),
            (&json!(status), &json!(name))
        );
    }
    Ok(())
}

#[crate::ci_test]
async fn invalid_authorization_input_is_refused_and_changes_nothing() -> Result<()> {
    let keyraft = keyraft().await?;
    if keyraft.skip_unless_own() {
        return Ok(()); // Keycloak answers 500, or saves a policy that grants more than it says
    }
    let realm = keyraft.realm("refusals", entities()).await?;
    let api = Api::create(&realm, "api").await?;
    api.expect(204, "POST /import", settings()).await?;
    let outer =
        api.expect(201, "POST /policy/aggregate", json!({"name": "outer", "policies": ["all"]})).await?;
    let inner = api.expect(200, "GET /policy/search?name=all", Value::Null).await?;
    let cycle = format!("PUT /policy/aggregate/{}", inner["id"].as_str().context("no id")?);
    let before = api.export().await?;

    let applies = |name: &str, other: &str| json!({"name": name, "type": "aggregate", "policies": [other]});
    let script = json!({"name": "x", "type": "js", "config": {"code": "$evaluation.deny();"}});
    for (line, body, message) in [
        ("POST /policy/user", json!({"name": "x", "users": ["nobody"]}), "User [nobody]"),
        ("POST /policy/user", json!({"name": "x", "users": ["ann@example.com"]}), "User [ann@"),
        ("POST /policy/user", json!({"users": []}), "needs a name"),
        ("POST /policy/user", json!({"name": "x", "roles": []}), "Unrecognized field"),
        ("POST /policy/client", json!({"name": "x", "clients": ["none"]}), "Client [none]"),
        (
            "POST /policy/role",
            json!({"name": "x", "roles": [{"id": "none", "required": true}]}),
            "Role [none]",
        ),
        (
            "POST /policy/group",
            json!({"name": "x", "logic": "NEGATIVE", "groups": [{"path": "/no"}]}),
            "Group [/no]",
        ),
        ("POST /policy", script.clone(), "Script upload is disabled"),
        ("POST /policy", json!({"name": "x", "type": "script-x.js"}), "policy provider"),
        ("POST /policy", json!({"name": "x", "type": "role", "config": {"roles": "["}}), "config.roles"),
        ("POST /permission/resource", json!({"name": "x", "resources": ["none"]}), "Resource [none]"),
        ("POST /resource", json!({"name": "x", "owner": "nobody", "scopes": ["new"]}), "Owner must be"),
        ("POST /import", json!({"scopes": [{"name": "new"}], "policies": [script]}), "Script upload"),
        ("POST /import", json!({"policies": [applies("a", "b"), applies("b", "a")]}), "Circular"),
        (cycle.as_str(), json!({"name": "all", "policies": [outer["id"]]}), "Circular"),
        ("POST /policy/evaluate", json!({"userId": "nobody"}), "User [nobody]"),
    ] {
        let refusal = api.expect(400, line, body).await?.to_string();
        assert!(refusal.contains(message), "{line}: {refusal}");
    }
    api.expect(409, "POST /policy/time", json!({"id": outer["id"], "name": "x"})).await?;

    assert_eq!(api.export().await?, before);
    Ok(())
}

#[tokio::test]
async fn admin_roles_decide_who_reads_and_changes_a_resource_server() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("authz-roles", entities()).await?;
    keyraft.admin(Method::PUT, &realm.path(""), Some(json!({"adminPermissionsEnabled": true}))).await?;
    let api = Api::create(&realm, "api").await?;
    let shop = Shop::open(&realm, "shop").await?;
    let clients = keyraft.read(&realm.path("/clients?clientId=admin-permissions")).await?;
    let permissions = clients[0]["id"].as_str().context("no admin-permissions")?;

    // The statuses of a read and a write of an application's policies, and then of admin permissions.
    for (role, expected) in [
        ("query-clients", [403, 403, 403, 403]),
        ("view-authorization", [200, 403, 403, 403]),
        ("view-clients", [200, 403, 403, 403]),
        ("manage-authorization", [200, 201, 403, 403]),
        ("manage-clients", [200, 201, 403, 403]),
        ("manage-realm", [403, 403, 200, 201]),
    ] {
        let person = realm.person(role).await?;
        give_admin_roles(&realm, &person.id, &[role]).await?;
        let token = shop.sign_in(&person).await?.text("access_token")?.to_owned();
        let mut statuses = Vec::new();
        for client in [api.client.as_str(), permissions] {
            let caller = Api { realm: &realm, client: client.to_owned(), token: token.clone() };
            statuses.push(caller.send("GET /policy", &Value::Null).await?.status);
            statuses.push(caller.send("POST /policy/time", &json!({"name": role})).await?.status);
        }
        assert_eq!(statuses, expected, "{role}");

        if role == "view-authorization" && keyraft.is_own() {
            // Keycloak shows the user's attributes in the token to a caller who may not view users.
            let viewer = Api { realm: &realm, client: api.client.clone(), token };
            for (caller, email) in [(&viewer, Value::Null), (&api, json!("ann@example.com"))] {
                let answer = caller.expect(200, "POST /policy/evaluate", json!({"userId": "ann"})).await?;
                assert_eq!(answer["rpt"]["email"], email);
            }
        }
    }
    Ok(())
}
