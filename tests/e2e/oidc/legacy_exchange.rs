//! Token exchange version 1. Except where a test says so, Keycloak 26 with the same features gives the same answers.

mod assertions;
mod providers;

use anyhow::{Context as _, Result};
use http::Method;
use keyraft_harness::{Keyraft, Realm};
use serde_json::{Value, json};

use crate::{
    oidc::token_exchange::{ACCESS_TOKEN, GRANT, service},
    support::shop::{Reply, Shop, claims},
};

const DENIED: (u16, &str) = (403, "access_denied");

/// Starts a server with version 1 of token exchange and of admin permissions.
async fn keyraft() -> Result<Keyraft> {
    if std::env::var_os("KEYRAFT_TEST_URL").is_some() {
        return crate::keyraft().await;
    }
    crate::in_process(&["--features=token-exchange,admin-fine-grained-authz:v1"]).await
}

pub(crate) async fn exchange(client: &Shop<'_>, form: &[(&str, &str)]) -> Result<Reply> {
    client.token(&[&[("grant_type", GRANT)], form].concat()).await
}

/// Switches on the permissions at `path`, and grants one of their scopes to a client.
pub(crate) async fn permit(realm: &Realm<'_>, path: &str, scope: &str, client: &Shop<'_>) -> Result<()> {
    permit_by(realm, path, scope, "client", &client.uuid).await
}

/// Like [`permit`], for the `client` or `user` with that id.
async fn permit_by(realm: &Realm<'_>, path: &str, scope: &str, kind: &str, holder: &str) -> Result<()> {
    let keyraft = realm.keyraft();
    keyraft.admin(Method::PUT, &realm.path(path), Some(json!({ "enabled": true }))).await?;
    let permissions = keyraft.read(&realm.path(path)).await?;
    let id = permissions["scopePermissions"][scope].as_str().context("no permission")?;
    let server = format!("/clients/{}/authz/resource-server", management(realm).await?);
    let mut policy = json!({ "name": format!("{id} for {holder}") });
    policy[format!("{kind}s")] = json!([holder]);
    let name = policy["name"].clone();
    keyraft.admin(Method::POST, &realm.path(&format!("{server}/policy/{kind}")), Some(policy)).await?;
    let path = realm.path(&format!("{server}/permission/scope/{id}"));
    let mut permission = keyraft.read(&path).await?;
    permission["policies"] = json!([name]);
    keyraft.admin(Method::PUT, &path, Some(permission)).await.map(drop)
}

async fn management(realm: &Realm<'_>) -> Result<String> {
    let found = realm.keyraft().read(&realm.path("/clients?clientId=realm-management")).await?;
    Ok(found[0]["id"].as_str().context("no realm-management")?.to_owned())
}

async fn give_admin_role(realm: &Realm<'_>, user: &str, role: &str) -> Result<()> {
    let client = management(realm).await?;
    let role = realm.keyraft().read(&realm.path(&format!("/clients/{client}/roles/{role}"))).await?;
    let path = realm.path(&format!("/users/{user}/role-mappings/clients/{client}"));
    realm.keyraft().admin(Method::POST, &path, Some(json!([role]))).await.map(drop)
}

fn access_claims(reply: &Reply) -> Result<Value> {
    claims(reply.text("access_token")?)
}

#[tokio::test]
async fn client_exchanges_a_token_for_an_audience_that_permits_it() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("internal", json!({})).await?;
    let alice = realm.person("alice").await?;
    let mapper = json!({
        "name": "tier", "protocol": "openid-connect", "protocolMapper": "oidc-hardcoded-claim-mapper",
        "config": { "claim.name": "tier", "claim.value": "stock", "access.token.claim": "true" },
    });
    let stock = Shop::open_with(&realm, "stock", json!({ "protocolMappers": [mapper] })).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let orders = Shop::open(&realm, "orders").await?;
    let spa =
        Shop::open_with(&realm, "spa", json!({ "publicClient": true, "serviceAccountsEnabled": false }))
            .await?;
    Shop::open_with(&realm, "asks", json!({ "consentRequired": true })).await?;
    let hers = shop.sign_in(&alice).await?;
    let token = ("subject_token", hers.text("access_token")?);
    let for_stock = [token, ("audience", "stock"), ("scope", "openid phone")];

    assert_eq!(exchange(&orders, &for_stock).await?.refusal(), DENIED);
    permit(&realm, &format!("/clients/{}/management/permissions", stock.uuid), "token-exchange", &orders)
        .await?;
    let next = exchange(&orders, &for_stock).await?;

    let access = access_claims(&next)?;
    assert_eq!((&access["azp"], &access["tier"]), (&json!("orders"), &json!("stock")), "{access}");
    assert_eq!((&access["sub"], &access["sid"]), (&json!(alice.id), &hers.body["session_state"]));
    assert!(
        access["aud"].to_string().contains("stock") && !next.text("scope")?.contains("phone"),
        "{access}"
    );
    assert_eq!(next.text("issued_token_type")?, "urn:ietf:params:oauth:token-type:refresh_token");
    let id_token = claims(next.text("id_token")?)?;
    assert_eq!((&id_token["aud"], &id_token["azp"]), (&json!("stock"), &json!("orders")));
    assert!(stock.is_active(next.text("access_token")?).await?);
    assert_eq!(stock.refresh(next.text("refresh_token")?).await?.status, 400);
    assert_eq!(access_claims(&orders.refresh(next.text("refresh_token")?).await?)?["azp"], "orders");
    let own = exchange(&shop, &[token, ("requested_token_type", ACCESS_TOKEN)]).await?;
    assert_eq!((own.status, &own.body["refresh_token"]), (200, &Value::Null));
    for (client, more, expected) in [
        (&orders, ("scope", "openid"), DENIED),
        (&shop, ("audience", "stock"), DENIED),
        (&spa, ("audience", "spa"), DENIED),
        (&orders, ("audience", "asks"), (400, "invalid_client")),
        (&orders, ("audience", "missing"), (400, "invalid_client")),
        (
            &shop,
            ("requested_token_type", "urn:ietf:params:oauth:token-type:id_token"),
            (400, "invalid_request"),
        ),
        (&shop, ("subject_token_type", "urn:ietf:params:oauth:token-type:jwt"), (400, "invalid_request")),
    ] {
        assert_eq!(
            exchange(client, &[token, more]).await?.refusal(),
            expected,
            "{} {more:?}",
            client.client_id
        );
    }
    let refresh = ("subject_token", hers.text("refresh_token")?);
    assert_eq!(exchange(&shop, &[refresh]).await?.refusal(), (400, "invalid_request"));

    // A service account's token has no session, so it yields no refresh token.
    let machine = shop.token(&[("grant_type", "client_credentials")]).await?;
    let passed = exchange(&orders, &[("subject_token", machine.text("access_token")?), for_stock[1]]).await?;
    assert_eq!(
        (passed.text("issued_token_type")?, &passed.body["refresh_token"]),
        (ACCESS_TOKEN, &Value::Null)
    );

    // The standard exchange has priority: it issues no refresh token unless asked.
    let modern = service(&realm, "modern", &[]).await?;
    let standard = crate::oidc::token_exchange::exchange(
        &modern,
        modern.sign_in(&alice).await?.text("access_token")?,
        &[],
    )
    .await?;
    assert_eq!(standard.text("issued_token_type")?, ACCESS_TOKEN);

    shop.post("logout", &[("refresh_token", hers.text("refresh_token")?)]).await?;
    assert!(!stock.is_active(next.text("access_token")?).await?);
    assert_eq!(exchange(&orders, &for_stock).await?.refusal(), (400, "invalid_request"));
    Ok(())
}

#[crate::ci_test]
async fn impersonation_needs_the_permission_of_the_user_or_the_client() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("impersonation", json!({})).await?;
    let alice = realm.person("alice").await?;
    let helper = realm.person("helper").await?;
    let root = realm.person("root").await?;
    realm.person_with("gone", json!({ "enabled": false })).await?;
    give_admin_role(&realm, &helper.id, "impersonation").await?;
    give_admin_role(&realm, &root.id, "realm-admin").await?;
    let desk = Shop::open(&realm, "desk").await?;
    let batch = Shop::open(&realm, "batch").await?;
    let helpers = desk.sign_in(&helper).await?;
    let alices = desk.sign_in(&alice).await?;
    let as_helper = ("subject_token", helpers.text("access_token")?);
    let as_alice = ("subject_token", alices.text("access_token")?);
    let for_alice = ("requested_subject", "alice");

    let impersonated = access_claims(&exchange(&desk, &[as_helper, for_alice]).await?)?;
    assert_eq!(impersonated["sub"], alice.id);
    assert!(![&helpers, &alices].iter().any(|own| own.body["session_state"] == impersonated["sid"]));
    assert_eq!(exchange(&desk, &[as_alice, ("requested_subject", "helper")]).await?.refusal(), DENIED);
    assert_eq!(exchange(&batch, &[as_helper, for_alice]).await?.refusal(), DENIED);
    assert_eq!(exchange(&batch, &[for_alice]).await?.refusal(), DENIED);

    permit(&realm, "/users-management-permissions", "impersonate", &batch).await?;
    let direct = exchange(&batch, &[("requested_subject", &alice.id)]).await?;
    assert_eq!(access_claims(&batch.refresh(direct.text("refresh_token")?).await?)?["sub"], alice.id);
    assert_eq!(exchange(&desk, &[for_alice]).await?.refusal(), DENIED);
    assert_eq!(exchange(&batch, &[for_alice, ("audience", "desk")]).await?.refusal(), DENIED);
    for name in ["gone", "missing", ""] {
        assert_eq!(exchange(&batch, &[("requested_subject", name)]).await?.refusal(), DENIED, "{name}");
    }
    if keyraft.is_own() {
        // Keycloak allows these, which gives the caller permissions that they lack.
        for name in ["root", "service-account-desk"] {
            assert_eq!(
                exchange(&desk, &[as_helper, ("requested_subject", name)]).await?.refusal(),
                DENIED,
                "{name}"
            );
            assert_eq!(exchange(&batch, &[("requested_subject", name)]).await?.refusal(), DENIED, "{name}");
        }
        permit_by(&realm, "/users-management-permissions", "manage", "user", &alice.id).await?;
        assert_eq!(exchange(&batch, &[for_alice]).await?.refusal(), DENIED);
        assert_eq!(exchange(&batch, &[]).await?.refusal(), (400, "invalid_request"));
    }
    Ok(())
}

#[crate::ci_test]
async fn serverinfo_reports_the_switched_features() -> Result<()> {
    let switched =
        ["ADMIN_FINE_GRAINED_AUTHZ", "ADMIN_FINE_GRAINED_AUTHZ_V2", "AUTHORIZATION", "TOKEN_EXCHANGE"];

    let info = keyraft().await?.read("/admin/serverinfo").await?;

    let disabled = info["profileInfo"]["disabledFeatures"].as_array().context("no list")?;
    assert_eq!(switched.map(|name| disabled.contains(&json!(name))), [false, true, false, false]);
    Ok(())
}
