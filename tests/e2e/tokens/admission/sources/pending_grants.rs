//! A code, or the approval of a device or of a CIBA request, ends with a revocation before it is redeemed.

use std::time::Duration;

use anyhow::Result;
use http::Method;
use keyraft_harness::{Agent, CibaChannel, Person};
use serde_json::json;

use super::{has_single_sign_on, send};
use crate::{
    in_process,
    oidc::{
        ciba,
        device_grant::{begin, enter, poll, television},
    },
    support::shop::{Shop, claims, parameter},
    tokens::eligibility::{password_grant, put},
};

/// The ways to end a client session while its user stays signed in.
#[derive(Clone, Copy, Debug)]
enum Revocation {
    Consent,
    RefreshToken,
}

async fn revoke_consent(shop: &Shop<'_>, client_id: &str, person: &Person) -> Result<()> {
    send(shop.realm, Method::DELETE, &format!("/users/{}/consents/{client_id}", person.id), None).await
}

/// Returns a code from the session that a browser has.
async fn next_code(shop: &Shop<'_>, browser: &mut Agent) -> Result<String> {
    parameter(&browser.open(&shop.authorize(&[])?).await?.url, "code")
}

#[crate::ci_test]
async fn code_and_device_approval_stay_refused_when_a_login_follows_their_revocation() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let realm = keyraft.realm("television", json!({})).await?;
    let shop = television(&realm, "600").await?;
    let other_client = Shop::open(&realm, "other").await?;

    for (name, revocation) in [("alice", Revocation::Consent), ("bob", Revocation::RefreshToken)] {
        let person = realm.person(name).await?;
        let mut browser = Agent::new(&keyraft);
        // The other client keeps the user session alive.
        other_client.code(&mut browser, &person).await?;
        let (online_device, user_code) = begin(&shop, &[]).await?;
        enter(&mut browser, &shop, &user_code, &person, "accept").await?;
        let (offline_device, user_code) = begin(&shop, &[("scope", "offline_access")]).await?;
        enter(&mut browser, &shop, &user_code, &person, "accept").await?;
        let tokens = shop.redeem(&next_code(&shop, &mut browser).await?).await?;
        let code = next_code(&shop, &mut browser).await?;

        match revocation {
            Revocation::Consent => revoke_consent(&shop, "television", &person).await?,
            Revocation::RefreshToken => {
                let revoked = shop.post("revoke", &[("token", tokens.text("refresh_token")?)]).await?;
                assert_eq!(revoked.status, 200);
            }
        }
        let (later_device, user_code) = begin(&shop, &[]).await?;
        enter(&mut browser, &shop, &user_code, &person, "accept").await?;
        let later_code = next_code(&shop, &mut browser).await?;

        assert_eq!(shop.redeem(&code).await?.refusal(), (400, "invalid_grant"), "{revocation:?}");
        for device in [&online_device, &offline_device] {
            assert_eq!(poll(&shop, device, &[]).await?.refusal(), (400, "invalid_grant"), "{revocation:?}");
        }
        assert_eq!(shop.redeem(&later_code).await?.status, 200, "{revocation:?}");
        assert_eq!(poll(&shop, &later_device, &[]).await?.status, 200, "{revocation:?}");
    }
    Ok(())
}

#[crate::ci_test]
async fn ciba_approval_ends_with_the_consent() -> Result<()> {
    let channel = CibaChannel::start().await?;
    let keyraft = ciba::server(&channel).await?;
    let realm = keyraft.realm("till", json!({})).await?;
    let client = json!({ "consentRequired": true, "attributes": { "oidc.ciba.grant.enabled": "true" } });
    let shop = Shop::open_with(&realm, "till", client).await?;
    let alice = realm.person("alice").await?;
    let first = ciba::approved(&shop, &channel).await?;
    assert_eq!(ciba::poll(&shop, &first).await?.status, 200);

    let revoked = ciba::approved(&shop, &channel).await?;
    revoke_consent(&shop, "till", &alice).await?;

    assert_eq!(ciba::poll(&shop, &revoked).await?.refusal(), (400, "invalid_grant"));
    let consents = keyraft.read(&realm.path(&format!("/users/{}/consents", alice.id))).await?;
    assert_eq!(consents, json!([]));

    let later = ciba::approved(&shop, &channel).await?;
    assert_eq!(ciba::poll(&shop, &later).await?.status, 200);
    Ok(())
}

#[crate::ci_test]
async fn device_that_asked_before_a_sign_out_gets_tokens_if_it_was_approved_after_it() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let realm = keyraft.realm("television", json!({})).await?;
    let shop = television(&realm, "600").await?;
    let alice = realm.person("alice").await?;
    let devices = [begin(&shop, &[]).await?, begin(&shop, &[]).await?];

    keyraft.advance(Duration::from_secs(2)).await?;
    send(&realm, Method::POST, &format!("/users/{}/logout", alice.id), None).await?;
    keyraft.advance(Duration::from_secs(2)).await?;
    let mut browser = Agent::new(&keyraft);
    for (_, user_code) in &devices {
        enter(&mut browser, &shop, user_code, &alice, "accept").await?;
    }

    for (device_code, _) in &devices {
        assert_eq!(poll(&shop, device_code, &[]).await?.status, 200);
    }
    Ok(())
}

#[crate::ci_test]
async fn later_login_does_not_revive_a_revoked_approval_of_a_device() -> Result<()> {
    for later_login in ["single sign-on", "another device"] {
        let keyraft = in_process(&[]).await?;
        let realm = keyraft.realm("television", json!({})).await?;
        let shop = television(&realm, "600").await?;
        let alice = realm.person("alice").await?;
        let mut browser = Agent::new(&keyraft);
        let (revoked, user_code) = begin(&shop, &[]).await?;
        enter(&mut browser, &shop, &user_code, &alice, "accept").await?;

        // The time is taken from a token, because the server's clock is ahead of the test's.
        keyraft.advance(Duration::from_secs(2)).await?;
        let tokens = password_grant(&shop, &alice, "openid").await?;
        let now = claims(tokens.text("access_token")?)?["iat"].clone();
        put(&realm, &format!("/clients/{}", shop.uuid), json!({ "notBefore": now })).await?;
        keyraft.advance(Duration::from_secs(2)).await?;

        if later_login == "single sign-on" {
            assert!(has_single_sign_on(&shop, &mut browser).await?);
        } else {
            let (other, user_code) = begin(&shop, &[]).await?;
            enter(&mut browser, &shop, &user_code, &alice, "accept").await?;
            assert_eq!(poll(&shop, &other, &[]).await?.status, 200);
        }

        assert_eq!(poll(&shop, &revoked, &[]).await?.refusal(), (400, "invalid_grant"), "{later_login}");
    }
    Ok(())
}

#[crate::ci_test]
async fn two_devices_that_one_browser_approved_both_get_tokens() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let realm = keyraft.realm("television", json!({})).await?;
    let shop = television(&realm, "600").await?;
    let alice = realm.person("alice").await?;
    let mut browser = Agent::new(&keyraft);
    let devices = [begin(&shop, &[]).await?, begin(&shop, &[]).await?];

    for (_, user_code) in &devices {
        enter(&mut browser, &shop, user_code, &alice, "accept").await?;
    }

    for (device_code, _) in &devices {
        assert_eq!(poll(&shop, device_code, &[]).await?.status, 200);
    }
    Ok(())
}
