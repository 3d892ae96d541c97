//! Registration flows, and registration with email verification.

use anyhow::Result;
use keyraft_harness::{Agent, Answer, Form, Mailbox};
use serde_json::json;

use super::{STEP_UP, assert_page, has_code, realm_with, submit};
use crate::{
    keyraft,
    login::required_actions::set_up,
    support::shop::{Shop, parameter},
};

pub(super) const NEW: [(&str, &str); 6] = [
    ("username", "newbie"),
    ("email", "newbie@example.com"),
    ("firstName", "New"),
    ("lastName", "User"),
    ("password", "the registrant's password"),
    ("password-confirm", "the registrant's password"),
];

const OWNERS: [(&str, &str); 2] =
    [("password-new", "the owner's password"), ("password-confirm", "the owner's password")];

pub(super) async fn register(agent: &mut Agent, shop: &Shop<'_>) -> Result<Answer> {
    let page = agent.open(&shop.authorize(&[("prompt", "create")])?).await?;
    submit(agent, &page, &NEW).await
}

/// The form's fields replaced by these, posted to another endpoint of the same login.
fn posted_to(endpoint: &str, form: &Form, fields: &[(&str, &str)]) -> Result<Form> {
    let mut action = form.action.join(endpoint)?;
    action.set_query(form.action.query());
    Ok(Form {
        action,
        fields: fields.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect(),
    })
}

/// The login page of the browser tab that shows this form.
async fn login_page_of(agent: &mut Agent, form: &Form) -> Result<Answer> {
    let mut url = form.action.join("authenticate")?;
    let kept = form.action.query_pairs().filter(|(name, _)| name != "session_code" && name != "execution");
    url.query_pairs_mut().extend_pairs(kept);
    agent.open(url.as_str()).await
}

async fn grant_status(shop: &Shop<'_>, password: &str) -> Result<u16> {
    Ok(shop
        .token(&[("grant_type", "password"), ("username", "newbie"), ("password", password)])
        .await?
        .status)
}

#[tokio::test]
async fn registration_flow_enrols_a_required_otp() -> Result<()> {
    let keyraft = keyraft().await?;
    let settings = json!({ "registrationAllowed": true });
    let realm = realm_with(&keyraft, &[("registrationFlow", "R form, R otp")], settings).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let mut agent = Agent::new(&keyraft);

    let page = register(&mut agent, &shop).await?;
    let (_, done) = set_up(&mut agent, &page).await?;

    assert!(has_code(&done), "{}", done.body);
    Ok(())
}

#[crate::ci_test]
async fn registration_gives_no_code_below_the_clients_minimum_acr() -> Result<()> {
    let keyraft = keyraft().await?;
    let flows = [("browserFlow", STEP_UP), ("registrationFlow", "R form")];
    let realm = realm_with(&keyraft, &flows, json!({ "registrationAllowed": true })).await?;
    let bank = Shop::open_with(&realm, "bank", json!({ "attributes": { "minimum.acr.value": "2" } })).await?;

    assert_page(&register(&mut Agent::new(&keyraft), &bank).await?, 200, "Sign in to continue");
    Ok(())
}

#[crate::ci_test]
async fn registration_with_verification_gives_the_account_to_whoever_confirms() -> Result<()> {
    let keyraft = keyraft().await?;
    let mailbox = Mailbox::start().await?;
    let settings =
        json!({ "registrationAllowed": true, "verifyEmail": true, "smtpServer": mailbox.settings() });
    let realm = realm_with(&keyraft, &[], settings).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let mut registrant = Agent::new(&keyraft);
    let mut owner = Agent::new(&keyraft);

    let page = registrant.open(&shop.authorize(&[("prompt", "create")])?).await?;
    let mut form = page.form()?;
    assert!(!form.has("password"), "{}", page.body);
    form.fields = NEW.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect();
    let waiting = registrant.send(&form).await?;
    let confirm = owner.open(&mailbox.get(0).await?.link()?).await?;
    let new_password = owner.open(&confirm.link("action-token")?).await?;

    let reloaded = registrant.clone().open(waiting.url.as_str()).await?;
    assert!(reloaded.form()?.has("username") && !reloaded.form()?.has("password-new"), "{}", reloaded.body);
    assert_page(&submit(&mut owner, &new_password, &OWNERS).await?, 200, "account has been updated");
    assert!(!has_code(&registrant.open(waiting.url.as_str()).await?));
    assert_eq!((grant_status(&shop, NEW[4].1).await?, grant_status(&shop, OWNERS[0].1).await?), (400, 200));
    Ok(())
}

#[crate::ci_test]
async fn registration_verifies_the_email_before_any_credential_is_set() -> Result<()> {
    let keyraft = keyraft().await?;
    let mailbox = Mailbox::start().await?;
    let action = |alias: &str, priority: u32, is_default: bool| json!({ "alias": alias, "name": alias, "providerId": alias, "enabled": true, "priority": priority, "defaultAction": is_default });
    let actions = [
        action("UPDATE_PASSWORD", 10, false),
        action("CONFIGURE_TOTP", 20, false),
        action("VERIFY_EMAIL", 30, true),
    ];
    let settings =
        json!({ "registrationAllowed": true, "requiredActions": actions, "smtpServer": mailbox.settings() });
    let realm = realm_with(&keyraft, &[("registrationFlow", "R form, R otp")], settings).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let mut agent = Agent::new(&keyraft);

    assert_page(&register(&mut agent, &shop).await?, 200, "newbie@example.com");
    let password = agent.open(&mailbox.get(0).await?.link()?).await?;
    let otp = submit(&mut agent, &password, &OWNERS).await?;

    assert!(has_code(&set_up(&mut agent, &otp).await?.1));
    Ok(())
}

#[crate::ci_test]
async fn registration_form_keeps_the_password_field_if_configured() -> Result<()> {
    let keyraft = keyraft().await?;
    let tree = "R form+registration-password-action(always_set_password_on_register_form=true)";
    let settings = json!({ "registrationAllowed": true, "verifyEmail": true });
    let realm = realm_with(&keyraft, &[("registrationFlow", tree)], settings).await?;
    let shop = Shop::open(&realm, "shop").await?;

    let page = Agent::new(&keyraft).open(&shop.authorize(&[("prompt", "create")])?).await?;

    assert!(page.form()?.has("password"), "{}", page.body);
    Ok(())
}

#[crate::ci_test]
async fn registration_is_not_verified_by_the_link_of_another_account() -> Result<()> {
    let keyraft = keyraft().await?;
    let mailbox = Mailbox::start().await?;
    let settings =
        json!({ "registrationAllowed": true, "verifyEmail": true, "smtpServer": mailbox.settings() });
    let realm = realm_with(&keyraft, &[], settings).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let mallory = realm.person_with("mallory", json!({ "emailVerified": false })).await?;
    let mut registrant = Agent::new(&keyraft);
    let mut owner = Agent::new(&keyraft);
    let form = registrant.open(&shop.authorize(&[("prompt", "create")])?).await?.form()?;
    let login = login_page_of(&mut registrant, &form).await?;
    submit(&mut registrant, &login, &[("username", "mallory"), ("password", &mallory.password)]).await?;

    let waiting = registrant.send(&posted_to("registration", &form, &NEW)?).await?;
    registrant.open(&mailbox.get(0).await?.link()?).await?;
    let confirm = owner.open(&mailbox.get(1).await?.link()?).await?;
    assert!(owner.open(&confirm.link("action-token")?).await?.form()?.has("password-new"));

    assert!(!registrant.open(waiting.url.as_str()).await?.form()?.has("password-new"));
    Ok(())
}

#[crate::ci_test]
async fn registration_that_was_turned_off_is_closed_at_every_endpoint() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = realm_with(&keyraft, &[], json!({ "registrationAllowed": true })).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let mut agent = Agent::new(&keyraft);
    let form = agent.open(&shop.authorize(&[("prompt", "create")])?).await?.form()?;
    // A choice gives the tab a cookie, which then remembers that it runs the registration flow.
    let login = login_page_of(&mut agent, &form).await?.form()?;
    let step = parameter(&login.action, "execution")?;
    agent.send(&posted_to("authenticate", &login, &[("authenticationExecution", &step)])?).await?;
    agent.send(&posted_to("registration", &form, &[])?).await?;

    realm.change(json!({ "registrationAllowed": false })).await?;

    assert_page(
        &agent.send(&posted_to("authenticate", &form, &NEW)?).await?,
        400,
        "Registration not allowed",
    );
    assert_eq!(keyraft.read(&realm.path("/users/count")).await?, 0);
    Ok(())
}
