//! What limited administrators can read and change.

use anyhow::Result;
use http::Method;
use keyraft_harness::Mailbox;
use serde_json::{Value, json};

use super::token_of;
use crate::{
    admin::authorization::delegation::Policies,
    console::administrator,
    in_process,
    support::shop::{Shop, reply},
    tokens::eligibility::{admin, call, password_grant, put, with},
};

#[crate::ci_test]
async fn unrelated_admin_roles_read_no_role_profile_user_or_system() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let realm = keyraft.realm("advisory", json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person("alice").await?;

    let example =
        format!("/clients/{}/evaluate-scopes/generate-example-userinfo?userId={}", shop.uuid, alice.id);
    for (role, path) in [
        ("view-events", "/roles/offline_access"),
        ("create-client", "/users/profile"),
        ("view-clients", &example),
    ] {
        let token = token_of(&shop, role, &[role]).await?;
        keyraft.read(&realm.path(path)).await?;
        assert_eq!(call(&realm, &token, Method::GET, path, Value::Null).await?.status, 403, "{path}");
        let info =
            reply(keyraft.http().get(format!("{}/admin/serverinfo", keyraft.url())).bearer_auth(&token))
                .await?;
        assert!(info.status == 200 && info.body["systemInfo"].is_null(), "{role}");
    }
    Ok(())
}

#[crate::ci_test]
async fn hidden_attributes_are_not_shown_and_view_only_ones_not_changed() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let user = json!({ "id": "bob", "username": "bob", "groups": ["/all"], "attributes": { "diary": ["private"], "floor": ["1"] } });
    let realm = keyraft
        .realm("advisory", json!({ "groups": [{ "id": "all", "name": "all" }], "users": [user] }))
        .await?;
    let mut profile = with(
        keyraft.read(&realm.path("/users/profile")).await?,
        json!({ "unmanagedAttributePolicy": "ADMIN_VIEW" }),
    );
    let diary = json!({ "name": "diary", "permissions": { "view": ["user"], "edit": ["user"] } });
    profile["attributes"] =
        profile["attributes"].as_array().into_iter().flatten().cloned().chain([diary]).collect();
    put(&realm, "/users/profile", profile).await?;

    admin(&realm, Method::PUT, "/users/bob", json!({ "username": "bob", "attributes": { "floor": ["2"] } }))
        .await?;

    for path in ["/users", "/users/bob", "/users/bob/unmanagedAttributes", "/groups/all/members"] {
        let shown = keyraft.read(&realm.path(path)).await?.to_string();
        assert!(shown.contains(r#""floor":["1"]"#) && !shown.contains("private"), "{path}: {shown}");
    }
    Ok(())
}

#[tokio::test]
async fn a_grant_reaches_no_neighbouring_entity() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let hidden = |id: &str, below: Value| json!({ "id": id, "name": id, "attributes": { "note": ["private"] }, "realmRoles": ["chief"], "subGroups": below });
    let settings = json!({
        "adminPermissionsEnabled": true, "clients": [{ "id": "desk", "clientId": "desk" }],
        "roles": {
            "realm": [{ "id": "chief", "name": "chief", "composites": { "client": { "realm-management": ["realm-admin"] } } }, { "id": "plain", "name": "plain" }],
            "client": { "desk": [{ "id": "clerk", "name": "clerk", "composites": { "realm": ["chief"] } }] },
        },
        "groups": [{ "id": "own", "name": "own" }, hidden("above", json!([{ "id": "seen", "name": "seen", "subGroups": [hidden("below", json!([]))] }]))],
        "users": [{ "id": "bob", "username": "bob", "realmRoles": ["plain"] }, { "username": "private", "realmRoles": ["plain"] }],
    });
    let realm = keyraft.realm("advisory", settings).await?;
    let scope =
        realm.create("/client-scopes", json!({ "name": "extra", "protocol": "openid-connect" })).await?;
    let dana = administrator(&realm, "dana", &["view-realm", "query-users", "query-groups"]).await?;
    let policies = Policies::of(&realm).await?;
    for logic in ["POSITIVE", "NEGATIVE"] {
        policies.add("policy/user", json!({ "name": logic, "logic": logic, "users": [dana.id] })).await?;
    }
    for (kind, id, scopes) in [
        ("Groups", "own", "view manage manage-members"),
        ("Groups", "seen", "view"),
        ("Users", "bob", "view manage map-roles"),
        ("Clients", "desk", "view manage"),
    ] {
        policies.apply("POSITIVE", kind, &[id], scopes).await?;
    }
    policies.apply("NEGATIVE", "Users", &["bob"], "reset-password").await?;
    let tokens = password_grant(&Shop::open(&realm, "shop").await?, &dana, "openid").await?;
    let token = tokens.text("access_token")?;

    for path in
        ["/roles/chief/groups?", "/roles/plain/users?", "/groups/seen/children?", "/groups?search=seen&"]
    {
        let path = format!("{path}briefRepresentation=false");
        assert!(keyraft.read(&realm.path(&path)).await?.to_string().contains("private"), "{path}");
        let shown = call(&realm, token, Method::GET, &path, Value::Null).await?;
        assert!(
            shown.status == 200 && !shown.body.to_string().contains("private"),
            "{path}: {} {}",
            shown.status,
            shown.body
        );
    }
    for (method, path, body) in [
        (Method::POST, "/groups/own/children", json!({ "id": "above", "name": "above" })),
        (Method::POST, "/ui-ext/role-mapping-delete/users/bob", json!([{ "roleId": "plain" }])),
        (Method::PUT, &format!("/clients/desk/default-client-scopes/{scope}"), json!({})),
        (Method::POST, "/clients/desk/roles/clerk/composites", json!([{ "id": "plain" }])),
        (Method::DELETE, "/roles-by-id/clerk/composites", json!([{ "id": "chief" }])),
        (Method::PUT, "/users/bob", json!({ "credentials": [{ "type": "password", "value": "mine" }] })),
    ] {
        assert_eq!(call(&realm, token, method, path, body).await?.status, 403, "{path}");
    }
    Ok(())
}

#[crate::ci_test]
async fn the_list_of_invitations_has_no_link() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let mailbox = Mailbox::start().await?;
    let settings = json!({ "organizationsEnabled": true, "organizations": [{ "id": "acme", "name": "acme" }], "smtpServer": mailbox.settings() });
    let realm = keyraft.realm("advisory", settings).await?;
    let invite = keyraft.http().post(format!(
        "{}{}",
        keyraft.url(),
        realm.path("/organizations/acme/members/invite-user")
    ));
    reply(invite.bearer_auth(keyraft.token().await?).form(&[("email", "new@example.com")])).await?;

    let listed = keyraft.read(&realm.path("/organizations/acme/invitations")).await?.to_string();
    assert!(listed.contains("new@example.com") && !listed.contains("http"), "{listed}");
    Ok(())
}

#[crate::ci_test]
async fn groups_of_a_role_are_hidden_from_those_who_may_not_list_groups() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let settings = json!({ "roles": { "realm": [{ "name": "vote" }] }, "groups": [{ "name": "board", "realmRoles": ["vote"] }] });
    let realm = keyraft.realm("advisory", settings).await?;
    let shop = Shop::open(&realm, "shop").await?;
    for (role, expected) in [("view-events", 0), ("query-groups", 1)] {
        let token = token_of(&shop, role, &["view-realm", role]).await?;
        let groups = call(&realm, &token, Method::GET, "/roles/vote/groups", Value::Null).await?;
        assert_eq!(groups.body.as_array().map(Vec::len), Some(expected), "{role}");
    }
    Ok(())
}
