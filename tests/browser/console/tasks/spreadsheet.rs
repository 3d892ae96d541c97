//! Loading users from a spreadsheet, and inviting many users.

use anyhow::{Context as _, Result, ensure};
use keyraft_harness::{Browser, Keyraft, Mailbox, Realm};
use serde_json::json;

use super::Task;
use crate::KEYRAFT;

/// Chooses a password by a user's invitation, which signs them in to the account pages.
async fn accept_invitation(
    browser: &Browser,
    realm: &Realm<'_>,
    mailbox: &Mailbox,
    name: &str,
) -> Result<()> {
    let address = format!("{name}@example.com");
    let password = "chosen by invitation";
    let mail = mailbox.all().into_iter().find(|mail| mail.to.contains(&address)).context("no invitation")?;
    browser.go(&mail.link()?).await?;
    browser.fill("#password-new", password).await?;
    browser.press("#kc-submit").await?;
    browser.find("body.account").await?;
    browser.go(&format!("{}/realms/{}/account/", realm.keyraft().url(), realm.name())).await?;
    browser.find("body.account").await?;
    ensure!(browser.driver().source().await?.contains("Müller"), "{}", browser.words().await?);
    Ok(())
}

/// Waits for that many emails, each with a deadline of its own.
async fn receive(mailbox: &Mailbox, mails: usize) -> Result<()> {
    for number in 0..mails {
        mailbox.get(number).await?;
    }
    Ok(())
}

#[tokio::test]
async fn two_hundred_users_are_loaded_and_one_signs_in_by_invitation() -> Result<()> {
    let keyraft = Keyraft::start_with(KEYRAFT, &["start-dev"], &[]).await?;
    let mailbox = Mailbox::start().await?;
    let realm = keyraft
        .realm("staff", json!({"smtpServer": mailbox.settings(), "groups": [{"name": "sales"}]}))
        .await?;
    let rows: Vec<_> =
        (0..200).map(|n| format!("user{n};user{n}@example.com;Zoë;Müller;sales\r\n")).collect();
    let text = format!(
        "\u{feff}Staff;;;;\r\nLogin;E-Mail;First name;Surname;Group\r\n{}eve;eve;;;\r\n",
        rows.concat()
    );
    let file = std::env::temp_dir().join(format!("staff-{}.csv", mailbox.port()));
    let Some(mut task) = Task::start(&keyraft, realm.name()).await? else { return Ok(()) };

    task.press("Users").await?;
    task.press("Import…").await?;
    std::fs::write(&file, text)?;
    task.fill("File", &file.to_string_lossy()).await?;
    task.press("Continue").await?;
    std::fs::remove_file(file)?;
    task.tick("Send invitations").await?;
    task.press("Start dry run").await?;
    task.see("200 to create, 1 invalid.").await?;
    task.press("Import 200 users").await?;
    task.see("Import 201 users").await?;
    receive(&mailbox, 200).await?;
    task.see("200 created, 1 failed.").await?;

    accept_invitation(&task.browser, &realm, &mailbox, "user199").await?;
    task.took(6, 1)
}

#[tokio::test]
async fn more_users_than_a_page_shows_are_invited() -> Result<()> {
    let keyraft = Keyraft::start_with(KEYRAFT, &["start-dev"], &[]).await?;
    let mailbox = Mailbox::start().await?;
    let realm = keyraft.realm("guests", json!({"smtpServer": mailbox.settings()})).await?;
    for name in (0..26).map(|n| format!("guest{n:02}")) {
        let email = format!("{name}@example.com");
        let user = json!({"username": name, "email": email, "firstName": "Zoë", "lastName": "Müller", "enabled": true});
        realm.create("/users", user).await?;
    }
    let Some(mut task) = Task::start(&keyraft, realm.name()).await? else { return Ok(()) };

    task.press("Users").await?;
    task.press("Act on all users…").await?;
    task.press("Invite…").await?;
    task.press("Invite 26 users").await?;
    receive(&mailbox, 26).await?;
    task.see("26 done.").await?;

    accept_invitation(&task.browser, &realm, &mailbox, "guest25").await?;
    task.took(4, 0)
}
