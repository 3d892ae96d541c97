//! Admin operations that take access away or replace a password.

use anyhow::Result;
use http::Method;
use serde_json::{Value, json};

use super::{CHEAP_HASH, add_provider, admin, call, password_grant, person, realm};
use crate::{keyraft, support::shop::Shop};

fn credentials(password: &str) -> Value {
    json!({ "credentials": [{ "type": "password", "value": password }] })
}

#[tokio::test]
async fn escalation_by_taking_access_from_a_more_privileged_user_is_refused() -> Result<()> {
    let keyraft = keyraft().await?;
    if keyraft.skip_unless_own() {
        return Ok(());
    }
    let all = json!({ "realm-management": ["realm-admin"] });
    let some = json!({ "realm-management": ["manage-users", "manage-clients", "manage-realm"] });
    let users = [
        ("alice", json!({ "groups": ["/staff/admins/night"], "federationLink": "directory" })),
        ("dormant", json!({ "clientRoles": all, "enabled": false })),
        ("helpdesk", json!({ "clientRoles": some })),
        ("bob", json!({})),
    ];
    let admins = json!({
        "id": "admins", "name": "admins", "clientRoles": all, "subGroups": [{ "id": "night", "name": "night" }],
    });
    let more = json!({
        "passwordPolicy": format!("{CHEAP_HASH} and passwordHistory(2)"),
        "groups": [{ "id": "staff", "name": "staff", "subGroups": [admins, { "id": "plain", "name": "plain" }] }],
    });
    let realm = realm(&keyraft, "lesser", &users, more).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let tools = realm.client("tools", json!({})).await?;
    let composite = json!({ "name": "operator", "composite": true, "composites": { "client": all } });
    realm.create(&format!("/clients/{tools}/roles"), composite).await?;
    let tokens = password_grant(&shop, &person("helpdesk"), "openid").await?;
    let role = format!("/clients/{tools}/roles/operator");
    let client = format!("/clients/{tools}");
    add_provider(&realm, "directory", "UNSYNCED").await?;
    let replaced = |list: &str, entry: Value| json!({ "ifResourceExists": "OVERWRITE", list: [entry] });
    let moved = |name: &str| json!({ "id": name, "name": name });

    for (method, path, body, status) in [
        (Method::POST, "/groups", moved("night"), 403),
        (Method::POST, "/groups/plain/children", moved("night"), 403),
        (Method::POST, "/groups", moved("admins"), 403),
        (Method::DELETE, "/groups/night", Value::Null, 403),
        (Method::DELETE, "/groups/admins", Value::Null, 403),
        (Method::DELETE, "/groups/staff", Value::Null, 403),
        (Method::DELETE, role.as_str(), Value::Null, 403),
        (Method::DELETE, client.as_str(), Value::Null, 403),
        (
            Method::POST,
            "/partialImport",
            replaced("groups", json!({ "name": "staff", "path": "/staff" })),
            403,
        ),
        (Method::POST, "/partialImport", replaced("clients", json!({ "clientId": "tools" })), 403),
        (Method::POST, "/user-storage/directory/unlink-users", Value::Null, 403),
        (Method::POST, "/user-storage/directory/remove-imported-users", Value::Null, 403),
        (Method::PUT, "/users/id-alice", json!({ "enabled": false }), 403),
        (Method::PUT, "/users/id-dormant", json!({ "enabled": true }), 403),
        (Method::PUT, "/users/id-alice", json!({ "federationLink": "" }), 403),
        // Not 400: the password history must not confirm a guess.
        (Method::PUT, "/users/id-alice", credentials(&person("alice").password), 403),
        (Method::DELETE, "/users/id-alice", Value::Null, 403),
        (Method::PUT, "/organizations/acme", json!({ "name": "acme", "enabled": false }), 403),
        (Method::DELETE, "/organizations/acme/members/id-alice", Value::Null, 403),
        (Method::DELETE, "/organizations/acme", Value::Null, 403),
        (Method::PUT, "/organizations/acme", json!({ "name": "acme", "description": "Anvils" }), 204),
        (Method::PUT, "/users/id-alice", json!({ "enabled": true, "firstName": "Alicia" }), 204),
        (Method::POST, "/groups", moved("plain"), 204),
        (Method::DELETE, "/groups/plain", Value::Null, 204),
        (Method::PUT, "/users/id-bob", json!({ "enabled": false }), 204),
        (Method::DELETE, "/users/id-bob", Value::Null, 204),
    ] {
        let case = format!("{method} {path} {body}");
        let reply = call(&realm, tokens.text("access_token")?, method, path, body).await?;
        assert_eq!(reply.status, status, "{case}: {}", reply.body);
    }
    for path in ["/groups/staff", "/users/id-dormant", client.as_str(), "/organizations/acme"] {
        assert_eq!(admin(&realm, Method::DELETE, path, Value::Null).await?.status, 204, "{path}");
    }
    admin(&realm, Method::POST, "/user-storage/directory/remove-imported-users", Value::Null).await?;
    assert_eq!(keyraft.read(&realm.path("/users?username=alice")).await?, json!([]));
    assert_eq!(keyraft.read(&realm.path("/users/id-helpdesk")).await?["enabled"], true);
    Ok(())
}

#[crate::ci_test]
async fn password_history_applies_to_credentials_in_a_user_update() -> Result<()> {
    let keyraft = keyraft().await?;
    let policy = json!({ "passwordPolicy": format!("{CHEAP_HASH} and passwordHistory(2)") });
    let realm = keyraft.realm("history", policy).await?;
    let alice = realm.person("alice").await?;
    let path = format!("/users/{}", alice.id);
    let first = alice.password.as_str();

    for (password, is_reused) in
        [(first, true), ("second", false), (first, true), ("third", false), (first, false)]
    {
        let reply = admin(&realm, Method::PUT, &path, credentials(password)).await?;
        let expected = if is_reused { (400, "invalidPasswordHistoryMessage") } else { (204, "") };
        assert_eq!(reply.refusal(), expected, "{password}");
    }
    Ok(())
}
