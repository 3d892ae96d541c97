//! Reset credentials flows.

use anyhow::Result;
use keyraft_harness::{Agent, Answer, Keyraft, Mailbox, Person, Realm};
use serde_json::json;

use super::{STEP_UP, acr, answer_all, assert_page, has_code, realm_with, submit};
use crate::{keyraft, login::required_actions::set_up, support::shop::Shop};

const NEW_PASSWORD: &str = "a new and longer password";

async fn realm<'a>(keyraft: &'a Keyraft, mailbox: &Mailbox, tree: &str) -> Result<Realm<'a>> {
    let settings = json!({ "resetPasswordAllowed": true, "smtpServer": mailbox.settings() });
    realm_with(keyraft, &[("browserFlow", STEP_UP), ("resetCredentialsFlow", tree)], settings).await
}

/// Asks for a link from the login page at `url`, and returns it.
pub(super) async fn link(agent: &mut Agent, url: &str, mailbox: &Mailbox) -> Result<String> {
    let sent = mailbox.all().len();
    let login = agent.open(url).await?;
    let page = agent.open(&login.link("reset-credentials")?).await?;
    submit(agent, &page, &[("username", "alice")]).await?;
    mailbox.get(sent).await?.link()
}

async fn reset(agent: &mut Agent, url: &str, mailbox: &Mailbox) -> Result<Answer> {
    let link = link(agent, url, mailbox).await?;
    let page = agent.open(&link).await?;
    submit(agent, &page, &[("password-new", NEW_PASSWORD), ("password-confirm", NEW_PASSWORD)]).await
}

#[crate::ci_test]
async fn reset_with_force_login_ends_without_a_session() -> Result<()> {
    let keyraft = keyraft().await?;
    let mailbox = Mailbox::start().await?;
    let realm = realm(&keyraft, &mailbox, "R choose, R mail-force, R reset-pw").await?;
    let shop = Shop::open(&realm, "shop").await?;
    realm.person_with_otp("alice").await?;
    let mut agent = Agent::new(&keyraft);

    let done = reset(&mut agent, &shop.authorize(&[])?, &mailbox).await?;

    assert_page(&done, 200, "account has been updated");
    assert!(agent.open(&shop.authorize(&[])?).await?.form()?.has("password"));
    Ok(())
}

#[crate::ci_test]
async fn reset_leads_to_the_step_up_that_the_client_requires() -> Result<()> {
    let keyraft = keyraft().await?;
    let mailbox = Mailbox::start().await?;
    let realm = realm(&keyraft, &mailbox, "R choose, R mail, R reset-pw").await?;
    let shop = Shop::open(&realm, "shop").await?;
    let bank = Shop::open_with(&realm, "bank", json!({ "attributes": { "minimum.acr.value": "2" } })).await?;
    let alice = Person { password: NEW_PASSWORD.into(), ..realm.person_with_otp("alice").await? };
    let essential = json!({ "id_token": { "acr": { "essential": true, "values": ["2"] } } }).to_string();

    for (client, url) in [(&bank, bank.authorize(&[])?), (&shop, shop.authorize(&[("claims", &essential)])?)]
    {
        let mut agent = Agent::new(&keyraft);
        let login = reset(&mut agent, &url, &mailbox).await?;

        assert_page(&login, 200, "Sign in to continue");
        assert_eq!(acr(client, &answer_all(&mut agent, login, &alice).await?).await?, "2");
    }
    let voluntary =
        reset(&mut Agent::new(&keyraft), &shop.authorize(&[("acr_values", "2")])?, &mailbox).await?;
    assert_eq!(acr(&shop, &voluntary).await?, "1");
    Ok(())
}

#[crate::ci_test]
async fn reset_link_that_only_signs_in_works_once() -> Result<()> {
    let keyraft = keyraft().await?;
    let mailbox = Mailbox::start().await?;
    let realm = realm(&keyraft, &mailbox, "R choose, R mail").await?;
    let shop = Shop::open(&realm, "shop").await?;
    realm.person("alice").await?;
    let mut agent = Agent::new(&keyraft);
    let link = link(&mut agent, &shop.authorize(&[])?, &mailbox).await?;

    assert!(has_code(&agent.open(&link).await?));
    assert_eq!(Agent::new(&keyraft).open(&link).await?.status, 400);
    Ok(())
}

#[crate::ci_test]
async fn reset_otp_removes_old_devices_when_the_new_one_is_saved() -> Result<()> {
    let keyraft = keyraft().await?;
    let mailbox = Mailbox::start().await?;
    let realm =
        realm(&keyraft, &mailbox, "R choose, R mail, R reset-otp(action_on_otp_reset_flag=Remove_all)")
            .await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person_with_otp("alice").await?;
    let devices = async || -> Result<Vec<_>> {
        let all = keyraft.read(&realm.path(&format!("/users/{}/credentials", alice.id))).await?;
        let devices = all.as_array().into_iter().flatten().filter(|credential| credential["type"] == "otp");
        Ok(devices.map(|device| device["userLabel"].clone()).collect())
    };
    let mut agent = Agent::new(&keyraft);
    let link = link(&mut agent, &shop.authorize(&[])?, &mailbox).await?;

    let page = agent.open(&link).await?;
    assert_eq!(devices().await?, ["phone"], "opening the link changes nothing");
    let (_, done) = set_up(&mut agent, &page).await?;

    assert!(has_code(&done), "{}", done.body);
    assert_eq!(devices().await?, ["tablet"]);
    Ok(())
}

#[tokio::test]
async fn reset_and_registration_give_no_code_to_a_user_whom_the_browser_flow_denies() -> Result<()> {
    let keyraft = keyraft().await?;
    if keyraft.skip_unless_own() {
        return Ok(()); // Keycloak signs the user in
    }
    let mailbox = Mailbox::start().await?;
    let flows = [
        ("browserFlow", "A cookie, A { R up, C { R !attr, R deny } }"),
        ("resetCredentialsFlow", "R choose, R mail, R reset-pw"),
    ];
    let alice = json!({
        "id": "alice", "username": "alice", "enabled": true, "email": "alice@example.com", "emailVerified": true,
        "firstName": "A", "lastName": "L",
    });
    let settings = json!({
        "resetPasswordAllowed": true, "registrationAllowed": true, "smtpServer": mailbox.settings(), "users": [alice],
    });
    let realm = realm_with(&keyraft, &flows, settings).await?;
    let shop = Shop::open(&realm, "shop").await?;

    let after_reset = reset(&mut Agent::new(&keyraft), &shop.authorize(&[])?, &mailbox).await?;
    let after_registration = super::registration::register(&mut Agent::new(&keyraft), &shop).await?;

    assert_page(&after_reset, 200, "Sign in to continue");
    assert_page(&after_registration, 200, "Sign in to continue");
    Ok(())
}

#[crate::ci_test]
async fn reset_signs_in_a_user_whom_the_browser_flow_does_not_deny() -> Result<()> {
    let keyraft = keyraft().await?;
    let mailbox = Mailbox::start().await?;
    let flows = [
        ("browserFlow", "A cookie, A { R up, C { R attr, R deny } }"),
        ("resetCredentialsFlow", "R choose, R mail, R reset-pw"),
    ];
    let settings = json!({ "resetPasswordAllowed": true, "smtpServer": mailbox.settings() });
    let realm = realm_with(&keyraft, &flows, settings).await?;
    let shop = Shop::open(&realm, "shop").await?;
    realm.person("alice").await?;

    let done = reset(&mut Agent::new(&keyraft), &shop.authorize(&[])?, &mailbox).await?;

    assert!(has_code(&done), "{}", done.body);
    Ok(())
}

#[crate::ci_test]
async fn reset_is_no_way_round_the_session_limit_of_the_browser_flow() -> Result<()> {
    let keyraft = keyraft().await?;
    if keyraft.skip_unless_own() {
        return Ok(()); // Keycloak signs the user in
    }
    let mailbox = Mailbox::start().await?;
    let flows = [
        ("browserFlow", "R up, R user-session-limits(userRealmLimit=1;behavior=Deny_new_session)"),
        ("resetCredentialsFlow", "R choose, R mail, R reset-pw"),
    ];
    let settings = json!({ "resetPasswordAllowed": true, "smtpServer": mailbox.settings() });
    let realm = realm_with(&keyraft, &flows, settings).await?;
    let shop = Shop::open(&realm, "shop").await?;
    realm.person("alice").await?;

    let page = reset(&mut Agent::new(&keyraft), &shop.authorize(&[])?, &mailbox).await?;

    assert_page(&page, 200, "Sign in to continue");
    Ok(())
}
