//! The requests of the OpenID Connect conformance plans for dynamically registered clients.

use anyhow::{Context as _, Result};
use axum::{Router, routing::get};
use http::Method;
use keyraft_crypto::{
    encoding::base64url,
    jose::jwe::EncryptedToken,
    keys::{Curve, KeyMaterial},
};
use keyraft_harness::{Agent, provider::overridden};
use serde_json::{Value, json};
use tokio::net::TcpListener;
use url::Url;

use crate::{
    keyraft,
    support::shop::{REDIRECT, claims, parameter, reply},
};

/// Serves documents at their paths on loopback, and returns the base URL.
async fn serve(documents: Vec<(&'static str, String)>) -> Result<String> {
    let listener = TcpListener::bind("127.0.0.1:0").await?;
    let url = format!("http://{}", listener.local_addr()?);
    let mut router = Router::new();
    for (path, body) in documents {
        router = router.route(path, get(move || std::future::ready(body.clone())));
    }
    tokio::spawn(axum::serve(listener, router).into_future());
    Ok(url)
}

#[crate::ci_test]
async fn registered_client_gets_its_urls_back_and_signs_in_with_them() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("self-registered", json!({})).await?;
    let http = keyraft.http();
    let alice = realm.person("alice").await?;
    let key = KeyMaterial::generate_ecdh(Curve::P256)?;
    let object = json!({ "redirect_uri": REDIRECT, "state": "inside", "nonce": "n" }).to_string();
    let site = serve(vec![
        ("/sector", json!([REDIRECT]).to_string()),
        ("/other-sector", json!(["https://other.test/callback"]).to_string()),
        ("/jwks", json!({ "keys": [key.encryption_jwk("ECDH-ES")?] }).to_string()),
        ("/request", format!("{}.{}.", base64url(br#"{"alg":"none"}"#), base64url(object.as_bytes()))),
    ])
    .await?;
    let metadata = json!({
        "redirect_uris": [REDIRECT], "subject_type": "pairwise", "sector_identifier_uri": format!("{site}/sector"),
        "request_uris": [format!("{site}/request#old")], "initiate_login_uri": "https://shop.test/start",
        "jwks_uri": format!("{site}/jwks"), "id_token_encrypted_response_alg": "ECDH-ES",
        "backchannel_logout_uri": "https://shop.test/out", "backchannel_logout_revoke_offline_tokens": true,
    });
    let path = realm.path("/clients-initial-access");
    let initial: Value = keyraft.admin(Method::POST, &path, Some(json!({}))).await?.json().await?;
    let initial = initial["token"].as_str().context("no initial access token")?;
    let endpoint = format!("{}/clients-registrations/openid-connect", realm.issuer());
    let register = |metadata: &Value| reply(http.post(&endpoint).bearer_auth(initial).json(metadata));

    for wrong in [
        json!({ "initiate_login_uri": "http://shop.test/start" }),
        json!({ "initiate_login_uri": format!("https://shop.test/{}", "a".repeat(2_000)) }),
        json!({ "sector_identifier_uri": format!("{site}/other-sector") }),
    ] {
        let refused = register(&overridden(metadata.clone(), &wrong)).await?;
        assert_eq!(refused.refusal(), (400, "invalid_client_metadata"), "{wrong}");
    }
    let made = register(&metadata).await?;
    let own = http.get(made.text("registration_client_uri")?);
    let read = reply(own.bearer_auth(made.text("registration_access_token")?)).await?;
    for (name, value) in metadata.as_object().into_iter().flatten() {
        assert_eq!((&made.body[name], &read.body[name]), (value, value), "{name}");
    }

    // The fragment of a request URI changes with its content, so only the rest must be registered.
    let id = made.text("client_id")?;
    let authorize = |uri: String| {
        let query = [
            ("client_id", id),
            ("response_type", "code"),
            ("scope", "openid"),
            ("request_uri", uri.as_str()),
        ];
        Url::parse_with_params(&realm.endpoint("auth"), query).map(String::from)
    };
    let mut agent = Agent::new(&keyraft);
    assert_eq!(agent.open(&authorize(format!("{site}/request?other#old"))?).await?.status, 400);
    let back = agent.sign_in(&authorize(format!("{site}/request#new"))?, &alice).await?;
    assert_eq!(parameter(&back, "state")?, "inside");

    let code = parameter(&back, "code")?;
    let form = [("grant_type", "authorization_code"), ("code", code.as_str()), ("redirect_uri", REDIRECT)];
    let request = http.post(realm.endpoint("token")).basic_auth(id, Some(made.text("client_secret")?));
    let tokens = reply(request.form(&form)).await?;
    let encrypted = EncryptedToken::parse(tokens.text("id_token")?)?;
    let signed = encrypted.decrypt([&key]).context("not encrypted to the key at jwks_uri")?;
    let identified = claims(&String::from_utf8(signed)?)?;
    assert_eq!(identified["nonce"], "n");
    assert_ne!(identified["sub"], json!(alice.id));
    Ok(())
}

#[tokio::test]
async fn a_registrants_mappers_write_no_identity_audience_level_or_authority() -> Result<()> {
    let keyraft = crate::in_process(&[]).await?;
    let realm = keyraft.realm("mappers", json!({})).await?;
    let initial = crate::tokens::eligibility::admin(
        &realm,
        Method::POST,
        "/clients-initial-access",
        json!({ "count": 9 }),
    )
    .await?;
    let forged = [
        "sub",
        " sub",
        "aud",
        "acr",
        "email",
        "groups",
        "realm_access.roles",
        "resource_access",
        "resource_access.api.roles",
    ];
    for kind in ["oidc-usermodel-attribute-mapper", "oidc-usermodel-property-mapper"] {
        for (claim, status) in forged.map(|claim| (claim, 403)).into_iter().chain([("nickname", 201)]) {
            let config =
                json!({ "claim.name": claim, "user.attribute": "firstName", "access.token.claim": "true" });
            let mapper = json!({ "name": "own", "protocol": "openid-connect", "protocolMapper": kind, "config": config });
            let request = keyraft.http().post(format!("{}/clients-registrations/default", realm.issuer()));
            let made = reply(
                request.bearer_auth(initial.text("token")?).json(&json!({ "protocolMappers": [mapper] })),
            )
            .await?;
            assert_eq!(made.status, status, "{kind} {claim}: {}", made.body);
        }
    }
    Ok(())
}
