//! `keyraft-email-code`.

use anyhow::Result;
use futures::future::try_join_all;
use http::Method;
use keyraft_harness::{Agent, Answer, Keyraft, Mailbox, Realm, eventually, ready_if};
use serde_json::{Value, json};

use super::{acr, assert_page, has_code, realm_with, submit};
use crate::{keyraft, support::shop::Shop};

const ONLY_FACTOR: &str = "R user, R keyraft-email-code(keyraft.email.resendCooldown=0)";
const WRONG: &str = "That code is wrong or no longer valid";

/// A realm with this browser flow, a mail server and stored events.
pub(super) async fn realm<'a>(
    keyraft: &'a Keyraft,
    mailbox: &Mailbox,
    tree: &str,
    mut settings: Value,
) -> Result<Realm<'a>> {
    (settings["smtpServer"], settings["eventsEnabled"]) = (mailbox.settings(), true.into());
    realm_with(keyraft, &[("browserFlow", tree)], settings).await
}

/// Submits the first form of a login in a new browser, with the password that `Realm::person` sets.
pub(super) async fn begin(shop: &Shop<'_>, name: &str) -> Result<(Agent, Answer)> {
    let mut agent = Agent::new(shop.realm.keyraft());
    let page = agent.open(&shop.authorize(&[])?).await?;
    let password = format!("{name} likes long walks");
    let page = submit(&mut agent, &page, &[("username", name), ("password", &password)]).await?;
    Ok((agent, page))
}

/// Posts only this field to the step of a page, as its other forms do.
pub(super) async fn post(agent: &mut Agent, page: &Answer, name: &str, value: &str) -> Result<Answer> {
    let mut form = page.form()?;
    form.fields = vec![(name.to_owned(), value.to_owned())];
    agent.send(&form).await
}

pub(super) async fn change_user(realm: &Realm<'_>, id: &str, changes: Value) -> Result<()> {
    let path = realm.path(&format!("/users/{id}"));
    let mut user = realm.keyraft().read(&path).await?;
    for (name, value) in changes.as_object().into_iter().flatten() {
        user[name] = value.clone();
    }
    realm.keyraft().admin(Method::PUT, &path, Some(user)).await.map(drop)
}

/// Waits until the realm has stored `count` events of a type, and returns them.
pub(super) async fn events(realm: &Realm<'_>, kind: &str, count: usize) -> Result<Vec<Value>> {
    eventually(async || {
        let found = realm.keyraft().read(&realm.path(&format!("/events?type={kind}"))).await?;
        let found: Vec<Value> = serde_json::from_value(found)?;
        ready_if!(found.len() == count, "expected {count} of {kind}: {found:?}")?;
        Ok(found)
    })
    .await
}

/// The visible text of a page without its digits, which the times differ in.
pub(super) fn words(page: &Answer) -> String {
    let text: String = page.body.split(['<', '>']).step_by(2).collect();
    format!("{} {}", page.status, text.replace(|letter: char| letter.is_ascii_digit(), ""))
}

#[crate::ci_test]
async fn email_code_signs_in_once_and_only_where_it_was_requested() -> Result<()> {
    let keyraft = keyraft().await?;
    let mailbox = Mailbox::start().await?;
    let tree = "R user, R keyraft-email-code(keyraft.email.codeLength=8), R pw";
    let realm = realm(&keyraft, &mailbox, tree, json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person("alice").await?;
    let (mut agent, page) = begin(&shop, "alice").await?;
    let mail = mailbox.get(0).await?;
    let code = mail.code()?;
    assert_eq!((mail.to.as_slice(), code.len()), (&["alice@example.com".to_owned()][..], 8));
    assert!(mail.body("text/html")?.contains(&code) && !page.body.contains("example.com"));

    assert_page(&agent.open(page.form()?.action.as_str()).await?, 200, "kc-email-code-form");
    assert_page(&post(&mut agent, &page, "send", "on").await?, 200, "too soon");
    let (mut other, elsewhere) = begin(&shop, "alice").await?;
    let other_code = mailbox.get(1).await?.code()?;
    assert_page(&submit(&mut other, &elsewhere, &[("code", &code)]).await?, 200, WRONG);

    let mut replay = agent.clone();
    let spaced = format!("{} {}", &code[..4], &code[4..]);
    let password = submit(&mut agent, &page, &[("code", &spaced)]).await?;
    assert_page(&submit(&mut replay, &page, &[("code", &code)]).await?, 200, WRONG);
    assert!(has_code(&submit(&mut agent, &password, &[("password", &alice.password)]).await?));

    change_user(&realm, &alice.id, json!({ "email": "new@example.com", "emailVerified": true })).await?;
    assert_page(&submit(&mut other, &elsewhere, &[("code", &other_code)]).await?, 200, WRONG);
    assert_eq!(events(&realm, "LOGIN", 1).await?[0]["details"]["credential_type"], "keyraft-email");
    for (kind, count) in [("SEND_VERIFY_EMAIL", 2), ("LOGIN_ERROR", 3)] {
        assert_eq!(events(&realm, kind, count).await?[0]["details"]["authenticator"], "keyraft-email-code");
    }
    assert_eq!(mailbox.all().len(), 2, "neither the reload nor the early resend sent an email");
    Ok(())
}

#[crate::ci_test]
async fn email_code_guesses_are_limited_per_code_and_per_user_despite_cookie_replay() -> Result<()> {
    let keyraft = keyraft().await?;
    let mailbox = Mailbox::start().await?;
    let realm = realm(&keyraft, &mailbox, ONLY_FACTOR, json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    realm.person("alice").await?;
    // Each guess presents the cookie from before the first one.
    let guess = async |(agent, page): &(Agent, Answer), code: &str| {
        submit(&mut agent.clone(), page, &[("code", code)]).await
    };

    let first = begin(&shop, "alice").await?;
    let code = mailbox.get(0).await?.code()?;
    try_join_all((0..12).map(|_| guess(&first, "1"))).await?;
    assert_page(&guess(&first, &code).await?, 200, WRONG);

    // Only five of those were checked, so the user has five left.
    let (mut agent, page) = first;
    let page = post(&mut agent, &page, "send", "on").await?;
    let second = (agent, page);
    let code = mailbox.get(1).await?.code()?;
    try_join_all((0..4).map(|_| guess(&second, "1"))).await?;
    assert!(has_code(&guess(&second, &code).await?));

    let third = begin(&shop, "alice").await?;
    let code = mailbox.get(2).await?.code()?;
    guess(&third, "1").await?;
    assert_page(&guess(&third, &code).await?, 200, WRONG);
    Ok(())
}

#[crate::ci_test]
async fn email_code_page_does_not_reveal_the_account() -> Result<()> {
    let keyraft = keyraft().await?;
    let mailbox = Mailbox::start().await?;
    let limits = json!({ "attributes": {
        "keyraft.abuseLimits.exemptNetworks": "none", "keyraft.abuseLimits.mailsPerUser": "1/1h",
    }});
    let realm = realm(&keyraft, &mailbox, ONLY_FACTOR, limits).await?;
    let shop = Shop::open(&realm, "shop").await?;
    for user in [
        json!({ "username": "user1", "enabled": true, "email": "1@example.com", "emailVerified": true }),
        json!({ "username": "user2", "enabled": true, "email": "2@example.com", "emailVerified": false }),
        json!({ "username": "user3", "enabled": false, "email": "3@example.com", "emailVerified": true }),
        json!({ "username": "user4", "enabled": true }),
    ] {
        realm.create("/users", user).await?;
    }

    let mut seen = Vec::new();
    for name in ["user1", "user2", "user3", "user4", "user5", "user1"] {
        let (mut agent, page) = begin(&shop, name).await?;
        let wrong = submit(&mut agent, &page, &[("code", "1")]).await?;
        assert_page(&wrong, 200, WRONG);
        let lengths: Vec<_> = agent.cookies().iter().map(|(name, value)| (name.len(), value.len())).collect();
        seen.push((words(&page), words(&wrong), lengths));
    }

    assert!(seen.iter().all(|one| *one == seen[0]), "{seen:#?}");
    let refusals = events(&realm, "SEND_VERIFY_EMAIL_ERROR", 5).await?;
    let mut errors: Vec<_> = refusals.iter().filter_map(|event| event["error"].as_str()).collect();
    errors.sort_unstable();
    assert_eq!(errors, ["invalid_email", "invalid_email", "rate_limited", "user_disabled", "user_not_found"]);
    assert_eq!(mailbox.get(0).await?.to, ["1@example.com"]);
    assert_eq!(mailbox.all().len(), 1);
    Ok(())
}

#[crate::ci_test]
async fn email_code_is_offered_in_place_of_the_password_without_revealing_who_has_one() -> Result<()> {
    let keyraft = keyraft().await?;
    let mailbox = Mailbox::start().await?;
    let realm = realm(&keyraft, &mailbox, "R user, R { A pw, A keyraft-email-code }", json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    realm.person("user1").await?;
    let without_password = json!({
        "username": "user2", "enabled": true, "email": "2@example.com", "emailVerified": true,
        "firstName": "Two", "lastName": "Example",
    });
    realm.create("/users", without_password).await?;

    let mut seen = Vec::new();
    for (number, name) in ["user1", "user2", "user3"].into_iter().enumerate() {
        let (mut agent, password) = begin(&shop, name).await?;
        let ways = post(&mut agent, &password, "tryAnotherWay", "on").await?;
        assert_page(&ways, 200, "Code by email");
        let choices = ways.form()?.fields;
        let page = post(&mut agent, &ways, "authenticationExecution", &choices[1].1).await?;
        seen.push([words(&password), words(&ways), words(&page)]);
        if name != "user3" {
            let code = mailbox.get(number).await?.code()?;
            assert!(has_code(&submit(&mut agent, &page, &[("code", &code)]).await?), "{name}");
        }
    }

    assert!(seen.iter().all(|one| *one == seen[0]), "{seen:#?}");
    Ok(())
}

#[tokio::test]
async fn email_code_as_second_factor_is_never_skipped_and_counts_for_brute_force_detection() -> Result<()> {
    let keyraft = keyraft().await?;
    let mailbox = Mailbox::start().await?;
    let settings = json!({ "bruteForceProtected": true, "failureFactor": 1 });
    let realm = realm(&keyraft, &mailbox, "R up, C { R configured, R keyraft-email-code }", settings).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person("alice").await?;
    realm.person_with("bob", json!({ "emailVerified": false })).await?;
    realm.person("carol").await?;

    assert_page(&begin(&shop, "bob").await?.1, 200, "no confirmed email address");
    let (mut agent, page) = begin(&shop, "alice").await?;
    assert_page(&page, 200, "a…@example.com");
    submit(&mut agent, &page, &[("code", "1")]).await?;
    let code = mailbox.get(0).await?.code()?;
    assert_page(&submit(&mut agent, &page, &[("code", &code)]).await?, 200, WRONG);
    let path = realm.path(&format!("/attack-detection/brute-force/users/{}", alice.id));
    assert_eq!(keyraft.read(&path).await?["numSecondaryAuthFailures"], 1);

    let mut untrusted = mailbox.settings();
    untrusted["starttls"] = "true".into();
    realm.change(json!({ "smtpServer": untrusted })).await?;
    assert_page(&begin(&shop, "carol").await?.1, 200, "Failed to send email");
    realm.change(json!({ "smtpServer": {} })).await?;
    assert_page(&begin(&shop, "carol").await?.1, 200, "no mail server is set up");
    assert_eq!(mailbox.all().len(), 1);
    Ok(())
}

#[crate::ci_test]
async fn email_code_step_up_sends_nothing_on_get_and_guards_the_address() -> Result<()> {
    let keyraft = keyraft().await?;
    let mailbox = Mailbox::start().await?;
    let tree = "A cookie, A { C { R loa1, R up }, C { R loa2, R keyraft-email-code } }";
    let realm = realm(&keyraft, &mailbox, tree, json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person("alice").await?;
    let (mut agent, back) = begin(&shop, "alice").await?;
    assert_eq!(acr(&shop, &back).await?, "1");
    let change_address = async |agent: &mut Agent| {
        let page = agent.open(&shop.authorize(&[("kc_action", "UPDATE_PROFILE")])?).await?;
        submit(agent, &page, &[("email", "new@example.com")]).await?;
        anyhow::Ok(keyraft.read(&realm.path(&format!("/users/{}", alice.id))).await?["email"].clone())
    };
    assert_eq!(change_address(&mut agent).await?, "alice@example.com");

    let offer = agent.open(&shop.authorize(&[("acr_values", "2")])?).await?;
    assert!(offer.form()?.has("send") && mailbox.all().is_empty(), "{}", offer.body);
    let page = submit(&mut agent, &offer, &[]).await?;
    let back = submit(&mut agent, &page, &[("code", &mailbox.get(0).await?.code()?)]).await?;

    assert_eq!(acr(&shop, &back).await?, "2");
    assert_eq!(change_address(&mut agent).await?, "new@example.com");
    Ok(())
}

#[crate::ci_test]
async fn email_code_with_an_invalid_configuration_is_rejected_or_refuses_logins() -> Result<()> {
    let keyraft = keyraft().await?;
    let mailbox = Mailbox::start().await?;
    let tree = "R user, R keyraft-email-code(keyraft.email.codeLength=2)";
    let realm = realm(&keyraft, &mailbox, tree, json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    realm.person("alice").await?;
    let execution = json!({ "provider": "keyraft-email-link" });
    let execution =
        realm.create("/authentication/flows/browserFlow-top/executions/execution", execution).await?;
    let config = json!({ "alias": "long", "config": { "keyraft.email.lifespan": "86400" } });

    let refused = realm.create(&format!("/authentication/executions/{execution}/config"), config).await;

    assert!(refused.is_err_and(|error| error.to_string().contains("from 30 to 1800")));
    assert_eq!(begin(&shop, "alice").await?.1.status, 400);
    Ok(())
}
