//! The invitation of a new user, from the welcome email to their applications.

use anyhow::{Result, ensure};
use http::Method;
use keyraft_harness::{Agent, Answer, Keyraft, Mailbox, Realm, eventually, ready_if};
use serde_json::{Value, json};

use crate::{
    admin::{
        user_jobs::{Jobs, column},
        webhooks::call,
    },
    console::Console,
    in_process,
    login::{
        flow_engine::{assert_page, realm_with, submit},
        second_factor::REQUIRED,
    },
};

const PASSWORD: &str = "a password of her own";

async fn realm<'a>(keyraft: &'a Keyraft, mailbox: &Mailbox, attributes: Value) -> Result<Realm<'a>> {
    let ann = json!({
        "id": "ann", "username": "ann", "enabled": true, "email": "ann@example.com", "firstName": "Ann", "lastName": "Lee",
    });
    let settings = json!({
        "smtpServer": mailbox.settings(), "displayName": "Acme", "registrationAllowed": true, "eventsEnabled": true,
        "attributes": attributes, "users": [ann],
    });
    keyraft.realm("welcome", settings).await
}

async fn invite(realm: &Realm<'_>, mailbox: &Mailbox, body: Value) -> Result<String> {
    let number = mailbox.all().len();
    realm.keyraft().admin(Method::POST, &realm.path("/users/ann/invitation"), Some(body)).await?;
    mailbox.get(number).await?.link()
}

async fn confirm(agent: &mut Agent, link: &str, text: &str) -> Result<Answer> {
    let page = agent.open(link).await?;
    ensure!(page.body.contains(text), "{}", page.body);
    agent.open(&page.link("action-token")?).await
}

async fn open_password_form(agent: &mut Agent, link: &str) -> Result<Answer> {
    let page = agent.open(link).await?;
    ensure!(page.body.contains("Your username is ") && page.form()?.has("password-new"), "{}", page.body);
    Ok(page)
}

async fn accept_and_sign_in(agent: &mut Agent, link: &str) -> Result<Answer> {
    let page = open_password_form(agent, link).await?;
    submit(agent, &page, &[("password-new", PASSWORD), ("password-confirm", PASSWORD)]).await
}

async fn listed(realm: &Realm<'_>, state: &str) -> Result<Vec<String>> {
    let users = realm.keyraft().read(&realm.path(&format!("/users?q=keyraft.invitation:{state}"))).await?;
    Ok(column(&users, "/username"))
}

async fn is_refused(keyraft: &Keyraft, link: &str) -> Result<bool> {
    Ok(Agent::new(keyraft).open(link).await?.status == 400)
}

#[crate::ci_test]
async fn invited_user_is_welcomed_and_arrives_at_their_applications() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let mailbox = Mailbox::start().await?;
    let realm = realm(&keyraft, &mailbox, json!({})).await?;
    let mut console = Console::of(&realm).await?;
    let mut fields = vec![("username", "kim"), ("firstName", "Kim"), ("lastName", "Ray"), ("invite", "true")];
    assert!(console.try_submit("users/new", &fields).await?.text().contains("needs an email address"));
    fields.push(("email", "kim@example.com"));

    let page = console.submit("users/new", &fields).await?;

    assert!(page.text().contains("kim is invited."), "{}", page.text());
    let email = mailbox.get(0).await?;
    assert_eq!(email.header("Subject").as_deref(), Some("Welcome to Acme"));
    assert!(email.body("text/plain")?.contains("7 days"), "{}", email.raw);
    let list = console.open("users?state=invited").await?;
    assert!(list.text().contains("kim") && !list.text().contains("ann@example.com"));
    let accept = [(http::header::ACCEPT, http::HeaderValue::from_static("text/html"))];
    let mut agent = Agent::new(&keyraft).with_headers(accept.into_iter().collect());
    let launcher = accept_and_sign_in(&mut agent, &email.link()?).await?;
    assert!(
        launcher.status == 200 && launcher.url.path().ends_with("/account/applications"),
        "{}",
        launcher.url
    );
    assert!(listed(&realm, "pending").await?.is_empty() && is_refused(&keyraft, &email.link()?).await?);
    let again = format!("/users/{}/invitation", page.last_segment());
    assert_eq!(call(&realm, Method::POST, &again, &json!({})).await?.status, 400);
    Ok(())
}

#[crate::ci_test]
async fn invitation_does_not_skip_a_required_second_factor() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let mailbox = Mailbox::start().await?;
    let realm = realm(&keyraft, &mailbox, json!({REQUIRED: "everybody"})).await?;
    let link = invite(&realm, &mailbox, json!({})).await?;

    let page = accept_and_sign_in(&mut Agent::new(&keyraft), &link).await?;

    assert!(page.form()?.has("totp"), "{}", page.body);
    assert_eq!(keyraft.read(&realm.path("/users/ann/sessions")).await?, json!([]));
    Ok(())
}

#[crate::ci_test]
async fn opening_an_invitation_changes_nothing_until_the_password_is_saved() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let mailbox = Mailbox::start().await?;
    let realm = realm(&keyraft, &mailbox, json!({})).await?;
    let link = invite(&realm, &mailbox, json!({})).await?;
    let is_verified =
        async || anyhow::Ok(keyraft.read(&realm.path("/users/ann")).await?["emailVerified"] == true);

    open_password_form(&mut Agent::new(&keyraft), &link).await?;
    assert!(!is_verified().await?, "a mail scanner verifies nothing");
    accept_and_sign_in(&mut Agent::new(&keyraft), &link).await?;

    assert!(is_verified().await?);
    assert_eq!(column(&keyraft.read(&realm.path("/users/ann/sessions")).await?, "/username"), ["ann"]);
    Ok(())
}

#[crate::ci_test]
async fn invitation_counts_the_password_and_runs_the_rest_of_the_browser_flow() -> Result<()> {
    let mailbox = Mailbox::start().await?;
    for (flow, status, text) in [
        ("R up, C { R !role, R deny }", 401, "Access denied"),
        ("R user, R pw, R otp", 200, "totpSecret"),
        ("R passwordless", 200, "Your account is ready."),
    ] {
        let keyraft = in_process(&[]).await?;
        let ann = json!({"id": "ann", "username": "ann", "enabled": true, "email": "ann@example.com", "firstName": "A", "lastName": "L"});
        let settings = json!({"smtpServer": mailbox.settings(), "users": [ann]});
        let realm = realm_with(&keyraft, &[("browserFlow", flow)], settings).await?;
        let link = invite(&realm, &mailbox, json!({})).await?;

        let page = accept_and_sign_in(&mut Agent::new(&keyraft), &link).await?;

        assert_page(&page, status, text);
        assert_eq!(keyraft.read(&realm.path("/users/ann/sessions")).await?, json!([]), "{flow}");
    }
    Ok(())
}

#[crate::ci_test]
async fn only_the_latest_invitation_works_until_it_is_revoked() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let mailbox = Mailbox::start().await?;
    let realm = realm(&keyraft, &mailbox, json!({})).await?;
    let first = invite(&realm, &mailbox, json!({"lifespan": 600})).await?;
    let second = invite(&realm, &mailbox, json!({})).await?;
    assert!(is_refused(&keyraft, &first).await? && !is_refused(&keyraft, &second).await?);
    let mut agent = Agent::new(&keyraft);
    let opened = open_password_form(&mut agent, &second).await?;

    keyraft.admin(Method::DELETE, &realm.path("/users/ann/invitation"), None).await?;

    assert!(is_refused(&keyraft, &second).await? && listed(&realm, "pending").await?.is_empty());
    submit(&mut agent, &opened, &[("password-new", PASSWORD), ("password-confirm", PASSWORD)]).await?;
    assert_eq!(
        keyraft.read(&realm.path("/users/ann/credentials")).await?,
        json!([]),
        "its open page ends too"
    );
    Ok(())
}

#[crate::ci_test]
async fn expired_invitation_is_listed_and_its_link_asks_for_one_new_link() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let mailbox = Mailbox::start().await?;
    let realm = realm(&keyraft, &mailbox, json!({})).await?;
    let link = invite(&realm, &mailbox, json!({"lifespan": 2})).await?;
    eventually(async || ready_if!(listed(&realm, "expired").await? == ["ann"], "not expired")).await?;
    let list = Console::of(&realm).await?.open("users?state=invitation-expired").await?;
    assert_eq!(list.texts("tbody tr").len(), 1);
    let mut agent = Agent::new(&keyraft);
    agent.open(&link).await?;
    assert_eq!(mailbox.all().len(), 1, "a mail scanner must not ask for a new link");

    let sent = confirm(&mut agent, &link, "This invitation has expired").await?;

    assert!(sent.body.contains("You should receive an email"), "{}", sent.body);
    assert_eq!(mailbox.get(1).await?.header("Subject").as_deref(), Some("Welcome to Acme"));
    assert!(is_refused(&keyraft, &link).await?);
    let events = keyraft.read(&realm.path("/events?type=EXECUTE_ACTION_TOKEN_ERROR&user=ann")).await?;
    assert_eq!(events[0]["error"], "expired_code");
    Ok(())
}

#[crate::ci_test]
async fn invitation_and_its_open_page_end_with_a_new_address_or_a_linked_identity() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let mailbox = Mailbox::start().await?;
    let realm = realm(&keyraft, &mailbox, json!({})).await?;
    let provider =
        json!({"alias": "github", "providerId": "github", "config": {"clientId": "a", "clientSecret": "b"}});
    realm.create("/identity-provider/instances", provider).await?;
    for (method, path, body) in [
        (
            Method::PUT,
            "/users/ann",
            json!({"email": "lee@example.com", "firstName": "Ann", "lastName": "Lee"}),
        ),
        (Method::POST, "/users/ann/federated-identity/github", json!({"userId": "1", "userName": "ann"})),
    ] {
        let link = invite(&realm, &mailbox, json!({})).await?;
        let mut agent = Agent::new(&keyraft);
        let opened = open_password_form(&mut agent, &link).await?;

        keyraft.admin(method, &realm.path(path), Some(body)).await?;

        assert!(is_refused(&keyraft, &link).await?, "{path}");
        submit(&mut agent, &opened, &[("password-new", PASSWORD), ("password-confirm", PASSWORD)]).await?;
        assert_eq!(keyraft.read(&realm.path("/users/ann/credentials")).await?, json!([]), "{path}");
    }
    Ok(())
}

#[crate::ci_test]
async fn invitation_does_not_come_back_when_a_disabled_user_is_enabled() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let mailbox = Mailbox::start().await?;
    let realm = realm(&keyraft, &mailbox, json!({})).await?;
    let link = invite(&realm, &mailbox, json!({})).await?;

    for enabled in [false, true] {
        keyraft.admin(Method::PUT, &realm.path("/users/ann"), Some(json!({"enabled": enabled}))).await?;
    }

    assert!(is_refused(&keyraft, &link).await? && listed(&realm, "pending").await?.is_empty());
    Ok(())
}

#[crate::ci_test]
async fn invitation_lasts_at_most_ninety_days() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let mailbox = Mailbox::start().await?;
    let realm = realm(&keyraft, &mailbox, json!({})).await?;
    for (seconds, status) in [(90 * 86_400 + 1, 400), (90 * 86_400, 204)] {
        let sent = call(&realm, Method::POST, "/users/ann/invitation", &json!({"lifespan": seconds})).await?;
        assert_eq!(sent.status, status);
    }

    // Release 0.2.0 accepted such a job.
    let action = json!({"type": "invite", "actions": ["UPDATE_PASSWORD"], "lifespan": 365 * 86_400});
    Jobs::of(&realm).await?.start(&json!({"action": action, "userIds": ["ann"]})).await?;
    assert_eq!(mailbox.get(1).await?.header("Subject").as_deref(), Some("Next steps for your Acme account"));
    Ok(())
}

#[tokio::test]
async fn emailed_link_takes_a_limited_list_of_actions_and_carries_each_once() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let mailbox = Mailbox::start().await?;
    let realm = realm(&keyraft, &mailbox, json!({})).await?;

    let mut lengths = Vec::new();
    for (count, status) in [(1, 204), (100, 204), (101, 400), (20_000, 400)] {
        let actions = json!(vec!["UPDATE_PASSWORD"; count]);
        let requests = [
            (Method::POST, "/users/ann/invitation", json!({ "actions": actions })),
            (Method::PUT, "/users/ann/execute-actions-email", actions),
        ];
        for (method, path, body) in requests {
            assert_eq!(call(&realm, method, path, &body).await?.status, status, "{count} at {path}");
        }
    }
    for mail in mailbox.all() {
        lengths.push(mail.link()?.len());
    }

    assert_eq!(lengths.len(), 4);
    assert_eq!(lengths[..2], lengths[2..]);
    Ok(())
}
