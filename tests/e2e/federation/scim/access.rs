//! The switches, token rules and permissions.

use anyhow::Result;
use http::Method;
use serde_json::json;

use super::{Scim, audience, client_uuid, grant, op, realm_with};
use crate::{in_process, support::shop::Shop};

#[crate::ci_test]
async fn server_needs_the_feature_and_the_realms_switch() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let realm = realm_with(&keyraft, json!({})).await?;
    let scim = Scim::manager(&realm).await?;
    for (is_on, status) in [(false, 404), (true, 200)] {
        realm.change(json!({"scimApiEnabled": is_on})).await?;
        assert_eq!(keyraft.read(&realm.path("")).await?["scimApiEnabled"], is_on);
        assert_eq!(scim.status(Method::GET, "Users").await?, status);
    }
    realm.change(json!({"sslRequired": "all"})).await?;
    assert_eq!(scim.status(Method::GET, "Users").await?, 403);

    let without = in_process(&["--features-disabled=scim-api"]).await?;
    let realm = realm_with(&without, json!({})).await?;
    assert_eq!(Scim::manager(&realm).await?.status(Method::GET, "Users").await?, 404);
    Ok(())
}

#[crate::ci_test]
async fn token_needs_the_realm_a_confidential_client_and_the_audience() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let realm = realm_with(&keyraft, json!({})).await?;
    let other = keyraft.realm("other", json!({})).await?;
    for (name, home, settings, status) in [
        ("fitting", &realm, json!({"protocolMappers": audience(&realm)}), 200),
        ("public", &realm, json!({"protocolMappers": audience(&realm), "publicClient": true}), 403),
        ("misaddressed", &realm, json!({"protocolMappers": audience(&other)}), 401),
        ("foreign", &other, json!({"protocolMappers": audience(&realm)}), 401),
    ] {
        let person = home.person(name).await?;
        grant(home, &format!("users/{}", person.id), "view-users").await?;
        let tokens = Shop::open_with(home, name, settings).await?.sign_in(&person).await?;
        let scim = Scim { realm: &realm, account: person.id, token: tokens.text("access_token")?.to_owned() };
        assert_eq!(scim.status(Method::GET, "Users").await?, status, "{name}");
    }
    Ok(())
}

#[tokio::test]
async fn admin_roles_decide_on_reads_and_writes() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let realm = realm_with(&keyraft, json!({})).await?;
    let body = json!({"userName": "new", "displayName": "new"});
    for (role, read) in [("view-users", 200), ("view-events", 403)] {
        let scim = Scim::with_role(&realm, role).await?;
        for (list, one) in [("Users", "Users/ada"), ("Groups", "Groups/staff")] {
            for path in [list, one, "Schemas"] {
                assert_eq!(scim.status(Method::GET, path).await?, read, "{role} {path}");
            }
            for (method, path) in
                [(Method::POST, list), (Method::PUT, one), (Method::PATCH, one), (Method::DELETE, one)]
            {
                assert_eq!(scim.send(method, path, &body).await?.status, 403, "{role} {path}");
            }
        }
    }
    Ok(())
}

#[crate::ci_test]
async fn fine_grained_permissions_limit_lists_and_writes() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let realm = realm_with(&keyraft, json!({"adminPermissionsEnabled": true})).await?;
    let scim = Scim::with_role(&realm, "query-users").await?;
    let server = realm
        .path(&format!("/clients/{}/authz/resource-server", client_uuid(&realm, "admin-permissions").await?));
    let permission = json!({"name": "ada", "resourceType": "Users", "resources": ["ada"], "scopes": ["view", "manage"], "policies": ["scim"]});
    for (path, body) in
        [("policy/user", json!({"name": "scim", "users": [scim.account]})), ("permission/scope", permission)]
    {
        keyraft.admin(Method::POST, &format!("{server}/{path}"), Some(body)).await?;
    }

    assert_eq!(scim.find("Users", "").await?, json!(["ada"]));
    for (user, path, status) in
        [("Users/ada", "title", 200), ("Users/bob", "title", 403), ("Users/ada", "groups", 400)]
    {
        assert_eq!(
            scim.try_patch(user, json!([op("add", path, "staff")])).await?.status,
            status,
            "{user} {path}"
        );
    }
    Ok(())
}

#[crate::ci_test]
async fn administrators_and_their_groups_are_out_of_reach_even_for_realm_admin() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let realm = realm_with(&keyraft, json!({})).await?;
    let scim = Scim::with_role(&realm, "realm-admin").await?;
    let id = realm.create("/groups/staff/children", json!({"name": "admins"})).await?;
    let group = format!("Groups/{id}");
    scim.patch(&group, json!([op("add", "members", "ada")])).await?;
    grant(&realm, &format!("groups/{id}"), "view-events").await?;

    for (path, name) in [("Users/ada", "userName"), (&group, "displayName")] {
        let shown = scim.get(path).await?;
        assert_eq!(
            shown.as_object().into_iter().flat_map(serde_json::Map::keys).collect::<Vec<_>>(),
            ["schemas", "id", "meta", name]
        );
        assert_eq!(scim.try_patch(path, json!([op("replace", name, "mine")])).await?.status, 403);
        assert_eq!(scim.status(Method::DELETE, path).await?, 403);
    }
    for (method, path) in [(Method::POST, "Users"), (Method::PUT, "Users/bob")] {
        assert_eq!(
            scim.send(method, path, &json!({"userName": "new", "groups": [{"value": id}]})).await?.status,
            403
        );
    }
    assert_eq!(scim.status(Method::DELETE, "Groups/staff").await?, 403);
    assert_eq!(scim.status(Method::GET, &format!("Users/{}", scim.account)).await?, 404);
    Ok(())
}
