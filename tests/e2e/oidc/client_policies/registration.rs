//! Executors that check or configure a client when it is created or updated.

use anyhow::Result;
use http::Method;
use serde_json::{Value, json};

use super::{
    REJECTED, SECURE, admin, condition, create, enforce, enforce_if, initial_token, outcome, register,
};
use crate::{keyraft, support::shop::Shop};

#[crate::ci_test]
async fn client_policy_executors_refuse_or_auto_configure_a_client() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("policy-configure", json!({})).await?;
    let lax = json!({
        "implicitFlowEnabled": true, "directAccessGrantsEnabled": true, "fullScopeAllowed": true,
        "consentRequired": false,
    });
    let metadata = "400 invalid_client_metadata";
    let registration = "400 invalid_registration";

    for (executor, error, pointer, value) in [
        ("consent-required", registration, "/consentRequired", json!(true)),
        ("full-scope-disabled", registration, "/fullScopeAllowed", json!(false)),
        ("reject-implicit-grant", metadata, "/implicitFlowEnabled", json!(false)),
        ("reject-ropc-grant", metadata, "/directAccessGrantsEnabled", json!(false)),
        ("pkce-enforcer", metadata, "/attributes/pkce.code.challenge.method", json!("S256")),
        ("dpop-bind-enforcer", metadata, "/attributes/dpop.bound.access.tokens", json!("true")),
        ("secure-response-type", metadata, "/attributes/id.token.as.detached.signature", json!("true")),
        (
            "holder-of-key-enforcer",
            metadata,
            "/attributes/tls.client.certificate.bound.access.tokens",
            json!("true"),
        ),
    ] {
        enforce(&realm, executor, json!({ "auto-configure": "true" })).await?;
        let path = format!("/clients/{}", realm.client(executor, lax.clone()).await?);
        assert_eq!(keyraft.read(&realm.path(&path)).await?.pointer(pointer), Some(&value), "{executor}");
        assert_eq!(admin(&realm, Method::PUT, &path, &lax).await?, "ok");
        let stored = keyraft.read(&realm.path(&path)).await?;
        assert_eq!(stored.pointer(pointer), Some(&value), "{executor} after an update");

        enforce(&realm, executor, json!({ "auto-configure": false })).await?;
        for got in [create(&realm, lax.clone()).await?, admin(&realm, Method::PUT, &path, &lax).await?] {
            assert!(got.starts_with(error), "{executor}: {got}");
        }
        assert_eq!(admin(&realm, Method::PUT, &path, &stored).await?, "ok", "{executor}");
        assert_eq!(admin(&realm, Method::POST, &format!("{path}/client-secret"), &json!({})).await?, "ok");
    }
    Ok(())
}

#[crate::ci_test]
async fn client_policy_executors_fill_in_and_restrict_authenticators_and_algorithms() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("policy-defaults", json!({})).await?;
    let stored = async |name: &str| -> Result<Value> {
        keyraft.read(&realm.path(&format!("/clients/{}", realm.client(name, json!({})).await?))).await
    };

    let jwt = json!({ "allowed-client-authenticators": ["client-jwt"], "default-client-authenticator": "client-jwt" });
    enforce(&realm, "secure-client-authenticator", jwt).await?;
    assert_eq!(stored("jwt").await?["clientAuthenticatorType"], "client-jwt");
    assert_eq!(
        create(&realm, json!({ "clientAuthenticatorType": "client-secret" })).await?,
        "400 invalid_client_metadata: Invalid client metadata: token_endpoint_auth_method"
    );
    assert_eq!(
        create(&realm, json!({ "clientAuthenticatorType": "client-secret", "publicClient": true })).await?,
        "ok"
    );

    for (executor, attribute) in [
        ("secure-signature-algorithm", "access.token.signed.response.alg"),
        ("secure-ciba-req-sig-algorithm", "ciba.backchannel.auth.request.signing.alg"),
    ] {
        enforce(&realm, executor, json!({ "default-algorithm": "ES256" })).await?;
        assert_eq!(stored(executor).await?["attributes"][attribute], "ES256");
        let weak = create(&realm, json!({ "attributes": { attribute: "RS256" } })).await?;
        assert_eq!(weak, "400 invalid_request: not allowed signature algorithm.");
    }

    enforce(&realm, "secure-logout", json!({})).await?;
    let refused = "400 invalid_registration: Front-channel logout is not allowed for this client";
    assert_eq!(create(&realm, json!({ "frontchannelLogout": true })).await?, refused);
    assert_eq!(
        create(&realm, json!({ "attributes": { "frontchannel.logout.url": SECURE } })).await?,
        refused
    );
    enforce(&realm, "secure-logout", json!({ "allow-front-channel-logout": true })).await?;
    assert_eq!(create(&realm, json!({ "frontchannelLogout": true })).await?, "ok");
    Ok(())
}

#[crate::ci_test]
async fn client_policy_executors_restrict_client_uris() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("policy-uris", json!({})).await?;
    let invalid = |field: &str| format!("400 invalid_client_metadata: Invalid {field}");
    let plain = "http://app.example/x";

    enforce(&realm, "secure-client-uris", json!({})).await?;
    for (client, expected) in [
        (json!({ "redirectUris": [SECURE], "webOrigins": ["+"] }), "ok".to_owned()),
        (json!({ "redirectUris": [plain] }), invalid("redirectUris")),
        (json!({ "redirectUris": ["https://app.example/*"] }), invalid("redirectUris")),
        (json!({ "baseUrl": plain }), invalid("baseUrl")),
        (json!({ "webOrigins": ["*"] }), invalid("webOrigins")),
        (json!({ "attributes": { "jwks.url": plain } }), invalid("jwksUri")),
        (
            json!({ "attributes": { "post.logout.redirect.uris": format!("+##{plain}") } }),
            invalid("postLogoutUris"),
        ),
    ] {
        assert_eq!(create(&realm, client.clone()).await?, expected, "{client}");
    }

    let patterns = json!(["https://app\\.example/.*"]);
    enforce(&realm, "secure-client-uris-pattern", json!({ "allowed-patterns": patterns })).await?;
    assert_eq!(create(&realm, json!({ "redirectUris": [SECURE] })).await?, "ok");
    assert_eq!(create(&realm, json!({ "attributes": { "tosUri": plain } })).await?, invalid("tosUri"));
    let sector = json!({ "redirect_uris": [SECURE], "sector_identifier_uri": plain });
    let refused =
        register(&realm, Method::POST, "openid-connect", &initial_token(&realm).await?, &sector).await?;
    assert_eq!(outcome(&refused), "403 insufficient_scope: invalid_client_metadata");
    let base_only = json!({ "allowed-patterns": patterns, "client-uri-fields": ["baseUrl"] });
    enforce(&realm, "secure-client-uris-pattern", base_only).await?;
    assert_eq!(create(&realm, json!({ "redirectUris": [plain] })).await?, "ok");
    assert_eq!(create(&realm, json!({ "baseUrl": plain })).await?, invalid("baseUrl"));
    Ok(())
}

#[crate::ci_test]
async fn client_policy_redirect_uris_enforcer_applies_each_option() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("policy-redirects", json!({})).await?;
    // Keycloak resolves host names, so these tests use addresses reserved for documentation (RFC 5737).
    let uris = [
        "https://192.0.2.1/cb",
        "http://192.0.2.1/cb",
        "https://192.0.2.1/*",
        "https://192.0.2.2/cb",
        "http://127.0.0.1/cb",
        "http://127.0.0.1:80/cb",
        "http://localhost/cb",
        "http://[::1]/cb",
        "com.example.app:/cb",
        "app:/cb",
    ];
    let all = |option: &str| {
        json!({
            "allow-http-scheme": true, "allow-wildcard-context-path": true, "allow-ipv4-loopback-address": true,
            "allow-ipv6-loopback-address": true, "allow-private-use-uri-scheme": true, option: true,
        })
    };

    // One character for each URI: `y` if it is accepted.
    for (configuration, expected) in [
        (json!({}), "y--y------"),
        (json!({ "allow-http-scheme": true }), "yy-y------"),
        (json!({ "allow-wildcard-context-path": true }), "y-yy------"),
        (json!({ "allow-permitted-domains": ["192\\.0\\.2\\.1"] }), "y---------"),
        (json!({ "allow-http-scheme": true, "allow-ipv4-loopback-address": true }), "yy-yyyy---"),
        (json!({ "allow-http-scheme": true, "allow-ipv6-loopback-address": true }), "yy-y---y--"),
        (json!({ "allow-private-use-uri-scheme": true }), "y--y----yy"),
        (all("oauth-2-0-compliant"), "yy-yyyyyyy"),
        (all("oauth-2-1-compliant"), "y--yy--yy-"),
        (json!({ "allow-open-redirect": true }), "yyyyyyyyyy"),
    ] {
        enforce(&realm, "secure-redirect-uris-enforcer", configuration.clone()).await?;
        let mut accepted = String::new();
        for uri in uris {
            let got = create(&realm, json!({ "redirectUris": [uri] })).await?;
            assert!(
                got == "ok" || got.starts_with("400 invalid_request: Invalid Redirect Uri"),
                "{uri}: {got}"
            );
            accepted.push(if got == "ok" { 'y' } else { '-' });
        }
        assert_eq!(accepted, expected, "{configuration}");
    }
    Ok(())
}

#[crate::ci_test]
async fn client_policies_run_on_dynamic_registration() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("policy-dynamic", json!({ "eventsEnabled": true })).await?;
    let initial = initial_token(&realm).await?;
    let by_token =
        [condition("client-updater-context", json!({ "update-client-source": ["ByInitialAccessToken"] }))];
    let post = async |uri: &str| {
        register(&realm, Method::POST, "openid-connect", &initial, &json!({ "redirect_uris": [uri] })).await
    };

    enforce_if(&realm, &by_token, "secure-redirect-uris-enforcer", json!({})).await?;
    assert_eq!(outcome(&post("http://192.0.2.1/*").await?), "403 insufficient_scope: invalid_request");
    let events = keyraft.read(&realm.path("/events?type=CLIENT_REGISTER_ERROR")).await?;
    assert_eq!(
        events[0]["details"]["client_policy_error_detail"], "Invalid Redirect Uri: invalid uri",
        "{events}"
    );

    enforce_if(&realm, &by_token, "dpop-bind-enforcer", json!({ "auto-configure": true })).await?;
    assert_eq!(post(SECURE).await?.body["dpop_bound_access_tokens"], true);

    enforce(&realm, "registration-access-token-rotation-disabled", json!({})).await?;
    let client = json!({ "clientId": "own" });
    let made = register(&realm, Method::POST, "default", &initial, &client).await?;
    let token = made.text("registrationAccessToken")?;
    for _ in 0..2 {
        assert_eq!(outcome(&register(&realm, Method::PUT, "default/own", token, &client).await?), "ok");
    }

    enforce(&realm, "reject-request", json!({})).await?;
    for (method, path, body) in [
        (Method::GET, "default/own", &Value::Null),
        (Method::GET, "install/own", &Value::Null),
        (Method::PUT, "default/own", &client),
        (Method::DELETE, "default/own", &Value::Null),
    ] {
        let got = register(&realm, method.clone(), path, token, body).await?;
        assert_eq!(outcome(&got), "403 insufficient_scope: invalid_request", "{method} {path}");
    }
    Ok(())
}

#[tokio::test]
async fn client_policies_run_on_admin_operations_but_not_on_partial_import() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("policy-admin", json!({})).await?;
    let gold = json!({ "attributes": { "tier": "gold" } });
    let shop = Shop::open_with(&realm, "shop", gold.clone()).await?;
    let plain = Shop::open(&realm, "plain").await?;
    let attributes = json!({ "attributes": json!([{ "key": "tier", "value": "gold" }]).to_string() });
    enforce_if(&realm, &[condition("client-attributes", attributes)], "reject-request", json!({})).await?;
    let path = format!("/clients/{}", shop.uuid);

    assert_eq!(admin(&realm, Method::GET, &path, &Value::Null).await?, REJECTED);
    assert_eq!(admin(&realm, Method::PUT, &path, &json!({ "name": "New" })).await?, REJECTED);
    assert_eq!(admin(&realm, Method::POST, &format!("{path}/client-secret"), &json!({})).await?, REJECTED);
    assert_eq!(admin(&realm, Method::DELETE, &path, &Value::Null).await?, REJECTED);
    // The condition sees attributes only on the resulting client.
    assert_eq!(create(&realm, gold.clone()).await?, REJECTED);
    assert_eq!(admin(&realm, Method::PUT, &format!("/clients/{}", plain.uuid), &gold).await?, REJECTED);
    assert_eq!(admin(&realm, Method::GET, &format!("/clients/{}", plain.uuid), &Value::Null).await?, "ok");

    let import = json!({ "clients": [{ "clientId": "imported", "attributes": { "tier": "gold" } }] });
    assert_eq!(admin(&realm, Method::POST, "/partialImport", &import).await?, "ok");
    Ok(())
}

#[crate::ci_test]
async fn client_policy_sees_that_a_new_client_is_public_by_default() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("policy-defaults", json!({})).await?;
    let public = [condition("client-access-type", json!({ "type": ["public"] }))];
    enforce_if(&realm, &public, "reject-request", json!({})).await?;

    assert_eq!(create(&realm, json!({ "protocol": "openid-connect" })).await?, REJECTED);
    assert_eq!(create(&realm, json!({ "protocol": "openid-connect", "publicClient": false })).await?, "ok");
    Ok(())
}
