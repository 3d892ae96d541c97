//! Client-initiated backchannel authentication (CIBA).

use std::time::Duration;

use anyhow::Result;
use http::Method;
use keyraft_harness::{Agent, CibaCall, CibaChannel, Keyraft, Realm};
use serde_json::{Value, json};

use crate::{
    oidc::device_grant,
    support::shop::{Reply, Shop, claims},
};

const GRANT: &str = "urn:openid:params:grant-type:ciba";
const ENDPOINT: &str = "ext/ciba/auth";
const ALICE: [(&str, &str); 2] = [("scope", "openid"), ("login_hint", "alice")];

/// Starts a server with this channel, by Keycloak's option.
pub(crate) async fn server(channel: &CibaChannel) -> Result<Keyraft> {
    let option = format!(
        "--spi-ciba-auth-channel-ciba-http-auth-channel-http-authentication-channel-uri={}",
        channel.url()
    );
    crate::in_process(&[&option]).await
}

async fn till<'a>(realm: &'a Realm<'a>, name: &str, mut client: Value) -> Result<Shop<'a>> {
    client["attributes"]["oidc.ciba.grant.enabled"] = json!("true");
    client["attributes"]["oauth2.device.authorization.grant.enabled"] = json!("true");
    Shop::open_with(realm, name, client).await
}

/// Requests Alice's approval; `more` adds or replaces parameters.
pub(crate) async fn ask(shop: &Shop<'_>, more: &[(&str, &str)]) -> Result<Reply> {
    let kept = ALICE.into_iter().filter(|(name, _)| more.iter().all(|(other, _)| other != name));
    shop.post(ENDPOINT, &kept.chain(more.iter().copied()).collect::<Vec<_>>()).await
}

/// Returns the `auth_req_id` and what the channel got.
async fn begin(shop: &Shop<'_>, channel: &CibaChannel, more: &[(&str, &str)]) -> Result<(String, CibaCall)> {
    let id = ask(shop, more).await?.text("auth_req_id")?.to_owned();
    Ok((id, channel.take()?))
}

/// Returns the `auth_req_id` of a request that Alice has approved.
pub(crate) async fn approved(shop: &Shop<'_>, channel: &CibaChannel) -> Result<String> {
    let (id, call) = begin(shop, channel, &[]).await?;
    assert_eq!(call.approve(shop.realm.keyraft(), shop.realm.name()).await?, 200);
    Ok(id)
}

pub(crate) async fn poll(shop: &Shop<'_>, id: &str) -> Result<Reply> {
    shop.token(&[("grant_type", GRANT), ("auth_req_id", id)]).await
}

#[tokio::test]
async fn ciba_issues_tokens_once_after_approval_and_refuses_all_else() -> Result<()> {
    let channel = CibaChannel::start().await?;
    let keyraft = server(&channel).await?;
    let levels = json!({ "acr.loa.map": r#"{"silver":1,"gold":2}"#, "cibaInterval": "60" });
    let settings = json!({ "attributes": levels, "bruteForceProtected": true, "failureFactor": 1 });
    let realm = keyraft.realm("ciba", settings).await?;
    realm.person("alice").await?;
    let shop = till(&realm, "till", json!({ "consentRequired": true })).await?;

    poll_mode(&shop, &channel).await?;
    ping_mode(&realm, &channel).await?;
    invalid_requests(&shop, &channel).await?;
    invalid_clients(&realm).await?;
    levels_and_expiry(&realm, &channel).await?;

    // A lockout counts for new requests and for those that are approved.
    let other = till(&realm, "other", json!({})).await?;
    let id = approved(&other, &channel).await?;
    other.token(&[("grant_type", "password"), ("username", "alice"), ("password", "wrong")]).await?;
    assert_eq!(ask(&other, &[]).await?.body["error_description"], "invalid_user");
    assert_eq!(poll(&other, &id).await?.refusal(), (400, "invalid_grant"));
    Ok(())
}

async fn poll_mode(shop: &Shop<'_>, channel: &CibaChannel) -> Result<()> {
    let keyraft = shop.realm.keyraft();
    let realm = shop.realm;
    let more = [
        ("scope", "openid offline_access"),
        ("login_hint", "ALICE@example.com"),
        ("binding_message", "W4-SCT"),
        ("acr_values", "silver"),
        ("amount", "12"),
        ("is_consent_required", "false"),
    ];
    let (id, mut call) = begin(shop, channel, &more).await?;
    let scope = call.body["scope"].take();
    assert!(
        scope.as_str().is_some_and(|it| it.starts_with("openid offline_access ") && it.contains("profile"))
    );
    let expected = json!({
        "scope": null, "binding_message": "W4-SCT", "login_hint": "alice", "acr_values": "silver", "amount": "12",
        "is_consent_required": true,
    });
    assert_eq!(call.body, expected);
    assert_eq!(poll(shop, &id).await?.refusal(), (400, "authorization_pending"));
    assert_eq!(poll(shop, &id).await?.refusal(), (400, "slow_down"));

    // Neither credential is good for anything else.
    let bearer = claims(&call.token)?;
    assert_eq!(
        json!([bearer["azp"], bearer["aud"], bearer["typ"]]),
        json!(["till", realm.issuer(), "Bearer"])
    );
    assert_eq!(shop.userinfo(&call.token).await?.status, 401);
    assert_eq!(device_grant::poll(shop, &id, &[]).await?.refusal(), (400, "invalid_grant"));
    let link = format!("{}/device?user_code={}", realm.issuer(), bearer["jti"].as_str().unwrap_or_default());
    assert!(Agent::new(keyraft).open(&link).await?.body.contains("device_user_code"));
    assert_eq!(poll(shop, &device_grant::begin(shop, &[]).await?.0).await?.refusal(), (400, "invalid_grant"));

    assert_eq!(call.call_back(keyraft, realm.name(), &json!({ "status": "MAYBE" })).await?, 400);
    assert_eq!(call.approve(keyraft, "master").await?, 403);
    assert_eq!(call.approve(keyraft, realm.name()).await?, 200);
    assert_eq!(call.approve(keyraft, realm.name()).await?, 403, "a request is decided once");
    assert_eq!(poll(&till(realm, "thief", json!({})).await?, &id).await?.refusal(), (400, "invalid_grant"));
    let tokens = poll(shop, &id).await?;
    let access = tokens.text("access_token")?;
    let identity = claims(tokens.text("id_token")?)?;
    assert!(claims(access)?["jti"].as_str().is_some_and(|id| id.starts_with("ofrtci:")));
    assert!(identity["sub"] == bearer["sub"] && identity["auth_time"].is_i64(), "{identity}");
    assert_eq!(shop.refresh(tokens.text("refresh_token")?).await?.status, 200, "consent is stored");
    assert_eq!(poll(shop, &id).await?.refusal(), (400, "invalid_grant"));

    let (id, call) = begin(shop, channel, &[]).await?;
    let forged = CibaCall { token: access.to_owned(), body: Value::Null };
    assert_eq!(forged.approve(keyraft, realm.name()).await?, 403);
    assert_eq!(call.call_back(keyraft, realm.name(), &json!({ "status": "CANCELLED" })).await?, 200);
    assert_eq!(poll(shop, &id).await?.refusal(), (400, "access_denied"));
    Ok(())
}

async fn ping_mode(realm: &Realm<'_>, channel: &CibaChannel) -> Result<()> {
    // The channel's own URL answers 201, which is no valid answer to a ping.
    for (name, url, status) in [("pinged", channel.ping_url(), 200), ("deaf", channel.url(), 400)] {
        let attributes = json!({
            "ciba.backchannel.token.delivery.mode": "ping", "ciba.backchannel.client.notification.endpoint": url,
        });
        let shop = till(realm, name, json!({ "attributes": attributes })).await?;
        assert_eq!(ask(&shop, &[]).await?.refusal(), (400, "invalid_request"));
        let injected = ask(&shop, &[("client_notification_token", "a\r\nb: c")]).await?;
        assert_eq!(injected.refusal(), (400, "invalid_request"));
        let (id, call) = begin(&shop, channel, &[("client_notification_token", "n0tify")]).await?;
        assert_eq!(call.approve(realm.keyraft(), realm.name()).await?, status);
        let ping = channel.take()?;
        assert_eq!((ping.token.as_str(), ping.body), ("n0tify", json!({ "auth_req_id": id })));
        assert_eq!(poll(&shop, &id).await?.status, 200);
    }
    Ok(())
}

async fn invalid_requests(shop: &Shop<'_>, channel: &CibaChannel) -> Result<()> {
    for (name, value, error) in [
        ("login_hint", "service-account-till", "invalid_request"),
        ("id_token_hint", "x", "invalid_request"),
        ("scope", "openid unknown", "invalid_scope"),
        ("binding_message", "two words", "invalid_binding_message"),
        ("requested_expiry", "0", "invalid_request"),
        ("requested_expiry", "soon", "invalid_request"),
        ("client_notification_token", "x", "invalid_request"),
        ("user_code", "1234", "invalid_request"),
        ("request", "x.y.z", "invalid_request"),
        ("request_uri", channel.ping_url().as_str(), "invalid_request"),
    ] {
        assert_eq!(ask(shop, &[(name, value)]).await?.refusal(), (400, error), "{name}={value}");
    }
    let public = till(shop.realm, "public", json!({ "publicClient": true })).await?;
    assert_eq!(ask(&public, &[]).await?.refusal(), (400, "invalid_client"));
    assert!(channel.take().is_err(), "no user was asked");

    assert_eq!(ask(shop, &[("binding_message", "refuse")]).await?.refusal(), (503, "server_error"));
    assert_eq!(channel.take()?.approve(shop.realm.keyraft(), shop.realm.name()).await?, 403);
    Ok(())
}

async fn invalid_clients(realm: &Realm<'_>) -> Result<()> {
    for (name, value, text) in [
        ("token.delivery.mode", "push", "Unsupported requested CIBA Backchannel Token Delivery Mode"),
        ("token.delivery.mode", "ping", "Notification Endpoint must be set"),
        ("client.notification.endpoint", "ftp://127.0.0.1/ping", "is malformed"),
        ("auth.request.signing.alg", "HS256", "Request Signing Algorithm"),
    ] {
        let client =
            json!({ "clientId": "bad", "attributes": { format!("ciba.backchannel.{name}"): value } });
        let refused = realm.keyraft().admin(Method::POST, &realm.path("/clients"), Some(client)).await;
        assert!(refused.is_err_and(|error| format!("{error:#}").contains(text)), "{name}={value}");
    }
    Ok(())
}

async fn levels_and_expiry(realm: &Realm<'_>, channel: &CibaChannel) -> Result<()> {
    let bank = till(realm, "bank", json!({ "attributes": { "minimum.acr.value": "gold" } })).await?;
    let (brief, late) = begin(&bank, channel, &[("requested_expiry", "1")]).await?;
    assert_eq!(poll(&bank, &approved(&bank, channel).await?).await?.refusal(), (400, "access_denied"));
    for (acr, claim) in [(json!("gold"), "gold"), (json!("2"), "2"), (json!(2), "2")] {
        let (id, call) = begin(&bank, channel, &[]).await?;
        assert_eq!(call.body["acr_values"], "gold");
        call.call_back(realm.keyraft(), realm.name(), &json!({ "status": "SUCCEED", "acr": acr })).await?;
        assert_eq!(claims(poll(&bank, &id).await?.text("id_token")?)?["acr"], claim, "{acr}");
    }
    assert_eq!(ask(&bank, &[("requested_expiry", "9999")]).await?.body["expires_in"], 120);

    realm.keyraft().advance(Duration::from_secs(2)).await?;
    assert_eq!(poll(&bank, &brief).await?.refusal(), (400, "expired_token"));
    assert_eq!(late.approve(realm.keyraft(), realm.name()).await?, 403);
    Ok(())
}
