//! Client secret rotation, with the executor `secret-rotation` and without a policy.

use std::time::Duration;

use anyhow::{Context as _, Result};
use aws_lc_rs::hmac::HMAC_SHA256;
use http::Method;
use keyraft_harness::{Agent, Realm};
use serde_json::{Value, json};

use super::{CLIENT_CREDENTIALS, admin, enforce, initial_token, now, register};
use crate::{
    console::{Console, administrator},
    in_process,
    support::{
        forge::mac,
        shop::{SECRET, Shop, reply},
    },
};

const EXPIRY: &str = "client.secret.expiration.time";
const ROTATED: &str = "client.secret.rotated";

fn periods() -> Value {
    json!({ "expiration-period": 1000, "rotated-expiration-period": "100", "remaining-rotation-period": 400 })
}

/// Tries each secret in the header and in the body.
async fn accepted<const N: usize>(realm: &Realm<'_>, id: &str, secrets: [&str; N]) -> Result<[bool; N]> {
    let mut results = [false; N];
    let post = || realm.keyraft().http().post(realm.endpoint("token"));
    for (result, secret) in results.iter_mut().zip(secrets) {
        let basic = reply(post().basic_auth(id, Some(secret)).form(&CLIENT_CREDENTIALS)).await?;
        let body = reply(post().form(&[CLIENT_CREDENTIALS[0], ("client_id", id), ("client_secret", secret)]))
            .await?;
        assert!(basic.status == body.status && [200, 401].contains(&basic.status), "{basic:?} {body:?}");
        *result = basic.status == 200;
    }
    Ok(results)
}

async fn renew(realm: &Realm<'_>, client: &str, query: &str) -> Result<String> {
    let path = realm.path(&format!("{client}/client-secret{query}"));
    let answer: Value = realm.keyraft().admin(Method::POST, &path, None).await?.json().await?;
    Ok(answer["value"].as_str().context("no secret")?.to_owned())
}

async fn read(realm: &Realm<'_>, path: &str) -> Result<Value> {
    realm.keyraft().read(&realm.path(path)).await
}

async fn assert_writing_back_changes_nothing(realm: &Realm<'_>, path: &str) -> Result<()> {
    let before = read(realm, path).await?;
    realm.keyraft().advance(Duration::from_secs(2)).await?;
    assert_eq!(admin(realm, Method::PUT, path, &before).await?, "ok");
    assert_eq!(read(realm, path).await?, before);
    Ok(())
}

fn assert_cause(realm: &Realm<'_>, cause: &str) {
    let log = realm.keyraft().whole_log();
    let event = log.lines().rfind(|line| line.contains("_ERROR")).unwrap_or_default();
    assert!(event.contains(cause), "{cause}: {event}");
}

#[crate::ci_test]
async fn rotated_secret_works_until_its_grace_period_ends_or_it_is_revoked() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let realm = keyraft.realm("rotation", json!({})).await?;
    let path = format!("/clients/{}", Shop::open(&realm, "shop").await?.uuid);
    let rotated = format!("{path}/client-secret/rotated");
    for wrong in ["-1", "7776001", "soon", ""] {
        let url = format!("{path}/client-secret?gracePeriod={wrong}");
        assert!(admin(&realm, Method::POST, &url, &Value::Null).await?.starts_with("400"), "{wrong}");
    }

    let new = renew(&realm, &path, "?gracePeriod=100").await?;
    assert_writing_back_changes_nothing(&realm, &path).await?;
    assert_eq!(accepted(&realm, "shop", [&new, SECRET, "other"]).await?, [true, true, false]);
    assert_eq!(read(&realm, &rotated).await?, json!({ "type": "secret", "value": SECRET }));
    keyraft.advance(Duration::from_secs(101)).await?;
    assert_eq!(accepted(&realm, "shop", [&new, SECRET]).await?, [true, false]);
    assert_cause(&realm, "grace period of the rotated client secret has ended");
    assert!(admin(&realm, Method::GET, &rotated, &Value::Null).await?.starts_with("404"));

    for (method, rest, body, keeps_current) in [
        (Method::DELETE, "/client-secret/rotated", Value::Null, true),
        (Method::POST, "/client-secret?gracePeriod=100", Value::Null, true),
        (Method::POST, "/client-secret", Value::Null, false),
        (Method::PUT, "", json!({ "secret": "chosen" }), false),
    ] {
        let old = renew(&realm, &path, "").await?;
        let current = renew(&realm, &path, "?gracePeriod=100").await?;
        assert_eq!(admin(&realm, method, &format!("{path}{rest}"), &body).await?, "ok");
        assert_eq!(accepted(&realm, "shop", [&old, &current]).await?, [false, keeps_current], "{rest}");
    }
    Ok(())
}

#[crate::ci_test]
async fn rotated_secret_signs_assertions_and_request_objects_during_its_grace_period() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let realm = keyraft.realm("rotation", json!({})).await?;
    let settings = json!({ "clientAuthenticatorType": "client-secret-jwt" });
    let shop = Shop::open_with(&realm, "shop", settings).await?;
    let new = renew(&realm, &format!("/clients/{}", shop.uuid), "?gracePeriod=100").await?;

    for (secret, later, status) in [(&*new, 0, 200), (SECRET, 0, 200), ("other", 0, 400), (SECRET, 101, 400)]
    {
        keyraft.advance(Duration::from_secs(later)).await?;
        let at = now()? + later;
        let claims = json!({
            "iss": "shop", "sub": "shop", "aud": realm.issuer(), "jti": format!("{secret}{later}"),
            "iat": at, "exp": at + 50,
        });
        let jwt = mac(HMAC_SHA256, secret.as_bytes(), r#"{"alg":"HS256"}"#, &claims.to_string());
        let page = Agent::new(&keyraft).open(&shop.authorize(&[("request", &jwt)])?).await?;
        assert_eq!(page.status, status, "{page:?}");
        if later > 0 {
            assert_cause(&realm, "client secret that has expired");
        }
        let kind = ("client_assertion_type", "urn:ietf:params:oauth:client-assertion-type:jwt-bearer");
        let form = [CLIENT_CREDENTIALS[0], kind, ("client_assertion", &jwt)];
        assert_eq!(reply(keyraft.http().post(realm.endpoint("token")).form(&form)).await?.status, status);
    }
    assert_cause(&realm, "grace period");
    Ok(())
}

#[crate::ci_test]
async fn rotated_secret_is_hidden_like_the_current_one_and_does_not_reveal_it() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let account = json!({
        "username": "service-account-shop", "enabled": true, "serviceAccountClientId": "shop",
        "clientRoles": { "realm-management": ["manage-users"] },
    });
    let settings = json!({
        "adminEventsEnabled": true, "adminEventsDetailsEnabled": true, "users": [account],
        "clients": [{ "id": "shop-id", "clientId": "shop", "secret": SECRET, "serviceAccountsEnabled": true }],
    });
    let realm = keyraft.realm("rotation", settings).await?;
    let path = "/clients/shop-id";
    let new = renew(&realm, path, "?gracePeriod=600").await?;
    assert_writing_back_changes_nothing(&realm, path).await?;

    let export = keyraft.admin(Method::POST, &realm.path("/partial-export?exportClients=true"), None).await?;
    for shown in [export.text().await?, read(&realm, "/admin-events").await?.to_string()] {
        assert!(shown.contains(ROTATED) && !shown.contains(SECRET) && !shown.contains(&new), "{shown}");
    }
    let weaker = administrator(&realm, "weaker", &["manage-clients"]).await?;
    let form = [
        ("grant_type", "password"),
        ("client_id", "admin-cli"),
        ("username", &weaker.name),
        ("password", &weaker.password),
    ];
    let tokens = reply(keyraft.http().post(realm.endpoint("token")).form(&form)).await?;
    let url = format!("{}{}/client-secret/rotated", keyraft.url(), realm.path(path));
    let token = tokens.text("access_token")?;
    assert_eq!(reply(keyraft.http().get(&url).bearer_auth(token)).await?.text("value")?, "**********");
    assert_eq!(reply(keyraft.http().delete(&url).bearer_auth(token)).await?.status, 403);

    let install = format!("{}/clients-registrations/install/shop", realm.issuer());
    for (secret, status) in [(&*new, 200), (SECRET, 401)] {
        assert_eq!(
            reply(keyraft.http().get(&install).basic_auth("shop", Some(secret))).await?.status,
            status
        );
    }
    assert_cause(&realm, "cannot read the current one");
    Ok(())
}

#[crate::ci_test]
async fn policy_expires_secrets_and_rotates_them_for_an_administrator() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let realm = keyraft.realm("rotation", json!({})).await?;
    let older = Shop::open(&realm, "older").await?;
    for (key, secs) in
        [("expiration-period", 0), ("rotated-expiration-period", 1001), ("remaining-rotation-period", 1001)]
    {
        let mut wrong = periods();
        wrong[key] = json!(secs);
        assert!(enforce(&realm, "secret-rotation", wrong).await.is_err(), "{key}");
    }
    enforce(&realm, "secret-rotation", periods()).await?;
    older.sign_in(&realm.person("alice").await?).await?;
    for exempt in
        [json!({ "publicClient": true }), json!({ "publicClient": false, "secret": "${vault.key}" })]
    {
        let id = realm.create("/clients", exempt).await?;
        assert!(read(&realm, &format!("/clients/{id}")).await?["attributes"][EXPIRY].is_null());
    }
    let path = format!("/clients/{}", Shop::open(&realm, "shop").await?.uuid);
    assert!(read(&realm, &path).await?["attributes"][EXPIRY].is_string());

    let longer = format!("{path}/client-secret?gracePeriod=101");
    assert!(admin(&realm, Method::POST, &longer, &Value::Null).await?.starts_with("400"));
    let second = renew(&realm, &path, "").await?;
    assert_eq!(accepted(&realm, "shop", [SECRET, &second]).await?, [true, true]);
    keyraft.advance(Duration::from_secs(700)).await?;
    assert_writing_back_changes_nothing(&realm, &path).await?;
    assert_eq!(accepted(&realm, "shop", [SECRET, &second]).await?, [false, true]);
    keyraft
        .admin(Method::POST, &realm.path(&format!("{path}/certificates/jwt.credential/generate")), None)
        .await?;
    keyraft.advance(Duration::from_secs(301)).await?;
    assert_eq!(accepted(&realm, "older", [SECRET]).await?, [false]);
    assert_eq!(accepted(&realm, "shop", [&second]).await?, [false]);
    assert_cause(&realm, "the client secret has expired");

    assert_eq!(admin(&realm, Method::PUT, &path, &json!({ "name": "Shop" })).await?, "ok");
    let stored = read(&realm, &path).await?;
    assert!(stored["attributes"][ROTATED] == second && stored["secret"] != second, "{stored}");
    let third = stored["secret"].as_str().context("no secret")?;
    assert_eq!(accepted(&realm, "shop", [&second, third]).await?, [true, true]);

    keyraft.advance(Duration::from_mins(20)).await?;
    assert_eq!(admin(&realm, Method::PUT, &path, &json!({ "name": "Later" })).await?, "ok");
    assert_eq!(accepted(&realm, "shop", [third]).await?, [false], "its grace period has passed too");
    Ok(())
}

#[crate::ci_test]
async fn registered_client_renews_its_secret_near_the_expiry_and_cannot_extend_it() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let realm = keyraft.realm("rotation", json!({})).await?;
    enforce(&realm, "secret-rotation", periods()).await?;
    let mut metadata = json!({ "grant_types": ["client_credentials"] });
    let mut last =
        register(&realm, Method::POST, "openid-connect", &initial_token(&realm).await?, &metadata).await?;
    let expiry = |body: &Value| body["client_secret_expires_at"].as_u64().unwrap_or_default();
    assert!(expiry(&last.body).abs_diff(now()? + 1000) < 60, "{last:?}");
    let id = last.text("client_id")?.to_owned();
    let path = format!("openid-connect/{id}");

    for (later, is_renewed) in [(400, false), (250, true), (1001, true)] {
        keyraft.advance(Duration::from_secs(later)).await?;
        (metadata["client_id"], metadata["client_secret"]) = (json!(id), last.body["client_secret"].clone());
        let next =
            register(&realm, Method::PUT, &path, last.text("registration_access_token")?, &metadata).await?;
        let secrets = [last.text("client_secret")?, next.text("client_secret")?];
        assert_eq!([secrets[0] != secrets[1], expiry(&next.body) > expiry(&last.body)], [is_renewed; 2]);
        assert_eq!(accepted(&realm, &id, secrets).await?, [true, true]);
        last = next;
    }
    // The metadata still has the rotated secret.
    let next =
        register(&realm, Method::PUT, &path, last.text("registration_access_token")?, &metadata).await?;
    assert_eq!(next.text("client_secret")?, last.text("client_secret")?);

    let search = format!("/clients?clientId={id}");
    let before = read(&realm, &search).await?;
    let own = json!({ "clientId": id, "secret": metadata["client_secret"], "attributes": {
        ROTATED: "planted", EXPIRY: "4000000000", "client.secret.rotated.expiration.time": "4000000000",
    } });
    let token = next.text("registration_access_token")?;
    assert_eq!(register(&realm, Method::PUT, &format!("default/{id}"), token, &own).await?.status, 200);
    let after = read(&realm, &search).await?;
    for field in ["secret", "attributes"] {
        assert_eq!(after[0][field], before[0][field]);
    }
    Ok(())
}

#[tokio::test]
async fn console_rotates_without_a_policy_and_regenerating_always_revokes() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let realm = keyraft.realm("rotation", json!({})).await?;
    let tab = format!("clients/{}/credentials", Shop::open(&realm, "shop").await?.uuid);
    let mut console = Console::of(&realm).await?;
    let rotate = format!("{tab}/rotate");
    let refused = console.try_submit(&rotate, &[("gracePeriod", "91 days")]).await?;
    assert!(refused.has("[name=gracePeriod][aria-invalid]"), "{}", refused.text());

    let second = console.submit(&rotate, &[("gracePeriod", "2 hours")]).await?.texts("pre").concat();
    assert_eq!(accepted(&realm, "shop", [SECRET, &second]).await?, [true, true]);
    assert!(console.open(&tab).await?.text().contains("works until"));
    console.submit(&format!("{tab}/delete-rotated"), &[]).await?;
    assert_eq!(accepted(&realm, "shop", [SECRET, &second]).await?, [false, true]);

    enforce(&realm, "secret-rotation", json!({})).await?;
    let third = console.submit(&rotate, &[]).await?.texts("pre").concat();
    let fourth = console.submit(&format!("{tab}/regenerate"), &[]).await?.texts("pre").concat();
    assert_eq!(accepted(&realm, "shop", [&second, &third, &fourth]).await?, [false, false, true]);
    Ok(())
}
