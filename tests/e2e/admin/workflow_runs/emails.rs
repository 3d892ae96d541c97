//! The step `invite-user`, and the steps whose mail server asks to slow down.

use std::time::Duration;

use anyhow::Result;
use http::Method;
use keyraft_harness::{Agent, Mailbox};
use serde_json::json;

use super::{Firm, server};

const THROTTLING: &str = "454 Throttling failure: Maximum sending rate exceeded";

#[crate::ci_test]
async fn invitation_lets_a_new_user_choose_a_password_and_skips_those_who_cannot_use_it() -> Result<()> {
    let keyraft = server().await?;
    let mailbox = Mailbox::start().await?;
    let firm = Firm::open(&keyraft, "workflow-invite").await?;
    firm.0.change(json!({"smtpServer": mailbox.settings()})).await?;
    firm.send(Method::PUT, "/clients/till", json!({"redirectUris": ["https://till.test/*"]})).await?;
    let with = json!({"client-id": "till", "redirect-uri": "https://till.test/welcome", "lifespan": "3d"});
    let steps =
        json!([{"uses": "invite-user", "with": with}, {"uses": "grant-role", "with": {"role": "trial"}}]);
    firm.define("joiners", json!({"on": "user-created", "steps": steps})).await?;
    firm.send(Method::PUT, "/clients/till", json!({"clientId": "checkout"})).await?;

    let mut id = String::new();
    for user in [
        json!({"username": "off", "enabled": false, "email": "off@example.test"}),
        json!({"username": "mute", "enabled": true}),
        json!({"username": "new", "enabled": true, "email": "new@example.test", "firstName": "A", "lastName": "B"}),
    ] {
        id = firm.0.create("/users", user).await?;
        firm.until(&format!("/users/{id}/role-mappings/realm"), |roles| roles.to_string().contains("trial"))
            .await?;
    }

    let [mail] = &mailbox.all()[..] else { anyhow::bail!("{:?}", mailbox.all()) };
    assert_eq!(mail.to, ["new@example.test"]);
    assert_eq!(firm.changes_by("joiners").await?, 4);
    firm.pass_days(2).await?;
    let mut agent = Agent::new(&keyraft);
    let summary = agent.open(&mail.link()?).await?;
    let mut page = agent.open(&summary.link("action-token")?).await?;
    for _ in 0..3 {
        let Ok(mut form) = page.form() else { break };
        form.fill("password-new", "a long walk home");
        form.fill("password-confirm", "a long walk home");
        page = agent.send(&form).await?;
    }
    assert!(page.body.contains("https://till.test/welcome"), "{}", page.body);
    assert_eq!(firm.read(&format!("/users/{id}")).await?["emailVerified"], true);
    assert_eq!(firm.read(&format!("/users/{id}/credentials")).await?[0]["type"], "password");
    Ok(())
}

#[crate::ci_test]
async fn invitation_with_a_faulty_setting_is_refused_or_reported_and_sends_nothing() -> Result<()> {
    let keyraft = server().await?;
    let mailbox = Mailbox::start().await?;
    let firm = Firm::open(&keyraft, "workflow-invite-faults").await?;
    firm.0.change(json!({"smtpServer": mailbox.settings()})).await?;
    let define =
        async |id, with| firm.define(id, json!({"steps": [{"uses": "invite-user", "with": with}]})).await;
    for with in [
        json!({"redirect-uri": "https://till.test"}),
        json!({"lifespan": "soon"}),
        json!({"action": "VERIFY_EMAIL"}),
    ] {
        assert!(define("refused", with.clone()).await.is_err(), "{with}");
    }
    define("missing", json!({"client-id": "gone", "actions": ["NOTHING"]})).await?;
    let state = firm.state("missing").await?;
    assert!(state.contains("client 'gone'") && state.contains("action 'NOTHING'"), "{state}");

    define("elsewhere", json!({"client-id": "till", "redirect-uri": "https://evil.test"})).await?;
    firm.activate("elsewhere", "USERS/ada").await?;
    firm.settle().await?;

    firm.until_in("ada", &["elsewhere"]).await?;
    assert!(mailbox.all().is_empty());
    Ok(())
}

#[crate::ci_test]
async fn throttled_warning_keeps_its_user_enabled_until_it_is_sent_or_a_day_has_passed() -> Result<()> {
    let keyraft = server().await?;
    let mailbox = Mailbox::start().await?;
    mailbox.limit(0, THROTTLING);
    let firm = Firm::open(&keyraft, "workflow-throttled").await?;
    firm.0.change(json!({"smtpServer": mailbox.settings()})).await?;
    firm.define("leaver", json!({"steps": [{"uses": "notify-user"}, {"uses": "disable-user"}]})).await?;

    firm.activate("leaver", "USERS/ada").await?;
    for refusals in 0..5 {
        mailbox.refusals_beyond(refusals).await?;
        keyraft.advance(Duration::from_mins(10)).await?;
    }
    assert!(firm.is_enabled("ada").await?);
    mailbox.limit(1, THROTTLING);
    firm.until("/users/ada", |ada| ada["enabled"] == false).await?;
    assert_eq!(mailbox.get(0).await?.to, ["ada@example.test"]);

    let before = mailbox.refusals_beyond(0).await?;
    firm.activate("leaver", "USERS/bob").await?;
    mailbox.refusals_beyond(before + 1).await?;
    assert!(firm.is_enabled("bob").await?);
    firm.pass_days(1).await?;
    firm.until("/users/bob", |bob| bob["enabled"] == false).await.map(drop)
}

#[tokio::test]
async fn deferred_mailbox_holds_up_only_its_own_run() -> Result<()> {
    let keyraft = server().await?;
    let mailbox = Mailbox::start().await?;
    mailbox.refuse("ada@example.test", "450 4.2.1 The user is receiving mail too quickly");
    let firm = Firm::open(&keyraft, "workflow-mailbox").await?;
    firm.0.change(json!({"smtpServer": mailbox.settings()})).await?;
    firm.define("leaver", json!({"steps": [{"uses": "notify-user"}, {"uses": "disable-user"}]})).await?;

    // A run has three attempts, and a deferral uses none.
    firm.activate("leaver", "USERS/ada").await?;
    for refusals in 0..4 {
        mailbox.refusals_beyond(refusals).await?;
        keyraft.advance(Duration::from_mins(20)).await?;
    }
    firm.activate("leaver", "USERS/bob").await?;
    firm.until("/users/bob", |bob| bob["enabled"] == false).await?;
    assert!(firm.is_enabled("ada").await?);

    mailbox.accept("ada@example.test");
    firm.pass_days(1).await?;
    assert_eq!(mailbox.get(1).await?.to, ["ada@example.test"]);
    Ok(())
}
