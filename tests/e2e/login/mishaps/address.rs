//! A changed address counts only once it is confirmed, in a realm that verifies addresses.

use anyhow::Result;
use http::Method;
use keyraft_harness::{Mailbox, Person, Realm};
use serde_json::{Value, json};

use super::{PASSWORD, after_password, browser, confirm, realm};
use crate::{
    in_process,
    login::flow_engine::{assert_page, has_code, submit},
    support::shop::Shop,
};

const OLD: &str = "ann@example.com";
const NEW: &str = "ann@new.example";

async fn address_of(realm: &Realm<'_>, person: &Person) -> Result<(Value, Value)> {
    let user = realm.keyraft().read(&realm.path(&format!("/users/{}", person.id))).await?;
    Ok((user["email"].clone(), user["emailVerified"].clone()))
}

#[crate::ci_test]
async fn old_address_works_until_the_new_one_is_confirmed_and_is_then_told() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let mailbox = Mailbox::start().await?;
    let realm = realm(&keyraft, &mailbox, json!({"verifyEmail": true})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let ann = realm.person_with("ann", json!({"emailVerified": true})).await?;
    let mut agent = browser(&keyraft);
    let page = agent.sign_in_to(&format!("{}/account/profile", realm.issuer()), &ann).await?;

    let page = submit(&mut agent, &page, &[("email", NEW), ("firstName", "Anne")]).await?;
    let page = submit(&mut agent, &page, &[("lastName", "Lee")]).await?;

    assert_page(&page, 200, "Your address changes when you open it.");
    assert_page(&page, 200, "value=\"Anne\"");
    assert_eq!(address_of(&realm, &ann).await?, (json!(OLD), json!(true)));
    assert!(has_code(&after_password(&mut browser(&keyraft), &shop, OLD, &ann.password).await?));
    assert!(!has_code(&after_password(&mut browser(&keyraft), &shop, NEW, &ann.password).await?));

    let email = mailbox.get(0).await?;
    assert_eq!(email.to, [NEW]);
    let mut phone = browser(&keyraft);
    let asked = phone.open(&email.link()?).await?;
    assert_eq!(address_of(&realm, &ann).await?.0, OLD, "a mail scanner confirms nothing");
    confirm(&mut phone, &asked).await?;

    assert_eq!(address_of(&realm, &ann).await?, (json!(NEW), json!(true)));
    let notice = mailbox.get(1).await?;
    assert_eq!(notice.to, [OLD]);
    assert!(notice.body("text/plain")?.contains("no longer uses this address"), "{}", notice.raw);
    assert!(phone.open(&shop.authorize(&[])?).await?.form()?.has("password"), "the link signs nobody in");
    Ok(())
}

#[crate::ci_test]
async fn link_to_a_mistyped_address_is_void_once_the_user_corrects_or_discards_it() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let mailbox = Mailbox::start().await?;
    let realm = realm(&keyraft, &mailbox, json!({"verifyEmail": true})).await?;
    let ann = realm.person_with("ann", json!({"emailVerified": true})).await?;
    let mut agent = browser(&keyraft);
    let page = agent.sign_in_to(&format!("{}/account/profile", realm.issuer()), &ann).await?;
    let status_of_link = async |number| {
        let link = mailbox.get(number).await?.link()?;
        anyhow::Ok(browser(&keyraft).open(&link).await?.status)
    };

    let page = submit(&mut agent, &page, &[("email", "ann@nwe.example")]).await?;
    let page = submit(&mut agent, &page, &[("email", NEW)]).await?;
    assert_eq!((status_of_link(0).await?, status_of_link(1).await?), (400, 200));

    let mut discard = page.form()?;
    discard.fields.retain(|(name, _)| name == "stateChecker");
    discard.fields.push(("discard-email".to_owned(), "true".to_owned()));
    let page = agent.send(&discard).await?;

    assert!(!page.body.contains(NEW), "{}", page.body);
    assert_eq!(status_of_link(1).await?, 400);
    assert_eq!(address_of(&realm, &ann).await?, (json!(OLD), json!(true)));
    Ok(())
}

#[crate::ci_test]
async fn profile_form_of_a_login_keeps_the_verified_address_and_goes_on() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let mailbox = Mailbox::start().await?;
    let realm = realm(&keyraft, &mailbox, json!({"verifyEmail": true})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let ann = realm
        .person_with("ann", json!({"emailVerified": true, "requiredActions": ["UPDATE_PROFILE"]}))
        .await?;
    let mut agent = browser(&keyraft);
    let form = after_password(&mut agent, &shop, "ann", &ann.password).await?;

    let sent = submit(&mut agent, &form, &[("email", NEW)]).await?;

    assert_page(&sent, 200, "Your address changes when you open it.");
    assert!(has_code(&agent.open(&sent.link("required-action")?).await?));
    assert_eq!(address_of(&realm, &ann).await?, (json!(OLD), json!(true)));
    assert_eq!(mailbox.get(0).await?.to, [NEW]);
    Ok(())
}

#[tokio::test]
async fn admin_api_changes_an_address_at_once() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let mailbox = Mailbox::start().await?;
    let realm = realm(&keyraft, &mailbox, json!({"verifyEmail": true})).await?;
    let ann = realm.person_with("ann", json!({"emailVerified": true})).await?;

    let changed = json!({"email": NEW, "firstName": "Ann", "lastName": "Lee"});
    keyraft.admin(Method::PUT, &realm.path(&format!("/users/{}", ann.id)), Some(changed)).await?;

    assert_eq!(address_of(&realm, &ann).await?.0, NEW);
    Ok(())
}

#[crate::ci_test]
async fn incomplete_profile_opens_without_errors() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let realm = keyraft.realm("incomplete", json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let ann = realm.person_with("ann", json!({"firstName": "", "lastName": ""})).await?;
    let mut agent = browser(&keyraft);

    let opened = after_password(&mut agent, &shop, "ann", &ann.password).await?;
    let submitted = submit(&mut agent, &opened, &[]).await?;

    assert!(opened.form()?.has("firstName") && !opened.body.contains("Error:"), "{}", opened.body);
    assert!(!opened.body.contains("aria-invalid=\"true\""), "{}", opened.body);
    assert_page(&submitted, 200, "aria-invalid=\"true\"");
    Ok(())
}

#[crate::ci_test]
async fn new_password_voids_the_address_that_an_intruder_entered() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let mailbox = Mailbox::start().await?;
    let realm = realm(&keyraft, &mailbox, json!({"verifyEmail": true})).await?;
    let password = json!({"type": "password", "value": PASSWORD});

    for (name, rest, body) in
        [("ann", "/reset-password", password.clone()), ("ben", "", json!({"credentials": [password]}))]
    {
        let person = realm.person_with(name, json!({"emailVerified": true})).await?;
        let sent = mailbox.all().len();
        let mut intruder = browser(&keyraft);
        let page = intruder.sign_in_to(&format!("{}/account/profile", realm.issuer()), &person).await?;
        submit(&mut intruder, &page, &[("email", NEW)]).await?;
        let asked = intruder.open(&mailbox.get(sent).await?.link()?).await?;

        keyraft.admin(Method::PUT, &realm.path(&format!("/users/{}{rest}", person.id)), Some(body)).await?;

        assert_eq!(confirm(&mut intruder, &asked).await?.status, 400, "{name}");
        assert_eq!(address_of(&realm, &person).await?.0, format!("{name}@example.com"));
    }
    Ok(())
}
