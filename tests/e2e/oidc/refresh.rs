//! Refresh tokens: kept, rotated, reused.

use anyhow::Result;
use keyraft_harness::Agent;
use serde_json::json;

use crate::{
    keyraft,
    support::shop::{Shop, claims, parameter},
};

#[crate::ci_test]
async fn a_refresh_token_may_be_used_again_where_the_realm_does_not_revoke_it() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("keep", json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person("alice").await?;
    let first = shop.sign_in(&alice).await?;

    let second = shop.refresh(first.text("refresh_token")?).await?;
    let third = shop.refresh(first.text("refresh_token")?).await?;

    assert_eq!((second.status, third.status), (200, 200));
    assert_eq!(second.text("session_state")?, first.text("session_state")?);
    Ok(())
}

#[crate::ci_test]
async fn a_refresh_token_used_twice_ends_the_session_at_that_client_where_the_realm_revokes_it() -> Result<()>
{
    let keyraft = keyraft().await?;
    let realm =
        keyraft.realm("revoke", json!({ "revokeRefreshToken": true, "refreshTokenMaxReuse": 0 })).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person("alice").await?;
    let first = shop.sign_in(&alice).await?;

    let second = shop.refresh(first.text("refresh_token")?).await?;
    let stolen = shop.refresh(first.text("refresh_token")?).await?;
    let robbed = shop.refresh(second.text("refresh_token")?).await?;

    assert_eq!(second.status, 200);
    assert_eq!(stolen.refusal(), (400, "invalid_grant"));
    assert_eq!(robbed.refusal(), (400, "invalid_grant"));
    Ok(())
}

#[crate::ci_test]
async fn one_of_many_parallel_uses_of_a_revoked_on_use_token_succeeds() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm =
        keyraft.realm("race", json!({ "revokeRefreshToken": true, "refreshTokenMaxReuse": 0 })).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person("alice").await?;
    let first = shop.sign_in(&alice).await?;
    let token = first.text("refresh_token")?;

    let (a, b, c, d) =
        tokio::join!(shop.refresh(token), shop.refresh(token), shop.refresh(token), shop.refresh(token));

    let won = [a?, b?, c?, d?].iter().filter(|reply| reply.status == 200).count();
    // Keycloak's check is not atomic, so it may accept several.
    assert!(won == 1 || !keyraft.is_own(), "{won} succeeded");
    Ok(())
}

#[tokio::test]
async fn a_refresh_token_is_of_no_use_to_another_client_or_after_a_change() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("thief", json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let thief = Shop::open(&realm, "thief").await?;
    let tokens = shop.sign_in(&realm.person("alice").await?).await?;
    let token = tokens.text("refresh_token")?;
    let mut changed = token.to_owned();
    let middle = token.find('.').unwrap_or_default() + 20;
    let letter = if token.as_bytes()[middle] == b'A' { "B" } else { "A" };
    changed.replace_range(middle..=middle, letter);

    assert_eq!(thief.refresh(token).await?.refusal(), (400, "invalid_grant"));
    assert_eq!(shop.refresh(&changed).await?.refusal(), (400, "invalid_grant"));
    assert_eq!(shop.refresh(token).await?.status, 200);
    Ok(())
}

#[crate::ci_test]
async fn earlier_tokens_stay_valid_after_a_silent_login() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("again", json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person("alice").await?;
    let mut agent = Agent::new(&keyraft);
    let first = shop.redeem(&shop.code(&mut agent, &alice).await?).await?;
    let (_, claims) = crate::support::forge::opened(first.text("access_token")?)?;

    // Times are in whole seconds: the second time is in a later one.
    let mut second = shop.redeem(&shop.code(&mut agent, &alice).await?).await?;
    while crate::support::forge::opened(second.text("access_token")?)?.1["iat"] == claims["iat"] {
        second = shop.redeem(&shop.code(&mut agent, &alice).await?).await?;
    }

    assert_eq!(first.text("session_state")?, second.text("session_state")?);
    assert!(shop.is_active(first.text("access_token")?).await?);
    assert_eq!(shop.refresh(first.text("refresh_token")?).await?.status, 200);
    Ok(())
}

#[crate::ci_test]
async fn a_refresh_token_that_is_spent_is_not_active() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("spent", json!({ "revokeRefreshToken": true })).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person("alice").await?;
    let first = shop.sign_in(&alice).await?;

    let second = shop.refresh(first.text("refresh_token")?).await?;

    for (tokens, is_active) in [(first, false), (second, true)] {
        let form = [("token", tokens.text("refresh_token")?), ("token_type_hint", "refresh_token")];
        assert_eq!(shop.post("token/introspect", &form).await?.body["active"], is_active);
    }
    Ok(())
}

#[crate::ci_test]
async fn offline_token_revocation_is_per_client_and_its_logout_ends_all() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("refresh", json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person("alice").await?;
    let blog = Shop::open(&realm, "blog").await?;

    for (endpoint, name, expected) in
        [("revoke", "token", [400, 400, 200, 200]), ("logout", "refresh_token", [400; 4])]
    {
        let mut agent = Agent::new(&keyraft);
        let mut held = Vec::new();
        for client in [&shop, &blog] {
            for scope in ["openid", "openid offline_access"] {
                let back = agent.sign_in(&client.authorize(&[("scope", scope)])?, &alice).await?;
                let tokens = client.redeem(&parameter(&back, "code")?).await?;
                held.push((client, tokens.text("refresh_token")?.to_owned()));
            }
        }

        shop.post(endpoint, &[(name, &held[1].1)]).await?;

        let mut statuses = Vec::new();
        for (client, token) in &held {
            statuses.push(client.refresh(token).await?.status);
        }
        assert_eq!(statuses, expected, "{endpoint}");
    }
    Ok(())
}

#[crate::ci_test]
async fn a_token_whose_successor_was_used_is_stale() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("stale", json!({ "revokeRefreshToken": true })).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person("alice").await?;
    let first = shop.sign_in(&alice).await?;
    let second = shop.refresh(first.text("refresh_token")?).await?;
    let third = shop.refresh(second.text("refresh_token")?).await?;

    assert_eq!(shop.refresh(first.text("refresh_token")?).await?.text("error_description")?, "Stale token");
    assert_eq!(shop.refresh(third.text("refresh_token")?).await?.refusal(), (400, "invalid_grant"));
    Ok(())
}

#[crate::ci_test]
async fn refreshed_tokens_keep_the_nonce_only_with_the_backwards_compatible_mapper() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("nonce", json!({})).await?;
    let alice = realm.person("alice").await?;
    let kind = "oidc-nonce-backwards-compatible-mapper";
    let mapper = json!({"name": "nonce", "protocol": "openid-connect", "protocolMapper": kind});
    for (name, mappers, expected) in [("old", json!([mapper]), json!("n-1")), ("new", json!([]), json!(null))]
    {
        let shop = Shop::open_with(&realm, name, json!({"protocolMappers": mappers})).await?;
        let back = Agent::new(&keyraft).sign_in(&shop.authorize(&[("nonce", "n-1")])?, &alice).await?;
        let mut tokens = shop.redeem(&parameter(&back, "code")?).await?;

        for _ in 0..2 {
            tokens = shop.refresh(tokens.text("refresh_token")?).await?;
        }

        for kind in ["access_token", "id_token"] {
            assert_eq!(claims(tokens.text(kind)?)?["nonce"], expected, "{name}: {kind}");
        }
    }
    Ok(())
}
