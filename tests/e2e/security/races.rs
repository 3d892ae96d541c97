//! Single-use values and attempt limits hold under concurrency.

use anyhow::Result;
use futures::future::try_join_all;
use keyraft_harness::{Agent, Answer, Form, code_now};
use serde_json::json;

use crate::{
    keyraft,
    support::shop::{Reply, Shop, parameter},
};

/// A limit that parallel guesses could outrun.
fn limit_of_five() -> serde_json::Value {
    json!({
        "bruteForceProtected": true, "failureFactor": 5, "waitIncrementSeconds": 600, "maxFailureWaitSeconds": 900,
        "quickLoginCheckMilliSeconds": 0,
    })
}

async fn password_grant(shop: &Shop<'_>, password: &str) -> Result<Reply> {
    shop.token(&[("grant_type", "password"), ("username", "alice"), ("password", password)]).await
}

#[crate::ci_test]
async fn only_five_of_two_hundred_concurrent_guesses_are_checked() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("guesses", limit_of_five()).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person("alice").await?;

    let guesses: Vec<String> = (0..200).map(|number| format!("guess {number}")).collect();
    let answers = try_join_all(guesses.iter().map(|guess| password_grant(&shop, guess))).await?;
    let status = realm.path(&format!("/attack-detection/brute-force/users/{}", alice.id));
    let status = keyraft.read(&status).await?;

    assert!(answers.iter().all(|answer| answer.status != 200));
    assert!(answers.iter().any(|answer| answer.refusal() == (400, "invalid_grant")), "some were looked at");
    assert_eq!((&status["numFailures"], &status["disabled"]), (&json!(5), &json!(true)), "{status}");
    // The user is locked out, so the right password fails too.
    assert_eq!(password_grant(&shop, &alice.password).await?.refusal(), (400, "invalid_grant"));
    Ok(())
}

#[crate::ci_test]
async fn right_guess_after_the_limit_is_rejected() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("behind", limit_of_five()).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person("alice").await?;

    // Forty guesses first: in any order, five of them cause the lockout.
    let wrong: Vec<String> = (0..40).map(|number| format!("guess {number}")).collect();
    try_join_all(wrong.iter().map(|guess| password_grant(&shop, guess))).await?;
    let right = vec![alice.password.as_str(); 40];
    let answers = try_join_all(right.iter().map(|guess| password_grant(&shop, guess))).await?;

    assert!(answers.iter().all(|answer| answer.status != 200), "{answers:?}");
    Ok(())
}

#[crate::ci_test]
async fn fifty_concurrent_right_passwords_all_succeed() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("right", limit_of_five()).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person("alice").await?;

    let right = vec![alice.password.as_str(); 50];
    let answers = try_join_all(right.iter().map(|password| password_grant(&shop, password))).await?;

    let refused: Vec<&Reply> = answers.iter().filter(|answer| answer.status != 200).collect();
    assert!(refused.is_empty(), "{} of 50: {:?}", refused.len(), refused.first());
    Ok(())
}

#[tokio::test]
async fn a_code_is_redeemed_once_by_sixty_four_at_once() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("codes", json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person("alice").await?;
    let code = shop.code(&mut Agent::new(&keyraft), &alice).await?;

    let answers = try_join_all((0..64).map(|_| shop.redeem(&code))).await?;

    let good: Vec<&Reply> = answers.iter().filter(|answer| answer.status == 200).collect();
    assert_eq!(good.len(), 1);
    let rest = answers.iter().filter(|answer| answer.status != 200);
    assert!(rest.map(Reply::refusal).all(|refusal| refusal == (400, "invalid_grant")), "{answers:?}");
    // The code was replayed, so its tokens are revoked.
    assert!(!shop.is_active(good[0].text("access_token")?).await?);
    Ok(())
}

#[crate::ci_test]
async fn a_refresh_token_is_used_once_by_fifty_at_once() -> Result<()> {
    let keyraft = keyraft().await?;
    let settings = json!({ "revokeRefreshToken": true, "refreshTokenMaxReuse": 0 });
    let realm = keyraft.realm("refresh", settings).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person("alice").await?;
    let token = shop.sign_in(&alice).await?.text("refresh_token")?.to_owned();

    let answers = try_join_all((0..50).map(|_| shop.refresh(&token))).await?;

    let good: Vec<&Reply> = answers.iter().filter(|answer| answer.status == 200).collect();
    assert_eq!(good.len(), 1);
    assert_eq!(shop.refresh(good[0].text("refresh_token")?).await?.refusal(), (400, "invalid_grant"));
    Ok(())
}

/// Returns a browser that has submitted the password and is at the OTP form.
async fn before_the_code(shop: &Shop<'_>, person: &keyraft_harness::Person) -> Result<(Agent, Form)> {
    let mut agent = Agent::new(shop.realm.keyraft());
    let mut form = agent.open(&shop.authorize(&[])?).await?.form()?;
    form.fill("username", &person.name);
    form.fill("password", &person.password);
    let form = agent.send(&form).await?.form()?;
    anyhow::ensure!(form.has("otp"), "no code is asked for: {form:?}");
    Ok((agent, form))
}

#[crate::ci_test]
async fn otp_is_accepted_once_among_twenty_concurrent_browsers() -> Result<()> {
    let keyraft = keyraft().await?;
    // The OTP is consumed with the session, with the login attempt, or on its own.
    for (is_protected, asks) in [(false, false), (false, true), (true, false), (true, true)] {
        let settings = json!({ "bruteForceProtected": is_protected, "quickLoginCheckMilliSeconds": 0 });
        let realm = keyraft.realm(&format!("codes-{is_protected}-{asks}"), settings).await?;
        let shop = Shop::open_with(&realm, "shop", json!({ "consentRequired": asks })).await?;
        let alice = realm.person_with_otp("alice").await?;
        // One by one: on a busy machine, twenty password hashes at once exceed the queue's time limit.
        let mut browsers = Vec::new();
        for _ in 0..20 {
            browsers.push(before_the_code(&shop, &alice).await?);
        }

        let code = code_now(&alice.otp_secret);
        let sent = browsers.into_iter().map(async |(mut agent, mut form)| {
            form.fill("otp", &code);
            let answer = agent.send(&form).await?;
            if !answer.form().is_ok_and(|form| form.has("otp")) {
                return Ok(Some(answer));
            }
            let again = agent.open(form.action.as_str()).await?;
            anyhow::ensure!(again.form()?.has("otp"), "who was refused has proven nothing");
            Ok(None)
        });
        let passed: Vec<Answer> = try_join_all(sent).await?.into_iter().flatten().collect();

        assert_eq!(passed.len(), 1, "{passed:?}");
        assert!(if asks { passed[0].status == 200 } else { parameter(&passed[0].url, "code").is_ok() });
    }
    Ok(())
}

#[crate::ci_test]
async fn concurrent_submissions_of_one_form_cause_no_server_error() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("forms", json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person("alice").await?;
    let mut agent = Agent::new(&keyraft);
    let mut form = agent.open(&shop.authorize(&[])?).await?.form()?;
    form.fill("username", "alice");
    form.fill("password", &alice.password);

    let copies = (0..10).map(|_| (agent.clone(), form.clone()));
    let sent = copies.map(|(mut agent, form)| async move { agent.send(&form).await });
    let answers: Vec<Answer> = try_join_all(sent).await?;

    // A double click gives one login or several, but no server error, and each code belongs to a session.
    assert!(answers.iter().any(|answer| parameter(&answer.url, "code").is_ok()));
    assert!(answers.iter().all(|answer| answer.status < 500), "{answers:?}\n{}", keyraft.log());
    Ok(())
}

#[crate::ci_test]
async fn single_sign_on_that_races_a_logout_starts_no_session() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("outrun", json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person("alice").await?;
    let silent = shop.authorize(&[("prompt", "none")])?;
    for _ in 0..10 {
        let mut agent = Agent::new(&keyraft);
        let tokens = shop.redeem(&shop.code(&mut agent, &alice).await?).await?;
        let out = format!("{}?id_token_hint={}", realm.endpoint("logout"), tokens.text("id_token")?);
        let thieves = vec![agent.clone(); 8].into_iter().map(async |mut thief| {
            for _ in 0..4 {
                thief.open(&silent).await?;
            }
            anyhow::Ok(())
        });

        tokio::try_join!(try_join_all(thieves), agent.open(&out))?;

        assert_eq!(keyraft.read(&realm.path(&format!("/users/{}/sessions", alice.id))).await?, json!([]));
    }
    Ok(())
}
