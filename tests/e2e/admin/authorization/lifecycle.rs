//! A resource server comes and goes with its client's switch, and forgets deleted users and clients.

use anyhow::Result;
use http::Method;
use serde_json::{Value, json};

/// Returns the names in a list.
pub(super) fn names(list: &Value) -> Vec<&str> {
    list.as_array().into_iter().flatten().filter_map(|entry| entry["name"].as_str()).collect()
}

#[crate::ci_test]
async fn resource_server_follows_the_switch_of_its_client() -> Result<()> {
    let keyraft = crate::keyraft().await?;
    let realm = keyraft.realm("authz-switch", json!({})).await?;
    let client = json!({
        "id": "api", "serviceAccountsEnabled": true, "authorizationSettings": { "resources": [{ "name": "orders" }] },
    });
    realm.client("api", client).await?;
    let read = async |path: &str| keyraft.read(&realm.path(&format!("/clients/api{path}"))).await;
    let put = async |body: Value| keyraft.admin(Method::PUT, &realm.path("/clients/api"), Some(body)).await;

    assert_eq!(read("").await?["authorizationServicesEnabled"], true);
    assert_eq!(names(&read("/authz/resource-server/resource").await?), ["orders"]);
    let account = read("/service-account-user").await?;
    let mappings = format!("/users/{}/role-mappings/clients/api", account["id"].as_str().unwrap_or_default());
    assert_eq!(names(&keyraft.read(&realm.path(&mappings)).await?), ["uma_protection"]);

    put(json!({ "description": "kept", "authorizationServicesEnabled": true })).await?;
    assert_eq!(names(&read("/authz/resource-server/resource").await?), ["orders"]);
    put(json!({ "authorizationServicesEnabled": false, "authorizationSettings": {} })).await?;
    assert_eq!(names(&read("/authz/resource-server/resource").await?), ["orders"]);
    put(json!({ "authorizationServicesEnabled": false })).await?;
    assert!(read("/authz/resource-server").await.is_err());
    put(json!({ "authorizationServicesEnabled": true })).await?;
    assert_eq!(read("/authz/resource-server/resource").await?, json!([]));
    put(json!({ "authorizationServicesEnabled": true, "publicClient": true })).await?;
    assert!(read("").await?["authorizationServicesEnabled"].is_null());

    // Keycloak answers 500 to both.
    let unknown_user =
        json!({ "policies": [{ "name": "p", "type": "user", "config": { "users": r#"["nobody"]"# } }] });
    for refused in [
        json!({ "publicClient": true, "authorizationServicesEnabled": true }),
        json!({ "serviceAccountsEnabled": true, "authorizationSettings": unknown_user }),
    ] {
        let error = realm.client("refused", refused).await.expect_err("is refused").to_string();
        assert!(error.contains("400 Bad Request"), "{error}");
    }
    assert_eq!(keyraft.read(&realm.path("/clients?clientId=refused")).await?, json!([]));
    Ok(())
}

#[tokio::test]
async fn deleted_user_and_client_do_not_regain_access_with_their_old_ids() -> Result<()> {
    let keyraft = crate::keyraft().await?;
    let ada = json!({ "id": "ada", "username": "ada" });
    let app = json!({ "id": "app", "clientId": "app" });
    let settings = json!({
        "resources": [{ "name": "orders" }, { "name": "album", "owner": { "name": "ada" } }],
        "policies": [{ "name": "apps", "type": "client", "config": { "clients": r#"["app","admin-cli"]"# } }],
    });
    let api =
        json!({ "id": "api", "clientId": "api", "bearerOnly": true, "authorizationSettings": settings });
    let realm = keyraft.realm("authz-deletions", json!({ "clients": [api, app], "users": [ada] })).await?;
    // An update that repeats an imported access type keeps the resource server.
    keyraft.admin(Method::PUT, &realm.path("/clients/api"), Some(json!({ "bearerOnly": true }))).await?;
    let path = realm.path("/clients/api/authz/resource-server/settings");
    assert_eq!(names(&keyraft.read(&path).await?["resources"]), ["album", "orders"]);

    for deleted in ["/users/ada", "/clients/app"] {
        keyraft.admin(Method::DELETE, &realm.path(deleted), None).await?;
    }
    let again = json!({ "ifResourceExists": "FAIL", "clients": [app], "users": [ada] });
    keyraft.admin(Method::POST, &realm.path("/partialImport"), Some(again)).await?;

    let after = keyraft.read(&path).await?;
    assert_eq!(names(&after["resources"]), ["orders"]);
    assert_eq!(after["policies"][0]["config"]["clients"], r#"["admin-cli"]"#);
    Ok(())
}
