//! Negative and regex policies of admin permissions grant to accounts and clients that do not exist yet.

use anyhow::Result;
use http::Method;
use keyraft_harness::{Keyraft, Person, Realm};
use serde_json::{Value, json};

use crate::{
    admin::authorization::delegation::Policies,
    console::administrator,
    in_process,
    support::shop::{Shop, reply},
    tokens::eligibility::{CHEAP_HASH, admin, call, password_grant, put},
};

const PROVIDERS: &str = "/identity-provider/instances";

/// A realm in which Mallory is a `contractor` by role and group. The clients `app` and `help-desk` exist.
async fn realm(keyraft: &Keyraft) -> Result<(Realm<'_>, Person)> {
    let named = json!([{ "id": "contractor", "name": "contractor" }]);
    let settings = json!({
        "adminPermissionsEnabled": true, "passwordPolicy": CHEAP_HASH, "groups": named, "roles": { "realm": named },
        "clients": [{ "id": "app", "clientId": "app" }, { "id": "help-desk", "clientId": "help-desk" }],
        "users": [{ "id": "bob", "username": "bob", "enabled": true }],
    });
    let realm = keyraft.realm("gains", settings).await?;
    let mallory = administrator(&realm, "mallory", &["manage-clients", "manage-identity-providers"]).await?;
    put(&realm, &format!("/users/{}/groups/contractor", mallory.id), json!({})).await?;
    admin(&realm, Method::POST, &format!("/users/{}/role-mappings/realm", mallory.id), named).await?;
    Ok((realm, mallory))
}

#[tokio::test]
async fn a_client_without_full_scope_escapes_no_negative_role_policy() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let (realm, mallory) = realm(&keyraft).await?;
    let policies = Policies::of(&realm).await?;
    let alice = realm.person("alice").await?;
    let roles = json!([{ "id": "contractor" }]);
    policies.add("policy/role", json!({ "name": "is", "roles": roles })).await?;
    policies.add("policy/role", json!({ "name": "is not", "logic": "NEGATIVE", "roles": roles })).await?;
    policies
        .add("policy/aggregate", json!({ "name": "not is", "logic": "NEGATIVE", "policies": ["is"] }))
        .await?;
    policies.apply("is not", "Users", &["bob"], "view").await?;
    policies.apply("not is", "Groups", &["contractor"], "view").await?;
    policies.apply("is", "Clients", &["app"], "view").await?;
    let narrow = Shop::open_with(&realm, "narrow", json!({ "fullScopeAllowed": false })).await?;

    for (person, statuses) in [(&mallory, [403, 403, 403]), (&alice, [200, 200, 403])] {
        let tokens = password_grant(&narrow, person, "openid").await?;
        for (path, status) in ["/users/bob", "/groups/contractor", "/clients/app"].into_iter().zip(statuses) {
            let read = call(&realm, tokens.text("access_token")?, Method::GET, path, Value::Null).await?;
            assert_eq!(read.status, status, "{} {path}", person.name);
        }
    }
    Ok(())
}

#[crate::ci_test]
async fn no_new_client_or_provider_gains_a_permission() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let robot = |name: &str| json!({ "clientId": name, "serviceAccountsEnabled": true });
    let provider = |alias: &str, enabled: bool| json!({ "alias": alias, "providerId": "github", "enabled": enabled, "config": { "clientId": "a", "clientSecret": "b" } });
    let regex = |claim: &str, pattern: &str| ("regex", json!({ "targetClaim": claim, "pattern": pattern }));
    let policies = [
        ("group", json!({ "logic": "NEGATIVE", "groups": [{ "id": "contractor" }] })),
        regex("preferred_username", ".*-support"),
        regex("azp", "help.*"),
    ];
    // Whether each of the policies refuses it.
    let attempts = [
        (Method::POST, "/clients", json!({ "clientId": "plain" }), [false, false, false]),
        (Method::POST, "/clients", robot("robot"), [true, false, false]),
        (Method::POST, "/clients", robot("new-support"), [true, true, false]),
        (Method::POST, "/clients", json!({ "clientId": "help2" }), [false, false, true]),
        (Method::PUT, "/clients/help-desk", json!({ "secret": "mine" }), [false, false, true]),
        (Method::POST, "/clients/app/registration-access-token", Value::Null, [true, false, false]),
        (Method::PUT, "/clients/app", robot("app"), [true, false, false]),
        (Method::PUT, "/clients/app", robot("app-support"), [true, true, false]),
        (Method::PUT, "/clients/app", json!({ "clientId": "help3" }), [false, false, true]),
        (Method::POST, "/clients-initial-access", json!({}), [true, true, true]),
        (Method::POST, PROVIDERS, provider("on", true), [true, true, false]),
        (Method::POST, PROVIDERS, provider("off", false), [false, false, false]),
        (Method::PUT, "/identity-provider/instances/off", provider("off", true), [true, true, false]),
    ];
    for (at, (kind, mut policy)) in policies.into_iter().enumerate() {
        let (realm, mallory) = realm(&keyraft).await?;
        let shop = Shop::open(&realm, "shop").await?;
        let policies = Policies::of(&realm).await?;
        policy["name"] = "tested".into();
        policies.add(&format!("policy/{kind}"), policy.clone()).await?;
        policies.apply("tested", "Users", &[], "view manage").await?;
        let tokens = password_grant(&shop, &mallory, "openid").await?;
        let token = tokens.text("access_token")?;

        for (method, path, body, refusals) in &attempts {
            let status = call(&realm, token, method.clone(), path, body.clone()).await?.status;
            assert!(
                if refusals[at] { status == 403 } else { status < 300 },
                "{policy} {path} {body}: {status}"
            );
        }
        let request = keyraft.http().post(format!("{}/clients-registrations/default", realm.issuer()));
        let registered =
            reply(request.bearer_auth(token).json(&json!({ "clientId": "help-support" }))).await?;
        assert_eq!(registered.status, 403, "{policy}: {}", registered.body);
        realm.create("/clients", robot("help-support")).await?;
        keyraft.admin(Method::DELETE, &realm.path(""), None).await?;
    }
    Ok(())
}
