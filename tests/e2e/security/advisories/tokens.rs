//! The owner, validity and claims of tokens.

use anyhow::Result;
use http::Method;
use keyraft_harness::{Agent, CibaChannel};
use serde_json::{Value, json};

use crate::{
    in_process,
    login::flow_engine::has_code,
    oidc::{ciba, token_exchange},
    support::{
        jwt_grant_issuer::Partner,
        shop::{REDIRECT, SECRET, Shop, claims, reply},
    },
    tokens::eligibility::{admin, password_grant, put, with},
};

#[crate::ci_test]
async fn the_later_not_before_counts_and_an_inactive_token_shows_no_claim() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let realm = keyraft.realm("advisory", json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person("alice").await?;

    let tokens = password_grant(&shop, &alice, "openid").await?;
    let token = tokens.text("access_token")?;
    let later = claims(token)?["iat"].as_i64().unwrap_or_default() + 1;
    for (of_realm, of_client) in [(1, 1), (later, 1), (1, later)] {
        put(&realm, "", json!({ "notBefore": of_realm })).await?;
        let client = json!({ "notBefore": of_client, "attributes": { "client.introspection.response.allow.jwt.claim.enabled": "true" } });
        put(&realm, &format!("/clients/{}", shop.uuid), client).await?;
        let request =
            keyraft.http().post(realm.endpoint("token/introspect")).basic_auth("shop", Some(SECRET));
        let shown = reply(request.header("accept", "application/jwt").form(&[("token", token)])).await?.body;
        assert_eq!(shown == json!({ "active": false }), of_realm != of_client, "{shown}");
    }
    Ok(())
}

#[crate::ci_test]
async fn the_organization_claim_needs_a_membership_and_the_feature() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let realm = keyraft.realm("advisory", json!({ "organizationsEnabled": true })).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person("alice").await?;

    let id = realm
        .create("/organizations", json!({ "name": "acme", "domains": [{ "name": "example.com" }] }))
        .await?;
    let claim = async || {
        let tokens = password_grant(&shop, &alice, "openid organization").await?;
        anyhow::Ok(claims(tokens.text("access_token")?)?["organization"].take())
    };
    assert_eq!(claim().await?, Value::Null);
    admin(&realm, Method::POST, &format!("/organizations/{id}/members"), json!(alice.id)).await?;
    assert_eq!(claim().await?, json!(["acme"]));
    put(&realm, "", json!({ "organizationsEnabled": false })).await?;
    assert_eq!(claim().await?, Value::Null);
    Ok(())
}

#[crate::ci_test]
async fn the_jwt_grant_needs_consent_and_an_enabled_provider() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let realm = keyraft.realm("advisory", json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person("alice").await?;

    let partner = Partner::trust(&shop, &alice.id).await?;
    for (path, change) in [
        (&*format!("/clients/{}", shop.uuid), json!({ "consentRequired": true })),
        ("/identity-provider/instances/partner", json!({ "enabled": false })),
    ] {
        assert_eq!(partner.redeem(&shop, json!({}), "openid").await?.status, 200);
        let before = keyraft.read(&realm.path(path)).await?;
        put(&realm, path, with(before.clone(), change)).await?;
        assert_eq!(partner.redeem(&shop, json!({}), "openid").await?.status, 400, "{path}");
        put(&realm, path, before).await?;
    }
    Ok(())
}

#[crate::ci_test]
async fn parts_of_two_codes_make_no_third() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let realm = keyraft.realm("advisory", json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person("alice").await?;

    let bank = Shop::open(&realm, "bank").await?;
    let mut agent = Agent::new(&keyraft);
    let own = shop.code(&mut agent, &alice).await?;
    let foreign = bank.code(&mut agent, &alice).await?;
    let mixed: Vec<_> = own.split('.').take(1).chain(foreign.split('.').skip(1)).collect();
    assert_eq!(bank.redeem(&mixed.join(".")).await?.refusal(), (400, "invalid_grant"));
    Ok(())
}

#[crate::ci_test]
async fn a_recreated_client_does_not_inherit_tokens() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let realm = keyraft.realm("advisory", json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;

    let tokens = shop.token(&[("grant_type", "client_credentials")]).await?;
    assert!(shop.is_active(tokens.text("access_token")?).await?);
    admin(&realm, Method::DELETE, &format!("/clients/{}", shop.uuid), Value::Null).await?;
    assert!(!Shop::open(&realm, "shop").await?.is_active(tokens.text("access_token")?).await?);
    Ok(())
}

#[crate::ci_test]
async fn an_exchange_gives_no_unbound_token_to_a_client_that_needs_a_certificate() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let realm = keyraft.realm("advisory", json!({})).await?;
    let service = token_exchange::service(&realm, "service", &[]).await?;
    let tokens = password_grant(&service, &realm.person("alice").await?, "openid").await?;
    for (is_bound, status) in [("false", 200), ("true", 400)] {
        put(
            &realm,
            &format!("/clients/{}", service.uuid),
            json!({ "attributes": { "tls.client.certificate.bound.access.tokens": is_bound } }),
        )
        .await?;
        assert_eq!(
            token_exchange::exchange(&service, tokens.text("access_token")?, &[]).await?.status,
            status
        );
    }
    Ok(())
}

#[tokio::test]
async fn a_ciba_parameter_does_not_choose_the_user() -> Result<()> {
    let channel = CibaChannel::start().await?;
    let keyraft = ciba::server(&channel).await?;
    let realm = keyraft.realm("advisory", json!({})).await?;
    let alice = realm.person("alice").await?;
    let bob = realm.person("bob").await?;
    let shop =
        Shop::open_with(&realm, "till", json!({ "attributes": { "oidc.ciba.grant.enabled": "true" } }))
            .await?;
    let asked = ciba::ask(&shop, &[("sub", &bob.id)]).await?;
    channel.take()?.approve(&keyraft, realm.name()).await?;
    assert_eq!(
        claims(ciba::poll(&shop, asked.text("auth_req_id")?).await?.text("access_token")?)?["sub"],
        alice.id
    );
    Ok(())
}

#[crate::ci_test]
async fn a_pushed_request_and_a_code_neither_replace_nor_consume_each_other() -> Result<()> {
    const PREFIX: &str = "urn:ietf:params:oauth:request_uri:";
    let keyraft = in_process(&[]).await?;
    let realm = keyraft.realm("advisory", json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person("alice").await?;
    let mut agent = Agent::new(&keyraft);
    let code = shop.code(&mut agent, &alice).await?;
    let (code_id, session) = code.split_once('.').unwrap_or_default();
    let form = [("response_type", "code"), ("redirect_uri", REDIRECT), ("scope", "openid"), ("id", code_id)];
    let pushed = shop.post("ext/par/request", &form).await?;
    let pushed_id = pushed.text("request_uri")?.trim_start_matches(PREFIX);
    let url = |id: &str| format!("{}?client_id=shop&request_uri={PREFIX}{id}", realm.endpoint("auth"));

    assert_eq!(agent.open(&url(code_id)).await?.status, 400);
    assert_eq!(shop.redeem(&code).await?.status, 200);
    for forged in [format!("{pushed_id}.{session}"), format!("{PREFIX}{pushed_id}.{session}")] {
        assert_eq!(shop.redeem(&forged).await?.refusal(), (400, "invalid_grant"));
    }
    let page = agent.open(&url(pushed_id)).await?;
    assert!(has_code(&page), "{} {}", page.status, page.body);
    Ok(())
}
