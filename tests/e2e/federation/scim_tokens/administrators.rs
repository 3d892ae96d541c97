//! A token neither changes nor creates an administrator, and issuing one is no escalation.

use anyhow::{Context as _, Result};
use http::Method;
use serde_json::json;

use super::{Directory, scim_realm, user};
use crate::{
    admin::authorization::delegation::Policies, console::administrator, in_process, support::shop::reply,
};

/// Tries every change to these users and groups. The user `ann` and the group `plain` are ordinary.
async fn assert_protected(directory: &Directory<'_>, users: &[&str], groups: &[&str]) -> Result<()> {
    for id in users {
        let path = format!("Users/{id}");
        for (name, value) in
            [("name.givenName", json!("X")), ("userName", json!("x")), ("active", json!(false))]
        {
            assert_eq!(directory.patch(&path, "replace", name, value).await?, 403, "{id} {name}");
        }
        assert_eq!(directory.change_member("add", "plain", id).await?, 403, "{id}");
        assert_eq!(directory.delete(&path).await?, 403, "{id}");
    }
    for id in groups {
        let path = format!("Groups/{id}");
        assert_eq!(directory.change_member("add", id, "ann").await?, 403, "{id}");
        assert_eq!(directory.patch(&path, "replace", "displayName", json!("x")).await?, 403, "{id}");
        assert_eq!(directory.delete(&path).await?, 403, "{id}");
    }
    assert!(directory.change_member("add", "plain", "ann").await? < 300);
    assert_eq!(directory.patch("Users/ann", "replace", "active", json!(false)).await?, 200);
    assert_eq!(directory.delete("Groups/plain").await?, 204);
    Ok(())
}

#[crate::ci_test]
async fn token_cannot_change_or_create_the_holder_of_an_admin_role() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let admin = json!({"realm-management": ["query-users"]});
    let settings = json!({
        "roles": {"realm": [{"name": "wrapper", "composites": {"client": admin}}]},
        "groups": [
            {"id": "admins", "name": "admins", "clientRoles": admin, "subGroups": [{"id": "below", "name": "below"}]},
            {"id": "plain", "name": "plain"},
            {"id": "mixed", "name": "mixed"},
        ],
        "clients": [{"clientId": "robot", "serviceAccountsEnabled": true}],
        "users": [
            user("ann", &json!({})),
            user("direct", &json!({"clientRoles": admin, "groups": ["/mixed"]})),
            user("wrapped", &json!({"realmRoles": ["wrapper"]})),
            user("member", &json!({"groups": ["/admins/below"]})),
            user("service-account-robot", &json!({"serviceAccountClientId": "robot"})),
        ],
    });
    let realm = scim_realm(&keyraft, "roles", settings).await?;
    let directory = Directory::connect(&realm, json!({})).await?;

    assert_protected(&directory, &["direct", "wrapped", "member"], &["admins", "below"]).await?;
    assert_eq!(directory.change_member("remove", "mixed", "direct").await?, 403);
    assert_eq!(directory.change_member("add", "mixed", "ann").await?, 200);
    assert_eq!(directory.change_member("replace", "mixed", "wrapped").await?, 200);
    assert_eq!(directory.ids(r#"Users?filter=groups eq "mixed""#).await?, ["direct"]);
    assert_eq!(directory.delete("Groups/mixed").await?, 403);
    assert_eq!(directory.delete("Users/service-account-robot").await?, 404);
    assert_eq!(directory.post("User", json!({"userName": "Service-Account-new"})).await?.status, 400);
    keyraft.admin(Method::PUT, &realm.path("/default-groups/below"), None).await?;
    assert_eq!(directory.post("User", json!({"userName": "new"})).await?.status, 403);
    Ok(())
}

#[crate::ci_test]
async fn token_cannot_change_or_create_the_holder_of_a_fine_grained_permission() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let settings = json!({
        "adminPermissionsEnabled": true,
        "groups": [{"id": "it", "name": "it", "subGroups": [{"id": "ops", "name": "ops"}]},
            {"id": "desk", "name": "desk"}, {"id": "plain", "name": "plain"}],
        "users": [
            user("ann", &json!({})),
            user("named", &json!({})),
            user("ops-1", &json!({})),
            user("member", &json!({"groups": ["/desk"]})),
        ],
    });
    let realm = scim_realm(&keyraft, "delegates", settings).await?;
    let directory = Directory::connect(&realm, json!({})).await?;
    let policies = Policies::of(&realm).await?;
    for (kind, mut policy, scope) in [
        ("user", json!({"users": ["named"]}), "view"),
        ("group", json!({"groups": [{"id": "desk"}, {"id": "ops"}]}), "manage"),
        ("regex", json!({"targetClaim": "preferred_username", "pattern": "ops-.*"}), "impersonate"),
    ] {
        policy["name"] = kind.into();
        policies.add(&format!("policy/{kind}"), policy).await?;
        policies.apply(kind, "Users", &[], scope).await?;
    }

    assert_protected(&directory, &["named", "member", "ops-1"], &["desk"]).await?;
    assert!(directory.change_member("add", "it", "ann").await? < 300);
    assert_eq!(directory.delete("Groups/it").await?, 403);
    assert_eq!(directory.post("User", json!({"userName": "ops-2"})).await?.status, 403);
    assert_eq!(directory.patch("Users/ann", "replace", "userName", json!("ops-2")).await?, 403);
    directory.create("User", json!({"userName": "dev-1"})).await?;

    policies.add("policy/user", json!({"name": "others", "users": ["named"], "logic": "NEGATIVE"})).await?;
    policies.apply("others", "Clients", &[], "manage").await?;
    assert_eq!(directory.post("User", json!({"userName": "dev-2"})).await?.status, 403);
    Ok(())
}

#[tokio::test]
async fn issuing_a_token_needs_both_roles_and_no_grant_replaces_one() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let cli = json!({"clientId": "cli", "publicClient": true, "directAccessGrantsEnabled": true});
    let realm =
        scim_realm(&keyraft, "issuers", json!({"adminPermissionsEnabled": true, "clients": [cli]})).await?;
    let mut people = Vec::new();
    let policies = Policies::of(&realm).await?;
    for roles in [&["manage-users"][..], &["manage-realm"], &["manage-realm", "manage-users"]] {
        people.push(administrator(&realm, &roles.join("."), roles).await?);
    }
    policies.add("policy/user", json!({"name": "granted", "users": [people[1].id]})).await?;
    policies.apply("granted", "Users", &[], "view manage").await?;

    for (person, status) in people.iter().zip([403, 403, 201]) {
        let form = [
            ("grant_type", "password"),
            ("client_id", "cli"),
            ("username", person.name.as_str()),
            ("password", person.password.as_str()),
        ];
        let tokens = reply(keyraft.http().post(realm.endpoint("token")).form(&form)).await?.body;
        let request = keyraft.http().post(format!("{}{}", keyraft.url(), realm.path("/scim-tokens")));
        let request = request.bearer_auth(tokens["access_token"].as_str().context("no access token")?);
        assert_eq!(reply(request.json(&json!({"name": "mine"}))).await?.status, status, "{}", person.name);
    }
    Ok(())
}
