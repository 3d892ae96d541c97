//! Executors that check authorization requests, pushed or not.

use anyhow::Result;
use keyraft_harness::Agent;
use serde_json::{Value, json};

use super::{
    S256, SECURE, VERIFIER, assert_page, authorize, condition, enforce, enforce_if, now, open, outcome,
    public_client,
};
use crate::{
    keyraft,
    support::{
        flow_builders::{flow, step},
        forge::unsigned,
        shop::{REDIRECT, Shop, parameter},
    },
};

const CODE_REQUEST: [(&str, &str); 3] =
    [("response_type", "code"), ("redirect_uri", REDIRECT), ("scope", "openid")];

/// Pushes a request and returns the authorization URL that refers to it.
async fn push(shop: &Shop<'_>, form: &[(&str, &str)]) -> Result<String> {
    let pushed = shop.post("ext/par/request", form).await?;
    let endpoint = shop.realm.endpoint("auth");
    let uri = pushed.text("request_uri")?;
    Ok(format!("{endpoint}?client_id={}&request_uri={uri}", shop.client_id))
}

#[crate::ci_test]
async fn client_policy_executors_check_authorization_parameters() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("policy-authorize", json!({})).await?;
    let settings = json!({ "implicitFlowEnabled": true, "redirectUris": [REDIRECT, SECURE] });
    let shop = Shop::open_with(&realm, "shop", settings).await?;
    let kiosk = public_client(&realm).await?;
    let nonce = ("nonce", "n");
    let long = "n".repeat(4001);
    let hybrid = vec![("response_type", "code id_token"), nonce];
    let with_token = vec![("response_type", "code id_token token"), nonce];
    let plain = vec![("code_challenge", VERIFIER), ("code_challenge_method", "plain")];
    let binds_code = json!({ "enforce-authorization-code-binding-to-dpop": true });
    let allows_token = json!({ "allow-token-response-type": true });
    let on_localhost = json!({ "allow-http-on-localhost": true });

    for (executor, configuration, refused, description, accepted) in [
        ("secure-session", json!({}), vec![], "Missing parameter: nonce", vec![nonce]),
        (
            "secure-session",
            json!({}),
            vec![("nonce", &*long)],
            "Missing parameter: nonce",
            vec![("scope", "email")],
        ),
        ("pkce-enforcer", json!({}), vec![], "Missing parameter: code_challenge_method", S256.to_vec()),
        (
            "pkce-enforcer",
            json!({}),
            plain,
            "Invalid parameter: invalid code_challenge_method",
            S256.to_vec(),
        ),
        ("reject-implicit-grant", json!({}), hybrid.clone(), "Implicit/Hybrid flow is prohibited.", vec![]),
        ("secure-client-uris", json!({}), vec![], "Invalid redirect_uri", vec![("redirect_uri", SECURE)]),
        ("secure-response-type", json!({}), vec![], "invalid response_type", vec![("response_mode", "jwt")]),
        ("secure-response-type", json!({}), with_token.clone(), "invalid response_type", hybrid),
        (
            "secure-response-type",
            allows_token,
            vec![("response_type", "token")],
            "invalid response_type",
            with_token,
        ),
        (
            "dpop-bind-enforcer",
            binds_code,
            vec![],
            "Missing parameter: dpop_jkt",
            vec![("dpop_jkt", VERIFIER)],
        ),
    ] {
        enforce(&realm, executor, configuration).await?;
        assert_eq!(
            authorize(&shop, &refused).await?,
            format!("invalid_request: {description}"),
            "{executor}"
        );
        assert_eq!(authorize(&shop, &accepted).await?, "login", "{executor}");
    }

    enforce(&realm, "secure-client-uris", on_localhost).await?;
    assert_eq!(authorize(&shop, &[]).await?, "login");
    enforce(&realm, "confidential-client", json!({})).await?;
    assert_eq!(authorize(&kiosk, &[]).await?, "invalid_client: invalid client access type: public");
    assert_eq!(authorize(&shop, &[]).await?, "login");
    enforce(&realm, "secure-redirect-uris-enforcer", json!({})).await?;
    assert_page(&authorize(&shop, &[]).await?, "Invalid Redirect Uri: invalid loopback address");
    let confidential = [condition("client-access-type", json!({ "type": ["confidential"] }))];
    enforce_if(&realm, &confidential, "secure-redirect-uris-enforcer", json!({})).await?;
    let pushed = open(&realm, &push(&shop, &CODE_REQUEST).await?).await?;
    assert_eq!(pushed, "invalid_request: Invalid Redirect Uri: invalid loopback address");
    Ok(())
}

#[crate::ci_test]
async fn client_policy_executors_check_pushed_requests() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("policy-par", json!({})).await?;
    let shop = Shop::open_with(&realm, "shop", json!({ "implicitFlowEnabled": true })).await?;
    let request = [&CODE_REQUEST[..], &[("client_id", "shop")]].concat();

    enforce(&realm, "secure-par-content", json!({})).await?;
    assert_page(&authorize(&shop, &[]).await?, "PAR request_uri not included.");
    assert_eq!(open(&realm, &format!("{}&scope=openid", push(&shop, &request).await?)).await?, "login");
    let extended = open(&realm, &format!("{}&state=added", push(&shop, &request).await?)).await?;
    assert_page(&extended, "PAR request did not include query parameter");
    assert_eq!(
        outcome(&shop.post("ext/par/request", &request[..1]).await?),
        "400 invalid_request: PAR is required to have a 'redirect_uri' parameter"
    );

    enforce(&realm, "reject-implicit-grant", json!({})).await?;
    let implicit =
        shop.post("ext/par/request", &[("response_type", "token"), ("redirect_uri", REDIRECT)]).await?;
    assert_eq!(outcome(&implicit), "400 invalid_request: Implicit/Hybrid flow is prohibited.");
    Ok(())
}

#[crate::ci_test]
async fn client_policy_request_object_executor_checks_claims() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("policy-objects", json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let now = now()?;
    let object = |name: &str, value: Value| {
        let mut claims = json!({
            "client_id": "shop", "response_type": "code", "redirect_uri": REDIRECT, "scope": "openid",
            "state": "xyz", "aud": [realm.issuer()], "nbf": now, "exp": now + 600,
        });
        claims[name] = value;
        claims.as_object_mut().into_iter().for_each(|claims| claims.retain(|_, value| !value.is_null()));
        unsigned(r#"{"alg":"none"}"#, &claims.to_string())
    };
    let invalid = |description: &str| format!("invalid_request_object: {description}");
    enforce(&realm, "secure-request-object", json!({ "available-period": "900" })).await?;

    assert_eq!(
        authorize(&shop, &[]).await?,
        "invalid_request: Missing parameter: 'request' or 'request_uri'"
    );
    let mismatch = "invalid_request: Invalid parameter. Parameters in 'request' object not matching with request parameters";
    for (name, value, expected) in [
        ("iat", json!(now), "login".to_owned()),
        ("exp", Value::Null, invalid("Missing parameter in the 'request' object: exp")),
        ("exp", json!(now - 3600), invalid("Request Expired")),
        ("nbf", json!(now + 500), invalid("Request not yet being processed")),
        ("nbf", Value::Null, invalid("Missing parameter in the 'request' object: nbf")),
        ("exp", json!(now + 901), invalid("Request's available period is long")),
        ("iat", json!(now + 500), invalid("Request issued in the future")),
        ("aud", Value::Null, invalid("Missing parameter in the 'request' object: aud")),
        ("aud", json!(SECURE), invalid("Invalid parameter in the 'request' object: aud")),
        ("state", json!("other"), mismatch.to_owned()),
    ] {
        assert_eq!(authorize(&shop, &[("request", &object(name, value))]).await?, expected, "{name}");
    }

    let pushed = push(&shop, &[("request", &object("iat", json!(now)))]).await?;
    assert_eq!(open(&realm, &pushed).await?, "login");
    let pushed = push(&shop, &[("request", &object("aud", json!(SECURE)))]).await?;
    assert_eq!(
        open(&realm, &pushed).await?,
        "invalid_request_uri: Invalid parameter in the 'request' object: aud"
    );
    let plain = open(&realm, &push(&shop, &CODE_REQUEST).await?).await?;
    assert_eq!(plain, "invalid_request: Invalid parameter: : 'request' or 'request_uri'");

    enforce(&realm, "secure-request-object", json!({ "verify-nbf": false })).await?;
    assert_eq!(authorize(&shop, &[("request", &object("nbf", Value::Null))]).await?, "login");
    assert_page(
        &authorize(&shop, &[("request", &object("nbf", json!(now + 500)))]).await?,
        "Invalid Request",
    );
    Ok(())
}

#[crate::ci_test]
async fn client_policy_pkce_enforcer_refuses_an_earlier_code_without_a_challenge() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("policy-pkce", json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person("alice").await?;
    let mut agent = Agent::new(&keyraft);
    let earlier = shop.code(&mut agent, &alice).await?;
    enforce(&realm, "pkce-enforcer", json!({})).await?;

    assert_eq!(outcome(&shop.redeem(&earlier).await?), "400 invalid_grant: PKCE code verifier not specified");
    let code = parameter(&agent.sign_in(&shop.authorize(&S256)?, &alice).await?, "code")?;
    let form = [
        ("grant_type", "authorization_code"),
        ("code", &code),
        ("redirect_uri", REDIRECT),
        ("code_verifier", VERIFIER),
    ];
    assert_eq!(outcome(&shop.token(&form).await?), "ok");
    Ok(())
}

#[tokio::test]
async fn client_policy_auth_flow_enforcer_selects_the_browser_flow() -> Result<()> {
    let keyraft = keyraft().await?;
    let steps = ["auth-username-password-form", "deny-access-authenticator"].map(|id| step(id, "REQUIRED"));
    let flows = json!({ "authenticationFlows": [flow("closed", true, steps.to_vec())] });
    let realm = keyraft.realm("policy-flow", flows).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person("alice").await?;
    let phone = [condition("client-scopes", json!({ "type": "Optional", "scopes": ["phone"] }))];
    enforce_if(&realm, &phone, "auth-flow-enforcer", json!({ "auth-flow-alias": "closed" })).await?;
    let mut agent = Agent::new(&keyraft);

    let denied = Agent::new(&keyraft).sign_in_to(&shop.authorize(&[("scope", "phone")])?, &alice).await?;
    shop.code(&mut agent, &alice).await?;
    let signed_in = agent.sign_in_to(&shop.authorize(&[("scope", "phone")])?, &alice).await?;

    for page in [denied, signed_in] {
        assert!(page.status >= 400 && page.body.contains("Access denied"), "{page:?}");
    }
    Ok(())
}

#[crate::ci_test]
async fn client_policy_is_not_evaded_by_a_login_page_from_before_it() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("policy-later", json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person("alice").await?;
    let mut agent = Agent::new(&keyraft);
    let page = agent.open(&shop.authorize(&[])?).await?;

    enforce(&realm, "secure-par-content", json!({})).await?;
    let back = crate::login::page::try_password(&mut agent, &page, "alice", &alice.password).await?;

    assert_eq!(crate::support::shop::parameter(&back.url, "error")?, "temporarily_unavailable");
    Ok(())
}
