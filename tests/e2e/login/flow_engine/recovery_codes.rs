//! Recovery codes: their form and their required action.

#[path = "../../../fixtures/recovery_codes.rs"]
pub(crate) mod fixture;

use anyhow::{Context as _, Result};
use http::Method;
use keyraft_harness::{Agent, Answer, Form, Keyraft, Person, Realm, base32, code_now};
use serde_json::json;

use self::fixture::CODES;
use super::{assert_page, email_code::change_user, has_code, realm_with, submit};
use crate::{keyraft, support::shop::Shop};

const FLOW: &str = "A cookie, A { R up, C { R configured, A otp, A recovery } }";
const LEVELS: &str = "C { R loa1, R up }, C { R loa2, A otp, A recovery }";
const ACTION: [(&str, &str); 1] = [("kc_action", "CONFIGURE_RECOVERY_AUTHN_CODES")];
const OTP_ACTION: [(&str, &str); 1] = [("kc_action", "CONFIGURE_TOTP")];
const WRONG: &str = "Invalid recovery authentication code";

async fn with_codes(realm: &Realm<'_>, name: &str) -> Result<Person> {
    let password = "alice likes long walks";
    let credentials = json!([{ "type": "password", "value": password }, fixture::credential()]);
    let person = realm.person_with(name, json!({ "credentials": credentials })).await?;
    Ok(Person { password: password.to_owned(), ..person })
}

/// Returns a new browser and the page that follows the password.
async fn after_password(shop: &Shop<'_>, person: &Person, more: &[(&str, &str)]) -> Result<(Agent, Answer)> {
    let mut agent = Agent::new(shop.realm.keyraft());
    let page = agent.open(&shop.authorize(more)?).await?;
    let page =
        submit(&mut agent, &page, &[("username", &person.name), ("password", &person.password)]).await?;
    Ok((agent, page))
}

async fn enter(agent: &mut Agent, page: &Answer, code: &str) -> Result<Answer> {
    submit(agent, page, &[("recoveryCodeInput", code)]).await
}

fn field(page: &Answer, name: &str) -> Result<String> {
    let found = page.form()?.fields.into_iter().find(|(field, _)| field == name);
    Ok(found.with_context(|| format!("no {name}: {}", page.body))?.1)
}

async fn set_up_otp(agent: &mut Agent, page: &Answer) -> Result<Answer> {
    let otp = code_now(&base32(field(page, "totpSecret")?.as_bytes()));
    submit(agent, page, &[("totp", &otp)]).await
}

fn shown_codes(page: &Answer) -> Result<Vec<String>> {
    Ok(field(page, "generatedRecoveryAuthnCodes")?.split(',').map(str::to_owned).collect())
}

#[crate::ci_test]
async fn recovery_codes_work_in_order_and_the_last_forces_a_new_set() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = realm_with(&keyraft, &[("browserFlow", FLOW)], json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = with_codes(&realm, "alice").await?;

    let (mut first, page) = after_password(&shop, &alice, &[]).await?;
    assert_page(&page, 200, "Recovery code #11");
    assert_page(&page, 200, "Codes left: 2");
    assert_page(&enter(&mut first, &page, CODES[1]).await?, 200, WRONG);
    let (mut second, other) = after_password(&shop, &alice, &[]).await?;
    let (a, b) =
        tokio::try_join!(enter(&mut first, &page, "6ATR-H7R8-QSFG"), enter(&mut second, &other, CODES[0]))?;
    assert_ne!(has_code(&a), has_code(&b), "{} {}", a.body, b.body);
    assert_page(if has_code(&a) { &b } else { &a }, 200, WRONG);

    let (mut agent, page) = after_password(&shop, &alice, &[]).await?;
    let setup = enter(&mut agent, &page, CODES[1]).await?;
    let codes = shown_codes(&setup)?;
    assert!(codes.len() == 12 && !setup.form()?.has("cancel-aia"), "{}", setup.body);
    assert!(has_code(&submit(&mut agent, &setup, &[]).await?));

    let (mut agent, page) = after_password(&shop, &alice, &[]).await?;
    assert!(page.body.contains("Recovery code #1<") && !page.body.contains("Codes left"), "{}", page.body);
    assert!(has_code(&enter(&mut agent, &page, &codes[0]).await?));
    Ok(())
}

#[crate::ci_test]
async fn recovery_codes_are_chosen_by_the_server_and_never_shown_twice() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = realm_with(&keyraft, &[("browserFlow", FLOW)], json!({})).await?;
    // The consent page keeps the login open after the action.
    let shop = Shop::open_with(&realm, "shop", json!({ "consentRequired": true })).await?;
    let alice = with_codes(&realm, "alice").await?;

    let (mut agent, page) = after_password(&shop, &alice, &ACTION).await?;
    let first = enter(&mut agent, &page, CODES[0]).await?;
    assert_eq!(shown_codes(&agent.open(first.url.as_str()).await?)?, shown_codes(&first)?);
    let second = submit(&mut agent, &first, &[("generatedRecoveryAuthnCodes", &CODES.join(","))]).await?;
    assert_page(&second, 200, "out of date");
    let mut earlier = agent.clone();
    assert_page(&submit(&mut agent, &second, &[]).await?, 200, "name=\"accept\"");
    let replayed = earlier.open(first.url.as_str()).await?;
    assert_ne!(shown_codes(&replayed)?, shown_codes(&second)?);

    let (mut agent, page) = after_password(&shop, &alice, &ACTION).await?;
    for code in [CODES[0], CODES[1], shown_codes(&first)?[0].as_str()] {
        assert_page(&enter(&mut agent, &page, code).await?, 200, WRONG);
    }
    let again = enter(&mut agent, &page, &shown_codes(&second)?[0]).await?;
    assert_ne!(shown_codes(&again)?, shown_codes(&second)?);
    submit(&mut agent, &again, &[]).await?;
    let held = keyraft.read(&realm.path(&format!("/users/{}/credentials", alice.id))).await?;
    assert_eq!(held.as_array().map(Vec::len), Some(2), "the new set replaces the old one: {held}");
    Ok(())
}

#[crate::ci_test]
async fn wrong_recovery_codes_lock_the_user_out_and_reveal_no_account() -> Result<()> {
    let keyraft = keyraft().await?;
    let settings =
        json!({ "bruteForceProtected": true, "failureFactor": 2, "quickLoginCheckMilliSeconds": 0 });
    let realm = realm_with(&keyraft, &[("browserFlow", "R user, R recovery")], settings).await?;
    let shop = Shop::open(&realm, "shop").await?;
    with_codes(&realm, "alice").await?;
    let mut seen = Vec::new();

    for name in ["alice", "alike"] {
        let mut agent = Agent::new(&keyraft);
        let page = agent.open(&shop.authorize(&[])?).await?;
        let mut page = submit(&mut agent, &page, &[("username", name)]).await?;
        let asked = page.body.len();
        for code in ["AAAA", "BBBB", CODES[0]] {
            page = enter(&mut agent, &page, code).await?;
            assert_page(&page, 200, WRONG);
        }
        seen.push((asked, page.body.len()));
    }

    assert_eq!(seen[0], seen[1]);
    Ok(())
}

#[tokio::test]
async fn otp_setup_adds_recovery_codes_as_another_way() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = realm_with(&keyraft, &[("browserFlow", FLOW)], json!({})).await?;
    let config = json!({ "config": { "add-recovery-codes": "true" } });
    let path = realm.path("/authentication/required-actions/CONFIGURE_TOTP/config");
    keyraft.admin(Method::PUT, &path, Some(config)).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person("alice").await?;
    let post =
        |form: Form, name: &str, value: &str| Form { fields: vec![(name.into(), value.into())], ..form };

    let (mut agent, page) = after_password(&shop, &alice, &OTP_ACTION).await?;
    let setup = set_up_otp(&mut agent, &page).await?;
    let codes = shown_codes(&setup)?;
    assert!(has_code(&submit(&mut agent, &setup, &[]).await?));

    let (mut agent, page) = after_password(&shop, &alice, &[]).await?;
    let list = agent.send(&post(page.form()?, "tryAnotherWay", "on")).await?;
    let position = |text| list.body.find(text).context(text);
    assert!(position("Authenticator app")? < position("Recovery code")?, "{}", list.body);
    let (_, last) = list.form()?.fields.pop().context("no alternatives")?;
    let page = agent.send(&post(list.form()?, "authenticationExecution", &last)).await?;
    assert!(has_code(&enter(&mut agent, &page, &codes[0]).await?));
    Ok(())
}

/// A realm with this browser flow, and a second flow that asks only for the password.
async fn with_weak_flow<'a>(keyraft: &'a Keyraft, tree: &str) -> Result<Realm<'a>> {
    realm_with(keyraft, &[("browserFlow", tree), ("dockerAuthenticationFlow", "R up")], json!({})).await
}

/// A client that uses the second flow of [`with_weak_flow`].
async fn weak_client<'a>(realm: &'a Realm<'a>) -> Result<Shop<'a>> {
    let flows = realm.keyraft().read(&realm.path("/authentication/flows")).await?;
    let weak =
        flows.as_array().into_iter().flatten().find(|flow| flow["alias"] == "dockerAuthenticationFlow-top");
    let overrides =
        json!({ "authenticationFlowBindingOverrides": { "browser": weak.context("no flow")?["id"] } });
    Shop::open_with(realm, "kiosk", overrides).await
}

#[crate::ci_test]
async fn password_alone_cannot_generate_recovery_codes_that_replace_an_otp() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = with_weak_flow(&keyraft, LEVELS).await?;
    let shop = weak_client(&realm).await?;
    let alice = realm.person_with_otp("alice").await?;
    let bob = realm.person("bob").await?;

    assert_page(&after_password(&shop, &alice, &ACTION).await?.1, 403, "requirements not fulfilled");
    assert_eq!(shown_codes(&after_password(&shop, &bob, &ACTION).await?.1)?.len(), 12);
    Ok(())
}

#[crate::ci_test]
async fn password_alone_cannot_enrol_an_otp_that_replaces_an_emailed_code() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm =
        with_weak_flow(&keyraft, "C { R loa1, R up }, C { R loa2, A otp, A keyraft-email-code }").await?;
    let shop = weak_client(&realm).await?;
    let alice = realm.person("alice").await?;

    assert_page(&after_password(&shop, &alice, &OTP_ACTION).await?.1, 403, "requirements not fulfilled");
    change_user(&realm, &alice.id, json!({ "emailVerified": false })).await?;
    assert!(after_password(&shop, &alice, &OTP_ACTION).await?.1.form()?.has("totp"));
    Ok(())
}

#[crate::ci_test]
async fn step_up_with_a_recovery_code_allows_a_new_otp() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = with_weak_flow(&keyraft, LEVELS).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = with_codes(&realm, "alice").await?;
    let (mut agent, page) = after_password(&shop, &alice, &OTP_ACTION).await?;
    let setup = enter(&mut agent, &page, CODES[0]).await?;
    assert!(has_code(&set_up_otp(&mut agent, &setup).await?));

    // She has lost that device too.
    let (mut agent, page) = after_password(&shop, &alice, &OTP_ACTION).await?;
    let setup = enter(&mut agent, &page, CODES[1]).await?;
    assert!(setup.form()?.has("totp"), "{}", setup.body);
    Ok(())
}

#[crate::ci_test]
async fn required_recovery_codes_wait_for_the_second_factor() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = with_weak_flow(&keyraft, LEVELS).await?;
    let config = json!({ "config": { "add-recovery-codes": "true" } });
    let path = realm.path("/authentication/required-actions/CONFIGURE_TOTP/config");
    keyraft.admin(Method::PUT, &path, Some(config)).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let kiosk = weak_client(&realm).await?;
    let alice = realm.person("alice").await?;
    let (mut agent, page) = after_password(&shop, &alice, &OTP_ACTION).await?;
    let secret = base32(field(&page, "totpSecret")?.as_bytes());
    // She leaves this page, so the action stays on her account.
    assert_eq!(shown_codes(&set_up_otp(&mut agent, &page).await?)?.len(), 12);

    assert!(has_code(&after_password(&shop, &alice, &[]).await?.1));
    assert_page(&after_password(&kiosk, &alice, &ACTION).await?.1, 403, "requirements not fulfilled");
    let (mut agent, page) = after_password(&shop, &alice, &[("acr_values", "2")]).await?;
    assert_eq!(shown_codes(&submit(&mut agent, &page, &[("otp", &code_now(&secret))]).await?)?.len(), 12);
    Ok(())
}
