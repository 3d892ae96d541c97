//! A first login that collides with an existing account, and proves ownership by password or email.

use anyhow::Result;
use http::Method;
use keyraft_harness::{Agent, Answer, Mailbox, Person, code_now};
use serde_json::{Value, json};

use super::{Broker, REVIEW, arrive, link_of, press, realm_of_flows, user};
use crate::{
    keyraft,
    login::flow_engine::{assert_page, has_code, submit},
};

const EMAIL_SENT: &str = "We sent an email";
const REAUTHENTICATE: &str = "Sign in to link your account with upstream";

/// Signs in at the provider and chooses to link the existing account.
async fn choose_to_link(broker: &Broker<'_>, name: &str, claims: Value) -> Result<(Agent, Answer)> {
    let (mut agent, page) = arrive(broker, name, claims).await?;
    assert_page(&page, 200, "Account already exists");
    let page = press(&mut agent, &page, "linkAccount").await?;
    Ok((agent, page))
}

async fn give_password(agent: &mut Agent, page: &Answer, person: &Person) -> Result<Answer> {
    submit(agent, page, &[("username", &person.name), ("password", &person.password)]).await
}

#[crate::ci_test]
async fn first_login_links_the_user_who_gives_their_password_and_otp() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("first-login-password", json!({ "eventsEnabled": true })).await?;
    let broker = Broker::open(&realm, json!({ "trustEmail": true })).await?;
    let alice = realm.person_with_otp("alice").await?;
    let bob = realm.person("bob").await?;
    let carol = realm.person("carol").await?;

    let (mut agent, page) = arrive(&broker, "alice", json!({})).await?;
    assert_page(&page, 200, "User with email alice@example.com already exists.");
    assert_eq!(press(&mut agent, &page, "other").await?.status, 400);
    let skipped = page.url.as_str().replace("first-broker-login", "required-action");
    assert!(!has_code(&agent.open(&skipped).await?));
    let page = press(&mut agent, &page, "linkAccount").await?;
    assert_page(&page, 200, REAUTHENTICATE);
    assert!(page.form()?.fields.contains(&("username".into(), "alice".into())));
    let page = submit(&mut agent, &page, &[("password", "wrong")]).await?;
    assert_page(&page, 200, "Invalid username or password.");
    let page = give_password(&mut agent, &page, &alice).await?;
    assert_eq!(link_of(&realm, &alice.id).await?, Value::Null);
    let back = submit(&mut agent, &page, &[("otp", &code_now(&alice.otp_secret))]).await?;
    assert_eq!(broker.id_claims(&back).await?["sub"], alice.id);
    assert_eq!(broker.event("FEDERATED_IDENTITY_LINK").await?["userId"], alice.id);

    // Carol signs in where Bob's address collides, and an older cookie cannot move the link afterwards.
    let (mut agent, page) = choose_to_link(&broker, "bob", json!({})).await?;
    let mut before = agent.clone();
    assert_eq!(broker.id_claims(&give_password(&mut agent, &page, &carol).await?).await?["sub"], carol.id);
    assert!(!has_code(&give_password(&mut before, &page, &bob).await?));
    assert_eq!(link_of(&realm, &bob.id).await?, Value::Null);

    let (mut agent, page) = choose_to_link(&broker, "carol", json!({})).await?;
    assert_page(&give_password(&mut agent, &page, &carol).await?, 409, "already linked");
    assert_eq!(link_of(&realm, &carol.id).await?, "bob-upstream");

    // A username collides with an address too.
    let (_, page) = arrive(&broker, "bob@example.com", json!({ "email": "other@example.com" })).await?;
    assert_page(&page, 200, "User with email bob@example.com already exists.");

    let (mut agent, page) = arrive(&broker, "bob", json!({ "sub": "namesake" })).await?;
    let page = press(&mut agent, &page, "updateProfile").await?;
    assert_page(&page, 200, REVIEW);
    let back = submit(&mut agent, &page, &[("username", "bob2"), ("email", "bob2@example.com")]).await?;
    assert_eq!(broker.id_claims(&back).await?["preferred_username"], "bob2");
    Ok(())
}

#[crate::ci_test]
async fn first_login_links_by_an_emailed_link_once_in_either_browser() -> Result<()> {
    let keyraft = keyraft().await?;
    let mailbox = Mailbox::start().await?;
    let settings = json!({ "eventsEnabled": true, "smtpServer": mailbox.settings() });
    let realm = keyraft.realm("first-login-email", settings).await?;
    let broker = Broker::open(&realm, json!({})).await?;
    let alice = realm.person_with("alice", json!({ "emailVerified": false, "credentials": [] })).await?;
    let bob = realm.person("bob").await?;
    let carol = realm.person("carol").await?;

    let (mut agent, page) = choose_to_link(&broker, "alice", json!({})).await?;
    assert_page(&page, 200, EMAIL_SENT);
    assert_page(&agent.open(&page.link("first-broker-login?client_id")?).await?, 200, EMAIL_SENT);
    assert_page(&submit(&mut agent, &page, &[]).await?, 200, EMAIL_SENT);
    let links = [mailbox.get(0).await?.link()?, mailbox.get(1).await?.link()?];
    assert_eq!(mailbox.all().len(), 2, "a reload sends nothing");
    assert_eq!(broker.id_claims(&agent.open(&links[0]).await?).await?["sub"], alice.id);
    assert_eq!(user(&realm, "alice").await?["emailVerified"], true);
    assert_page(&broker.agent().open(&links[1]).await?, 400, "Action expired");
    assert_eq!(broker.event("SEND_IDENTITY_PROVIDER_LINK").await?["details"]["email"], "alice@example.com");
    assert_eq!(broker.event("IDENTITY_PROVIDER_LINK_ACCOUNT").await?["userId"], alice.id);

    // Bob confirms one of two logins for his address, in a third browser.
    let (mut own, page) = choose_to_link(&broker, "bob", json!({})).await?;
    let (mut foreign, foreign_page) = choose_to_link(&broker, "bob", json!({ "sub": "foreign" })).await?;
    let mut phone = broker.agent();
    let next = page.link("first-broker-login?client_id")?;
    let question = phone.open(&mailbox.get(2).await?.link()?).await?;
    assert_page(&question, 200, "The upstream account bob will be able to sign in as you.");
    assert_page(&own.open(&next).await?, 200, EMAIL_SENT);
    assert_page(&phone.open(&question.link("action-token")?).await?, 200, "Go back to the browser");
    assert_page(&foreign.open(&foreign_page.link("first-broker-login?client_id")?).await?, 200, EMAIL_SENT);
    assert_eq!(broker.id_claims(&own.open(&next).await?).await?["sub"], bob.id);
    assert_eq!(link_of(&realm, &bob.id).await?, "bob-upstream");

    // An address that was typed in the review gets no email.
    let (mut agent, page) = arrive(&broker, "dave", json!({ "family_name": null })).await?;
    let page = submit(&mut agent, &page, &[("email", "carol@example.com"), ("lastName", "Typed")]).await?;
    assert_page(&press(&mut agent, &page, "linkAccount").await?, 200, REAUTHENTICATE);
    assert_eq!((mailbox.all().len(), link_of(&realm, &carol.id).await?), (4, Value::Null));

    // The limit on emails leaves the password.
    let (mut agent, mut page) = choose_to_link(&broker, "carol", json!({})).await?;
    let limits =
        json!({ "keyraft.abuseLimits.mailsPerUser": "1/1h", "keyraft.abuseLimits.exemptNetworks": "none" });
    realm.change(json!({ "attributes": limits })).await?;
    for _ in 0..2 {
        page = submit(&mut agent, &page, &[]).await?;
    }
    assert_page(&page, 429, "try-another-way");
    Ok(())
}

#[tokio::test]
async fn first_login_emails_no_link_to_the_unverified_address_of_an_account_in_use() -> Result<()> {
    let keyraft = keyraft().await?;
    let mailbox = Mailbox::start().await?;
    let realm = keyraft.realm("first-login-unverified", json!({ "smtpServer": mailbox.settings() })).await?;
    let broker = Broker::open(&realm, json!({})).await?;
    let alice = realm.person_with("alice", json!({ "emailVerified": false })).await?;
    assert!(has_code(&arrive(&broker, "mallory", json!({ "email": "bob@example.com" })).await?.1));

    assert_page(&choose_to_link(&broker, "bob", json!({})).await?.1, 200, REAUTHENTICATE);
    let (mut agent, page) = choose_to_link(&broker, "alice", json!({})).await?;
    assert_page(&page, 200, REAUTHENTICATE);
    assert_eq!(broker.id_claims(&give_password(&mut agent, &page, &alice).await?).await?["sub"], alice.id);
    assert!(mailbox.all().is_empty());
    Ok(())
}

#[crate::ci_test]
async fn first_login_replaces_a_link_after_confirmation_and_proof() -> Result<()> {
    let keyraft = keyraft().await?;
    let flow = "R idp-detect-existing-broker-user, R idp-confirm-override-link, R idp-username-password-form";
    let realm = realm_of_flows(&keyraft, &[("firstBrokerLoginFlow", flow)]).await?;
    let broker = Broker::open(&realm, json!({})).await?;
    let alice = broker.linked_person("alice").await?;
    let bob = broker.linked_person("bob").await?;

    let (mut agent, page) =
        arrive(&broker, "alice", json!({ "sub": "new", "preferred_username": "ally" })).await?;
    assert_page(&page, 200, "The account alice is linked to alice at upstream. If you link ally instead");
    let page = press(&mut agent, &page, "confirmOverride").await?;
    assert_eq!(link_of(&realm, &alice.id).await?, "alice-upstream");
    // The confirmation was for Alice's link.
    assert_page(&give_password(&mut agent.clone(), &page, &bob).await?, 200, "The account bob is linked");
    assert!(has_code(&give_password(&mut agent, &page, &alice).await?));

    assert_eq!([link_of(&realm, &alice.id).await?, link_of(&realm, &bob.id).await?], ["new", "bob-upstream"]);
    let event = broker.event("FEDERATED_IDENTITY_OVERRIDE_LINK").await?;
    assert_eq!(event["details"]["previous_identity_provider_identity"], "alice");
    Ok(())
}

#[crate::ci_test]
async fn first_login_needs_a_new_emailed_link_after_unlinking() -> Result<()> {
    let keyraft = keyraft().await?;
    let mailbox = Mailbox::start().await?;
    let realm = keyraft.realm("first-login-unlinked", json!({ "smtpServer": mailbox.settings() })).await?;
    let broker = Broker::open(&realm, json!({})).await?;
    let bob = realm.person("bob").await?;
    let (mut own, page) = choose_to_link(&broker, "bob", json!({})).await?;
    let (mut parallel, parallel_page) = choose_to_link(&broker, "bob", json!({})).await?;
    let mut phone = broker.agent();
    let next = page.link("first-broker-login?client_id")?;
    let question = phone.open(&mailbox.get(0).await?.link()?).await?;
    phone.open(&question.link("action-token")?).await?;
    let mut replay = own.clone();
    assert!(has_code(&own.open(&next).await?));

    let link = realm.path(&format!("/users/{}/federated-identity/upstream", bob.id));
    keyraft.admin(Method::DELETE, &link, None).await?;

    assert_page(&choose_to_link(&broker, "bob", json!({})).await?.1, 200, EMAIL_SENT);
    assert_page(&parallel.open(&parallel_page.link("first-broker-login?client_id")?).await?, 200, EMAIL_SENT);
    assert!(!has_code(&replay.open(&next).await?));
    assert_eq!(link_of(&realm, &bob.id).await?, Value::Null);
    Ok(())
}

#[crate::ci_test]
async fn refused_link_of_a_first_login_names_the_cause_and_the_way_on() -> Result<()> {
    let keyraft = crate::in_process(&[]).await?;
    let mailbox = Mailbox::start().await?;
    let realm = keyraft.realm("first-login-mishaps", json!({ "smtpServer": mailbox.settings() })).await?;
    let broker = Broker::open(&realm, json!({})).await?;
    let alice = realm.path(&format!("/users/{}", realm.person("alice").await?.id));
    choose_to_link(&broker, "alice", json!({})).await?;
    let link = mailbox.get(0).await?.link()?;
    let open = async || broker.agent().open(&link).await;

    let moved = json!({ "email": "alice@elsewhere.example", "firstName": "A", "lastName": "B" });
    keyraft.admin(http::Method::PUT, &alice, Some(moved)).await?;
    assert_page(&open().await?, 400, "an address that the account no longer has");
    keyraft.admin(http::Method::DELETE, &alice, None).await?;
    assert_page(&open().await?, 400, "no longer exists. Ask your administrator.");
    keyraft.advance(std::time::Duration::from_hours(1)).await?;
    assert_page(&open().await?, 400, "sign in to your application to get a new one");
    Ok(())
}
