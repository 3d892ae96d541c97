//! The email about a new password, factor or address.

use anyhow::Result;
use http::{HeaderValue, Method, header};
use keyraft_harness::{Agent, Keyraft, Mailbox, Person, Realm};
use serde_json::{Value, json};

use crate::{
    in_process,
    login::{
        flow_engine::submit,
        required_actions::{enter, set_up},
    },
    support::shop::Shop,
};

const FIREFOX: &str = "Mozilla/5.0 (X11; Linux x86_64; rv:140.0) Gecko/20100101 Firefox/140.0";

async fn realm<'a>(keyraft: &'a Keyraft, mailbox: &Mailbox, mut settings: Value) -> Result<Realm<'a>> {
    settings["smtpServer"] = mailbox.settings();
    settings["attributes"]["keyraft.email.account-changes"] = "true".into();
    keyraft.realm("changes", settings).await
}

fn browser(keyraft: &Keyraft, name: &'static str) -> Agent {
    let headers = [(header::USER_AGENT, name), (header::ACCEPT, "text/html")];
    Agent::new(keyraft).with_headers(
        headers.into_iter().map(|(name, text)| (name, HeaderValue::from_static(text))).collect(),
    )
}

async fn verified(realm: &Realm<'_>, name: &str) -> Result<Person> {
    realm.person_with(name, json!({"emailVerified": true})).await
}

async fn change_password(mut agent: Agent, shop: &Shop<'_>, person: &Person) -> Result<()> {
    let page = enter(&mut agent, shop, person, &[("kc_action", "UPDATE_PASSWORD")]).await?;
    submit(&mut agent, &page, &[("password-new", "another long password")]).await.map(drop)
}

#[crate::ci_test]
async fn new_password_factor_and_address_each_send_one_email_with_the_browser_and_a_link() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let mailbox = Mailbox::start().await?;
    // The listener reports the same events, and must not double the emails.
    let realm = realm(&keyraft, &mailbox, json!({"eventsListeners": ["email"]})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let (ann, ben, cat) =
        (verified(&realm, "ann").await?, verified(&realm, "ben").await?, verified(&realm, "cat").await?);

    change_password(browser(&keyraft, FIREFOX), &shop, &ann).await?;
    let mut agent = browser(&keyraft, FIREFOX);
    let page = enter(&mut agent, &shop, &ben, &[("kc_action", "CONFIGURE_TOTP")]).await?;
    set_up(&mut agent, &page).await?;
    let mut agent = browser(&keyraft, FIREFOX);
    let page = agent.sign_in_to(&format!("{}/account/profile", realm.issuer()), &cat).await?;
    submit(&mut agent, &page, &[("email", "cat@new.example")]).await?;

    let expected =
        [("ann", "Password"), ("ben", "Authenticator app"), ("cat", "email address of your account")];
    for (number, (name, change)) in expected.into_iter().enumerate() {
        let email = mailbox.get(number).await?;
        let text = email.body("text/plain")?;
        assert_eq!(email.to, [format!("{name}@example.com")]);
        assert!(text.contains(change) && text.contains("Firefox on Linux"), "{text}");
        assert_eq!(email.link()?, format!("{}/account/devices", realm.issuer()));
    }
    Ok(())
}

#[crate::ci_test]
async fn email_goes_only_to_a_verified_address_and_repeats_no_text_of_the_request() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let mailbox = Mailbox::start().await?;
    let realm = realm(&keyraft, &mailbox, json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let unverified = realm.person_with("ann", json!({"emailVerified": false})).await?;

    change_password(browser(&keyraft, FIREFOX), &shop, &unverified).await?;
    change_password(browser(&keyraft, "visit-evil.example/1"), &shop, &verified(&realm, "ben").await?)
        .await?;

    // One lane sends in order, so the first email shows that there was none before it.
    let email = mailbox.get(0).await?;
    assert_eq!(email.to, ["ben@example.com"]);
    assert!(!email.body("text/plain")?.contains("evil"), "{}", email.raw);
    Ok(())
}

#[tokio::test]
async fn administrators_change_is_reported_but_not_a_first_password() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let mailbox = Mailbox::start().await?;
    let realm = realm(&keyraft, &mailbox, json!({})).await?;
    let new = realm.person_with("ann", json!({"emailVerified": true, "credentials": []})).await?;

    for person in [&new, &verified(&realm, "ben").await?] {
        let path = realm.path(&format!("/users/{}/reset-password", person.id));
        keyraft.admin(Method::PUT, &path, Some(json!({"value": "another long password"}))).await?;
    }

    let email = mailbox.get(0).await?;
    let text = email.body("text/plain")?;
    assert_eq!(email.to, ["ben@example.com"]);
    assert!(text.contains("An administrator set up or changed") && !text.contains("IP "), "{text}");
    Ok(())
}
