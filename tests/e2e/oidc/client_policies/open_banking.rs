//! The global profiles, Open Banking intents, and the level of a flow that a policy selects.

use anyhow::Result;
use axum::{Json, Router, routing::post};
use keyraft_harness::{Agent, Answer};
use serde_json::{Value, json};
use tokio::net::TcpListener;

use super::{S256, SECURE, authorize, condition, enforce, enforce_if, open, set_policy};
use crate::{
    keyraft,
    support::{
        flow_builders::{flow, step},
        shop::{Shop, claims, parameter},
    },
};

const INTENT: &str = "intent-client-bind-checker";

/// A service in which only the intent `pay-7` exists, and belongs to `shop`.
async fn intent_service(Json(question): Json<Value>) -> Json<Value> {
    if question["intent_id"] == "broken" {
        return Json(json!({}));
    }
    Json(json!({ "is_bound": question == json!({ "intent_id": "pay-7", "client_id": "shop" }) }))
}

#[crate::ci_test]
async fn client_policy_intent_checker_asks_its_service_before_the_login() -> Result<()> {
    let keyraft = keyraft().await?;
    if keyraft.skip_unless_own() {
        return Ok(());
    }
    let realm = keyraft.realm("policy-intent", json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let other = Shop::open(&realm, "other").await?;
    let listener = TcpListener::bind("127.0.0.1:0").await?;
    let url = format!("http://{}/bound", listener.local_addr()?);
    tokio::spawn(axum::serve(listener, Router::new().route("/bound", post(intent_service))).into_future());
    let demand = |value: &str| json!({ "essential": true, "value": value });

    enforce(&realm, INTENT, json!({ "intent-name": "intent" })).await?;
    assert_eq!(
        authorize(&shop, &[]).await?,
        "server_error: invalid Intent Client Bind Check Endpoint setting"
    );
    enforce(&realm, INTENT, json!({ "intent-name": "intent", "intent-client-bind-check-endpoint": url }))
        .await?;
    assert_eq!(
        authorize(&shop, &[]).await?,
        "invalid_request: no claim for an intent value in an authorization request"
    );
    for (client, claim, refusal) in [
        (&shop, demand("pay-7"), None),
        (&other, demand("pay-7"), Some("The intent is not bound with the client")),
        (&shop, demand("pay-8"), Some("The intent is not bound with the client")),
        (&shop, demand("broken"), Some("checking intent bound with client failed")),
        (&shop, json!({ "value": "pay-7" }), Some("not specifying a claim for an intent as essential claim")),
        (&shop, json!({ "essential": true, "value": 7 }), Some("invalid intent value")),
        (&shop, Value::Null, Some("no claim for an intent value for ID token")),
    ] {
        let requested = json!({ "id_token": { "intent": claim } }).to_string();
        let expected = refusal.map_or_else(|| "login".to_owned(), |text| format!("invalid_request: {text}"));
        assert_eq!(authorize(client, &[("claims", &requested)]).await?, expected, "{requested}");
    }
    Ok(())
}

/// The `acr` of the ID token for the code in this redirect.
async fn acr(shop: &Shop<'_>, back: &Answer) -> Result<Value> {
    let tokens = shop.redeem(&parameter(&back.url, "code")?).await?;
    Ok(claims(tokens.text("id_token")?)?["acr"].clone())
}

#[crate::ci_test]
async fn client_policy_flow_level_is_reached_only_through_that_flow() -> Result<()> {
    let keyraft = keyraft().await?;
    if keyraft.skip_unless_own() {
        return Ok(());
    }
    let steps = ["auth-cookie", "auth-username-password-form"].map(|id| step(id, "ALTERNATIVE"));
    let settings =
        json!({ "registrationAllowed": true, "authenticationFlows": [flow("strong", true, steps.to_vec())] });
    let realm = keyraft.realm("policy-level", settings).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person("alice").await?;
    let phone = [condition("client-scopes", json!({ "type": "Optional", "scopes": ["phone"] }))];
    let selected = json!({ "auth-flow-alias": "strong", "auth-flow-loa": 2 });
    enforce_if(&realm, &phone, "auth-flow-enforcer", selected).await?;
    let scope = ("scope", "openid phone");
    let mut agent = Agent::new(&keyraft);
    let essential = ("claims", r#"{"id_token":{"acr":{"essential":true,"values":["2"]}}}"#);

    for (parameters, expected) in [(vec![], "1"), (vec![scope], "0"), (vec![scope, essential], "2")] {
        let back = agent.sign_in_to(&shop.authorize(&parameters)?, &alice).await?;
        assert_eq!(acr(&shop, &back).await?, expected, "{parameters:?}");
    }

    let mut agent = Agent::new(&keyraft);
    let mut form = agent.open(&shop.authorize(&[scope, ("prompt", "create")])?).await?.form()?;
    for name in ["username", "firstName", "lastName"] {
        form.fill(name, "bob");
    }
    form.fill("email", "bob@example.com");
    for name in ["password", "password-confirm"] {
        form.fill(name, "long walks");
    }
    assert_eq!(acr(&shop, &agent.send(&form).await?).await?, "1");
    Ok(())
}

#[crate::ci_test]
async fn client_policy_global_profiles_are_listed_on_request_and_not_stored() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("policy-global", json!({})).await?;
    let path = realm.path("/client-policies/profiles");

    let listed = keyraft.read(&format!("{path}?include-global-profiles=true")).await?;
    keyraft.admin(http::Method::PUT, &path, Some(listed.clone())).await?;

    assert_eq!(listed["globalProfiles"].as_array().map(Vec::len), Some(10));
    assert_eq!(listed["globalProfiles"][1]["name"], "fapi-1-advanced");
    assert_eq!(keyraft.read(&path).await?, json!({ "profiles": [] }));
    Ok(())
}

/// Keycloak accepts this request.
#[tokio::test]
async fn client_policy_fapi_2_requires_a_pushed_request_under_a_late_condition() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("policy-pushed", json!({})).await?;
    Shop::open_with(&realm, "shop", json!({ "redirectUris": [SECURE] })).await?;
    let conditions = [condition("client-access-type", json!({ "type": ["confidential"] }))];
    set_policy(&realm, json!({ "conditions": conditions, "profiles": ["fapi-2-security-profile"] })).await?;

    let request = [("client_id", "shop"), ("response_type", "code"), ("redirect_uri", SECURE)];
    let url = url::Url::parse_with_params(&realm.endpoint("auth"), request.into_iter().chain(S256))?;

    assert_eq!(open(&realm, url.as_str()).await?, "invalid_request: PAR request_uri not included.");
    Ok(())
}
