//! The `admin-permissions` client, and the removal of admin permissions with their entities.

use anyhow::{Context as _, Result};
use http::Method;
use keyraft_harness::{Keyraft, Realm};
use serde_json::{Value, json};

use crate::{keyraft, support::shop::reply};

/// Entities whose ids are `life-` and their names.
fn entities() -> Value {
    json!({
        "organizationsEnabled": true,
        "users": [{"id": "life-ann", "username": "ann"}, {"id": "life-bob", "username": "bob"}],
        "groups": [{"id": "life-staff", "name": "staff", "subGroups": [{"id": "life-night", "name": "night"}]}],
        "clients": [{"id": "life-shop", "clientId": "shop"}],
        "roles": {
            "realm": [{"id": "life-reader", "name": "reader"}],
            "client": {"shop": [{"id": "life-buyer", "name": "buyer"}]},
        },
        "organizations": [{"id": "life-acme", "name": "acme", "alias": "acme"}],
    })
}

async fn status(realm: &Realm<'_>, method: Method, path: &str, body: &Value) -> Result<u16> {
    let keyraft = realm.keyraft();
    let request = keyraft.http().request(method, format!("{}{}", keyraft.url(), realm.path(path)));
    Ok(reply(request.bearer_auth(keyraft.token().await?).json(body)).await?.status)
}

async fn names(realm: &Realm<'_>, path: &str) -> Result<String> {
    let list = realm.keyraft().read(&realm.path(path)).await?;
    let mut names: Vec<_> =
        list.as_array().into_iter().flatten().filter_map(|item| item["name"].as_str()).collect();
    names.sort_unstable();
    Ok(names.join(" "))
}

async fn delete(realm: &Realm<'_>, paths: &[&str]) -> Result<()> {
    for path in paths {
        realm.keyraft().admin(Method::DELETE, &realm.path(path), None).await?;
    }
    Ok(())
}

#[tokio::test]
async fn admin_permissions_client_is_protected_and_forgets_deleted_entities() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("lifecycle", entities()).await?;
    let switch = json!({"adminPermissionsEnabled": true});
    let squatter = realm.client("admin-permissions", json!({})).await?;
    assert_eq!(status(&realm, Method::PUT, "", &switch).await?, 400);
    delete(&realm, &[&format!("/clients/{squatter}")]).await?;
    realm.change(switch).await?;

    let named = keyraft.read(&realm.path("")).await?["adminPermissionsClient"].clone();
    let client = format!("/clients/{}", named["id"].as_str().context("no adminPermissionsClient")?);
    let server = format!("{client}/authz/resource-server");
    let renamed = json!({"clientId": "other", "authorizationServicesEnabled": true});
    assert_eq!(status(&realm, Method::PUT, &client, &renamed).await?, 400);
    assert_eq!(
        status(&realm, Method::PUT, &client, &json!({"authorizationServicesEnabled": false})).await?,
        400
    );
    assert_eq!(status(&realm, Method::DELETE, &client, &json!({})).await?, 400);

    for (name, kind, scope, resources) in [
        ("both", "Users", "view", &["ann", "life-bob"][..]),
        ("ann", "Users", "view", &["ann"]),
        ("night", "Groups", "view", &["life-night"]),
        ("shop", "Clients", "view", &["shop"]),
        ("roles", "Roles", "map-role", &["life-buyer", "life-reader"]),
        ("acme", "Organizations", "view", &["life-acme"]),
    ] {
        let permission =
            json!({"name": name, "resourceType": kind, "scopes": [scope], "resources": resources});
        assert_eq!(
            status(&realm, Method::POST, &format!("{server}/permission/scope"), &permission).await?,
            201
        );
    }
    let paths = ["/users/life-ann", "/groups/life-staff", "/clients/life-shop", "/roles/reader"];
    delete(&realm, &paths).await?;
    delete(&realm, &["/organizations/life-acme"]).await?;

    assert_eq!(names(&realm, &format!("{server}/permission")).await?, "both");
    let resources = names(&realm, &format!("{server}/resource")).await?;
    assert_eq!(resources, "Clients Groups Organizations Roles Users life-bob");
    Ok(())
}

/// Runs on the server that the matrix of version 1 starts.
pub(super) async fn version_1_permissions_follow_their_entities(keyraft: &Keyraft) -> Result<()> {
    let mut contents = entities();
    contents["identityProviders"] =
        json!([{"alias": "idp", "internalId": "life-idp", "providerId": "github"}]);
    let realm = keyraft.realm("lifecycle", contents).await?;
    let provider = "/identity-provider/instances/idp";
    for path in [
        "/groups/life-night",
        "/clients/life-shop",
        "/clients/life-shop/roles/buyer",
        "/roles/reader",
        provider,
    ] {
        let path = format!("{path}/management/permissions");
        assert_eq!(keyraft.read(&realm.path(&path)).await?, json!({"enabled": false}));
        assert_eq!(status(&realm, Method::PUT, &path, &json!({"enabled": true})).await?, 200);
        assert_eq!(keyraft.read(&realm.path(&path)).await?["enabled"], true);
    }
    let clients = keyraft.read(&realm.path("/clients?clientId=realm-management")).await?;
    let server =
        format!("/clients/{}/authz/resource-server", clients[0]["id"].as_str().context("no client")?);
    let permissions = format!("{server}/permission");
    assert_eq!(
        names(&realm, &format!("{permissions}?name=life-night")).await?,
        "manage.members.permission.group.life-night manage.membership.permission.group.life-night \
         manage.permission.group.life-night view.members.permission.group.life-night view.permission.group.life-night"
    );

    let off = json!({"enabled": false});
    assert_eq!(
        status(&realm, Method::PUT, "/roles-by-id/life-reader/management/permissions", &off).await?,
        200
    );
    delete(&realm, &["/groups/life-staff", "/clients/life-shop", provider]).await?;

    assert_eq!(names(&realm, &permissions).await?, "");
    assert_eq!(names(&realm, &format!("{server}/resource")).await?, "");
    Ok(())
}
