//! `openid-client`, for Node.

use std::process::Command;

use anyhow::{Context as _, Result};
use http::Method;
use keyraft_harness::{Agent, Keyraft, find_program, folder, node_modules, skip};
use serde_json::{Value, json};

use crate::script::Script;
use crate::{CALLBACK, KEYRAFT, SECRET, shop};

/// Starts a program next to the packages that it imports; `None` without Node.
pub(crate) fn program(name: &str) -> Result<Option<Script>> {
    let Some(node) = find_program("node").filter(|_| find_program("npm").is_some()) else {
        skip("node and npm are not installed");
        return Ok(None);
    };
    let source = folder().join("clients/node");
    let packages = node_modules("clients", &source)?;
    let program = packages.join(name);
    std::fs::copy(source.join(name), &program)?;
    Script::start(Command::new(node).arg(program).current_dir(packages)).map(Some)
}

#[tokio::test]
async fn openid_client_completes_the_session_lifecycle() -> Result<()> {
    let Some(mut application) = program("openid_client.js")? else { return Ok(()) };
    let keyraft = Keyraft::start(KEYRAFT).await?;
    let realm = keyraft.realm("node", json!({})).await?;
    let alice = realm.person("alice").await?;
    shop(&realm).await?;
    let mut browser = Agent::new(&keyraft);

    let home = "https://shop.example/";
    application.say(&json!({
        "issuer": realm.issuer(), "id": "shop", "secret": SECRET, "redirect": CALLBACK, "home": home,
    }))?;
    for _ in ["plain", "pushed"] {
        let callback = browser.sign_in(&application.hear_url()?, &alice).await?;
        application.say(&json!({ "callback": callback }))?;
    }
    let mut found = application.hear()?;

    let out = found["out"].take();
    let expected = json!({
        "name": "alice", "same": true, "email": "alice@example.com", "active": true, "own": "bearer",
        "exchanged": true,
        "spent": "invalid_grant", "wrong": found["wrong"], "out": null,
    });
    assert_eq!(found, expected);
    assert!(
        found["wrong"].to_string().contains("WWW-Authenticate") || found["wrong"] == "invalid_token",
        "{found}"
    );
    let back = browser.open(out.as_str().context("no way out")?).await?;
    assert_eq!(back.url.as_str(), home);
    Ok(())
}

#[tokio::test]
async fn openid_client_signs_requests_and_verifies_responses() -> Result<()> {
    let Some(mut application) = program("openid_client_signed.js")? else { return Ok(()) };
    let keyraft = Keyraft::start(KEYRAFT).await?;
    let realm = keyraft.realm("signed", json!({})).await?;
    let alice = realm.person("alice").await?;
    application
        .say(&json!({ "issuer": realm.issuer(), "id": "shop", "secret": SECRET, "redirect": CALLBACK }))?;
    let keys = json!({ "keys": [application.hear()?["jwk"].take()] });
    let attributes = json!({
        "use.jwks.string": "true", "jwks.string": keys.to_string(), "request.object.signature.alg": "ES256",
    });
    let client = json!({
        "secret": SECRET, "redirectUris": [CALLBACK], "implicitFlowEnabled": true, "attributes": attributes,
    });
    realm.client("shop", client).await?;
    application.say(&json!({}))?;

    let mut browser = Agent::new(&keyraft);
    for _ in ["signed answer", "hybrid", "detached signature", "implicit", "bound"] {
        let callback = browser.sign_in(&application.hear_url()?, &alice).await?;
        application.say(&json!({ "callback": callback }))?;
    }

    let expected = json!({
        "signed answer": "alice", "hybrid": "alice", "detached signature": "alice", "implicit": "alice",
        "bound": ["dpop", "alice", "useless"],
    });
    assert_eq!(application.hear()?, expected);
    Ok(())
}

#[tokio::test]
async fn openid_client_uses_its_last_two_secrets_under_secret_rotation() -> Result<()> {
    let Some(mut application) = program("openid_client_rotation.js")? else { return Ok(()) };
    let keyraft = Keyraft::start(KEYRAFT).await?;
    // Every update is within the renewal period.
    let periods = json!({ "expiration-period": 900, "rotated-expiration-period": 600, "remaining-rotation-period": 900 });
    let executors = json!([{ "executor": "secret-rotation", "configuration": periods }]);
    let conditions = json!([{ "condition": "any-client", "configuration": {} }]);
    let settings = json!({
        "clientProfiles": { "profiles": [{ "name": "p", "executors": executors }] },
        "clientPolicies": { "policies": [{ "name": "q", "enabled": true, "conditions": conditions, "profiles": ["p"] }] },
    });
    let realm = keyraft.realm("rotating", settings).await?;
    let path = realm.path("/clients-initial-access");
    let initial =
        keyraft.admin(Method::POST, &path, Some(json!({ "count": 3 }))).await?.json::<Value>().await?;

    application.say(&json!({ "issuer": realm.issuer(), "initial": initial["token"] }))?;

    assert_eq!(application.hear()?, json!(vec![[false, true, true]; 3]));
    Ok(())
}

#[tokio::test]
async fn openid_client_registers_itself() -> Result<()> {
    let Some(mut application) = program("openid_client_registered.js")? else { return Ok(()) };
    let keyraft = Keyraft::start(KEYRAFT).await?;
    let realm = keyraft.realm("registered", json!({})).await?;
    let alice = realm.person("alice").await?;
    let path = realm.path("/clients-initial-access");
    let initial =
        keyraft.admin(Method::POST, &path, Some(json!({ "count": 1 }))).await?.json::<Value>().await?;

    application
        .say(&json!({ "issuer": realm.issuer(), "redirect": CALLBACK, "initial": initial["token"] }))?;
    let callback = Agent::new(&keyraft).sign_in(&application.hear_url()?, &alice).await?;
    application.say(&json!({ "callback": callback }))?;

    assert_eq!(
        application.hear()?,
        json!({ "name": "alice", "again": "invalid_token", "renamed": "Shop 2" })
    );
    Ok(())
}

#[tokio::test]
async fn openid_client_requests_claims_and_a_resource() -> Result<()> {
    let Some(mut application) = program("openid_client_claims.js")? else { return Ok(()) };
    let keyraft = Keyraft::start_with(KEYRAFT, &["start-dev", "--features=resource-indicators"], &[]).await?;
    let realm = keyraft.realm("requested", json!({})).await?;
    let alice = realm.person("alice").await?;
    let resource = "https://tools.example/mcp";
    realm.client("tools", json!({ "attributes": { "resource_url": resource } })).await?;
    let mappers = [
        (
            "oidc-claims-param-token-mapper",
            json!({ "id.token.claim": "true", "userinfo.token.claim": "true" }),
        ),
        (
            "oidc-claims-param-value-idtoken-mapper",
            json!({ "id.token.claim": "true", "claim.name": "intent" }),
        ),
        (
            "oidc-audience-mapper",
            json!({ "access.token.claim": "true", "included.client.audience": "tools" }),
        ),
    ];
    let mappers = mappers.map(|(kind, config)| {
        json!({ "name": kind, "protocol": "openid-connect", "protocolMapper": kind, "config": config })
    });
    let client = json!({
        "secret": SECRET, "redirectUris": [CALLBACK], "serviceAccountsEnabled": true,
        "defaultClientScopes": ["basic"], "protocolMappers": mappers,
    });
    realm.client("shop", client).await?;
    application.say(&json!({
        "issuer": realm.issuer(), "id": "shop", "secret": SECRET, "redirect": CALLBACK, "resource": resource,
    }))?;

    let identified = json!(["alice@example.com", "pay-7", null]);
    let expected = json!({
        "supported": true, "identified": [identified, identified], "info": [null, "alice"],
        "audiences": [resource, resource, resource], "refused": ["invalid_target", "invalid_target"],
    });
    let mut browser = Agent::new(&keyraft);
    for request in ["plain", "pushed"] {
        let callback = browser.sign_in(&application.hear_url()?, &alice).await?;
        application.say(&json!({ "callback": callback }))?;
        assert_eq!(application.hear()?, expected, "{request}");
    }
    Ok(())
}

/// Keycloak gives the same answers, except that SPIFFE was not compared.
#[tokio::test]
async fn openid_client_presents_assertions_as_grants_and_as_credentials() -> Result<()> {
    let Some(mut application) = program("openid_client_assertions.js")? else { return Ok(()) };
    let keyraft = Keyraft::start_with(KEYRAFT, &["start-dev", "--features=spiffe"], &[]).await?;
    let mut wanted = application.hear()?;
    let realm = keyraft.realm("assertions", wanted["realm"].take()).await?;
    let providers = realm.path("/identity-provider/instances");
    keyraft.admin(Method::POST, &providers, Some(wanted["spiffe"].take())).await?;

    application.say(&json!({ "issuer": realm.issuer() }))?;

    let expected = json!({
        "grant": ["alice", false, true],
        "replayed": "invalid_grant: Token reuse detected",
        "foreign key": "invalid_grant: Invalid signature",
        "other audience": "invalid_grant: Invalid token audience",
        "own audience": ["alice", false, true],
        "expired": "invalid_grant: Token is not active",
        "old": "invalid_grant: Token was issued too far in the past to be used now",
        "no jti": "invalid_grant: Token jti claim is required",
        "disabled provider": "invalid_grant: No Identity Provider for provided issuer",
        "provider without grants": "invalid_grant: No Identity Provider for provided issuer",
        "unlisted provider": "invalid_grant: Identity Provider is not allowed for the client",
        "username": "invalid_grant: User not found",
        "disabled user": "invalid_grant: User is not enabled",
        "required action": "invalid_grant: Account is not fully set up",
        "client without the grant": "invalid_grant: JWT Authorization Grant is not supported for the requested client",
        "no consent": "invalid_scope: Missing consents for the client asking",
        "job": ["job", "400 invalid_client"],
        "pod": ["pod", "pod"],
        "pod with a foreign key": "401 invalid_client",
        "pod for another audience": "400 invalid_client",
        "pod as another client": "400 invalid_client",
        "pod of another provider": "401 invalid_client",
        "spiffe": "mesh",
        "spiffe type for a pod": "401 invalid_client",
    });
    assert_eq!(application.hear()?, expected);
    Ok(())
}

/// Keycloak gives the same answers.
#[tokio::test]
async fn openid_client_signs_in_through_the_backchannel() -> Result<()> {
    let Some(mut application) = program("openid_client_ciba.js")? else { return Ok(()) };
    let mut wanted = application.hear()?;
    let variable = "KC_SPI_CIBA_AUTH_CHANNEL__CIBA_HTTP_AUTH_CHANNEL__HTTP_AUTHENTICATION_CHANNEL_URI";
    let channel = wanted["channel"].as_str().context("no channel")?;
    let keyraft = Keyraft::start_with(KEYRAFT, &["start-dev"], &[(variable, channel)]).await?;
    let realm = keyraft.realm("backchannel", wanted["realm"].take()).await?;
    realm.person("alice").await?;
    let path = realm.path("/clients-initial-access");
    let initial =
        keyraft.admin(Method::POST, &path, Some(json!({ "count": 2 }))).await?.json::<Value>().await?;

    application.say(&json!({ "issuer": realm.issuer(), "initial": initial["token"] }))?;

    let expected = json!({
        "poll": "alice bearer",
        "denied": "access_denied: not authorized",
        "bound": "alice dpop",
        "unbound": "invalid_grant: DPoP proof is missing",
        "signed": "alice bearer",
        "unsigned": "invalid_request: Missing parameter: 'request' or 'request_uri'",
        "foreign key": "invalid_request: Failed to verify signature",
        "expired": "invalid_request: Request Expired",
        "early": "invalid_request: Request not yet being processed",
        "long": "invalid_request: signed authentication request's available period is long",
        "other aud": "invalid_request: Invalid parameter in the 'request' object: aud",
        "other iss": "invalid_request: Invalid parameter in the 'request' object: iss",
        "no binding_message": "invalid_request: Missing parameter: binding_message",
        "missing": ["exp", "nbf", "aud", "iss", "iat", "jti"],
        "ping": ["alice bearer", "Bearer n0tify"],
    });
    assert_eq!(application.hear()?, expected);
    Ok(())
}
