//! `keyraft-sms-code` and `keyraft-configure-sms`.

mod limits;
mod rules;

use anyhow::{Context as _, Result};
use keyraft_harness::{
    Agent, Answer, Keyraft, Person, Realm,
    sms::{self, ACTION, Gateway, NUMBER},
};
use serde_json::{Value, json};

use super::{
    assert_page,
    email_code::{begin, events, post, words},
    has_code, realm_with, submit,
};
use crate::{keyraft, support::shop::Shop};

const REQUIRED: &str = "R up, R keyraft-sms-code";
const OPTIONAL: &str = "A cookie, A { R up, C { R configured, A otp, A keyraft-sms-code } }";
const OTHER_NUMBER: &str = "+447700900456";
const CODE_FORM: &str = "kc-sms-code-form";
const WRONG: &str = "That code is wrong or no longer valid";
const NOT_SENT: &str = "The SMS could not be sent";
const NOT_ALLOWED: &str = "We cannot send an SMS to this number";

/// A realm with this browser flow, an SMS hook and stored events.
async fn realm<'a>(keyraft: &'a Keyraft, tree: &str, mut settings: Value) -> Result<(Realm<'a>, Gateway)> {
    settings["eventsEnabled"] = true.into();
    let realm = realm_with(keyraft, &[("browserFlow", tree)], settings).await?;
    let gateway = Gateway::start(&realm).await?;
    Ok((realm, gateway))
}

async fn person_with_number(realm: &Realm<'_>, name: &str, number: &str) -> Result<Person> {
    let person = realm.person(name).await?;
    sms::add_number(realm, &person.id, number).await?;
    Ok(person)
}

/// The user's SMS credentials.
async fn numbers(realm: &Realm<'_>, person: &Person) -> Result<Vec<Value>> {
    let held = realm.keyraft().read(&realm.path(&format!("/users/{}/credentials", person.id))).await?;
    Ok(held
        .as_array()
        .context("no list")?
        .iter()
        .filter(|held| held["type"] == "keyraft-sms")
        .cloned()
        .collect())
}

async fn enter_code(agent: &mut Agent, page: &Answer, gateway: &Gateway) -> Result<Answer> {
    post(agent, page, "code", &gateway.last("code")?).await
}

#[crate::ci_test]
async fn sms_number_is_stored_only_with_the_code_that_was_sent_to_it() -> Result<()> {
    let keyraft = keyraft().await?;
    let (realm, gateway) = realm(&keyraft, REQUIRED, json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person("alice").await?;
    let (mut agent, page) = begin(&shop, "alice").await?;

    for (typed, problem) in [("call me", "Enter a valid phone number"), ("+1 202 555 0123", NOT_ALLOWED)] {
        let refused = post(&mut agent, &page, "phoneNumber", typed).await?;
        assert_page(&refused, 200, problem);
        assert_page(&refused, 200, typed);
    }
    assert!(gateway.hook.calls().is_empty());
    post(&mut agent, &page, "phoneNumber", OTHER_NUMBER).await?;
    let other_code = gateway.last("code")?;
    assert!(post(&mut agent, &page, "changeNumber", "on").await?.form()?.has("phoneNumber"));
    assert_page(&post(&mut agent, &page, "phoneNumber", "07700 900-123").await?, 200, NUMBER);
    assert_page(&post(&mut agent, &page, "code", &other_code).await?, 200, WRONG);
    assert!(numbers(&realm, &alice).await?.is_empty());
    assert!(has_code(&enter_code(&mut agent, &page, &gateway).await?));

    assert_eq!(gateway.last("purpose")?, "verify-number");
    assert_eq!(events(&realm, "UPDATE_CREDENTIAL", 1).await?[0]["details"]["phone_number"], "•••123");
    assert_page(&begin(&shop, "alice").await?.1, 200, CODE_FORM);
    assert_eq!([gateway.last("to")?, gateway.last("purpose")?], [NUMBER, "sign-in"]);
    Ok(())
}

#[tokio::test]
async fn sms_code_signs_in_once_and_only_where_it_was_requested() -> Result<()> {
    let keyraft = keyraft().await?;
    let (realm, gateway) = realm(&keyraft, "R up, R keyraft-sms-code, R pw", json!({})).await?;
    sms::configure(&realm, &[("codeLength", "10"), ("resendCooldown", "600")]).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = person_with_number(&realm, "alice", NUMBER).await?;
    let (mut agent, page) = begin(&shop, "alice").await?;
    let code = gateway.last("code")?;
    assert!(code.len() == 10 && page.body.contains("•••123") && !page.body.contains(&NUMBER[3..]));

    assert_page(&agent.open(page.form()?.action.as_str()).await?, 200, CODE_FORM);
    assert_page(&post(&mut agent, &page, "send", "on").await?, 200, "too soon");
    assert_eq!(gateway.hook.calls().len(), 1);
    let (mut other, elsewhere) = begin(&shop, "alice").await?;
    assert_page(&post(&mut other, &elsewhere, "code", &code).await?, 200, WRONG);
    let mut replay = agent.clone();
    let password = post(&mut agent, &page, "code", &code).await?;
    assert_page(&post(&mut replay, &page, "code", &code).await?, 200, WRONG);
    assert!(has_code(&submit(&mut agent, &password, &[("password", &alice.password)]).await?));

    assert_eq!(events(&realm, "LOGIN", 1).await?[0]["details"]["credential_type"], "keyraft-sms");
    assert_eq!(events(&realm, "CUSTOM_REQUIRED_ACTION", 2).await?[0]["details"]["sms_purpose"], "sign-in");
    let recorded = keyraft.read(&realm.path("/events")).await?.to_string();
    assert!(!recorded.contains(&code) && !recorded.contains(NUMBER), "{recorded}");
    Ok(())
}

#[crate::ci_test]
async fn sms_text_is_in_the_users_language() -> Result<()> {
    let keyraft = keyraft().await?;
    let settings = json!({ "displayName": "A & B", "internationalizationEnabled": true, "supportedLocales": ["en", "de"], "defaultLocale": "en" });
    let (realm, gateway) = realm(&keyraft, REQUIRED, settings).await?;
    let alice = realm.person_with("alice", json!({ "attributes": { "locale": ["de"] } })).await?;
    sms::add_number(&realm, &alice.id, NUMBER).await?;

    begin(&Shop::open(&realm, "shop").await?, "alice").await?;

    let text = format!("{} ist Ihr Code für A & B. Geben Sie ihn niemals weiter.", gateway.last("code")?);
    assert_eq!([gateway.last("text")?, gateway.last("locale")?], [text.as_str(), "de"]);
    Ok(())
}

#[crate::ci_test]
async fn sms_that_cannot_be_sent_refuses_the_login_and_names_the_cause() -> Result<()> {
    let keyraft = keyraft().await?;
    let (realm, gateway) = realm(&keyraft, OPTIONAL, json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    person_with_number(&realm, "alice", NUMBER).await?;
    person_with_number(&realm, "bob", "07700 900456").await?;

    gateway.hook.answer_with(|call| (500, call.clone()));
    let (mut agent, page) = begin(&shop, "alice").await?;
    assert_page(&page, 200, NOT_SENT);
    assert_page(&enter_code(&mut agent, &page, &gateway).await?, 200, WRONG);
    assert_page(&begin(&shop, "bob").await?.1, 200, NOT_ALLOWED);
    for (prefixes, problem) in [("+1", NOT_ALLOWED), ("", NOT_SENT)] {
        sms::configure(&realm, &[("allowedPrefixes", prefixes)]).await?;
        assert_page(&begin(&shop, "alice").await?.1, 200, problem);
    }

    let recorded = json!(events(&realm, "CUSTOM_REQUIRED_ACTION_ERROR", 4).await?).to_string();
    for error in ["hook_failed", "sms_number_invalid", "sms_number_not_allowed", "sms_not_configured"] {
        assert!(recorded.contains(error), "{error}: {recorded}");
    }
    assert!(!recorded.contains(&gateway.last("text")?) && gateway.hook.calls().len() == 1);
    Ok(())
}

#[crate::ci_test]
async fn sms_is_not_sent_after_only_a_username_and_reveals_no_account() -> Result<()> {
    let keyraft = keyraft().await?;
    let (realm, gateway) = realm(&keyraft, "R user, R keyraft-sms-code", json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    person_with_number(&realm, "alice", NUMBER).await?;
    realm.person("bob").await?;

    let (mut agent, page) = begin(&shop, "alice").await?;

    assert_page(&post(&mut agent, &page, "send", "on").await?, 200, NOT_SENT);
    for name in ["bob", "nobody"] {
        assert_eq!(words(&begin(&shop, name).await?.1), words(&page), "{name}");
    }
    assert!(gateway.hook.calls().is_empty());
    Ok(())
}

#[crate::ci_test]
async fn sms_settings_are_validated() -> Result<()> {
    let keyraft = keyraft().await?;
    let (realm, _gateway) = realm(&keyraft, REQUIRED, json!({})).await?;

    for change in
        [("allowedPrefixes", "44"), ("defaultCountryCode", "GB"), ("codeLength", "4"), ("lifespan", "1801")]
    {
        let refusal = sms::configure(&realm, &[change]).await.err().context(change.0)?;
        assert!(refusal.to_string().contains("400 Bad Request"), "{refusal}");
    }
    Ok(())
}

#[crate::ci_test]
async fn sms_number_is_shown_replaced_and_removed_on_the_account_page() -> Result<()> {
    let keyraft = keyraft().await?;
    let (realm, gateway) = realm(&keyraft, OPTIONAL, json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = person_with_number(&realm, "alice", NUMBER).await?;
    let (mut other, elsewhere) = begin(&shop, "alice").await?;
    let old_code = gateway.last("code")?;
    let (mut agent, page) = begin(&shop, "alice").await?;
    enter_code(&mut agent, &page, &gateway).await?;
    let account = agent.open(&format!("{}/account/security", realm.issuer())).await?;
    assert!(account.body.contains("•••123") && !account.body.contains(NUMBER), "{}", account.body);

    let page = agent.open(&account.link(ACTION)?).await?;
    let page = post(&mut agent, &page, "phoneNumber", OTHER_NUMBER).await?;
    let account = enter_code(&mut agent, &page, &gateway).await?;
    assert_page(&account, 200, "•••456");
    assert_eq!(numbers(&realm, &alice).await?.len(), 1);
    assert_page(&post(&mut other, &elsewhere, "code", &old_code).await?, 200, WRONG);

    let page = agent.open(&account.link("delete_credential")?).await?;
    assert_page(&page, 200, "Code by SMS");
    submit(&mut agent, &page, &[]).await?;
    assert!(has_code(&begin(&shop, "alice").await?.1));
    Ok(())
}
