//! Authorization requests, token requests and client authentication.

use keyraft_crypto::{digest, encoding, keys::VerifyingKey};

use super::*;

const FROM_CLIENT: [(&str, &str); 8] = [
    ("prompt", "login"),
    ("login_hint", "a&b=c"),
    ("max_age", "5"),
    ("acr_values", "gold"),
    ("tenant", "t"),
    ("scope", "admin"),
    ("state", "theirs"),
    ("redirect_uri", "https://evil.test"),
];

fn usual_query() -> Value {
    json!({
        "response_type": "code", "client_id": "shop", "state": "st", "redirect_uri": EXCHANGE.redirect_uri,
        "scope": "openid", "nonce": EXCHANGE.nonce, "prompt": "login", "acr_values": "gold",
    })
}

#[tokio::test]
async fn authorization_request_follows_the_settings() {
    let s256 = "E9Melhoa2OwvFrEMTJguCHaoeK1t8URWbuGJSstw-cM";
    for (config, changes) in [
        (json!({}), json!({})),
        (json!({"authorizationUrl": "https://op.test/auth?p=b2c"}), json!({"p": "b2c"})),
        (json!({"defaultScope": "email  profile"}), json!({"scope": "openid email profile"})),
        (json!({"defaultScope": "email openid"}), json!({"scope": "email openid"})),
        (json!({"prompt": "consent", "disableNonce": "true"}), json!({"prompt": "consent", "nonce": null})),
        (
            json!({"loginHint": "true", "passMaxAge": "true", "uiLocales": "true"}),
            json!({"login_hint": "a&b=c", "max_age": "5", "ui_locales": "de"}),
        ),
        (
            json!({"forwardParameters": "tenant, tenant, absent, prompt, scope, state, redirect_uri"}),
            json!({"tenant": "t", "acr_values": null}),
        ),
        (
            json!({"pkceEnabled": "true", "pkceMethod": "S256"}),
            json!({"code_challenge": s256, "code_challenge_method": "S256"}),
        ),
        (
            json!({"pkceEnabled": "true", "pkceMethod": "plain"}),
            json!({"code_challenge": EXCHANGE.code_verifier, "code_challenge_method": "plain"}),
        ),
    ] {
        let query = Mock::oidc(&config).authorization_query(&FROM_CLIENT).await;
        assert_eq!(query, with(usual_query(), &changes), "{config}");
    }
}

/// Returns the form and the `Authorization` header of the token request.
async fn token_request(config: &Value) -> (Value, Option<String>) {
    let mock = Mock::oidc(config);
    mock.redeem().await.unwrap();
    let request = mock.requests(TOKEN).remove(0);
    (
        form(request.body()),
        request.headers().get("authorization").map(|value| value.to_str().unwrap().to_owned()),
    )
}

#[tokio::test]
async fn client_secret_is_sent_in_the_form_or_in_the_header() {
    let usual =
        json!({"grant_type": "authorization_code", "code": "c0de", "redirect_uri": EXCHANGE.redirect_uri});
    for (config, members, basic) in [
        (json!({}), json!({"client_id": "shop", "client_secret": "s:e c"}), None),
        (
            json!({"clientSecret": "", "pkceEnabled": "true"}),
            json!({"client_id": "shop", "code_verifier": EXCHANGE.code_verifier}),
            None,
        ),
        (json!({"clientAuthMethod": "client_secret_basic"}), json!({}), Some("shop:s%3Ae+c")),
        (
            json!({"clientAuthMethod": "client_secret_basic_unencoded"}),
            json!({"client_id": "shop"}),
            Some("shop:s:e c"),
        ),
    ] {
        let header = basic.map(|pair: &str| format!("Basic {}", encoding::base64(pair.as_bytes())));
        assert_eq!(token_request(&config).await, (with(usual.clone(), &members), header), "{config}");
    }
}

#[tokio::test]
async fn client_assertion_is_signed_with_the_secret_or_the_realms_key() {
    let assertion = async |config: Value, key: &VerifyingKey| {
        let (form, header) = token_request(&config).await;
        assert_eq!((header, form.get("client_secret"), &form["client_id"]), (None, None, &json!("shop")));
        assert_eq!(form["client_assertion_type"], "urn:ietf:params:oauth:client-assertion-type:jwt-bearer");
        jose::verify([key], &Algorithm::ALL, form["client_assertion"].as_str().unwrap()).unwrap()
    };
    let secret = VerifyingKey::hmac(b"s:e c", None, Algorithm::HS512).unwrap();

    let config = json!({"clientAuthMethod": "client_secret_jwt", "clientAssertionSigningAlg": "HS512"});
    let shared = assertion(config, &secret).await;
    let config = json!({
        "clientAuthMethod": "private_key_jwt", "clientAssertionAudience": ISSUER, "jwtX509HeadersEnabled": "true",
    });
    let private = assertion(config, KEY.verifying_key()).await;

    let usual =
        json!({"iss": "shop", "sub": "shop", "aud": TOKEN, "iat": NOW, "exp": NOW + 60, "typ": "JWT"});
    assert_eq!(with(json!(shared.claims), &json!({"jti": null})), usual);
    assert_ne!(shared.claims["jti"], private.claims["jti"]);
    assert_eq!((shared.header.kid(), private.header.kid()), (None, Some(KEY.kid())));
    let thumbprint = encoding::base64url(&digest::sha1(KEY.certificate().unwrap()));
    assert_eq!(
        (&private.claims["aud"], private.header.get("x5t")),
        (&json!(ISSUER), Some(&json!(thumbprint)))
    );
}

#[tokio::test]
async fn unusable_settings_are_refused_without_a_request() {
    let private =
        |algorithm| json!({"clientAuthMethod": "private_key_jwt", "clientAssertionSigningAlg": algorithm});
    for (config, reason) in [
        (json!({"tokenUrl": null}), "tokenUrl is not set"),
        (json!({"tokenUrl": "file:///token"}), "not an HTTP URL"),
        (json!({"clientId": " "}), "clientId is not set"),
        (json!({"clientAuthMethod": "tls_client_auth"}), "tls_client_auth"),
        (json!({"clientAuthMethod": "client_secret_basic", "clientSecret": ""}), "clientSecret is not set"),
        (json!({"clientSecret": "${vault.up}"}), "vault"),
        (json!({"pkceEnabled": "true", "pkceMethod": "S512"}), "pkceMethod"),
        (private("HS512"), "does not fit"),
        (private("ES256"), "no active ES256 key"),
    ] {
        let mock = Mock::oidc(&config);
        assert_refused(mock.redeem().await, "Misconfigured", reason);
        assert!(mock.requests.lock().unwrap().is_empty());
    }
    for id in ["twitter", "kubernetes", ""] {
        assert_refused(check_settings(&Mock::of(id, &json!({})).provider), "Misconfigured", id);
        assert!(!signs_in(id));
    }
}

#[tokio::test]
async fn token_endpoint_errors_are_told_apart_and_quote_only_the_code() {
    let mock = Mock::oidc(&json!({}));
    for (status, body, variant, reason) in [
        (400, json!({"error": "invalid_grant", "error_description": "leak"}), "Invalid", "invalid_grant"),
        (200, json!({"error": "bad_code", "access_token": "leak"}), "Invalid", "bad_code"),
        (400, json!({"error": "<b>leak"}), "Invalid", "status 400"),
        (200, json!({"error": {"message": "leak"}, "access_token": "at"}), "Invalid", "status 200"),
        (302, json!({"access_token": "leak"}), "Invalid", "status 302"),
        (401, json!("leak"), "Invalid", "invalid_client"),
        (200, json!({"refresh_token": "leak"}), "Invalid", "no access token"),
        (503, json!({"error": "leak"}), "Unreachable", "status 503"),
        (429, json!({}), "Unreachable", "status 429"),
    ] {
        let result = mock.status(TOKEN, status, &body).redeem().await;
        assert!(!format!("{result:?}").contains("leak"), "{result:?}");
        assert_refused(result, variant, reason);
    }
    assert_refused(mock.redeem_with(&[], &[("code", "")]).await, "Invalid", "no code");
    assert_refused(mock.redeem_with(&[], &[("code", &"x".repeat(20_000))]).await, "Invalid", "longer");
}

#[tokio::test]
async fn refresh_authenticates_the_client_and_returns_the_new_tokens() {
    let mock = Mock::oidc(&json!({}));
    mock.json(TOKEN, &json!({"access_token": "new", "expires_in": 60}));

    let tokens = mock.client().refresh("rt").await.unwrap();

    assert_eq!(
        json!(tokens),
        json!({"access_token": "new", "expires_in": 60, "accessTokenExpiration": NOW + 60})
    );
    assert_eq!(
        form(mock.requests(TOKEN)[0].body()),
        json!({"grant_type": "refresh_token", "refresh_token": "rt", "client_id": "shop", "client_secret": "s:e c"})
    );
    mock.status(TOKEN, 400, &json!({"error": "invalid_grant"}));
    assert_refused(mock.client().refresh("rt").await, "Invalid", "invalid_grant");
}
