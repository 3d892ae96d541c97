//! Session lifespans of realms and clients.

use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use keyraft_harness::{Agent, Keyraft};
use serde_json::json;

use crate::{
    keyraft,
    support::shop::{Shop, parameter, reply},
};

/// The lifespan that the tests outlive, in seconds.
const LIFESPAN: u64 = 60;

/// Advances the clock in steps until the result is false, which it must become at the end of [`LIFESPAN`].
async fn until_refused(
    keyraft: &Keyraft,
    begun: Instant,
    mut is_served: impl AsyncFnMut() -> Result<bool>,
) -> Result<()> {
    const STEP: Duration = Duration::from_secs(7);
    let mut advanced = Duration::ZERO;
    while is_served().await? {
        ensure!(advanced.as_secs() <= LIFESPAN, "still served after {advanced:?}");
        keyraft.advance(STEP).await?;
        advanced += STEP;
    }
    // Sessions begin with a whole second.
    let age = advanced + begun.elapsed();
    ensure!(age.as_secs() >= LIFESPAN - 1, "already refused after {age:?}");
    Ok(())
}

#[tokio::test]
async fn idle_session_expires() -> Result<()> {
    let keyraft = crate::in_process(&[]).await?;
    let realm = keyraft
        .realm("idle", json!({ "ssoSessionIdleTimeout": LIFESPAN, "accessTokenLifespan": 600 }))
        .await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person("alice").await?;
    let mut agent = Agent::new(&keyraft);
    let begun = Instant::now();
    let tokens = shop.redeem(&shop.code(&mut agent, &alice).await?).await?;

    // Introspection does not count as session activity.
    until_refused(&keyraft, begun, async || shop.is_active(tokens.text("access_token")?).await).await?;

    assert_eq!(shop.refresh(tokens.text("refresh_token")?).await?.refusal(), (400, "invalid_grant"));
    let silent = agent.open(&shop.authorize(&[("prompt", "none")])?).await?;
    assert_eq!(parameter(&silent.url, "error")?, "login_required");
    Ok(())
}

#[tokio::test]
async fn active_session_expires_at_its_maximum_lifespan() -> Result<()> {
    let keyraft = crate::in_process(&[]).await?;
    let realm = keyraft.realm("longest", json!({ "ssoSessionMaxLifespan": LIFESPAN })).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person("alice").await?;
    let mut agent = Agent::new(&keyraft);
    let begun = Instant::now();
    let tokens = shop.redeem(&shop.code(&mut agent, &alice).await?).await?;

    let mut token = tokens.text("refresh_token")?.to_owned();
    until_refused(&keyraft, begun, async || {
        let answer = shop.refresh(&token).await?;
        if answer.status == 200 {
            answer.text("refresh_token")?.clone_into(&mut token);
        }
        Ok(answer.status == 200)
    })
    .await?;

    let silent = agent.open(&shop.authorize(&[("prompt", "none")])?).await?;
    assert_eq!(parameter(&silent.url, "error")?, "login_required");
    Ok(())
}

#[tokio::test]
async fn client_session_can_expire_before_the_user_session() -> Result<()> {
    for limit in ["client.session.max.lifespan", "client.session.idle.timeout"] {
        let keyraft = crate::in_process(&[]).await?;
        let realm = keyraft.realm("part", json!({})).await?;
        let short = json!({ "attributes": { limit: LIFESPAN.to_string() } });
        let bank = Shop::open_with(&realm, "bank", short).await?;
        let shop = Shop::open(&realm, "shop").await?;
        let alice = realm.person("alice").await?;
        let mut agent = Agent::new(&keyraft);
        let begun = Instant::now();
        let banks = bank.redeem(&bank.code(&mut agent, &alice).await?).await?;
        let shops = shop.redeem(&shop.code(&mut agent, &alice).await?).await?;

        assert!(banks.body["refresh_expires_in"].as_u64() <= Some(LIFESPAN), "{limit}: {}", banks.body);
        let token = banks.text("refresh_token")?;
        until_refused(&keyraft, begun, async || {
            // The token is not used, because that would reset the idle timeout.
            let form = [("token", token), ("token_type_hint", "refresh_token")];
            Ok(bank.post("token/introspect", &form).await?.body["active"] == json!(true))
        })
        .await?;

        assert_eq!(bank.refresh(token).await?.refusal(), (400, "invalid_grant"), "{limit}");
        assert_eq!(
            shop.refresh(shops.text("refresh_token")?).await?.status,
            200,
            "{limit}: the other part stands"
        );
    }
    Ok(())
}

#[tokio::test]
async fn odd_lifespans_mean_what_they_mean_in_keycloak() -> Result<()> {
    let keyraft = keyraft().await?;
    let cases = [
        (
            json!({ "clientSessionIdleTimeout": 100 }),
            json!({ "client.session.idle.timeout": "0" }),
            "openid",
            "refresh_expires_in",
            100,
        ),
        (
            json!({ "ssoSessionIdleTimeout": 0, "ssoSessionMaxLifespan": 0 }),
            json!({}),
            "openid",
            "refresh_expires_in",
            1_800,
        ),
        (
            json!({}),
            json!({ "client.offline.session.max.lifespan": "100" }),
            "offline_access",
            "expires_in",
            100,
        ),
        (
            json!({ "offlineSessionMaxLifespanEnabled": true }),
            json!({ "access.token.lifespan": "-1" }),
            "offline_access",
            "expires_in",
            36_000,
        ),
    ];
    for (number, (settings, attributes, scope, member, secs)) in cases.into_iter().enumerate() {
        let realm = keyraft.realm(&format!("odd-{number}"), settings).await?;
        let shop = Shop::open_with(&realm, "shop", json!({ "attributes": attributes })).await?;
        let alice = realm.person("alice").await?;

        let tokens = shop
            .token(&[
                ("grant_type", "password"),
                ("username", "alice"),
                ("password", &alice.password),
                ("scope", scope),
            ])
            .await?;

        assert!(
            tokens.body[member] == secs || tokens.body[member] == secs - 1,
            "{number}: {}",
            tokens.body[member]
        );
    }
    Ok(())
}

#[tokio::test]
async fn refresh_token_keeps_its_expiry_after_a_limit_is_raised() -> Result<()> {
    let keyraft = crate::in_process(&[]).await?;
    let case = async |limit: &str, revokes: bool| {
        let realm = keyraft.realm(limit, json!({ limit: LIFESPAN, "revokeRefreshToken": revokes })).await?;
        let shop = Shop::open(&realm, "shop").await?;
        let alice = realm.person("alice").await?;
        let tokens = shop.sign_in(&alice).await?;
        realm.change(json!({ limit: 600 })).await?;
        let tokens = shop.refresh(tokens.text("refresh_token")?).await?;

        keyraft.advance(Duration::from_secs(LIFESPAN + 1)).await?;

        assert_eq!(shop.refresh(tokens.text("refresh_token")?).await?.status, 200, "{limit}");
        anyhow::Ok(())
    };
    case("ssoSessionMaxLifespan", true).await?;
    case("clientSessionMaxLifespan", false).await
}

#[tokio::test]
async fn a_client_is_refused_longer_sessions_than_its_realm_has() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("longer", json!({})).await?;
    let client = json!({ "clientId": "shop", "attributes": { "client.session.idle.timeout": "3000" } });

    let asked = keyraft.http().post(format!("{}{}", keyraft.url(), realm.path("/clients"))).json(&client);
    let answer = reply(asked.bearer_auth(keyraft.token().await?)).await?;

    assert_eq!(answer.refusal(), (400, "invalid_input"));
    Ok(())
}

#[tokio::test]
async fn remember_me_lifespans_apply_while_the_realm_enables_it() -> Result<()> {
    let keyraft = keyraft().await?;
    let settings = json!({
        "rememberMe": true, "accessTokenLifespan": 100_000,
        "ssoSessionIdleTimeoutRememberMe": 5_000, "ssoSessionMaxLifespanRememberMe": 50_000,
    });
    let realm = keyraft.realm("remembered", settings).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person("alice").await?;
    let mut agent = Agent::new(&keyraft);
    let mut form = agent.open(&shop.authorize(&[])?).await?.form()?;
    form.fill("username", &alice.name);
    form.fill("password", &alice.password);
    form.fields.push(("rememberMe".to_owned(), "on".to_owned()));

    let remembered = shop.redeem(&parameter(&agent.send(&form).await?.url, "code")?).await?;
    let other = shop.sign_in(&alice).await?;

    for (tokens, idle, max) in [(&remembered, 5_000, 50_000), (&other, 1_800, 36_000)] {
        assert_eq!(tokens.body["refresh_expires_in"], idle);
        assert!(
            tokens.body["expires_in"].as_i64().is_some_and(|secs| (max - 60..=max).contains(&secs)),
            "{tokens:?}"
        );
    }
    realm.change(json!({ "rememberMe": false })).await?;
    assert_eq!(shop.refresh(remembered.text("refresh_token")?).await?.refusal(), (400, "invalid_grant"));
    assert_eq!(shop.refresh(other.text("refresh_token")?).await?.status, 200);
    Ok(())
}
