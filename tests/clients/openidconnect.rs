//! The `openidconnect` crate.

use anyhow::{Context as _, Result};
use keyraft_harness::{Agent, Keyraft, PendingLogin, Person, Realm, Rp, Tokens, hooks::MockHook, skip};
use openidconnect::core::{CoreDeviceAuthorizationResponse, CoreUserInfoClaims};
use openidconnect::{
    AccessToken, DeviceAuthorizationUrl, IntrospectionUrl, OAuth2TokenResponse as _, ResourceOwnerPassword,
    ResourceOwnerUsername, Scope, TokenIntrospectionResponse as _,
};
use serde_json::json;

use crate::{CALLBACK, KEYRAFT, SECRET, shop};

async fn library(realm: &Realm<'_>) -> Result<Rp> {
    shop(realm).await?;
    Rp::discover(realm, "shop", Some(SECRET), CALLBACK).await
}

async fn signed_in(rp: &Rp, agent: &mut Agent, person: &Person) -> Result<Tokens> {
    let (url, begun): (_, PendingLogin) = rp.begin();
    let callback = agent.sign_in(url.as_str(), person).await?;
    rp.finish(&callback, begun).await
}

#[tokio::test]
async fn openidconnect_crate_redeems_a_code() -> Result<()> {
    let keyraft = Keyraft::start(KEYRAFT).await?;
    let realm = keyraft.realm("crate", json!({})).await?;
    let alice = realm.person("alice").await?;
    let shop = library(&realm).await?;

    let tokens = signed_in(&shop, &mut Agent::new(&keyraft), &alice).await?;

    assert_eq!((tokens.name.as_str(), &tokens.subject), ("alice", &alice.id));
    assert!(tokens.response.scopes().is_some_and(|scopes| scopes.contains(&Scope::new("email".to_owned()))));
    let expected = Some(openidconnect::SubjectIdentifier::new(alice.id.clone()));
    let request = shop.library.user_info(AccessToken::new(tokens.access().to_owned()), expected)?;
    let claims: CoreUserInfoClaims = request.request_async(&|r| shop.send(r)).await?;
    assert_eq!(claims.email().map(|email| email.as_str()), Some("alice@example.com"));
    assert_eq!(claims.email_verified(), Some(true));
    Ok(())
}

#[tokio::test]
async fn openidconnect_crate_refreshes_introspects_and_revokes() -> Result<()> {
    let keyraft = Keyraft::start(KEYRAFT).await?;
    let realm = keyraft.realm("tokens", json!({})).await?;
    let alice = realm.person("alice").await?;
    let shop = library(&realm).await?;
    let more = shop.metadata.additional_metadata().clone();
    let looking = shop
        .library
        .clone()
        .set_introspection_url(IntrospectionUrl::from_url(more.introspection_endpoint.clone()));

    let first = signed_in(&shop, &mut Agent::new(&keyraft), &alice).await?;
    let second = shop.refresh(first.refresh()?).await?;
    assert_ne!(first.access(), second.access());
    assert_eq!(second.subject, alice.id);

    let access = AccessToken::new(second.access().to_owned());
    let seen = looking.introspect(&access).request_async(&|r| shop.send(r)).await?;
    assert!(seen.active());
    assert_eq!(seen.username(), Some("alice"));

    // The crate revokes tokens over HTTPS only.
    let form = [("token", second.refresh()?), ("client_id", "shop"), ("client_secret", SECRET)];
    let given = keyraft.http().post(more.revocation_endpoint).form(&form).send().await?;
    assert_eq!(given.status(), 200);
    let refused = shop.refresh(second.refresh()?).await.err().context("a token that was given back works")?;
    assert!(refused.to_string().starts_with("invalid_grant"), "{refused}");
    Ok(())
}

#[tokio::test]
async fn rp_initiated_logout_ends_the_session_and_redirects() -> Result<()> {
    let keyraft = Keyraft::start(KEYRAFT).await?;
    let realm = keyraft.realm("out", json!({})).await?;
    let alice = realm.person("alice").await?;
    let shop = library(&realm).await?;
    let mut browser = Agent::new(&keyraft);

    let tokens = signed_in(&shop, &mut browser, &alice).await?;
    let (silent, begun) = shop.begin_with("none");
    let again = shop.finish(&browser.open(silent.as_str()).await?.url, begun).await?;
    assert_eq!(again.subject, alice.id);
    let back = browser.open(shop.sign_out(&tokens.id_token, "https://shop.example/").as_str()).await?;
    assert_eq!(back.url.as_str(), "https://shop.example/");

    let (silent, begun) = shop.begin_with("none");
    let refused = shop.finish(&browser.open(silent.as_str()).await?.url, begun).await.err();
    assert_eq!(refused.context("still signed in")?.to_string(), "login_required");
    let refused = shop.refresh(again.refresh()?).await.err().context("a session that ended gives tokens")?;
    assert!(refused.to_string().starts_with("invalid_grant"), "{refused}");
    Ok(())
}

#[tokio::test]
async fn client_credentials_and_password_grants_need_no_browser() -> Result<()> {
    let keyraft = Keyraft::start(KEYRAFT).await?;
    let realm = keyraft.realm("direct", json!({})).await?;
    let alice = realm.person("alice").await?;
    let shop = library(&realm).await?;

    let own = shop.library.exchange_client_credentials()?.request_async(&|r| shop.send(r)).await?;
    assert!(own.expires_in().is_some());
    assert!(own.refresh_token().is_none());

    let name = ResourceOwnerUsername::new(alice.name);
    let password = ResourceOwnerPassword::new(alice.password);
    let request =
        shop.library.exchange_password(&name, &password)?.add_scope(Scope::new("openid".to_owned()));
    let hers = request.request_async(&|r| shop.send(r)).await?;
    assert!(hers.extra_fields().id_token().is_some());

    let wrong = ResourceOwnerPassword::new("something else".to_owned());
    let request = shop.library.exchange_password(&name, &wrong)?;
    assert!(request.request_async(&|r| shop.send(r)).await.is_err());
    Ok(())
}

#[tokio::test]
async fn openidconnect_crate_completes_the_device_grant() -> Result<()> {
    let keyraft = Keyraft::start(KEYRAFT).await?;
    let realm = keyraft.realm("device", json!({})).await?;
    let alice = realm.person("alice").await?;
    let shop = library(&realm).await?;
    let Some(endpoint) = shop.metadata.additional_metadata().device_authorization_endpoint.clone() else {
        skip("the server offers no device grant");
        return Ok(());
    };
    let television =
        shop.library.clone().set_device_authorization_url(DeviceAuthorizationUrl::from_url(endpoint));

    let begun = television.exchange_device_code().add_scope(Scope::new("openid".to_owned()));
    let begun: CoreDeviceAuthorizationResponse = begun.request_async(&|r| shop.send(r)).await?;
    let mut browser = Agent::new(&keyraft);
    let link = begun.verification_uri_complete().context("no complete link")?.secret().clone();
    approve(&mut browser, &link, &alice).await?;

    let polling = television.exchange_device_access_token(&begun)?;
    let tokens = polling.request_async(&|r| shop.send(r), tokio::time::sleep, None).await?;
    assert!(tokens.extra_fields().id_token().is_some());
    Ok(())
}

/// Signs in and consents until no form is left.
async fn approve(browser: &mut Agent, link: &str, person: &Person) -> Result<()> {
    let mut page = browser.open(link).await?;
    for _ in 0..5 {
        let Ok(mut form) = page.form() else { return Ok(()) };
        form.fill("username", &person.name);
        form.fill("password", &person.password);
        form.fields.retain(|(name, _)| name != "cancel");
        page = browser.send(&form).await?;
    }
    anyhow::bail!("the device is not let in: {}", page.body)
}

#[tokio::test]
async fn openidconnect_crate_reads_the_claims_of_a_script_and_a_hook() -> Result<()> {
    let providers = concat!(env!("CARGO_MANIFEST_DIR"), "/../../tests/fixtures/bench-providers");
    let settings = [("KC_FEATURES", "scripts"), ("KEYRAFT_PROVIDERS_DIR", providers)];
    let keyraft = Keyraft::start_with(KEYRAFT, &["start-dev"], &settings).await?;
    let realm = keyraft.realm("extended", json!({})).await?;
    let hook = MockHook::start().await?;
    let alice = realm.person("alice").await?;
    let mappers = hook.claims_beside_script(&realm).await?;
    let client = json!({ "clientId": "shop", "secret": SECRET, "redirectUris": [CALLBACK], "protocolMappers": mappers });
    realm.create("/clients", client).await?;
    let shop = Rp::discover(&realm, "shop", Some(SECRET), CALLBACK).await?;

    let tokens = signed_in(&shop, &mut Agent::new(&keyraft), &alice).await?;

    let request = shop.library.user_info(AccessToken::new(tokens.access().to_owned()), None)?;
    let claims: CoreUserInfoClaims = request.request_async(&|r| shop.send(r)).await?;
    let nickname = claims.nickname().and_then(|name| name.get(None)).context("no nickname")?;
    assert_eq!(nickname.as_str(), format!("ALICE@{}", realm.name()));
    assert_eq!(claims.zoneinfo().map(|zone| zone.as_str()), Some("Europe/Oslo"));
    Ok(())
}
