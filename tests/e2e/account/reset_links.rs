//! A link that can set a password is void once another reset link was used or the password changed.

mod application_link;
mod handover;

use anyhow::{Context as _, Result, ensure};
use http::Method;
use keyraft_harness::{Agent, Answer, Keyraft, Mailbox, Person, Realm, agent_access, eventually, ready_if};
use serde_json::{Value, json};

use crate::{
    federation::brokering::Broker,
    keyraft,
    login::flow_engine::has_code,
    support::{
        flow_builders::{flow, step},
        shop::Shop,
    },
    tokens::eligibility::put,
};

async fn realm_with<'a>(keyraft: &'a Keyraft, mailbox: &Mailbox, mut settings: Value) -> Result<Realm<'a>> {
    settings["smtpServer"] = mailbox.settings();
    settings["resetPasswordAllowed"] = json!(true);
    keyraft.realm("reset-links", settings).await
}

/// Submits the "Forgot password" form.
pub(crate) async fn request_reset(agent: &mut Agent, shop: &Shop<'_>, username: &str) -> Result<Answer> {
    let page = agent.open(&shop.authorize(&[])?).await?;
    let mut form = agent.open(&page.link("reset-credentials")?).await?.form()?;
    form.fill("username", username);
    agent.send(&form).await
}

pub(crate) async fn reset_link(keyraft: &Keyraft, shop: &Shop<'_>, mailbox: &Mailbox) -> Result<String> {
    let number = mailbox.all().len();
    request_reset(&mut Agent::new(keyraft), shop, "alice").await?;
    mailbox.get(number).await?.link()
}

async fn actions_link(realm: &Realm<'_>, mailbox: &Mailbox, user: &Person, action: &str) -> Result<String> {
    let number = mailbox.all().len();
    let path = realm.path(&format!("/users/{}/execute-actions-email", user.id));
    realm.keyraft().admin(Method::PUT, &path, Some(json!([action]))).await?;
    mailbox.get(number).await?.link()
}

/// Opens a link in a new browser, which does not use it.
async fn is_valid(keyraft: &Keyraft, link: &str) -> Result<bool> {
    let page = Agent::new(keyraft).open(link).await?;
    ensure!(page.status == 200 || page.body.contains("Action expired."), "{} {}", page.status, page.body);
    Ok(page.status == 200)
}

async fn set_password(agent: &mut Agent, page: &Answer, password: &str) -> Result<bool> {
    let mut form = page.form()?;
    form.fill("password-new", password);
    Ok(agent.send(&form).await?.body.contains("Your account has been updated."))
}

/// Continues from the page that warns of a handover.
pub(crate) async fn accept_handover(agent: &mut Agent, page: &Answer) -> Result<Answer> {
    ensure!(page.body.contains("all other ways to sign in to this account are removed"), "{}", page.body);
    agent.open(&page.link("handover=accept")?).await
}

async fn password_credential(realm: &Realm<'_>, user: &Person) -> Result<Value> {
    Ok(realm.keyraft().read(&realm.path(&format!("/users/{}/credentials", user.id))).await?[0].clone())
}

#[tokio::test]
async fn reset_link_is_void_after_a_newer_one_is_used() -> Result<()> {
    let keyraft = keyraft().await?;
    let mailbox = Mailbox::start().await?;
    let realm = realm_with(&keyraft, &mailbox, json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    realm.person("alice").await?;
    let older = reset_link(&keyraft, &shop, &mailbox).await?;
    let newer = reset_link(&keyraft, &shop, &mailbox).await?;
    let mut first = Agent::new(&keyraft);
    let mut second = Agent::new(&keyraft);
    let older_page = first.open(&older).await?;
    let newer_page = second.open(&newer).await?;

    assert!(older_page.form()?.has("password-new"), "a third party's request must not void a link");
    assert!(set_password(&mut second, &newer_page, "the second password").await?);
    assert!(!is_valid(&keyraft, &older).await?);
    assert!(!set_password(&mut first, &older_page, "the third password").await?);
    let page = first.open(&reset_link(&keyraft, &shop, &mailbox).await?).await?;
    assert!(set_password(&mut first, &page, "the fourth password").await?);
    Ok(())
}

#[crate::ci_test]
async fn reset_link_is_void_after_a_newer_one_is_used_without_setting_a_password() -> Result<()> {
    let keyraft = keyraft().await?;
    let mailbox = Mailbox::start().await?;
    let steps =
        ["reset-credentials-choose-user", "reset-credential-email"].map(|name| step(name, "REQUIRED"));
    let settings = json!({ "resetCredentialsFlow": "mail only", "authenticationFlows": [flow("mail only", true, steps.into())] });
    let realm = realm_with(&keyraft, &mailbox, settings).await?;
    let shop = Shop::open(&realm, "shop").await?;
    realm.person("alice").await?;
    let older = reset_link(&keyraft, &shop, &mailbox).await?;
    let newer = reset_link(&keyraft, &shop, &mailbox).await?;

    // This flow has no page, so opening a link uses it.
    assert!(is_valid(&keyraft, &newer).await?);
    assert!(!is_valid(&keyraft, &older).await?);
    assert!(is_valid(&keyraft, &reset_link(&keyraft, &shop, &mailbox).await?).await?);
    Ok(())
}

#[crate::ci_test]
async fn reset_that_first_proves_an_address_removes_the_links_if_the_realm_verifies_addresses() -> Result<()>
{
    let keyraft = keyraft().await?;
    let mailbox = Mailbox::start().await?;
    let realm = realm_with(&keyraft, &mailbox, json!({ "eventsEnabled": true })).await?;
    let broker = Broker::open(&realm, json!({})).await?;
    let alice = broker.linked_person("alice").await?;

    for (verifies, is_verified, keeps) in [(false, false, true), (true, true, true), (true, false, false)] {
        realm.change(json!({ "verifyEmail": verifies })).await?;
        let earlier = broker.tokens(&broker.sign_in(&mut broker.agent(), &[]).await?).await?;
        put(&realm, &format!("/users/{}", alice.id), json!({ "emailVerified": is_verified })).await?;
        let mut owner = Agent::new(&keyraft);
        let mut page = owner.open(&reset_link(&keyraft, &broker.shop, &mailbox).await?).await?;
        if !keeps {
            page = accept_handover(&mut owner, &page).await?;
        }
        let mut form = page.form()?;
        form.fill("password-new", "the owner's password");
        form.fields.retain(|(name, _)| name != "logout-sessions");
        assert!(owner.send(&form).await?.body.contains("Your account has been updated."));

        assert_eq!(broker.shop.is_active(earlier.text("access_token")?).await?, keeps);
        let brokered = broker.sign_in(&mut broker.agent(), &[]).await?;
        assert_eq!(has_code(&brokered), keeps, "{verifies} {is_verified}");
    }
    assert_eq!(broker.event("REMOVE_FEDERATED_IDENTITY").await?["userId"], alice.id);
    Ok(())
}

#[crate::ci_test]
async fn reset_link_is_void_after_any_password_change() -> Result<()> {
    let keyraft = keyraft().await?;
    let mailbox = Mailbox::start().await?;
    let realm = realm_with(&keyraft, &mailbox, json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person("alice").await?;
    let unrelated = actions_link(&realm, &mailbox, &alice, "UPDATE_PROFILE").await?;
    let password = json!({ "type": "password", "value": "another password" });
    let old_hash = json!({
        "type": "password", "createdDate": 1, "secretData": r#"{"value":"AAAAAAAAAAAAAAAAAAAAAA==","salt":"AAAAAAAAAAA="}"#,
        "credentialData": r#"{"hashIterations":1000,"algorithm":"pbkdf2-sha256"}"#,
    });

    for (method, path, body) in [
        (Method::PUT, "/reset-password", Some(password.clone())),
        (Method::PUT, "", Some(json!({ "credentials": [old_hash] }))),
        (Method::DELETE, "/credentials/{id}", None),
        (Method::PUT, "", Some(json!({ "credentials": [password] }))),
    ] {
        let reset = reset_link(&keyraft, &shop, &mailbox).await?;
        let update = actions_link(&realm, &mailbox, &alice, "UPDATE_PASSWORD").await?;
        assert!(is_valid(&keyraft, &reset).await? && is_valid(&keyraft, &update).await?);
        let confirmed = Agent::new(&keyraft).open(&update).await?.link("action-token")?;

        let credential = password_credential(&realm, &alice).await?;
        let path = path.replace("{id}", credential["id"].as_str().unwrap_or_default());
        keyraft.admin(method.clone(), &realm.path(&format!("/users/{}{path}", alice.id)), body).await?;

        for link in [reset, update, confirmed] {
            assert!(!is_valid(&keyraft, &link).await?, "{method} {path}");
        }
    }
    assert!(is_valid(&keyraft, &unrelated).await?);
    Ok(())
}

#[crate::ci_test]
async fn reset_link_survives_a_password_hash_upgrade() -> Result<()> {
    let keyraft = keyraft().await?;
    let mailbox = Mailbox::start().await?;
    let realm = realm_with(&keyraft, &mailbox, json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person("alice").await?;
    let link = reset_link(&keyraft, &shop, &mailbox).await?;

    realm
        .change(json!({ "passwordPolicy": "hashAlgorithm(pbkdf2-sha256) and hashIterations(1000)" }))
        .await?;
    shop.sign_in(&alice).await?;
    eventually(async || {
        let credential = password_credential(&realm, &alice).await?;
        let data = credential["credentialData"].as_str().context("no credential")?;
        ready_if!(data.contains("pbkdf2"), "the hash was not upgraded: {credential}")
    })
    .await?;

    assert!(is_valid(&keyraft, &link).await?);
    Ok(())
}

#[crate::ci_test]
async fn reset_verifies_the_address_and_ends_an_intruders_session_and_api_key() -> Result<()> {
    let keyraft = crate::in_process(&[]).await?;
    let mailbox = Mailbox::start().await?;
    let realm = realm_with(&keyraft, &mailbox, json!({})).await?;
    let shop =
        Shop::open_with(&realm, "shop", json!({"attributes": {agent_access::API_KEYS: "true"}})).await?;
    let alice = realm.person("alice").await?;
    let tokens = shop.sign_in(&alice).await?;
    let key = agent_access::create_key(&realm, &alice, "shop", &[]).await?;
    let user = realm.path(&format!("/users/{}", alice.id));
    keyraft.admin(Method::PUT, &user, Some(json!({"emailVerified": false}))).await?;
    realm.change(json!({"verifyEmail": true})).await?;

    let mut agent = Agent::new(&keyraft);
    let page = agent.open(&reset_link(&keyraft, &shop, &mailbox).await?).await?;
    let page = accept_handover(&mut agent, &page).await?;
    assert!(set_password(&mut agent, &page, "a new password").await?);

    assert_eq!(keyraft.read(&user).await?["emailVerified"], true);
    assert_eq!(shop.refresh(tokens.text("refresh_token")?).await?.status, 400);
    assert!(!shop.is_active(&key).await?);
    Ok(())
}
