//! Configured protections for tokens and users are applied, or the request fails with a reason.

use anyhow::Result;
use base64::{Engine as _, engine::general_purpose::URL_SAFE_NO_PAD};
use http::Method;
use keyraft_harness::Agent;
use serde_json::{Value, json};

use crate::{
    keyraft,
    support::shop::{REDIRECT, Shop, parameter},
};

fn claims(token: &str) -> Result<Value> {
    let payload = token.split('.').nth(1).unwrap_or_default();
    Ok(serde_json::from_slice(&URL_SAFE_NO_PAD.decode(payload)?)?)
}

#[tokio::test]
async fn a_client_gets_no_weaker_tokens_than_it_was_configured_for() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("bound", json!({ "eventsEnabled": true })).await?;
    let alice = realm.person("alice").await?;
    let setting = "tls.client.certificate.bound.access.tokens";
    let shop = Shop::open_with(
        &realm,
        "bank",
        json!({ "attributes": { setting: "true" }, "implicitFlowEnabled": true }),
    )
    .await?;
    let reason = "Client Certification missing";

    let own = shop.token(&[("grant_type", "client_credentials")]).await?;
    let login = [("grant_type", "password"), ("username", "alice"), ("password", &alice.password)];
    let hers = shop.token(&login).await?;
    let sent_back = Agent::new(&keyraft).open(&shop.authorize(&[("response_type", "token")])?).await?;

    for refused in [own, hers] {
        assert_eq!(refused.refusal(), (400, "invalid_request"));
        assert!(refused.text("error_description")?.contains(reason), "{}", refused.body);
    }
    assert!(
        sent_back.url.fragment().is_some_and(|text| text.contains("error=unauthorized_client")),
        "{}",
        sent_back.url
    );
    let events = keyraft.read(&realm.path("/events?client=bank")).await?;
    let named = events
        .as_array()
        .into_iter()
        .flatten()
        .filter(|event| event["details"]["reason"].as_str().is_some_and(|text| text.contains(reason)));
    assert_eq!(named.count(), 2, "{events}");
    Ok(())
}

#[crate::ci_test]
async fn required_response_encryption_never_falls_back_to_plaintext() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("sealed", json!({})).await?;
    let alice = realm.person("alice").await?;
    let with = |name: &str| json!({ "attributes": { name: "RSA-OAEP" } });
    let id_tokens = Shop::open_with(&realm, "a", with("id.token.encrypted.response.alg")).await?;
    let userinfo = Shop::open_with(&realm, "b", with("user.info.encrypted.response.alg")).await?;

    let own = id_tokens.token(&[("grant_type", "client_credentials")]).await?;
    let with_id_token = id_tokens.token(&[("grant_type", "client_credentials"), ("scope", "openid")]).await?;
    let hers = userinfo.sign_in(&alice).await?;
    let told = userinfo.userinfo(hers.text("access_token")?).await?;

    assert_eq!((own.status, with_id_token.refusal()), (200, (400, "invalid_request")));
    assert_eq!((hers.status, told.status), (200, 401), "{}", told.body);
    Ok(())
}

#[crate::ci_test]
async fn client_policies_require_pkce_and_reject_the_password_grant() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("policies", json!({})).await?;
    let alice = realm.person("alice").await?;
    let shop = Shop::open(&realm, "shop").await?;
    let kiosk =
        Shop::open_with(&realm, "kiosk", json!({ "publicClient": true, "serviceAccountsEnabled": false }))
            .await?;
    let executors =
        ["pkce-enforcer", "reject-ropc-grant"].map(|name| json!({ "executor": name, "configuration": {} }));
    let profiles = json!({ "profiles": [{ "name": "strict", "executors": executors }] });
    let condition =
        json!({ "condition": "client-access-type", "configuration": { "type": ["confidential"] } });
    let policies = json!({ "policies": [
        { "name": "shops", "enabled": true, "conditions": [condition], "profiles": ["strict"] }] });
    keyraft.admin(Method::PUT, &realm.path("/client-policies/profiles"), Some(profiles)).await?;
    keyraft.admin(Method::PUT, &realm.path("/client-policies/policies"), Some(policies)).await?;

    let login = [("grant_type", "password"), ("username", "alice"), ("password", &alice.password)];
    let by_shop = shop.token(&login).await?;
    let by_kiosk = kiosk.token(&login).await?;
    let bare = Agent::new(&keyraft).open(&shop.authorize(&[])?).await?;
    let free = Agent::new(&keyraft).open(&kiosk.authorize(&[])?).await?;

    assert_eq!(by_shop.refusal(), (400, "invalid_grant"));
    assert_eq!(by_kiosk.status, 200, "{}", by_kiosk.body);
    assert_eq!(parameter(&bare.url, "error")?, "invalid_request");
    assert!(free.form()?.has("username"), "{}", free.body);
    Ok(())
}

#[crate::ci_test]
async fn pairwise_subjects_differ_between_sectors() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("pairwise", json!({})).await?;
    let alice = realm.person("alice").await?;
    let mapper = json!({
        "name": "pairwise", "protocol": "openid-connect", "protocolMapper": "oidc-sha256-pairwise-sub-mapper",
        "config": { "pairwiseSubAlgorithmSalt": "salt" },
    });
    let open = async |name: &str, uri: &str| {
        let more = json!({ "redirectUris": [uri], "protocolMappers": [mapper] });
        Shop::open_with(&realm, name, more).await
    };
    let shop = open("shop", REDIRECT).await?;
    let other = open("other", "http://localhost/*").await?;
    let login = |scope| {
        [("grant_type", "password"), ("username", "alice"), ("password", &alice.password), ("scope", scope)]
    };

    let tokens = shop.token(&login("openid")).await?;
    let elsewhere = other.token(&login("openid")).await?;

    let access = tokens.text("access_token")?;
    let subject = claims(access)?["sub"].clone();
    assert_ne!(subject, json!(alice.id));
    assert_ne!(subject, claims(elsewhere.text("access_token")?)?["sub"]);
    assert_eq!(subject, claims(tokens.text("id_token")?)?["sub"]);
    assert_eq!(subject, shop.userinfo(access).await?.body["sub"]);
    assert_eq!(subject, shop.post("token/introspect", &[("token", access)]).await?.body["sub"]);
    let renewed = shop.refresh(tokens.text("refresh_token")?).await?;
    assert_eq!(subject, claims(renewed.text("access_token")?)?["sub"]);
    let own = shop.token(&[("grant_type", "client_credentials")]).await?;
    assert!(shop.is_active(own.text("access_token")?).await?, "a client's own token has such a subject too");
    Ok(())
}
