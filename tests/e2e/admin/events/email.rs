//! The `email` event listener. Emails of one sort keep their order, so a later one shows that no other was sent.

use std::time::Duration;

use anyhow::{Result, ensure};
use keyraft_harness::{Agent, Keyraft, Mailbox, Person};
use serde_json::{Value, json};

use crate::{
    account::reset_links::request_reset,
    keyraft,
    login::required_actions::{enter, set_up},
    support::{
        server::in_process,
        shop::{Shop, parameter},
    },
};

fn listening(mailbox: &Mailbox) -> Value {
    json!({
        "eventsListeners": ["email"], "smtpServer": mailbox.settings(), "displayName": "Acme",
        "resetPasswordAllowed": true,
    })
}

async fn guess(shop: &Shop<'_>, name: &str) -> Result<()> {
    let reply = shop.token(&[("grant_type", "password"), ("username", name), ("password", "wrong")]).await?;
    ensure!(reply.refusal().1 == "invalid_grant");
    Ok(())
}

async fn change_password(keyraft: &Keyraft, shop: &Shop<'_>, person: &Person) -> Result<Agent> {
    let mut agent = Agent::new(keyraft);
    let mut form = enter(&mut agent, shop, person, &[("kc_action", "UPDATE_PASSWORD")]).await?.form()?;
    form.fill("password-new", "another long password");
    form.fields.retain(|(name, _)| name != "cancel-aia");
    ensure!(parameter(&agent.send(&form).await?.url, "kc_action_status")? == "success");
    Ok(agent)
}

async fn expect(mailbox: &Mailbox, number: usize, name: &str, text: &str) -> Result<()> {
    let mail = mailbox.get(number).await?;
    ensure!(mail.to == [format!("{name}@example.com")], "{number}: {mail:?}");
    ensure!(mail.body("text/plain")?.contains(text) && mail.body("text/html")?.contains(text), "{mail:?}");
    Ok(())
}

#[crate::ci_test]
async fn event_mail_reports_each_change_once_where_the_listener_is_on() -> Result<()> {
    let keyraft = keyraft().await?;
    let mailbox = Mailbox::start().await?;
    let realm = keyraft.realm("changes", json!({ "smtpServer": mailbox.settings() })).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person("alice").await?;
    change_password(&keyraft, &shop, &realm.person("early").await?).await?;
    realm.change(listening(&mailbox)).await?;

    let mut agent = change_password(&keyraft, &shop, &alice).await?;
    let page = agent.open(&shop.authorize(&[("kc_action", "CONFIGURE_TOTP")])?).await?;
    set_up(&mut agent, &page).await?;
    let held = keyraft.read(&realm.path(&format!("/users/{}/credentials", alice.id))).await?;
    let otp = if held[0]["type"] == "otp" { &held[0] } else { &held[1] };
    let action = format!("delete_credential:{}", otp["id"].as_str().unwrap_or_default());
    let mut form = agent.open(&shop.authorize(&[("kc_action", &action)])?).await?.form()?;
    form.fields.retain(|(name, _)| name != "cancel-aia");
    agent.send(&form).await?;
    change_password(&keyraft, &shop, &realm.person("bob").await?).await?;

    expect(&mailbox, 0, "alice", "changed a way to sign in: Password.").await?;
    expect(&mailbox, 1, "alice", "changed a way to sign in: Authenticator app.").await?;
    expect(&mailbox, 2, "alice", "removed a way to sign in: Authenticator app.").await?;
    expect(&mailbox, 3, "bob", "UTC, IP 127.0.0.1").await?;
    assert_eq!(mailbox.get(0).await?.header("Subject").as_deref(), Some("Security notice from Acme"));
    let info = keyraft.read("/admin/serverinfo").await?;
    assert!(info["providers"]["eventsListener"]["providers"]["email"].is_object());
    Ok(())
}

#[tokio::test]
async fn event_mail_about_failed_logins_is_limited_and_leaves_other_mail_alone() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let mailbox = Mailbox::start().await?;
    let realm = keyraft.realm("failures", listening(&mailbox)).await?;
    let attributes = json!({
        "keyraft.abuseLimits.failureMailsPerRealm": "2/1h", "keyraft.abuseLimits.mailsPerUser": "1/1h",
        "keyraft.abuseLimits.exemptNetworks": "none",
    });
    let settings = json!({ "attributes": attributes, "internationalizationEnabled": true, "supportedLocales": ["en", "de"] });
    realm.change(settings).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person("alice").await?;
    realm.person_with("unverified", json!({ "emailVerified": false })).await?;
    realm.person_with("bob", json!({ "attributes": { "locale": ["de"] } })).await?;
    realm.person("carol").await?;

    for name in ["nobody", "unverified", "alice", "alice", "alice", "bob", "carol"] {
        guess(&shop, name).await?;
    }

    expect(&mailbox, 0, "alice", "An attempt to sign in to your account failed.").await?;
    expect(&mailbox, 1, "bob", "Ein Anmeldeversuch").await?;
    request_reset(&mut Agent::new(&keyraft), &shop, "alice").await?;
    expect(&mailbox, 2, "alice", "Choose a new password").await?;
    change_password(&keyraft, &shop, &alice).await?;
    expect(&mailbox, 3, "alice", "Password.").await?;
    keyraft.advance(Duration::from_mins(61)).await?;
    let guesser = Person { password: "wrong".into(), ..alice };
    enter(&mut Agent::new(&keyraft), &shop, &guesser, &[]).await?;
    expect(&mailbox, 4, "alice", "failed.").await
}

#[crate::ci_test]
async fn event_mail_follows_keycloaks_options_and_message_keys() -> Result<()> {
    let options = [
        "--spi-events-listener--email--include-events=login_error,UPDATE_CREDENTIAL,user_disabled_by_permanent_lockout",
        "--spi-events-listener-email-exclude-events=login_error",
    ];
    let keyraft = in_process(&options).await?;
    let mailbox = Mailbox::start().await?;
    let mut settings = listening(&mailbox);
    settings["localizationTexts"] = json!({ "en": {
        "eventUpdateCredentialSubject": "Changed", "eventUpdateCredentialBody": "New {0} from {2}",
        "eventUserDisabledByPermanentLockoutHtml": "<b>It was locked</b> at {0}",
    } });
    settings["attributes"] = json!({ "keyraft.abuseLimits.changeMailsPerUser": "1/1h" });
    let realm = keyraft.realm("options", settings).await?;
    realm
        .change(json!({ "bruteForceProtected": true, "permanentLockout": true, "failureFactor": 1 }))
        .await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person("alice").await?;
    realm.person("bob").await?;

    change_password(&keyraft, &shop, &alice).await?;
    expect(&mailbox, 0, "alice", "New password from 127.0.0.1").await?;
    // The limit leaves out the second password, but not another type of credential.
    let alice = Person { password: "another long password".into(), ..alice };
    let mut agent = change_password(&keyraft, &shop, &alice).await?;
    let page = agent.open(&shop.authorize(&[("kc_action", "CONFIGURE_TOTP")])?).await?;
    set_up(&mut agent, &page).await?;
    expect(&mailbox, 1, "alice", "New otp").await?;
    for (number, name) in [(2, "alice"), (3, "bob")] {
        guess(&shop, name).await?;
        expect(&mailbox, number, name, "was locked").await?;
    }

    assert_eq!(mailbox.get(0).await?.header("Subject").as_deref(), Some("Changed"));
    assert!(mailbox.get(2).await?.body("text/html")?.contains("<b>It was locked</b> at 20"));
    Ok(())
}

#[crate::ci_test]
async fn event_mail_to_a_silent_server_delays_no_login_and_no_other_email() -> Result<()> {
    let keyraft = keyraft().await?;
    let mailbox = Mailbox::start().await?;
    let silent = tokio::net::TcpListener::bind("127.0.0.1:0").await?;
    let mut settings = listening(&mailbox);
    settings["smtpServer"]["port"] = silent.local_addr()?.port().to_string().into();
    settings["smtpServer"]["timeout"] = "120000".into();
    let realm = keyraft.realm("silent", settings).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person("alice").await?;

    guess(&shop, "alice").await?;
    let (held, _) = tokio::time::timeout(Duration::from_secs(30), silent.accept()).await??;
    realm.change(listening(&mailbox)).await?;
    change_password(&keyraft, &shop, &alice).await?;

    expect(&mailbox, 0, "alice", "Password.").await?;
    assert!(held.try_read(&mut [0]).is_err(), "the first email is still waiting");
    Ok(())
}

#[crate::ci_test]
async fn event_mail_to_a_deferred_mailbox_lets_later_ones_pass() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let mailbox = Mailbox::start().await?;
    let realm = keyraft.realm("deferred", listening(&mailbox)).await?;
    let shop = Shop::open(&realm, "shop").await?;
    mailbox.refuse("alice@example.com", "450 4.2.1 The user is receiving mail too quickly");

    change_password(&keyraft, &shop, &realm.person("alice").await?).await?;
    change_password(&keyraft, &shop, &realm.person("bob").await?).await?;
    expect(&mailbox, 0, "bob", "changed a way to sign in").await?;

    mailbox.accept("alice@example.com");
    keyraft.advance(Duration::from_mins(2)).await?;
    expect(&mailbox, 1, "alice", "changed a way to sign in").await
}
