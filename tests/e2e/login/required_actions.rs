//! Required actions and application-initiated actions.

use std::time::Duration;

use anyhow::{Context as _, Result};
use http::Method;
use keyraft_harness::{Agent, Answer, Person, base32, code_now};
use serde_json::json;

use crate::{
    keyraft,
    support::shop::{Shop, parameter},
};

/// Submits username and password, and returns the next page.
pub(crate) async fn enter(
    agent: &mut Agent,
    shop: &Shop<'_>,
    person: &Person,
    more: &[(&str, &str)],
) -> Result<Answer> {
    let mut form = agent.open(&shop.authorize(more)?).await?.form()?;
    form.fill("username", &person.name);
    form.fill("password", &person.password);
    agent.send(&form).await
}

/// Presses one of a form's buttons.
async fn press(agent: &mut Agent, page: &Answer, button: &str) -> Result<Answer> {
    let mut form = page.form()?;
    let buttons = ["accept", "cancel", "cancel-aia"];
    form.fields.retain(|(name, _)| name == button || !buttons.contains(&name.as_str()));
    agent.send(&form).await
}

/// Sets up OTP with the secret on the page; returns the secret and the next page.
pub(crate) async fn set_up(agent: &mut Agent, page: &Answer) -> Result<(String, Answer)> {
    let mut form = page.form()?;
    let secret = form.fields.iter().find(|(name, _)| name == "totpSecret").context("no secret")?.1.clone();
    let secret = base32(secret.as_bytes());
    form.fill("totp", &code_now(&secret));
    form.fill("userLabel", "tablet");
    form.fields.retain(|(name, _)| name != "cancel-aia");
    Ok((secret, agent.send(&form).await?))
}

#[crate::ci_test]
async fn otp_is_set_up_at_login_and_required_afterwards() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("codes", json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person_with("alice", json!({ "requiredActions": ["CONFIGURE_TOTP"] })).await?;
    let mut agent = Agent::new(&keyraft);

    let page = enter(&mut agent, &shop, &alice, &[]).await?;
    let again = agent.open(page.url.as_str()).await?;
    let mut chosen = again.form()?;
    for field in &mut chosen.fields {
        if field.0 == "totpSecret" {
            "a secret of a stranger".clone_into(&mut field.1);
        }
    }
    chosen.fill("totp", &code_now(&base32(b"a secret of a stranger")));
    let refused = agent.send(&chosen).await?;
    let (secret, done) = set_up(&mut agent, &refused).await?;
    let mut later = Agent::new(&keyraft);
    let asked = enter(&mut later, &shop, &alice, &[]).await?;

    let shown = |page: &Answer| page.form().map(|form| form.fields);
    assert_eq!(shown(&page)?, shown(&again)?, "a reload shows the same secret");
    assert!(page.body.contains("<svg"), "{}", page.body);
    assert!(refused.body.contains("Invalid authenticator code."), "no form chooses the secret");
    assert!(parameter(&done.url, "code").is_ok(), "the first code is a proof: {} {}", done.url, done.body);
    assert!(asked.form()?.has("otp"), "{}", asked.body);
    let credentials = keyraft.read(&realm.path(&format!("/users/{}/credentials", alice.id))).await?;
    let labels: Vec<_> = credentials.as_array().context("a list")?.iter().map(|c| &c["userLabel"]).collect();
    assert!(labels.contains(&&json!("tablet")), "{credentials}");
    assert!(!secret.is_empty());
    Ok(())
}

#[tokio::test]
async fn application_initiated_action_reports_its_status() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("asked", json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person("alice").await?;
    let asked = |action| [("kc_action", action)];
    let told = |answer: &Answer| parameter(&answer.url, "kc_action_status");

    let mut agent = Agent::new(&keyraft);
    let page = enter(&mut agent, &shop, &alice, &asked("UPDATE_PASSWORD")).await?;
    assert_eq!(told(&press(&mut agent, &page, "cancel-aia").await?)?, "cancelled");

    let page = agent.open(&shop.authorize(&asked("CONFIGURE_TOTP"))?).await?;
    assert_eq!(told(&set_up(&mut agent, &page).await?.1)?, "success");

    // The email address is already verified.
    assert_eq!(told(&agent.open(&shop.authorize(&asked("VERIFY_EMAIL"))?).await?)?, "success");
    // Actions that applications may not initiate, and an unknown one.
    for action in ["TERMS_AND_CONDITIONS", "VERIFY_PROFILE", "NOPE"] {
        assert_eq!(told(&agent.open(&shop.authorize(&asked(action))?).await?)?, "error", "{action}");
    }
    Ok(())
}

#[crate::ci_test]
async fn terms_are_accepted_once_or_the_client_gets_an_error() -> Result<()> {
    let keyraft = keyraft().await?;
    let terms = json!({
        "alias": "TERMS_AND_CONDITIONS", "name": "Terms and Conditions", "providerId": "TERMS_AND_CONDITIONS",
        "enabled": true, "defaultAction": false, "priority": 20, "config": {},
    });
    let realm = keyraft.realm("terms", json!({ "requiredActions": [terms] })).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person_with("alice", json!({ "requiredActions": ["TERMS_AND_CONDITIONS"] })).await?;
    let mut first = Agent::new(&keyraft);
    let mut second = Agent::new(&keyraft);

    let page = enter(&mut first, &shop, &alice, &[]).await?;
    let declined = press(&mut first, &page, "cancel").await?;
    let page = enter(&mut second, &shop, &alice, &[]).await?;
    let accepted = press(&mut second, &page, "accept").await?;
    let again = enter(&mut Agent::new(&keyraft), &shop, &alice, &[]).await?;

    assert_eq!(parameter(&declined.url, "error")?, "access_denied");
    assert_eq!(parameter(&declined.url, "error_description")?, "termsAndConditionsDeclined");
    assert!(parameter(&accepted.url, "code").is_ok() && parameter(&again.url, "code").is_ok());
    let stored = keyraft.read(&realm.path(&format!("/users/{}", alice.id))).await?;
    assert_eq!(stored["requiredActions"], json!([]));
    Ok(())
}

#[crate::ci_test]
async fn password_update_fails_after_logout_or_disabling() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("late", json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let disable = Some(json!({ "enabled": false }));
    for (name, method, path, body) in
        [("alice", Method::POST, "/logout", None), ("bob", Method::PUT, "", disable)]
    {
        let person = realm.person(name).await?;
        let mut agent = Agent::new(&keyraft);
        let user = realm.path(&format!("/users/{}", person.id));
        let mut form =
            enter(&mut agent, &shop, &person, &[("kc_action", "UPDATE_PASSWORD")]).await?.form()?;
        form.fields = vec![("password-new".to_owned(), "of a thief".to_owned())];
        let before = keyraft.read(&format!("{user}/credentials")).await?;

        keyraft.admin(method, &format!("{user}{path}"), body).await?;
        agent.send(&form).await?;

        assert_eq!(keyraft.read(&format!("{user}/credentials")).await?, before, "{name}");
    }
    Ok(())
}

#[crate::ci_test]
async fn password_update_rejects_a_replayed_finished_login() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("copied", json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person("alice").await?;
    let mut agent = Agent::new(&keyraft);
    let page = enter(&mut agent, &shop, &alice, &[("kc_action", "UPDATE_PASSWORD")]).await?;
    let mut thief = agent.clone();
    let mut form = page.form()?;
    form.fields = vec![("password-new".to_owned(), "of a thief".to_owned())];
    let mut cancel = page.form()?;
    cancel.fields.push(("cancel-aia".to_owned(), "true".to_owned()));
    parameter(&agent.send(&cancel).await?.url, "code")?;

    thief.send(&form).await?;

    assert_eq!(shop.sign_in(&alice).await?.status, 200);
    Ok(())
}

#[crate::ci_test]
async fn application_initiated_action_requires_recent_authentication() -> Result<()> {
    let keyraft = crate::in_process(&[]).await?;
    let realm = keyraft.realm("recent", json!({ "passwordPolicy": "maxAuthAge(30)" })).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person("alice").await?;
    let config = realm.path("/authentication/required-actions/CONFIGURE_TOTP/config");
    keyraft.admin(Method::PUT, &config, Some(json!({ "config": { "max_auth_age": "30" } }))).await?;
    let mut agent = Agent::new(&keyraft);
    shop.code(&mut agent, &alice).await?;

    for (action, field) in [("UPDATE_PASSWORD", "password-new"), ("CONFIGURE_TOTP", "totp")] {
        let asked = [("kc_action", action)];
        keyraft.advance(Duration::from_secs(31)).await?;
        assert!(agent.open(&shop.authorize(&asked)?).await?.form()?.has("password"), "{action}");
        assert!(enter(&mut agent, &shop, &alice, &asked).await?.form()?.has(field), "{action}");
    }
    let other = agent.open(&shop.authorize(&[("kc_action", "UPDATE_PROFILE")])?).await?;
    assert!(other.form()?.has("firstName"), "{}", other.body);
    Ok(())
}

#[crate::ci_test]
async fn otp_used_for_setup_cannot_be_reused_to_sign_in() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("first", json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person("alice").await?;
    let mut agent = Agent::new(&keyraft);
    let mut form = enter(&mut agent, &shop, &alice, &[("kc_action", "CONFIGURE_TOTP")]).await?.form()?;
    form.fields.retain(|(name, _)| name != "cancel-aia");
    let (_, secret) = form.fields.iter().find(|(name, _)| name == "totpSecret").context("no secret")?;
    let code = code_now(&base32(secret.as_bytes()));
    form.fill("totp", &code);
    parameter(&agent.send(&form).await?.url, "code")?;

    let again =
        [("grant_type", "password"), ("username", "alice"), ("password", &alice.password), ("totp", &code)];

    assert_eq!(shop.token(&again).await?.refusal(), (400, "invalid_grant"));
    Ok(())
}

#[crate::ci_test]
async fn the_form_of_an_action_lasts_for_its_own_lifespan() -> Result<()> {
    let keyraft = crate::in_process(&[]).await?;
    let policy = json!({ "passwordPolicy": "maxAuthAge(30)" });
    let realm = keyraft.realm("slow", policy).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person("alice").await?;
    let asked = shop.authorize(&[("kc_action", "UPDATE_PASSWORD")])?;
    let mut agent = Agent::new(&keyraft);
    shop.code(&mut agent, &alice).await?;
    let mut form = agent.open(&asked).await?.form()?;
    form.fields = vec![("password-new".to_owned(), "typed slowly".to_owned())];
    keyraft.advance(Duration::from_secs(31)).await?;
    assert!(agent.clone().open(&asked).await?.form()?.has("password"), "the login is too old");

    realm.change(json!({ "accessCodeLifespanUserAction": 1 })).await?;
    let late = agent.clone().send(&form).await?;
    realm.change(json!({ "accessCodeLifespanUserAction": 300 })).await?;
    let in_time = agent.send(&form).await?;

    assert!(late.form()?.has("password"), "{}", late.body);
    assert_eq!(parameter(&in_time.url, "kc_action_status")?, "success");
    Ok(())
}

#[crate::ci_test]
async fn impersonation_does_not_count_as_recent_authentication() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("posing", json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person("alice").await?;
    let path = realm.path(&format!("/users/{}/impersonation", alice.id));
    let answer = keyraft.admin(Method::POST, &path, None).await?;
    let mut agent = Agent::new(&keyraft);
    for line in answer.headers().get_all("set-cookie") {
        let cookie = line.to_str()?.split(';').next().and_then(|pair| pair.split_once('='));
        let (name, value) = cookie.context("a cookie")?;
        agent.plant("localhost", name, value);
    }

    parameter(&agent.clone().open(&shop.authorize(&[])?).await?.url, "code")?;
    for wish in [("kc_action", "UPDATE_PASSWORD"), ("kc_action", "CONFIGURE_TOTP"), ("max_age", "600")] {
        assert!(agent.clone().open(&shop.authorize(&[wish])?).await?.form()?.has("password"), "{wish:?}");
    }
    Ok(())
}
