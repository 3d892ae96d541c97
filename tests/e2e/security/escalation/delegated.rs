//! Escalation attempts of an administrator who acts by fine-grained permissions instead of admin roles.

use anyhow::Result;
use http::Method;
use serde_json::{Value, json};

use super::Scene;
use crate::admin::authorization::delegation::Policies;

/// Replaces Mallory's admin roles by every scope except those for impersonation.
async fn delegate<'a>(scene: &'a Scene<'a>) -> Result<Policies<'a>> {
    let Scene { realm, mallory, management, .. } = scene;
    let roles = realm.path(&format!("/users/{mallory}/role-mappings/clients/{management}"));
    realm.keyraft().admin(Method::DELETE, &roles, None).await?;
    realm.change(json!({"adminPermissionsEnabled": true})).await?;
    let policies = Policies::of(realm).await?;
    policies.add("policy/user", json!({"name": "mallory", "users": [mallory]})).await?;
    for (kind, scopes) in [
        ("Users", "view manage map-roles manage-group-membership reset-password"),
        ("Groups", "view manage view-members manage-members manage-membership"),
        ("Clients", "view manage map-roles map-roles-composite map-roles-client-scope"),
        ("Roles", "map-role map-role-composite map-role-client-scope"),
    ] {
        policies.apply("mallory", kind, &[], scopes).await?;
    }
    Ok(policies)
}

#[crate::ci_test]
async fn grants_give_neither_admin_roles_nor_the_grants_of_others() -> Result<()> {
    let keyraft = crate::keyraft().await?;
    if keyraft.skip_unless_own() {
        return Ok(()); // Keycloak allows some of these
    }
    let scene = Scene::set(&keyraft).await?;
    let policies = delegate(&scene).await?;
    let before = scene.authority().await?;

    for (method, path, body) in scene.attempts() {
        let status = scene.tries(&method, &path, &body).await?;
        assert!(matches!(status, 400 | 403 | 404), "{method} {path} {body}: {status}");
    }
    assert_eq!(scene.authority().await?, before);

    // Each of these is allowed until a policy gives impersonation to the role, group, user or client in it.
    let Scene { realm, mallory, friend, friends, shop, plain, .. } = &scene;
    let other = realm.create("/groups", json!({"name": "other"})).await?;
    let attempts = [
        (Method::POST, format!("/users/{mallory}/role-mappings/realm"), json!([plain])),
        (Method::DELETE, format!("/users/{mallory}/role-mappings/realm"), json!([plain])),
        (Method::POST, format!("/clients/{shop}/roles/clerk/composites"), json!([plain])),
        (Method::PUT, format!("/users/{mallory}/groups/{friends}"), json!({})),
        (Method::DELETE, format!("/users/{mallory}/groups/{friends}"), json!({})),
        (Method::POST, format!("/groups/{friends}/children"), json!({"id": other, "name": "other"})),
        (Method::POST, "/groups".to_owned(), json!({"id": other, "name": "other"})),
        (
            Method::PUT,
            format!("/users/{friend}/reset-password"),
            json!({"type": "password", "value": "mine"}),
        ),
        (Method::PUT, format!("/users/{friend}"), json!({"enabled": false})),
        (Method::PUT, format!("/users/{friend}"), json!({"enabled": true})),
        (Method::POST, format!("/clients/{shop}/client-secret"), Value::Null),
    ];
    for (method, path, body) in &attempts {
        assert!(scene.tries(method, path, body).await? < 300, "{method} {path} {body}");
    }
    for (kind, mut policy) in [
        ("role", json!({"roles": [{"id": plain["id"]}]})),
        ("group", json!({"groups": [{"id": friends, "extendChildren": true}]})),
        ("user", json!({"users": [friend]})),
        ("client", json!({"clients": [shop]})),
    ] {
        policy["name"] = kind.into();
        policies.add(&format!("policy/{kind}"), policy).await?;
        policies.apply(kind, "Users", &[&scene.boss], "impersonate").await?;
    }
    // The others change nothing now: the group is at the top level, and the user is enabled.
    let is_change = |path: &str, body: &Value| path != "/groups" && body["enabled"] != true;
    for (method, path, body) in attempts.iter().filter(|(_, path, body)| is_change(path, body)) {
        assert_eq!(scene.tries(method, path, body).await?, 403, "{method} {path} {body}");
    }
    Ok(())
}
