//! Dynamic client registration (RFC 7591, RFC 7592).

use anyhow::Result;
use futures::future::join_all;
use http::Method;
use keyraft_harness::{Keyraft, Realm};
use serde_json::{Value, json};

use crate::{
    admin::permissions::give_admin_roles,
    keyraft,
    support::shop::{REDIRECT, Reply, Shop, reply},
};

/// Creates an initial access token for that many clients.
async fn initial(keyraft: &Keyraft, realm: &Realm<'_>, count: u32) -> Result<String> {
    let path = realm.path("/clients-initial-access");
    let answer = keyraft.admin(Method::POST, &path, Some(json!({ "count": count }))).await?;
    Ok(answer.json::<Value>().await?["token"].as_str().unwrap_or_default().to_owned())
}

async fn ask(realm: &Realm<'_>, (method, path): (Method, &str), token: &str, body: &Value) -> Result<Reply> {
    let url = format!("{}/clients-registrations/{path}", realm.issuer());
    let request = realm.keyraft().http().request(method, url).json(body);
    reply(if token.is_empty() { request } else { request.bearer_auth(token) }).await
}

#[crate::ci_test]
async fn initial_access_token_is_limited_to_its_count() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("registering", json!({})).await?;
    let token = initial(&keyraft, &realm, 3).await?;
    let wishes = json!({ "redirect_uris": [REDIRECT] });
    let create = (Method::POST, "openid-connect");

    // A failed registration does not count.
    let wrong = json!({ "redirect_uris": ["javascript:alert(1)"] });
    let refused = ask(&realm, create.clone(), &token, &wrong).await?;
    let answers = join_all((0..12).map(|_| ask(&realm, create.clone(), &token, &wishes))).await;
    let stranger = ask(&realm, create, "", &wishes).await?;

    assert_eq!(refused.refusal(), (400, "invalid_redirect_uri"));
    let statuses: Vec<u16> = answers.into_iter().map(|answer| Ok(answer?.status)).collect::<Result<_>>()?;
    assert_eq!(statuses.iter().filter(|status| **status == 201).count(), 3, "{statuses:?}");
    assert!(statuses.iter().all(|status| [201, 401].contains(status)), "{statuses:?}");
    assert_eq!(stranger.refusal(), (403, "insufficient_scope"));
    Ok(())
}

#[crate::ci_test]
async fn registration_token_updates_only_its_own_client() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("itself", json!({})).await?;
    Shop::open(&realm, "shop").await?;
    let token = initial(&keyraft, &realm, 9).await?;
    let wishes = json!({ "clientId": "mine", "redirectUris": [REDIRECT] });
    let made = ask(&realm, (Method::POST, "default"), &token, &wishes).await?;
    let own = made.text("registrationAccessToken")?;

    let flows = json!({ "clientId": "mine", "authenticationFlowBindingOverrides": { "browser": "x" } });
    let weaker = ask(&realm, (Method::PUT, "default/mine"), own, &flows).await?;
    let mapper = json!({
        "name": "admin", "protocol": "openid-connect", "protocolMapper": "oidc-hardcoded-role-mapper",
        "config": { "role": "realm-management.realm-admin" },
    });
    let mighty = json!({ "clientId": "mighty", "protocolMappers": [mapper] });
    let mighty = ask(&realm, (Method::POST, "default"), &token, &mighty).await?;
    let other = ask(&realm, (Method::GET, "default/shop"), own, &Value::Null).await?;
    let gone = ask(&realm, (Method::GET, "default/nobody"), own, &Value::Null).await?;
    let changed =
        ask(&realm, (Method::PUT, "default/mine"), own, &json!({ "clientId": "mine", "name": "New" }))
            .await?;
    let stale = ask(&realm, (Method::GET, "default/mine"), own, &Value::Null).await?;

    assert_eq!(
        (weaker.refusal(), mighty.refusal()),
        ((403, "insufficient_scope"), (403, "insufficient_scope"))
    );
    assert_eq!((other.status, &other.body), (401, &gone.body), "nobody learns which clients there are");
    assert_eq!((changed.status, changed.text("name")?), (200, "New"));
    assert_eq!(stale.status, 401, "each change replaces the token");
    let fresh = changed.text("registrationAccessToken")?;
    assert_eq!(ask(&realm, (Method::DELETE, "default/mine"), fresh, &Value::Null).await?.status, 204);
    Ok(())
}

/// Registers `mine`; its path in the admin API, and its own token.
async fn mine(realm: &Realm<'_>) -> Result<(String, String)> {
    let token = initial(realm.keyraft(), realm, 1).await?;
    let made = ask(realm, (Method::POST, "default"), &token, &json!({ "clientId": "mine" })).await?;
    Ok((format!("/clients/{}", made.text("id")?), made.text("registrationAccessToken")?.to_owned()))
}

#[crate::ci_test]
async fn registration_token_of_a_disabled_client_is_rejected() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("registering", json!({})).await?;
    let (path, own) = mine(&realm).await?;
    keyraft.admin(Method::PUT, &realm.path(&path), Some(json!({ "enabled": false }))).await?;

    let wishes = json!({ "clientId": "mine", "enabled": true });
    for call in [
        (Method::PUT, "default/mine"),
        (Method::GET, "default/mine"),
        (Method::GET, "install/mine"),
        (Method::DELETE, "default/mine"),
    ] {
        let refused = ask(&realm, call.clone(), &own, &wishes).await?;
        assert_eq!(refused.refusal(), (401, "invalid_token"), "{call:?}");
    }
    Ok(())
}

/// A mapper of a kind that only administrators may add.
fn tenant(value: &str) -> Value {
    json!({
        "name": "tenant", "protocol": "openid-connect", "protocolMapper": "oidc-hardcoded-claim-mapper",
        "config": { "claim.name": "tenant", "claim.value": value },
    })
}

#[crate::ci_test]
async fn an_administrators_mapper_may_stay_but_not_change() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("registering", json!({})).await?;
    let (path, own) = mine(&realm).await?;
    let id = realm.create(&format!("{path}/protocol-mappers/models"), tenant("mine")).await?;

    for (id, value, status) in [(None, "theirs", 403), (Some(&id), "theirs", 403), (Some(&id), "mine", 200)] {
        let mut mapper = tenant(value);
        mapper["id"] = json!(id);
        let wishes = json!({ "clientId": "mine", "protocolMappers": [mapper] });
        let answer = ask(&realm, (Method::PUT, "default/mine"), &own, &wishes).await?;
        assert_eq!(answer.status, status, "{wishes}: {}", answer.body);
    }
    Ok(())
}

#[crate::ci_test]
async fn client_registration_requires_https_if_the_realm_does() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("registering", json!({})).await?;
    let token = initial(&keyraft, &realm, 1).await?;
    realm.change(json!({ "sslRequired": "all" })).await?;

    for call in [(Method::POST, "default"), (Method::GET, "install/account")] {
        assert_eq!(ask(&realm, call, &token, &json!({})).await?.refusal(), (403, "invalid_request"));
    }
    Ok(())
}

#[crate::ci_test]
async fn registration_update_resets_booleans_and_keeps_the_subjects() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("registering", json!({})).await?;
    let token = initial(&keyraft, &realm, 1).await?;
    let switch = "require_pushed_authorization_requests";
    let mut wishes = json!({ "redirect_uris": [REDIRECT], "subject_type": "pairwise", switch: true });
    let made = ask(&realm, (Method::POST, "openid-connect"), &token, &wishes).await?;
    let id = made.text("client_id")?;
    let own = made.text("registration_access_token")?;
    let found = keyraft.read(&realm.path(&format!("/clients?clientId={id}"))).await?;
    let mappers = format!("/clients/{}/protocol-mappers/models", found[0]["id"].as_str().unwrap_or_default());
    realm.create(&mappers, tenant("mine")).await?;
    let before = keyraft.read(&realm.path(&mappers)).await?;

    wishes["client_id"] = json!(id);
    wishes[switch] = json!(false);
    let changed = ask(&realm, (Method::PUT, &format!("openid-connect/{id}")), own, &wishes).await?;

    assert_eq!(keyraft.read(&realm.path(&mappers)).await?, before);
    assert_eq!(changed.body[switch], false, "{}", changed.body);
    Ok(())
}

#[crate::ci_test]
async fn the_origins_of_trusted_redirect_uris_are_trusted() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("registering", json!({})).await?;
    let policy = json!({
        "name": "hosts", "providerId": "trusted-hosts", "subType": "authenticated",
        "providerType": "org.keycloak.services.clientregistration.policy.ClientRegistrationPolicy",
        "config": {
            "trusted-hosts": ["127.0.0.1"], "client-uris-must-match": ["true"],
            "host-sending-registration-request-must-match": ["false"],
        },
    });
    realm.create("/components", policy).await?;
    let token = initial(&keyraft, &realm, 2).await?;

    for (uri, status) in [("http://192.0.2.1/", 403), (REDIRECT, 201)] {
        let wishes = json!({ "redirectUris": [uri], "webOrigins": ["+"] });
        assert_eq!(ask(&realm, (Method::POST, "default"), &token, &wishes).await?.status, status);
    }
    Ok(())
}

#[crate::ci_test]
async fn registration_update_defaults_to_public_subjects() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("registering", json!({})).await?;
    let token = initial(&keyraft, &realm, 2).await?;

    for subjects in [Some("public"), None] {
        let wishes = json!({ "redirect_uris": [REDIRECT], "subject_type": "pairwise" });
        let made = ask(&realm, (Method::POST, "openid-connect"), &token, &wishes).await?;
        let id = made.text("client_id")?;
        let own = made.text("registration_access_token")?;
        let wishes = json!({ "client_id": id, "redirect_uris": [REDIRECT], "subject_type": subjects });
        let changed = ask(&realm, (Method::PUT, &format!("openid-connect/{id}")), own, &wishes).await?;

        assert_eq!(changed.text("subject_type")?, "public");
    }
    Ok(())
}

#[tokio::test]
async fn a_client_cannot_choose_its_secret() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("registering", json!({})).await?;
    let token = initial(&keyraft, &realm, 1).await?;
    let mut metadata = json!({ "redirect_uris": [REDIRECT], "client_secret": "chosen" });
    let made = ask(&realm, (Method::POST, "openid-connect"), &token, &metadata).await?;
    let path = format!("openid-connect/{}", made.text("client_id")?);
    let own = made.text("registration_access_token")?;
    metadata["client_id"] = made.body["client_id"].clone();

    let chosen = ask(&realm, (Method::PUT, &path), own, &metadata).await?;
    metadata["client_secret"] = made.body["client_secret"].clone();
    let repeated = ask(&realm, (Method::PUT, &path), own, &metadata).await?;

    assert_ne!(made.text("client_secret")?, "chosen");
    assert_eq!(chosen.refusal(), (400, "invalid_client_metadata"));
    assert_eq!(repeated.text("client_secret")?, made.text("client_secret")?);
    Ok(())
}

#[crate::ci_test]
async fn an_update_keeps_repeated_metadata_and_deletes_omitted_metadata() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("registering", json!({})).await?;
    let token = initial(&keyraft, &realm, 2).await?;
    let mut least = json!({ "redirect_uris": [REDIRECT] });
    let url = |path: &str| format!("https://app.example/{path}");
    let most = json!({
        "redirect_uris": [REDIRECT], "client_name": "App", "client_name#ja-Jpan-JP": "ignored", "client_uri": url(""),
        "logo_uri": url("logo"), "policy_uri": url("policy"), "tos_uri": url("tos"), "jwks_uri": url("jwks"),
        "request_uris": [url("request")], "post_logout_redirect_uris": [url("bye")],
        "backchannel_logout_uri": url("back"), "frontchannel_logout_uri": url("front"),
        "token_endpoint_auth_method": "client_secret_post", "id_token_signed_response_alg": "PS256",
        "authorization_signed_response_alg": "PS256", "dpop_bound_access_tokens": true,
    });
    let plain = ask(&realm, (Method::POST, "openid-connect"), &token, &least).await?;
    let made = ask(&realm, (Method::POST, "openid-connect"), &token, &most).await?;
    let path = format!("openid-connect/{}", made.text("client_id")?);
    least["client_id"] = made.body["client_id"].clone();

    let repeated =
        ask(&realm, (Method::PUT, &path), made.text("registration_access_token")?, &made.body).await?;
    let reduced =
        ask(&realm, (Method::PUT, &path), repeated.text("registration_access_token")?, &least).await?;

    for (name, value) in most.as_object().into_iter().flatten().filter(|(name, _)| !name.contains('#')) {
        assert_eq!(&repeated.body[name], value, "{name}");
        assert_eq!(reduced.body[name], plain.body[name], "{name}");
    }
    Ok(())
}

#[crate::ci_test]
async fn secret_of_a_more_privileged_client_is_hidden_from_view_clients() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("registering", json!({})).await?;
    let plain = Shop::open(&realm, "plain").await?;
    let robot = Shop::open(&realm, "robot").await?;
    let account = keyraft.read(&realm.path(&format!("/clients/{}/service-account-user", robot.uuid))).await?;
    give_admin_roles(&realm, account["id"].as_str().unwrap_or_default(), &["realm-admin"]).await?;
    let viewer = realm.person("viewer").await?;
    give_admin_roles(&realm, &viewer.id, &["view-clients"]).await?;
    let tokens = plain.sign_in(&viewer).await?;

    for (client, is_shown) in [("plain", true), ("robot", false)] {
        let path = format!("openid-connect/{client}");
        let shown = ask(&realm, (Method::GET, &path), tokens.text("access_token")?, &json!({})).await?;

        assert_eq!((shown.status, shown.text("client_secret").is_ok()), (200, is_shown), "{shown:?}");
    }
    Ok(())
}
