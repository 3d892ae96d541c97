//! Tokens and request objects in the front channel.

use anyhow::{Context as _, Result};
use aws_lc_rs::hmac::HMAC_SHA256;
use http::Method;
use keyraft_harness::Agent;
use serde_json::{Value, json};
use url::Url;

use crate::{
    keyraft,
    support::{
        forge::{mac, unsigned},
        shop::{REDIRECT, SECRET, Shop, claims, parameter},
    },
};

/// Returns a response parameter from the fragment.
fn member(url: &Url, name: &str) -> Result<String> {
    let fragment = url.fragment().with_context(|| format!("no fragment in {url}"))?;
    parameter(&Url::parse(&format!("http://fragment/?{fragment}"))?, name)
}

#[crate::ci_test]
async fn front_channel_tokens_require_the_implicit_flow() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("front", json!({ "accessTokenLifespanForImplicitFlow": 77 })).await?;
    let alice = realm.person("alice").await?;
    let shop = Shop::open(&realm, "shop").await?;
    let old = Shop::open_with(&realm, "old", json!({ "implicitFlowEnabled": true })).await?;
    let wishes = [("response_type", "id_token token"), ("nonce", "n")];

    let refused = Agent::new(&keyraft).open(&shop.authorize(&wishes)?).await?.url;
    let back = Agent::new(&keyraft).sign_in(&old.authorize(&wishes)?, &alice).await?;

    assert_eq!(member(&refused, "error")?, "unauthorized_client");
    let who = old.userinfo(&member(&back, "access_token")?).await?;
    assert_eq!((who.status, who.text("sub")?), (200, alice.id.as_str()));
    let told = claims(&member(&back, "id_token")?)?;
    assert_eq!((&told["nonce"], told["at_hash"].is_string()), (&json!("n"), true), "{told}");
    assert_eq!(member(&back, "expires_in")?, "77");
    assert!(member(&back, "refresh_token").is_err() && back.query().is_none(), "{back}");
    Ok(())
}

#[tokio::test]
async fn client_policy_forbids_front_channel_tokens() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("kept", json!({})).await?;
    let old = Shop::open_with(&realm, "old", json!({ "implicitFlowEnabled": true })).await?;
    let executors = [json!({ "executor": "reject-implicit-grant", "configuration": {} })];
    let profiles = json!({ "profiles": [{ "name": "strict", "executors": executors }] });
    let policies = json!({ "policies": [{
        "name": "all", "enabled": true, "conditions": [{ "condition": "any-client", "configuration": {} }],
        "profiles": ["strict"],
    }] });
    keyraft.admin(Method::PUT, &realm.path("/client-policies/profiles"), Some(profiles)).await?;
    keyraft.admin(Method::PUT, &realm.path("/client-policies/policies"), Some(policies)).await?;

    let back = Agent::new(&keyraft).open(&old.authorize(&[("response_type", "token")])?).await?.url;

    assert_eq!(member(&back, "error_description")?, "Implicit/Hybrid flow is prohibited.");
    Ok(())
}

#[crate::ci_test]
async fn client_that_must_sign_requests_rejects_unsigned_ones() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("objects", json!({})).await?;
    let attributes = json!({
        "request.object.required": "request only", "request.object.signature.alg": "HS256",
    });
    let shop = Shop::open_with(&realm, "shop", json!({ "attributes": attributes })).await?;
    let wishes =
        json!({ "client_id": "shop", "redirect_uri": REDIRECT, "state": "signed", "prompt": "none" });
    let sign = |secret: &str, more: Value| {
        let mut wishes = wishes.clone();
        if let (Value::Object(wishes), Value::Object(more)) = (&mut wishes, more) {
            wishes.extend(more);
        }
        mac(HMAC_SHA256, secret.as_bytes(), r#"{"alg":"HS256"}"#, &wishes.to_string())
    };
    let ask = async |object: &str| {
        let url = shop.authorize(&[("request", object), ("state", "around")])?;
        anyhow::Ok(Agent::new(&keyraft).open(&url).await?)
    };

    let good = ask(&sign(SECRET, json!({}))).await?;
    assert_eq!(
        (parameter(&good.url, "state")?, parameter(&good.url, "error")?),
        ("signed".into(), "login_required".into())
    );

    let plain = Agent::new(&keyraft).open(&shop.authorize(&[("prompt", "none")])?).await?;
    let mut refused = vec![("plain", plain)];
    for (name, object) in [
        ("unsigned", unsigned(r#"{"alg":"none"}"#, &wishes.to_string())),
        ("forged", sign("guessed", json!({}))),
        ("of another client", sign(SECRET, json!({ "client_id": "other" }))),
        ("of yesterday", sign(SECRET, json!({ "exp": 1_000_000_000 }))),
        ("elsewhere", sign(SECRET, json!({ "redirect_uri": "https://evil.example/" }))),
    ] {
        refused.push((name, ask(&object).await?));
    }
    for (name, page) in refused {
        assert_eq!(page.status, 400, "{name}: {}", page.url);
        assert!(page.url.as_str().starts_with(keyraft.url()), "{name}: {}", page.url);
    }
    Ok(())
}
