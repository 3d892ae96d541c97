//! The JWTs that clients sign: assertions (RFC 7523) and request objects (RFC 9101).

use std::time::{SystemTime, UNIX_EPOCH};

use anyhow::Result;
use aws_lc_rs::hmac::HMAC_SHA256;
use keyraft_harness::Agent;
use serde_json::{Value, json};

use crate::{
    keyraft,
    support::{
        forge::mac,
        shop::{REDIRECT, SECRET, Shop, parameter, reply},
    },
};

const PUSH: &str = "ext/par/request";

fn now() -> Result<f64> {
    Ok(SystemTime::now().duration_since(UNIX_EPOCH)?.as_secs_f64().floor())
}

fn signed(mut claims: Value, more: &Value) -> String {
    for (name, value) in more.as_object().into_iter().flatten() {
        claims[name] = value.clone();
    }
    mac(HMAC_SHA256, SECRET.as_bytes(), r#"{"alg":"HS256"}"#, &claims.to_string())
}

#[crate::ci_test]
async fn client_assertion_names_the_issuer_or_an_endpoint_and_may_have_fractional_times() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("assertions", json!({})).await?;
    Shop::open_with(&realm, "shop", json!({ "clientAuthenticatorType": "client-secret-jwt" })).await?;
    let now = now()?;
    let introspect = "token/introspect";

    for (jti, (endpoint, claims, is_accepted)) in (0..).zip([
        (PUSH, json!({}), true),
        (PUSH, json!({ "aud": realm.endpoint("token") }), true),
        (PUSH, json!({ "aud": realm.endpoint(PUSH) }), true),
        (introspect, json!({ "aud": realm.endpoint(introspect) }), true),
        (PUSH, json!({ "aud": [realm.issuer(), realm.endpoint("token")] }), true),
        (PUSH, json!({ "aud": [realm.issuer(), "https://other.example"] }), false),
        (PUSH, json!({ "aud": [] }), false),
        (PUSH, json!({ "aud": realm.endpoint("userinfo") }), false),
        (PUSH, json!({ "exp": now - 60.5 }), false),
        (PUSH, json!({ "nbf": now + 200.5 }), false),
        (PUSH, json!({ "iat": now + 200.5 }), false),
    ]) {
        let usual = json!({
            "iss": "shop", "sub": "shop", "aud": realm.issuer(), "jti": format!("jti-{jti}"),
            "iat": now + 0.5, "exp": now + 300.5,
        });
        let form = [
            ("client_assertion_type", "urn:ietf:params:oauth:client-assertion-type:jwt-bearer"),
            ("client_assertion", &signed(usual, &claims)),
            ("response_type", "code"),
            ("redirect_uri", REDIRECT),
            ("token", "unknown"),
        ];
        let answer = reply(keyraft.http().post(realm.endpoint(endpoint)).form(&form)).await?;
        assert_eq!(answer.status < 300, is_accepted, "{claims}: {answer:?}");
    }
    Ok(())
}

#[tokio::test]
async fn client_assertion_beside_another_client_id_is_refused() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("assertions", json!({})).await?;
    for name in ["shop", "bank"] {
        Shop::open_with(&realm, name, json!({ "clientAuthenticatorType": "client-secret-jwt" })).await?;
    }
    Shop::open(&realm, "plain").await?;
    let now = now()?;

    for (named, expected) in [("bank", (400, "invalid_client")), ("plain", (401, "unauthorized_client"))] {
        let claims = json!({ "iss": "shop", "sub": "shop", "aud": realm.issuer(), "jti": named, "iat": now, "exp": now + 60.0 });
        let form = [
            ("client_assertion_type", "urn:ietf:params:oauth:client-assertion-type:jwt-bearer"),
            ("client_assertion", &signed(claims, &json!({}))),
            ("client_id", named),
            ("grant_type", "client_credentials"),
        ];
        let answer = reply(keyraft.http().post(realm.endpoint("token")).form(&form)).await?;
        assert_eq!(answer.refusal(), expected, "{named}");
    }
    Ok(())
}

#[crate::ci_test]
async fn request_object_is_refused_if_expired_or_for_another_audience() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("objects", json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let usual = json!({ "client_id": "shop", "response_type": "code", "redirect_uri": REDIRECT });
    let now = now()?;

    for (claims, is_accepted) in [
        (json!({ "exp": now + 300.5, "nbf": now - 0.5, "aud": realm.issuer() }), true),
        (json!({ "aud": ["https://other.example", realm.endpoint("auth")] }), true),
        (json!({ "exp": now - 60.5 }), false),
        (json!({ "exp": "1000000000" }), false),
        (json!({ "exp": "yesterday" }), false),
        (json!({ "nbf": now + 300.5 }), false),
        (json!({ "aud": "https://other.example" }), false),
        (json!({ "aud": format!("{}-other", realm.issuer()) }), false),
    ] {
        let object = signed(usual.clone(), &claims);
        let page = Agent::new(&keyraft).open(&shop.authorize(&[("request", &object)])?).await?;
        let pushed = shop.post(PUSH, &[("request", &object)]).await?;

        let expected = if is_accepted { (200, 201) } else { (400, 400) };
        assert_eq!((page.status, pushed.status), expected, "{claims}");
    }
    Ok(())
}

#[crate::ci_test]
async fn parameters_outside_a_request_object_count_unless_the_client_must_sign() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("objects", json!({})).await?;
    let must_sign =
        json!({ "request.object.required": "request only", "request.object.signature.alg": "HS256" });

    for (name, attributes, state) in
        [("may-sign", json!({}), Some("outside")), ("must-sign", must_sign, None)]
    {
        let shop = Shop::open_with(&realm, name, json!({ "attributes": attributes })).await?;
        let object =
            signed(json!({ "client_id": name, "redirect_uri": REDIRECT, "prompt": "none" }), &json!({}));

        let url = shop.authorize(&[("request", &object), ("state", "outside")])?;
        let back = Agent::new(&keyraft).open(&url).await?.url;

        assert_eq!(parameter(&back, "error")?, "login_required");
        assert_eq!(parameter(&back, "state").ok().as_deref(), state, "{name}");
        let url = shop.authorize(&[("request", &object), ("max_age", "0")])?;
        let is_refused = Agent::new(&keyraft).open(&url).await?.status == 400;
        assert_eq!(is_refused, state.is_none(), "{name}");
    }
    Ok(())
}
