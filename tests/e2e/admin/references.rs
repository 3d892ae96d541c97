//! References by name follow renames and moves, and keep the target of a restricting rule from being deleted.

mod group_paths;
mod overwrite;

use anyhow::Result;
use http::Method;
use keyraft_harness::Agent;
use serde_json::{Value, json};

use crate::{
    console::{administrator, agent::Console},
    federation::brokering::{ALIAS, Broker},
    in_process,
    login::{
        flow_engine::{realm_with, submit},
        second_factor::REQUIRED,
    },
    oidc::client_policies::enforce,
    support::shop::Shop,
    tokens::eligibility::{admin, call, password_grant, put},
};

#[crate::ci_test]
async fn a_flows_role_survives_renames_and_cannot_be_deleted() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let settings = json!({
        "clients": [{ "id": "hr", "clientId": "hr" }],
        "roles": { "client": { "hr": [{ "id": "staff", "name": "staff" }] } },
    });
    let flow = "R up, C { R conditional-user-role(condUserRole=hr.staff), R otp }";
    let realm = realm_with(&keyraft, &[("browserFlow", flow)], settings).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person_with_otp("alice").await?;
    admin(
        &realm,
        Method::POST,
        &format!("/users/{}/role-mappings/clients/hr", alice.id),
        json!([{ "name": "staff" }]),
    )
    .await?;

    for (path, renamed) in
        [("/roles-by-id/staff", json!({ "name": "crew" })), ("/clients/hr", json!({ "clientId": "people" }))]
    {
        put(&realm, path, renamed).await?;
        let refused = admin(&realm, Method::DELETE, path, Value::Null).await?;
        assert!(
            refused.status == 400 && refused.body.to_string().contains("flow step"),
            "{path}: {}",
            refused.body
        );
        let mut agent = Agent::new(&keyraft);
        let page = agent.open(&shop.authorize(&[])?).await?;
        let page = submit(&mut agent, &page, &[("username", "alice"), ("password", &alice.password)]).await?;
        assert!(page.form()?.has("otp"), "{path}");
    }
    Ok(())
}

#[crate::ci_test]
async fn a_group_is_followed_through_a_move_and_shows_its_uses() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let settings = json!({
        "groups": [{ "id": "all", "name": "all" }, { "id": "staff", "name": "staff", "subGroups": [{ "name": "night" }] }],
        "attributes": { REQUIRED: "listed", "keyraft.second-factor.groups": "/staff/night" },
    });
    let realm = keyraft.realm("moved", settings).await?;
    let broker = Broker::open(&realm, json!({})).await?;
    let mappers = format!("/identity-provider/instances/{ALIAS}/mappers");
    let mapper = json!({
        "name": "night", "identityProviderAlias": ALIAS, "identityProviderMapper": "oidc-hardcoded-group-idp-mapper",
        "config": { "group": "/staff/night" },
    });
    realm.create(&mappers, mapper).await?;
    let alice = realm.person_with("alice", json!({ "groups": ["/staff/night"] })).await?;

    put(&realm, "/groups/staff", json!({ "name": "crew" })).await?;
    admin(&realm, Method::POST, "/groups/all/children", json!({ "id": "staff", "name": "crew" })).await?;

    assert_eq!(keyraft.read(&realm.path(&mappers)).await?[0]["config"]["group"], "/all/crew/night");
    assert_eq!(password_grant(&broker.shop, &alice, "openid").await?.status, 400);
    assert_eq!(password_grant(&broker.shop, &realm.person("bob").await?, "openid").await?.status, 200);
    assert_eq!(admin(&realm, Method::DELETE, "/groups/all", Value::Null).await?.status, 400);
    let mut console = Console::of(&realm).await?;
    let page = console.open("groups/staff").await?;
    assert!(page.text().contains("Used by"), "{}", page.text());
    console.follow(&page, "the realm's second factor requirement").await?;
    console.follow(&page, &format!("a mapper of the identity provider '{ALIAS}'")).await?;
    Ok(())
}

#[crate::ci_test]
async fn a_client_policy_follows_its_scope_and_flow() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let realm = keyraft.realm("policy", json!({})).await?;
    let scope =
        realm.create("/client-scopes", json!({ "name": "pay", "protocol": "openid-connect" })).await?;
    let flow = |alias: &str| json!({ "alias": alias, "providerId": "basic-flow", "topLevel": true });
    let id = realm.create("/authentication/flows", flow("strong")).await?;
    enforce(&realm, "auth-flow-enforcer", json!({ "auth-flow-alias": "strong" })).await?;
    let read = async |kind: &str| keyraft.read(&realm.path(&format!("/client-policies/{kind}"))).await;
    let mut policies = read("policies").await?;
    policies["policies"][0]["conditions"] =
        json!([{ "condition": "client-scopes", "configuration": { "scopes": ["pay"] } }]);
    put(&realm, "/client-policies/policies", policies).await?;

    put(&realm, &format!("/client-scopes/{scope}"), json!({ "name": "payment" })).await?;
    put(&realm, &format!("/authentication/flows/{id}"), flow("stronger")).await?;

    assert_eq!(
        read("policies").await?["policies"][0]["conditions"][0]["configuration"]["scopes"],
        json!(["payment"])
    );
    assert_eq!(
        read("profiles").await?["profiles"][0]["executors"][0]["configuration"]["auth-flow-alias"],
        "stronger"
    );
    assert_eq!(
        admin(&realm, Method::DELETE, &format!("/client-scopes/{scope}"), Value::Null).await?.status,
        400
    );
    Ok(())
}

#[crate::ci_test]
async fn a_role_cannot_be_deleted_if_a_policy_would_then_grant_more() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let roles = ["banned", "vetted", "staff"].map(|name| json!({ "name": name }));
    let realm = keyraft.realm("policies", json!({ "roles": { "realm": roles } })).await?;
    let policies = json!([
        { "name": "ban", "type": "role", "logic": "NEGATIVE", "config": { "roles": r#"[{"id":"banned"}]"# } },
        { "name": "both", "type": "role", "config": { "roles": r#"[{"id":"vetted","required":true},{"id":"staff"}]"# } },
        { "name": "all", "type": "resource", "config": { "defaultResourceType": "file", "applyPolicies": r#"["ban","both"]"# } },
    ]);
    Shop::open_with(
        &realm,
        "api",
        json!({ "authorizationServicesEnabled": true, "authorizationSettings": { "policies": policies } }),
    )
    .await?;

    for (role, status) in [("banned", 400), ("vetted", 400), ("staff", 204)] {
        assert_eq!(
            admin(&realm, Method::DELETE, &format!("/roles/{role}"), Value::Null).await?.status,
            status,
            "{role}"
        );
    }
    Ok(())
}

#[crate::ci_test]
async fn a_rename_cannot_point_a_mapper_at_another_group_or_role() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let mapper = |kind: &str, target: &str| {
        json!({
            "name": kind, "identityProviderAlias": ALIAS, "identityProviderMapper": format!("oidc-hardcoded-{kind}-idp-mapper"), "config": { kind: target },
        })
    };
    let settings = json!({
        "groups": [{ "id": "staff", "name": "staff" }, { "name": "corp", "subGroups": [{ "name": "admins" }] }],
        "clients": [{ "clientId": "ops" }, { "id": "app", "clientId": "app" }],
        "roles": { "client": { "ops": [{ "name": "x.y" }], "app": [{ "name": "y" }] } },
        "identityProviders": [{ "alias": ALIAS, "providerId": "github" }],
        "identityProviderMappers": [mapper("group", "/staff"), mapper("role", "app.y")],
    });
    let realm = keyraft.realm("ambiguous", settings).await?;

    for (path, field, name) in
        [("/groups/staff", "name", "corp/admins"), ("/clients/app", "clientId", "ops.x")]
    {
        assert_eq!(admin(&realm, Method::PUT, path, json!({ field: name })).await?.status, 400, "{name}");
        put(&realm, path, json!({ field: format!("{name}2") })).await?;
    }
    Ok(())
}

#[tokio::test]
async fn a_client_can_be_deleted_with_the_role_that_only_its_own_flow_names() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let settings = json!({
        "clients": [{ "id": "hr", "clientId": "hr", "authenticationFlowBindingOverrides": { "browser": "dockerAuthenticationFlow-top" } }],
        "roles": { "client": { "hr": [{ "id": "staff", "name": "staff" }] } },
    });
    let flows = [
        ("browserFlow", "R up"),
        ("dockerAuthenticationFlow", "R up, C { R conditional-user-role(condUserRole=hr.staff), R otp }"),
    ];
    let realm = realm_with(&keyraft, &flows, settings).await?;
    put(&realm, "", json!({ "dockerAuthenticationFlow": "browserFlow-top" })).await?;

    for (path, status) in [("/roles-by-id/staff", 400), ("/clients/hr", 204)] {
        assert_eq!(admin(&realm, Method::DELETE, path, Value::Null).await?.status, status, "{path}");
    }
    Ok(())
}

#[crate::ci_test]
async fn a_mappers_role_is_a_reference_whatever_its_group_type() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let settings = json!({
        "clients": [{ "clientId": "desk" }],
        "roles": { "client": { "desk": [
            { "id": "chief", "name": "chief", "composites": { "client": { "realm-management": ["realm-admin"] } } },
        ] } },
        "identityProviders": [{ "alias": ALIAS, "providerId": "github" }],
        "identityProviderMappers": [{
            "name": "role", "identityProviderAlias": ALIAS, "identityProviderMapper": "oidc-hardcoded-role-idp-mapper",
            "config": { "role": "desk.gone", "groupType": "ORGANIZATION" },
        }],
    });
    let realm = keyraft.realm("group-type", settings).await?;
    let mallory = administrator(&realm, "mallory", &["manage-clients"]).await?;
    let tokens = password_grant(&Shop::open(&realm, "shop").await?, &mallory, "openid").await?;

    for (name, status) in [("gone", 403), ("boss", 204)] {
        let renamed = call(
            &realm,
            tokens.text("access_token")?,
            Method::PUT,
            "/roles-by-id/chief",
            json!({ "name": name }),
        )
        .await?;
        assert_eq!(renamed.status, status, "{name}");
    }
    Ok(())
}

#[crate::ci_test]
async fn the_user_profile_follows_its_scopes_and_keeps_those_that_require_an_attribute() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let realm = keyraft.realm("profile", json!({})).await?;
    for name in ["kyc", "travel", "hobby"] {
        realm
            .create("/client-scopes", json!({ "id": name, "name": name, "protocol": "openid-connect" }))
            .await?;
    }
    let mut profile = keyraft.read(&realm.path("/users/profile")).await?;
    profile["attributes"].as_array_mut().expect("a list").extend([
        json!({ "name": "passport", "required": { "scopes": ["kyc"] }, "selector": { "scopes": ["travel"] } }),
        json!({ "name": "sport", "selector": { "scopes": ["hobby"] } }),
    ]);
    put(&realm, "/users/profile", profile).await?;

    for (id, status) in [("kyc", 400), ("travel", 400), ("hobby", 204)] {
        let path = format!("/client-scopes/{id}");
        put(&realm, &path, json!({ "name": format!("{id}2") })).await?;
        let profile = keyraft.read(&realm.path("/users/profile")).await?.to_string();
        assert!(profile.contains(&format!(r#"["{id}2"]"#)), "{profile}");
        assert_eq!(admin(&realm, Method::DELETE, &path, Value::Null).await?.status, status, "{id}");
    }
    Ok(())
}

#[crate::ci_test]
async fn a_new_client_scope_takes_a_rules_name_only_with_manage_realm() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let condition =
        json!({ "condition": "client-scopes", "configuration": { "scopes": ["pay"], "type": "Optional" } });
    let policies = json!([{ "name": "pay", "enabled": true, "conditions": [condition], "profiles": [] }]);
    let realm = keyraft.realm("taken", json!({ "clientPolicies": { "policies": policies } })).await?;
    let mallory = administrator(&realm, "mallory", &["manage-clients"]).await?;
    let tokens = password_grant(&Shop::open(&realm, "shop").await?, &mallory, "openid").await?;
    let scope = |name: &str| json!({ "name": name, "protocol": "openid-connect" });

    for (name, status) in [("pay", 403), ("other", 201)] {
        let created =
            call(&realm, tokens.text("access_token")?, Method::POST, "/client-scopes", scope(name)).await?;
        assert_eq!(created.status, status, "{name}");
    }
    realm.create("/client-scopes", scope("pay")).await.map(drop)
}

#[crate::ci_test]
async fn a_partial_import_keeps_negative_policies_pointed_at_what_it_replaces() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let group = |children: Value| json!([{ "name": "outer", "path": "/outer", "subGroups": children }]);
    let mut entities = json!({
        "clients": [{ "clientId": "hr" }], "groups": group(json!([{ "name": "inner" }])), "users": [{ "username": "eve" }],
        "roles": { "realm": [{ "name": "banned" }], "client": { "hr": [{ "name": "fired" }] } },
    });
    let realm = keyraft.realm("replaced", entities.clone()).await?;
    let excluding = |kind: &str, key: &str, list: Value| json!({ "name": kind, "type": kind, "logic": "NEGATIVE", "config": { key: list.to_string() } });
    let applied = json!(["role", "group", "user", "client"]).to_string();
    let policies = json!([
        excluding("role", "roles", json!([{ "id": "banned" }, { "id": "hr/fired" }])),
        excluding("group", "groups", json!([{ "path": "/outer/inner" }])),
        excluding("user", "users", json!(["eve"])),
        excluding("client", "clients", json!(["hr"])),
        { "name": "all", "type": "resource", "config": { "defaultResourceType": "file", "applyPolicies": applied } },
    ]);
    let settings =
        json!({ "authorizationServicesEnabled": true, "authorizationSettings": { "policies": policies } });
    let api = Shop::open_with(&realm, "api", settings).await?;
    // An export names the targets of policies, and omits those that are gone.
    let exported = realm.path(&format!("/clients/{}/authz/resource-server/settings", api.uuid));
    let before = keyraft.read(&exported).await?;
    assert!(
        ["banned", "fired", "inner", "eve"].iter().all(|name| before.to_string().contains(name)),
        "{before}"
    );

    entities["ifResourceExists"] = "OVERWRITE".into();
    entities["roles"]["realm"][0]["id"] = "from-elsewhere".into();
    for (import, status) in [
        (entities, 200),
        (json!({ "ifResourceExists": "OVERWRITE", "groups": group(json!([])) }), 400),
        (json!({ "ifResourceExists": "OVERWRITE", "clients": [{ "clientId": "hr" }] }), 400),
    ] {
        assert_eq!(
            admin(&realm, Method::POST, "/partialImport", import.clone()).await?.status,
            status,
            "{import}"
        );
        assert_eq!(keyraft.read(&exported).await?, before, "{import}");
    }
    Ok(())
}
