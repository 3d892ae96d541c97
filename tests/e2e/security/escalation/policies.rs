//! Fine-grained permissions whose policies name no role, group or user that could be guarded, and the lists that they filter.

use anyhow::Result;
use http::Method;
use keyraft_harness::{Keyraft, Realm};
use serde_json::{Value, json};

use crate::{
    admin::authorization::delegation::Policies,
    console::administrator,
    in_process,
    support::shop::Shop,
    tokens::eligibility::{call, password_grant, put},
};

async fn realm(keyraft: &Keyraft) -> Result<Realm<'_>> {
    let groups =
        json!([{ "id": "outer", "name": "outer", "subGroups": [{ "id": "inner", "name": "inner" }] }]);
    keyraft.realm("policies", json!({ "adminPermissionsEnabled": true, "groups": groups })).await
}

#[crate::ci_test]
async fn negative_regex_and_client_scope_policies_give_no_gain() -> Result<()> {
    for kind in ["group", "regex", "client-scope"] {
        let keyraft = in_process(&[]).await?;
        let realm = realm(&keyraft).await?;
        let shop = Shop::open(&realm, "shop").await?;
        let bob = realm.person("bob").await?;
        let mallory = administrator(&realm, "mallory", &["manage-users", "manage-clients"]).await?;
        put(&realm, &format!("/users/{}/groups/outer", mallory.id), json!({})).await?;
        let scope = realm
            .create("/client-scopes", json!({ "name": "support", "protocol": "openid-connect" }))
            .await?;
        let (mut policy, path, body) = match kind {
            "group" => (
                json!({ "groups": [{ "id": "outer" }], "logic": "NEGATIVE" }),
                format!("/users/{}/reset-password", bob.id),
                json!({ "type": "password", "value": "mine" }),
            ),
            "regex" => (
                json!({ "targetClaim": "email", "pattern": ".*@support.test" }),
                format!("/users/{}", mallory.id),
                json!({ "email": "m@support.test" }),
            ),
            _ => (
                json!({ "clientScopes": [{ "id": scope }] }),
                format!("/clients/{}/default-client-scopes/{scope}", shop.uuid),
                json!({}),
            ),
        };
        policy["name"] = kind.into();
        let policies = Policies::of(&realm).await?;
        policies.add(&format!("policy/{kind}"), policy).await?;
        policies.apply(kind, "Users", &[], "impersonate").await?;

        let tokens = password_grant(&shop, &mallory, "openid").await?;
        let token = tokens.text("access_token")?;
        assert_eq!(call(&realm, token, Method::PUT, &path, body).await?.status, 403, "{kind}");
        let harmless =
            call(&realm, token, Method::PUT, &format!("/users/{}", mallory.id), json!({ "firstName": "M" }))
                .await?;
        assert_eq!(harmless.status, 204, "{kind}");
    }
    Ok(())
}

#[tokio::test]
async fn a_denial_is_escaped_by_neither_a_move_nor_a_deletion() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let realm = realm(&keyraft).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let bob = realm.person("bob").await?;
    let mallory = administrator(&realm, "mallory", &["query-users"]).await?;
    let policies = Policies::of(&realm).await?;
    for logic in ["POSITIVE", "NEGATIVE"] {
        policies.add("policy/user", json!({ "name": logic, "logic": logic, "users": [mallory.id] })).await?;
    }
    policies.apply("POSITIVE", "Groups", &[], "view manage").await?;
    policies.apply("POSITIVE", "Groups", &["inner"], "view manage view-members manage-members").await?;
    policies.apply("NEGATIVE", "Groups", &["outer"], "view-members manage-members").await?;
    policies.apply("POSITIVE", "Users", &[&bob.id], "view manage").await?;
    policies.apply("NEGATIVE", "Users", &[&bob.id], "reset-password").await?;

    let tokens = password_grant(&shop, &mallory, "openid").await?;
    let token = tokens.text("access_token")?;
    let credentials = format!("/users/{}/credentials", bob.id);
    let held = call(&realm, token, Method::GET, &credentials, Value::Null).await?.body;
    let password = format!("{credentials}/{}", held[0]["id"].as_str().unwrap_or_default());
    assert_eq!(call(&realm, token, Method::DELETE, &password, Value::Null).await?.status, 403);
    assert_eq!(call(&realm, token, Method::POST, "/groups", json!({ "name": "new" })).await?.status, 201);
    assert_eq!(
        call(&realm, token, Method::POST, "/groups", json!({ "id": "inner", "name": "inner" })).await?.status,
        403
    );
    Ok(())
}

#[crate::ci_test]
async fn lists_hide_what_single_reads_refuse() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let realm = realm(&keyraft).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let bob = realm.person("bob").await?;
    let mallory = administrator(&realm, "mallory", &["view-realm", "view-clients"]).await?;
    put(&realm, "/default-groups/outer", json!({})).await?;
    password_grant(&shop, &bob, "openid").await?;

    let tokens = password_grant(&shop, &mallory, "openid").await?;
    let of_shop = format!("/clients/{}/user-sessions", shop.uuid);
    for (path, hidden) in
        [("", "/outer"), ("/default-groups", "/outer"), ("/ui-ext/sessions", &bob.id), (&of_shop, &bob.id)]
    {
        assert!(keyraft.read(&realm.path(path)).await?.to_string().contains(hidden), "{path}");
        let shown = call(&realm, tokens.text("access_token")?, Method::GET, path, Value::Null).await?;
        assert!(shown.status == 200 && !shown.body.to_string().contains(hidden), "{path}: {}", shown.body);
    }
    Ok(())
}

#[crate::ci_test]
async fn lists_of_groups_and_sessions_name_no_hidden_client() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let realm = realm(&keyraft).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let vault = Shop::open(&realm, "vault").await?;
    let bob = realm.person_with("bob", json!({ "groups": ["/outer"] })).await?;
    let mut agent = keyraft_harness::Agent::new(&keyraft);
    shop.code(&mut agent, &bob).await?;
    agent.open(&vault.authorize(&[])?).await?;
    realm.create(&format!("/clients/{}/roles", vault.uuid), json!({ "name": "keeper" })).await?;
    for group in ["outer", "inner"] {
        let path = realm.path(&format!("/groups/{group}/role-mappings/clients/{}", vault.uuid));
        keyraft.admin(Method::POST, &path, Some(json!([{ "name": "keeper" }]))).await?;
    }
    let mallory = administrator(&realm, "mallory", &["view-realm", "query-users", "query-groups"]).await?;
    let help_desk = administrator(&realm, "help-desk", &["view-realm", "view-users"]).await?;
    let policies = Policies::of(&realm).await?;
    policies.add("policy/user", json!({ "name": "mallory", "users": [mallory.id] })).await?;
    for (kind, ids) in [
        ("Users", vec![bob.id.as_str()]),
        ("Groups", vec!["outer", "inner"]),
        ("Clients", vec![shop.uuid.as_str()]),
    ] {
        policies.apply("mallory", kind, &ids, "view").await?;
    }
    let mut paths = vec![
        "/groups?briefRepresentation=false".to_owned(),
        "/groups/outer/children".to_owned(),
        "/group-by-path/outer".to_owned(),
        format!("/users/{}/groups?briefRepresentation=false", bob.id),
        format!("/users/{}/sessions", bob.id),
        "/client-session-stats".to_owned(),
        "/ui-ext/sessions".to_owned(),
    ];

    for (person, is_shown) in [(&help_desk, true), (&mallory, false)] {
        let tokens = password_grant(&shop, person, "openid").await?;
        paths.extend((!is_shown).then(|| format!("/clients/{}/user-sessions", shop.uuid)));
        for path in &paths {
            let shown = call(&realm, tokens.text("access_token")?, Method::GET, path, Value::Null).await?;
            let text = shown.body.to_string();
            assert_eq!(
                (shown.status, text.contains("vault")),
                (200, is_shown),
                "{} {path}: {text}",
                person.name
            );
            assert!(text.contains(if path.contains("session") { "shop" } else { "outer" }), "{path}: {text}");
        }
    }
    Ok(())
}
