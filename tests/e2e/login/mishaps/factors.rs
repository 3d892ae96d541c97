//! A lost authenticator app or passkey.

use anyhow::Result;
use http::Method;
use keyraft_harness::{
    Agent, Answer, KeyAlgorithm, Mailbox, Person, Realm, SecurityKey, WebAuthnPage, base32, code_now,
};
use serde_json::{Value, json};

use super::{NEW_PASSWORD, PASSWORD, after_password, browser, press, realm};
use crate::{
    account::reset_links::request_reset,
    admin::user_jobs::column,
    console::Console,
    in_process,
    login::{
        flow_engine::{assert_page, has_code, recovery_codes::fixture, submit},
        passkeys::otp,
    },
    support::shop::Shop,
};

/// Turns on the recommended settings for factors. The console also adds recovery codes to the browser flow.
async fn protect(realm: &Realm<'_>) -> Result<()> {
    let switches = [
        ("attributes/keyraft.offerRecoveryCodes", "true"),
        ("attributes/keyraft.offerPasskey", "true"),
        ("attributes/keyraft.second-factor.on-reset", "true"),
    ];
    Console::of(realm).await?.submit("settings/login", &switches).await.map(drop)
}

async fn ann_with(realm: &Realm<'_>, factors: &[Value]) -> Result<Person> {
    let mut credentials = vec![json!({"type": "password", "value": "ann likes long walks"})];
    credentials.extend_from_slice(factors);
    realm.person_with("ann", json!({"emailVerified": true, "credentials": credentials})).await
}

async fn credential_types(realm: &Realm<'_>, person: &Person) -> Result<Vec<String>> {
    let held = realm.keyraft().read(&realm.path(&format!("/users/{}/credentials", person.id))).await?;
    let mut types = column(&held, "/type");
    types.sort();
    Ok(types)
}

async fn open_reset_link(agent: &mut Agent, shop: &Shop<'_>, mailbox: &Mailbox) -> Result<Answer> {
    let sent = mailbox.all().len();
    request_reset(agent, shop, "ann").await?;
    agent.open(&mailbox.get(sent).await?.link()?).await
}

/// Chooses recovery codes among the other ways of a factor page, and enters one.
async fn use_recovery_code(agent: &mut Agent, page: &Answer, code: &str) -> Result<Answer> {
    let mut other_way = page.form()?;
    other_way.fields = vec![("tryAnotherWay".to_owned(), "on".to_owned())];
    let ways = agent.send(&other_way).await?;

    // The codes are the last way.
    let mut choice = ways.form()?;
    choice.fields = choice.fields.pop().into_iter().collect();
    let page = agent.send(&choice).await?;
    submit(agent, &page, &[("recoveryCodeInput", code)]).await
}

#[crate::ci_test]
async fn reset_with_a_recovery_code_removes_the_lost_app_and_needs_no_new_one() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let mailbox = Mailbox::start().await?;
    let realm = realm(&keyraft, &mailbox, json!({})).await?;
    protect(&realm).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let ann = ann_with(&realm, &[otp(), fixture::credential()]).await?;
    let mut agent = browser(&keyraft);
    let asked = open_reset_link(&mut agent, &shop, &mailbox).await?;
    assert_page(&asked, 200, "try another way. If none works, ask your administrator.");

    let offer = use_recovery_code(&mut agent, &asked, fixture::CODES[0]).await?;
    assert_page(&offer, 200, "Remove the lost app");
    let form = press(&mut agent, &offer, "cancel-aia").await?;
    submit(&mut agent, &form, &NEW_PASSWORD).await?;

    assert_eq!(credential_types(&realm, &ann).await?, ["password", "recovery-authn-codes"]);
    let next = after_password(&mut browser(&keyraft), &shop, "ann", PASSWORD).await?;
    assert!(next.form()?.has("recoveryCodeInput"), "the remaining factor is asked for: {}", next.body);
    Ok(())
}

#[tokio::test]
async fn app_that_replaces_the_lost_one_is_asked_for_before_the_codes() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let mailbox = Mailbox::start().await?;
    let realm = realm(&keyraft, &mailbox, json!({})).await?;
    protect(&realm).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let ann = ann_with(&realm, &[otp(), fixture::credential()]).await?;
    let mut agent = browser(&keyraft);
    let asked = open_reset_link(&mut agent, &shop, &mailbox).await?;
    let offer = use_recovery_code(&mut agent, &asked, fixture::CODES[0]).await?;

    let secret =
        offer.form()?.fields.into_iter().find(|(name, _)| name == "totpSecret").unwrap_or_default().1;
    let code = code_now(&base32(secret.as_bytes()));
    let form = submit(&mut agent, &offer, &[("totp", &code), ("userLabel", "new phone")]).await?;
    submit(&mut agent, &form, &NEW_PASSWORD).await?;

    assert_eq!(credential_types(&realm, &ann).await?, ["otp", "password", "recovery-authn-codes"]);
    assert!(after_password(&mut browser(&keyraft), &shop, "ann", PASSWORD).await?.form()?.has("otp"));
    Ok(())
}

#[crate::ci_test]
async fn mailbox_alone_neither_removes_an_app_nor_skips_the_new_one() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let mailbox = Mailbox::start().await?;
    let realm = realm(&keyraft, &mailbox, json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let mut app = otp();
    app["id"] = "phone".into();
    let ann = ann_with(&realm, &[app]).await?;
    let mut agent = browser(&keyraft);
    let page = open_reset_link(&mut agent, &shop, &mailbox).await?;

    let mut form = page.form()?;
    form.fields.extend(
        [("remove-otp-phone", "on"), ("cancel-aia", "true")].map(|(name, value)| (name.into(), value.into())),
    );
    let again = agent.send(&form).await?;

    assert!(again.form()?.has("totp") && !again.body.contains("Remove the lost app"), "{}", again.body);
    assert_eq!(credential_types(&realm, &ann).await?, ["otp", "password"]);
    Ok(())
}

#[crate::ci_test]
async fn factor_page_says_whom_to_ask_and_names_apps_by_their_date() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let realm = keyraft.realm("lost", json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let mut named = otp();
    named["userLabel"] = "tablet".into();
    let ann = ann_with(&realm, &[otp(), named]).await?;

    let page = after_password(&mut browser(&keyraft), &shop, "ann", &ann.password).await?;

    assert_page(&page, 200, "ask your administrator to restore your access");
    assert_page(&page, 200, "Added ");
    Ok(())
}

#[crate::ci_test]
async fn codes_come_with_the_first_passkey_and_replace_it_in_a_reset() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let mailbox = Mailbox::start().await?;
    let realm = realm(&keyraft, &mailbox, json!({})).await?;
    protect(&realm).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let ann = ann_with(&realm, &[]).await?;
    let mut agent = browser(&keyraft);
    let page = agent.open(&shop.authorize(&[("kc_action", "webauthn-register-passwordless")])?).await?;
    let page = submit(&mut agent, &page, &[("username", "ann"), ("password", &ann.password)]).await?;
    let page = WebAuthnPage::of(&page)?;
    let registered = SecurityKey::new(KeyAlgorithm::Es256)?.register(&page.ceremony()?, "phone")?;

    let offer = agent.send(&page.form(registered)).await?;
    let fields = offer.form()?.fields;
    let codes =
        fields.iter().find(|(name, _)| name == "generatedRecoveryAuthnCodes").map_or("", |(_, codes)| codes);
    assert!(has_code(&submit(&mut agent, &offer, &[]).await?));

    let with_password = after_password(&mut browser(&keyraft), &shop, "ann", &ann.password).await?;
    assert!(has_code(&with_password), "a sign-in with the password uses no code: {}", with_password.body);

    let mut agent = browser(&keyraft);
    let asked = open_reset_link(&mut agent, &shop, &mailbox).await?;
    assert!(!asked.body.contains("password-new"), "the link alone sets no password");
    let form = use_recovery_code(&mut agent, &asked, codes.split(',').next().unwrap_or_default()).await?;
    assert!(form.form()?.has("password-new"), "{}", form.body);

    let credentials = realm.path(&format!("/users/{}/credentials", ann.id));
    let passkey = column(&keyraft.read(&credentials).await?, "/id").remove(1);
    keyraft.admin(Method::DELETE, &format!("{credentials}/{passkey}"), None).await?;
    let next = after_password(&mut browser(&keyraft), &shop, "ann", &ann.password).await?;
    assert!(
        next.form()?.has("recoveryCodeInput"),
        "without a passkey, the codes are a factor: {}",
        next.body
    );
    Ok(())
}
