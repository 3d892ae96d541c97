//! The limit on wrong OTPs per user, with the default settings. Loopback is exempt from the limits per IP address.

use std::time::{Duration, SystemTime, UNIX_EPOCH};

use anyhow::Result;
use futures::future::try_join_all;
use http::Method;
use keyraft_harness::{Agent, Person, code_at, code_now};
use serde_json::json;

use crate::{
    in_process, keyraft,
    login::flow_engine::{has_code, realm_with, submit},
    support::shop::Shop,
};

const LIMIT: usize = 10;
/// It has five digits, so it is never the right one.
const WRONG: &str = "12345";

async fn grant(shop: &Shop<'_>, person: &Person, password: &str, code: &str) -> Result<bool> {
    let form =
        [("grant_type", "password"), ("username", &person.name), ("password", password), ("otp", code)];
    Ok(shop.token(&form).await?.status == 200)
}

async fn right_grant(shop: &Shop<'_>, person: &Person) -> Result<bool> {
    grant(shop, person, &person.password, &code_now(&person.otp_secret)).await
}

/// Enters a number of wrong OTPs in one browser login and then the right one. Returns whether that signed the user in.
async fn login_after(shop: &Shop<'_>, person: &Person, wrong: usize) -> Result<bool> {
    let mut agent = Agent::new(shop.realm.keyraft());
    let page = agent.open(&shop.authorize(&[])?).await?;
    let mut page =
        submit(&mut agent, &page, &[("username", &person.name), ("password", &person.password)]).await?;

    for _ in 0..wrong {
        page = submit(&mut agent, &page, &[("otp", WRONG)]).await?;
    }
    Ok(has_code(&submit(&mut agent, &page, &[("otp", &code_now(&person.otp_secret))]).await?))
}

#[crate::ci_test]
async fn wrong_otps_are_limited_per_user_across_logins_and_grants_for_an_hour() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let realm = realm_with(&keyraft, &[], json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person_with_otp("alice").await?;
    let bob = realm.person_with_otp("bob").await?;

    assert!(login_after(&shop, &alice, LIMIT - 1).await?, "one guess is left");
    assert!(!grant(&shop, &alice, &alice.password, WRONG).await?);

    assert!(!right_grant(&shop, &alice).await?);
    assert!(!login_after(&shop, &alice, 0).await?);
    assert!(right_grant(&shop, &bob).await?, "another user is not affected");

    keyraft.advance(Duration::from_secs(3_601)).await?;
    let server_time = SystemTime::now().duration_since(UNIX_EPOCH)?.as_secs() + 3_601;
    assert!(grant(&shop, &alice, &alice.password, &code_at(&alice.otp_secret, server_time)).await?);
    Ok(())
}

#[crate::ci_test]
async fn wrong_otps_in_parallel_are_all_counted() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = realm_with(&keyraft, &[("directGrantFlow", "R dg-user, R dg-otp")], json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person_with_otp("alice").await?;
    assert!(right_grant(&shop, &alice).await?);

    try_join_all((0..LIMIT).map(|_| grant(&shop, &alice, "", WRONG))).await?;

    assert!(!right_grant(&shop, &alice).await?);
    assert!(
        login_after(&shop, &alice, 0).await?,
        "a stranger's guesses leave the login with a password open"
    );
    Ok(())
}

#[crate::ci_test]
async fn wrong_otps_count_only_after_the_right_password_and_if_one_was_entered() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = realm_with(&keyraft, &[], json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person_with_otp("alice").await?;

    for _ in 0..LIMIT {
        assert!(!grant(&shop, &alice, "a stranger's guess", WRONG).await?);
        assert!(!grant(&shop, &alice, &alice.password, "").await?);
    }

    assert!(right_grant(&shop, &alice).await?);
    Ok(())
}

#[crate::ci_test]
async fn otp_that_is_sent_again_is_refused_but_not_counted() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("retried", json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person_with_otp("alice").await?;
    let now = SystemTime::now().duration_since(UNIX_EPOCH)?.as_secs();

    for attempt in 0..=LIMIT {
        assert_eq!(
            grant(&shop, &alice, &alice.password, &code_at(&alice.otp_secret, now)).await?,
            attempt == 0
        );
    }

    assert!(grant(&shop, &alice, &alice.password, &code_at(&alice.otp_secret, now + 30)).await?);
    Ok(())
}

#[tokio::test]
async fn limit_on_wrong_otps_causes_no_lockout_and_an_administrator_lifts_it() -> Result<()> {
    let keyraft = keyraft().await?;
    let lockout = json!({
        "bruteForceProtected": true, "permanentLockout": true, "failureFactor": LIMIT + 2, "quickLoginCheckMilliSeconds": 0,
    });
    let realm = realm_with(&keyraft, &[], lockout).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person_with_otp("alice").await?;
    let unlock = (Method::DELETE, format!("/attack-detection/brute-force/users/{}", alice.id), None);
    let password = json!({ "type": "password", "value": alice.password });
    let update = (Method::PUT, format!("/users/{}", alice.id), Some(json!({ "credentials": [password] })));
    let new_password = (Method::PUT, format!("/users/{}/reset-password", alice.id), Some(password));

    for (method, path, body) in [unlock, new_password, update] {
        assert!(!login_after(&shop, &alice, LIMIT).await?, "{path}");
        for _ in 0..3 {
            assert!(!right_grant(&shop, &alice).await?, "{path}");
        }

        keyraft.admin(method, &realm.path(&path), body).await?;

        assert!(right_grant(&shop, &alice).await?, "{path}");
    }
    Ok(())
}

#[crate::ci_test]
async fn user_at_the_limit_is_told_to_wait_and_can_be_unlocked_without_brute_force_detection() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = realm_with(&keyraft, &[], json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person_with_otp("alice").await?;
    assert!(!login_after(&shop, &alice, LIMIT).await?);

    let mut agent = Agent::new(&keyraft);
    let page = agent.open(&shop.authorize(&[])?).await?;
    let page = submit(&mut agent, &page, &[("username", "alice"), ("password", &alice.password)]).await?;
    let page = submit(&mut agent, &page, &[("otp", WRONG)]).await?;
    assert!(page.body.contains("Too many attempts.") && page.form()?.has("otp"));

    let unlock = realm.path(&format!("/attack-detection/brute-force/users/{}", alice.id));
    keyraft.admin(Method::DELETE, &unlock, None).await?;
    assert!(right_grant(&shop, &alice).await?);
    Ok(())
}
