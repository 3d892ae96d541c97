//! Offline access: its preconditions, and its effect on the browser session.

use anyhow::{Result, bail};
use http::Method;
use keyraft_harness::{Agent, Person};
use serde_json::json;

use crate::{
    keyraft,
    oidc::token_exchange::{exchange, service},
    support::shop::{Shop, claims, parameter},
};

async fn code(shop: &Shop<'_>, agent: &mut Agent, person: &Person) -> Result<String> {
    parameter(&agent.sign_in(&shop.authorize(&[("scope", "openid offline_access")])?, person).await?, "code")
}

#[crate::ci_test]
async fn code_exchange_fails_without_the_required_consent() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("unasked", json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person("alice").await?;
    let code = code(&shop, &mut Agent::new(&keyraft), &alice).await?;

    let client = realm.path(&format!("/clients/{}", shop.uuid));
    keyraft.admin(Method::PUT, &client, Some(json!({ "consentRequired": true }))).await?;

    assert_eq!(shop.redeem(&code).await?.refusal(), (400, "invalid_scope"));
    Ok(())
}

#[crate::ci_test]
async fn admin_logout_makes_offline_tokens_stale() -> Result<()> {
    let keyraft = crate::in_process(&[]).await?;
    let realm = keyraft.realm("stale", json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person("alice").await?;
    let tokens = shop.redeem(&code(&shop, &mut Agent::new(&keyraft), &alice).await?).await?;
    // Token times have a resolution of one second.
    keyraft.advance(std::time::Duration::from_millis(1_100)).await?;

    keyraft.admin(Method::POST, &realm.path(&format!("/users/{}/logout", alice.id)), None).await?;

    assert_eq!(shop.refresh(tokens.text("refresh_token")?).await?.text("error_description")?, "Stale token");
    Ok(())
}

#[crate::ci_test]
async fn admin_logout_refuses_an_offline_token_of_the_same_second() -> Result<()> {
    let keyraft = crate::in_process(&[]).await?;
    let realm = keyraft.realm("same-second", json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    for (name, age) in [("new", 0), ("refreshed", 5)] {
        let person = realm.person(name).await?;
        let tokens = shop.redeem(&code(&shop, &mut Agent::new(&keyraft), &person).await?).await?;
        keyraft.advance(std::time::Duration::from_secs(age)).await?;
        let tokens = shop.refresh(tokens.text("refresh_token")?).await?;

        keyraft.admin(Method::POST, &realm.path(&format!("/users/{}/logout", person.id)), None).await?;

        assert_eq!(shop.refresh(tokens.text("refresh_token")?).await?.status, 400, "{name}");
    }
    Ok(())
}

#[crate::ci_test]
async fn admin_logout_refuses_an_offline_sessions_access_token_of_the_same_second() -> Result<()> {
    let keyraft = crate::in_process(&[]).await?;
    let realm = keyraft.realm("same-second-access", json!({})).await?;
    let shop = service(&realm, "shop", &["shop"]).await?;
    let alice = realm.person("alice").await?;
    let user = realm.path(&format!("/users/{}", alice.id));
    let accepts = async |token: &str| -> Result<[bool; 3]> {
        Ok([
            shop.is_active(token).await?,
            shop.userinfo(token).await?.status == 200,
            exchange(&shop, token, &[]).await?.status == 200,
        ])
    };
    // The clock keeps running, so the refresh and the sign-out may fall into different seconds.
    for _ in 0..30 {
        let first = shop.redeem(&code(&shop, &mut Agent::new(&keyraft), &alice).await?).await?;
        assert_eq!(accepts(first.text("access_token")?).await?, [true; 3]);
        keyraft.advance(std::time::Duration::from_secs(5)).await?;
        let refreshed = shop.refresh(first.text("refresh_token")?).await?;
        let token = refreshed.text("access_token")?;

        keyraft.admin(Method::POST, &format!("{user}/logout"), None).await?;

        assert_eq!(accepts(token).await?, [false; 3]);
        if keyraft.read(&user).await?["notBefore"] == claims(token)?["iat"] {
            return Ok(());
        }
    }
    bail!("no sign-out fell into the second of its refresh")
}

#[crate::ci_test]
async fn a_login_for_offline_access_alone_leaves_no_session() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("alone", json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let blog = Shop::open(&realm, "blog").await?;
    for (name, left) in [("alone", 0), ("before", 1), ("again", 1), ("joined", 1)] {
        let person = realm.person(name).await?;
        let mut agent = Agent::new(&keyraft);
        if name == "before" {
            shop.code(&mut agent, &person).await?;
            tokio::time::sleep(std::time::Duration::from_millis(2)).await;
        }
        let code = code(&shop, &mut agent, &person).await?;
        tokio::time::sleep(std::time::Duration::from_millis(2)).await;
        if name == "again" {
            shop.code(&mut agent, &person).await?;
        }
        if name == "joined" {
            // Keycloak ends the session under this client too.
            blog.code(&mut agent, &person).await?;
        }

        let tokens = shop.redeem(&code).await?;

        let sessions = keyraft.read(&realm.path(&format!("/users/{}/sessions", person.id))).await?;
        assert_eq!(sessions.as_array().map(Vec::len), Some(left), "{name}");
        assert_eq!(shop.userinfo(tokens.text("access_token")?).await?.status, 200);
        assert_eq!(shop.refresh(tokens.text("refresh_token")?).await?.status, 200);
    }
    Ok(())
}

#[crate::ci_test]
async fn a_spent_offline_token_stays_spent_while_another_keeps_its_session_alive() -> Result<()> {
    let keyraft = crate::in_process(&[]).await?;
    let realm = keyraft
        .realm("spent", json!({ "revokeRefreshToken": true, "offlineSessionIdleTimeout": 50 }))
        .await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person("alice").await?;
    let mut agent = Agent::new(&keyraft);
    shop.code(&mut agent, &alice).await?;
    let spent = shop.redeem(&code(&shop, &mut agent, &alice).await?).await?;
    let mut other = shop.redeem(&code(&shop, &mut agent, &alice).await?).await?;
    assert_eq!(shop.refresh(spent.text("refresh_token")?).await?.status, 200);

    for _ in 0..14 {
        keyraft.advance(std::time::Duration::from_secs(5)).await?;
        other = shop.refresh(other.text("refresh_token")?).await?;
    }

    assert_eq!(shop.refresh(spent.text("refresh_token")?).await?.refusal(), (400, "invalid_grant"));
    Ok(())
}

#[crate::ci_test]
async fn admin_revocation_applies_to_codes_and_introspection() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("back", json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person("alice").await?;
    let tokens = shop.redeem(&code(&shop, &mut Agent::new(&keyraft), &alice).await?).await?;
    let pending = shop.code(&mut Agent::new(&keyraft), &alice).await?;
    assert!(shop.is_active(tokens.text("access_token")?).await?);

    let client = realm.path(&format!("/clients/{}", shop.uuid));
    keyraft.admin(Method::PUT, &client, Some(json!({ "standardFlowEnabled": false }))).await?;
    let roles = realm.path(&format!("/users/{}/role-mappings/realm", alice.id));
    keyraft.admin(Method::DELETE, &roles, Some(keyraft.read(&roles).await?)).await?;

    assert_eq!(
        shop.redeem(&pending).await?.text("error_description")?,
        "Client not allowed to exchange code"
    );
    assert!(!shop.is_active(tokens.text("access_token")?).await?);
    Ok(())
}

#[crate::ci_test]
async fn realm_with_custom_scopes_has_offline_access_and_defaults_on_request() -> Result<()> {
    let keyraft = keyraft().await?;
    let own = json!([{ "name": "mine", "protocol": "openid-connect" }]);
    for (asks, scopes, default) in [("false", 2, 1), ("true", 17, 10)] {
        let contents = json!({
            "clientScopes": own, "defaultDefaultClientScopes": ["mine"],
            "attributes": { "CreateDefaultClientScopes": asks },
        });
        let realm = keyraft.realm(&format!("scopes-{asks}"), contents).await?;
        let shop = Shop::open(&realm, "shop").await?;
        let alice = realm.person("alice").await?;

        let tokens = shop.redeem(&code(&shop, &mut Agent::new(&keyraft), &alice).await?).await?;

        assert_eq!(claims(tokens.text("refresh_token")?)?["typ"], "Offline");
        for (path, count) in [("/client-scopes", scopes), ("/default-default-client-scopes", default)] {
            assert_eq!(
                keyraft.read(&realm.path(path)).await?.as_array().map(Vec::len),
                Some(count),
                "{path}"
            );
        }
    }
    Ok(())
}

#[tokio::test]
async fn a_client_without_refresh_tokens_is_left_no_offline_session() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("unused", json!({})).await?;
    let shop =
        Shop::open_with(&realm, "shop", json!({ "attributes": { "use.refresh.tokens": "false" } })).await?;
    let alice = realm.person("alice").await?;

    shop.redeem(&code(&shop, &mut Agent::new(&keyraft), &alice).await?).await?.text("access_token")?;
    let who = [("username", "alice"), ("password", alice.password.as_str())];
    shop.token(&[who, [("grant_type", "password"), ("scope", "offline_access")]].concat())
        .await?
        .text("access_token")?;

    assert_eq!(keyraft.read(&realm.path(&format!("/users/{}/consents", alice.id))).await?, json!([]));
    Ok(())
}
