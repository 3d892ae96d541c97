//! A token that is derived by refresh, exchange or the UMA grant keeps the restrictions of its source.

use std::{collections::BTreeSet, time::Duration};

use anyhow::Result;
use http::Method;
use keyraft_harness::{Agent, Keyraft, Realm};
use serde_json::{Value, json};

use crate::{
    admin::authorization::uma_grant::{self, ask},
    console::administrator,
    login::flow_engine::realm_with,
    oidc::{
        legacy_exchange,
        token_exchange::{exchange, service},
    },
    support::{
        jwt_grant_issuer::Partner,
        shop::{Reply, Shop, claims},
    },
    tokens::eligibility::{call, password_grant, put},
};

const WITH_REFRESH: (&str, &str) = ("requested_token_type", "urn:ietf:params:oauth:token-type:refresh_token");

async fn keyraft() -> Result<Keyraft> {
    crate::in_process(&["--features=resource-indicators,token-exchange,admin-fine-grained-authz:v1"]).await
}

/// Creates a resource server that permits everything, and returns its path.
pub(crate) async fn resource_server(realm: &Realm<'_>, name: &str) -> Result<String> {
    let open = json!({ "policyEnforcementMode": "PERMISSIVE", "resources": [{ "name": "page" }] });
    Ok(format!("/clients/{}", realm.client(name, json!({ "authorizationSettings": open })).await?))
}

pub(crate) async fn rpt(realm: &Realm<'_>, token: &str, server: &str) -> Result<Reply> {
    ask(realm, &format!("bearer={token}&audience={server}")).await
}

/// Exchanges an access token for an ID token, and asks for an RPT with that.
async fn rpt_by_id_token(app: &Shop<'_>, token: &str, server: &str) -> Result<Reply> {
    let kind = ("requested_token_type", "urn:ietf:params:oauth:token-type:id_token");
    let exchanged = exchange(app, token, &[kind]).await?;
    let id_token = exchanged.text("access_token").unwrap_or_default();
    app.token(&[("grant_type", uma_grant::GRANT), ("audience", server), ("claim_token", id_token)]).await
}

/// Returns the status with which the admin API answers these tokens.
async fn lists_users(realm: &Realm<'_>, tokens: &Reply) -> Result<u16> {
    Ok(call(realm, tokens.text("access_token")?, Method::GET, "/users/count", Value::Null).await?.status)
}

/// Returns everything that a client can derive from its tokens in one step.
async fn derived(app: &Shop<'_>, tokens: &Reply) -> Result<Vec<(&'static str, Reply)>> {
    let access = tokens.text("access_token")?;
    let mut all = vec![
        ("refresh", app.refresh(tokens.text("refresh_token").unwrap_or_default()).await?),
        ("exchange", exchange(app, access, &[]).await?),
        ("exchange for a refresh token", exchange(app, access, &[WITH_REFRESH]).await?),
        ("exchange for other", exchange(app, access, &[("audience", "other")]).await?),
        ("version 1 exchange", legacy_exchange::exchange(app, &[("subject_token", access)]).await?),
        ("UMA at api", rpt(app.realm, access, "api").await?),
        ("UMA at other", rpt(app.realm, access, "other").await?),
        ("UMA by an ID token", rpt_by_id_token(app, access, "api").await?),
    ];
    assert!(all.iter().all(|(_, reply)| reply.status < 500), "{all:?}");
    all.retain(|(_, reply)| reply.status == 200);
    Ok(all)
}

/// Returns the results of every chain of up to three derivations, with the names of their steps.
async fn chains(app: &Shop<'_>, first: Reply) -> Result<Vec<(String, Reply)>> {
    let mut all = vec![(String::from("first"), first)];
    let mut seen = 0;
    for _ in 0..3 {
        for at in std::mem::replace(&mut seen, all.len())..all.len() {
            for (step, reply) in derived(app, &all[at].1).await? {
                all.push((format!("{}, {step}", all[at].0), reply));
            }
        }
    }
    assert!(all.len() > 30, "only {} chains yield a token", all.len());
    Ok(all)
}

#[crate::ci_test]
async fn no_chain_of_derivations_gains_an_audience_a_scope_or_time() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("chains", json!({})).await?;
    for name in ["api", "other"] {
        resource_server(&realm, name).await?;
    }
    let app = service(&realm, "app", &["api", "other"]).await?;
    let ada = administrator(&realm, "ada", &["view-users"]).await?;
    let wide = password_grant(&app, &ada, "openid").await?;
    let for_admin_api =
        exchange(&app, wide.text("access_token")?, &[("audience", "realm-management")]).await?;
    assert_eq!((lists_users(&realm, &wide).await?, lists_users(&realm, &for_admin_api).await?), (200, 200));
    let scopes: BTreeSet<_> = wide.text("scope")?.split(' ').collect();

    let login = [
        ("grant_type", "password"),
        ("username", "ada"),
        ("password", &ada.password),
        ("resource", "urn:client:api"),
    ];
    for first in [
        app.token(&login).await?,
        exchange(&app, wide.text("access_token")?, &[("audience", "api"), WITH_REFRESH]).await?,
    ] {
        for (chain, tokens) in chains(&app, first).await? {
            let access = claims(tokens.text("access_token")?)?;
            assert_eq!(
                (&access["aud"], lists_users(&realm, &tokens).await?),
                (&json!("api"), 403),
                "{chain}"
            );
            assert!(
                access["scope"].as_str().is_some_and(|own| own.split(' ').all(|word| scopes.contains(word))),
                "{chain}"
            );
        }
    }

    let first = Partner::trust(&app, &ada.id).await?.redeem(&app, json!({}), "openid").await?;
    let end = claims(first.text("access_token")?)?["exp"].clone();
    keyraft.advance(Duration::from_secs(5)).await?;
    for (chain, tokens) in chains(&app, first).await? {
        assert_eq!(
            (&claims(tokens.text("access_token")?)?["exp"], tokens.body.get("refresh_token")),
            (&end, None),
            "{chain}"
        );
    }
    Ok(())
}

#[crate::ci_test]
async fn no_derivation_gains_the_level_of_another_login() -> Result<()> {
    let keyraft = keyraft().await?;
    let flows = [("browserFlow", "A cookie, A { C { R loa1, R up }, C { R loa2, R otp } }")];
    let realm = realm_with(&keyraft, &flows, json!({})).await?;
    resource_server(&realm, "api").await?;
    let app = service(&realm, "app", &[]).await?;
    let alice = realm.person_with_otp("alice").await?;
    let mut agent = Agent::new(&keyraft);
    let mut weak = app.redeem(&app.code(&mut agent, &alice).await?).await?;
    agent.sign_in(&app.authorize(&[("acr_values", "2")])?, &alice).await?;
    // The login's own refresh token follows its client session, as in Keycloak.
    let refreshed = app.refresh(weak.body["refresh_token"].take().as_str().unwrap_or_default()).await?;
    assert_eq!(claims(refreshed.text("access_token")?)?["acr"], "2");

    for (chain, tokens) in chains(&app, weak).await? {
        assert_eq!(claims(tokens.text("access_token")?)?["acr"], "1", "{chain}");
    }
    Ok(())
}

#[tokio::test]
async fn a_refresh_admits_its_audience_again() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("audiences", json!({})).await?;
    let api = resource_server(&realm, "api").await?;
    let app = service(&realm, "app", &["api"]).await?;
    let alice = realm.person("alice").await?;
    let wide = password_grant(&app, &alice, "openid").await?;
    let login = [
        ("grant_type", "password"),
        ("username", "alice"),
        ("password", &alice.password),
        ("resource", "urn:client:api"),
    ];
    let mut held = [
        exchange(&app, wide.text("access_token")?, &[("audience", "api"), WITH_REFRESH]).await?,
        rpt(&realm, wide.text("access_token")?, "api").await?,
        app.token(&login).await?,
    ];
    for tokens in &mut held {
        *tokens = app.refresh(tokens.text("refresh_token")?).await?;
    }
    for (enabled, role, status) in [(false, "", 400), (true, "buyer", 400), (true, "", 200)] {
        let change = json!({ "enabled": enabled, "authorizationServicesEnabled": true, "attributes": { "keyraft.access.realm-roles": role } });
        put(&realm, &api, change.clone()).await?;
        for (at, tokens) in held.iter().enumerate() {
            assert_eq!(
                app.refresh(tokens.text("refresh_token")?).await?.status,
                status,
                "token {at} after {change}"
            );
        }
    }
    Ok(())
}

#[crate::ci_test]
async fn a_token_for_a_resource_server_has_only_its_roles_at_the_admin_api() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("servers", json!({})).await?;
    let api = resource_server(&realm, "api").await?;
    let spa = Shop::open_with(&realm, "spa", json!({ "publicClient": true })).await?;
    legacy_exchange::permit(&realm, &format!("{api}/management/permissions"), "token-exchange", &spa).await?;
    let own = password_grant(&spa, &administrator(&realm, "ada", &["view-users"]).await?, "openid").await?;
    let own = own.text("access_token")?;

    for (has_full_scope, status) in [(true, 200), (false, 403)] {
        put(
            &realm,
            &api,
            json!({ "authorizationServicesEnabled": true, "fullScopeAllowed": has_full_scope }),
        )
        .await?;
        let rpt = rpt(&realm, own, "api").await?;
        let exchanged =
            legacy_exchange::exchange(&spa, &[("subject_token", own), ("audience", "api")]).await?;
        assert_eq!([lists_users(&realm, &rpt).await?, lists_users(&realm, &exchanged).await?], [status; 2]);
        let regained =
            legacy_exchange::exchange(&spa, &[("subject_token", rpt.text("access_token")?)]).await?;
        assert_eq!(regained.status, 403, "{regained:?}");
    }

    let management = keyraft.read(&realm.path("/clients?clientId=realm-management")).await?;
    let management = management[0]["id"].as_str().unwrap_or_default();
    let role = keyraft.read(&realm.path(&format!("/clients/{management}/roles/query-groups"))).await?;
    let scope = realm.path(&format!("{api}/scope-mappings/clients/{management}"));
    keyraft.admin(Method::POST, &scope, Some(json!([role]))).await?;
    let narrow = rpt(&realm, own, "api").await?;
    let groups = call(&realm, narrow.text("access_token")?, Method::GET, "/groups", Value::Null).await?;
    assert_eq!((groups.status, lists_users(&realm, &narrow).await?), (200, 403));
    Ok(())
}

#[crate::ci_test]
async fn no_derivation_regains_the_scope_that_a_refresh_gave_up() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("scopes", json!({})).await?;
    resource_server(&realm, "api").await?;
    let app = service(&realm, "app", &[]).await?;
    let wide = password_grant(&app, &realm.person("alice").await?, "openid phone address").await?;
    let refresh = ("refresh_token", wide.text("refresh_token")?);
    let mut narrow =
        app.token(&[("grant_type", "refresh_token"), refresh, ("scope", "openid address")]).await?;
    // The refresh token keeps the whole scope (RFC 6749 section 6).
    narrow.body["refresh_token"].take();

    let all = derived(&app, &narrow).await?;

    assert!(all.len() >= 4, "{all:?}");
    for (step, tokens) in all {
        let has =
            |word| anyhow::Ok(claims(tokens.text("access_token")?)?["scope"].to_string().contains(word));
        assert_eq!((has("phone")?, has("address")?), (false, step.contains("exchange")), "{step}");
    }
    Ok(())
}
