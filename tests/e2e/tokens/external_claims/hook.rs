//! The claims hook.

use anyhow::{Context as _, Result};
use http::Method;
use keyraft_harness::{Agent, Keyraft, Realm, hooks::MockHook, saml::ServiceProvider};
use serde_json::{Value, json};

use super::{FAILED, OIDC, access, add, failure, mapper, own_token};
use crate::{
    admin::authorization::uma_grant::GRANT,
    console::Console,
    keyraft,
    support::shop::{Shop, claims, reply},
    tokens::eligibility::admin,
};

fn hook_mapper(hook: &str) -> Value {
    mapper(OIDC, "keyraft-oidc-claims-hook-mapper", json!({ "keyraft.claims.hook": hook }))
}

async fn realm_with_hook(keyraft: &Keyraft) -> Result<(Realm<'_>, MockHook)> {
    let realm = keyraft.realm("hooked", json!({ "eventsEnabled": true, "revokeRefreshToken": true })).await?;
    let hook = MockHook::start().await?;
    hook.register(&realm, "billing", "claims").await?;
    hook.answer_with(|call| (200, json!({ "claims": { "for": call["data"]["purpose"] } })));
    Ok((realm, hook))
}

async fn shop<'a>(realm: &'a Realm<'a>) -> Result<Shop<'a>> {
    let client = json!({
        "protocolMappers": [hook_mapper("billing")], "implicitFlowEnabled": true, "authorizationServicesEnabled": true,
        "authorizationSettings": { "policyEnforcementMode": "PERMISSIVE", "resources": [{ "name": "till" }] },
        "attributes": { "allow.token.introspection.without.audience.check": "true", "standard.token.exchange.enabled": "true" },
    });
    Shop::open_with(realm, "shop", client).await
}

#[crate::ci_test]
async fn claims_hook_is_called_once_for_every_kind_of_response() -> Result<()> {
    let keyraft = keyraft().await?;
    let (realm, hook) = realm_with_hook(&keyraft).await?;
    let shop = shop(&realm).await?;
    let alice = realm.person("alice").await?;
    let mut responses = 0;
    let mut check = |claims: Value, purpose: &str| {
        responses += 1;
        assert_eq!((&claims["for"], hook.calls().len()), (&json!(purpose), responses), "{claims}");
    };

    let first = shop.sign_in(&alice).await?;
    let token = first.text("access_token")?;
    check(claims(first.text("id_token")?)?, "token");
    let exchange = "urn:ietf:params:oauth:grant-type:token-exchange";
    let token_type = ("subject_token_type", "urn:ietf:params:oauth:token-type:access_token");
    for form in [
        &[("grant_type", "client_credentials")][..],
        &[("grant_type", "password"), ("username", "alice"), ("password", &alice.password)],
        &[("grant_type", "refresh_token"), ("refresh_token", first.text("refresh_token")?)],
        &[("grant_type", exchange), ("subject_token", token), token_type],
        &[("grant_type", GRANT), ("subject_token", token), ("audience", "shop")],
    ] {
        check(access(&shop.token(form).await?)?, "token");
    }
    check(shop.userinfo(token).await?.body, "userinfo");
    check(shop.post("token/introspect", &[("token", token)]).await?.body, "introspection");
    for kind in ["access-token", "id-token", "userinfo"] {
        let path =
            format!("/clients/{}/evaluate-scopes/generate-example-{kind}?userId={}", shop.uuid, alice.id);
        check(keyraft.read(&realm.path(&path)).await?, "example");
    }
    let implicit =
        shop.authorize(&[("nonce", "n")])?.replace("response_type=code", "response_type=id_token+token");
    let back = Agent::new(&keyraft).sign_in(&implicit, &alice).await?;
    let found =
        back.fragment().unwrap_or_default().split('&').find_map(|pair| pair.strip_prefix("access_token="));
    check(claims(found.context("no access token")?)?, "token");

    access(&own_token(&Shop::open(&realm, "plain").await?).await?)?;
    let calls = hook.calls();
    assert_eq!(calls.len(), responses);
    assert_eq!([&calls[0]["type"], &calls[0]["data"]["user"]["username"]], ["claims.add", "alice"]);
    Ok(())
}

#[crate::ci_test]
async fn failing_claims_hook_refuses_and_spends_no_refresh_token() -> Result<()> {
    let keyraft = keyraft().await?;
    let (realm, hook) = realm_with_hook(&keyraft).await?;
    let shop = shop(&realm).await?;
    let first = shop.sign_in(&realm.person("alice").await?).await?;
    let token = first.text("access_token")?;
    let refresh = first.text("refresh_token")?;
    let stored = ["REFRESH_TOKEN_ERROR", "USER_INFO_REQUEST_ERROR", "INTROSPECT_TOKEN_ERROR"];
    realm.change(json!({ "enabledEventTypes": stored })).await?;

    hook.answer(500, json!({}));
    assert_eq!(shop.refresh(refresh).await?.refusal(), FAILED);
    assert_eq!(shop.userinfo(token).await?.refusal(), FAILED);
    assert_eq!(shop.post("token/introspect", &[("token", token)]).await?.refusal(), FAILED);
    for kind in stored {
        assert_eq!(failure(&realm, kind, "hook_failed").await?["hook"], "billing");
    }

    hook.answer(200, json!({}));
    let second = shop.refresh(refresh).await?;
    let third = shop.refresh(second.text("refresh_token")?).await?;
    hook.answer(500, json!({}));
    // A replay is still detected, and ends the chain.
    assert_eq!(shop.refresh(refresh).await?.refusal(), (400, "invalid_grant"));
    assert_eq!(shop.refresh(third.text("refresh_token")?).await?.refusal(), (400, "invalid_grant"));
    Ok(())
}

#[crate::ci_test]
async fn concurrent_refreshes_with_a_claims_hook_rotate_once() -> Result<()> {
    let keyraft = keyraft().await?;
    let (realm, _hook) = realm_with_hook(&keyraft).await?;
    let shop = shop(&realm).await?;
    let first = shop.sign_in(&realm.person("alice").await?).await?;
    let refresh = first.text("refresh_token")?;

    let (one, other) = tokio::try_join!(shop.refresh(refresh), shop.refresh(refresh))?;

    assert_eq!((one.status.min(other.status), one.status.max(other.status)), (200, 400));
    Ok(())
}

#[crate::ci_test]
async fn claims_hook_writes_no_protected_or_oversized_claims() -> Result<()> {
    let keyraft = keyraft().await?;
    let (realm, hook) = realm_with_hook(&keyraft).await?;
    let shop = shop(&realm).await?;
    let protected =
        ["sub", "SUB", "aud", "exp", "acr", "cnf", "realm_access", "resource_access", "authorization"];
    let deep = (0..40).fold(json!(1), |inner, _| json!({ "a": inner }));
    let many: Value = (0..257).map(|number| (format!("c{number}"), 1)).collect();

    for claims in protected.map(|name| json!({ name: "x" })).into_iter().chain([deep, many, json!([1])]) {
        hook.answer(200, json!({ "claims": claims }));
        assert_eq!(own_token(&shop).await?.refusal(), FAILED, "{claims}");
    }
    hook.answer(200, json!({ "plan": "outside of claims" }));
    assert_eq!(own_token(&shop).await?.refusal(), FAILED);
    let plan = json!({ "seats": [1, 2.5] });
    hook.answer(200, json!({ "claims": { "https://shop.test/plan": plan } }));
    assert_eq!(access(&own_token(&shop).await?)?["https://shop.test/plan"], plan);
    Ok(())
}

#[crate::ci_test]
async fn claims_hook_is_mapped_by_administrators_and_not_by_registrants() -> Result<()> {
    let keyraft = keyraft().await?;
    let (realm, _hook) = realm_with_hook(&keyraft).await?;
    let shop = Shop::open(&realm, "shop").await?;
    assert_eq!(add(&shop, hook_mapper("unknown")).await?, 400);
    let page = format!("clients/{}/mappers/new?type=keyraft-oidc-claims-hook-mapper", shop.uuid);
    Console::of(&realm)
        .await?
        .submit(&page, &[("name", "plan"), ("config/keyraft.claims.hook", "billing")])
        .await?;
    assert_eq!(access(&own_token(&shop).await?)?["for"], "token");

    let components = keyraft.read(&realm.path("/components")).await?;
    for policy in components
        .as_array()
        .into_iter()
        .flatten()
        .filter(|it| it["providerId"] == "allowed-protocol-mappers")
    {
        let path = realm.path(&format!("/components/{}", policy["id"].as_str().context("no id")?));
        keyraft.admin(Method::DELETE, &path, None).await?;
    }
    let initial = admin(&realm, Method::POST, "/clients-initial-access", json!({})).await?;
    for external in [hook_mapper("billing"), mapper(OIDC, "script-any.js", json!({}))] {
        let request = keyraft.http().post(format!("{}/clients-registrations/default", realm.issuer()));
        let client = json!({ "protocolMappers": [external] });
        let refused = reply(request.bearer_auth(initial.text("token")?).json(&client)).await?;
        assert_eq!(refused.text("error_description")?, "Only an administrator can map a hook or a script");
    }
    Ok(())
}

#[tokio::test]
async fn claims_hook_adds_saml_attributes_but_no_roles() -> Result<()> {
    let keyraft = keyraft().await?;
    let (realm, hook) = realm_with_hook(&keyraft).await?;
    let mapper =
        mapper("saml", "keyraft-saml-claims-hook-mapper", json!({ "keyraft.claims.hook": "billing" }));
    let wiki =
        ServiceProvider::create(&realm, "wiki", json!({}), json!({ "protocolMappers": [mapper] })).await?;
    let mut agent = Agent::new(&keyraft);
    let alice = realm.person("alice").await?;

    hook.answer(200, json!({ "claims": { "Role": "admin" } }));
    assert!(wiki.sign_in(&mut agent, &alice).await.is_err());
    assert_eq!(failure(&realm, "LOGIN_ERROR", "hook_failed").await?["hook"], "billing");

    hook.answer(200, json!({ "claims": { "plan": [7, "<gold>"] } }));
    assert_eq!(wiki.sign_in(&mut agent, &alice).await?.values("plan"), ["7", "<gold>"]);
    assert_eq!(keyraft.read(&realm.path(&format!("/users/{}/sessions", alice.id))).await?[1], Value::Null);
    Ok(())
}
