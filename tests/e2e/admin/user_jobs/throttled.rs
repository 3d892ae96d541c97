//! Invitations through a mail server that asks to slow down, or that refuses single mailboxes.

use std::time::Duration;

use anyhow::Result;
use http::Method;
use keyraft_harness::Mailbox;
use serde_json::json;

use super::{Jobs, column, import_and_invite, rows};
use crate::in_process;

const THROTTLING: &str = "454 Throttling failure: Maximum sending rate exceeded";
const MAILBOX_BUSY: &str = "450 4.2.1 The user is receiving mail too quickly";

fn address(number: usize) -> String {
    format!("user-{number:03}@example.test")
}

fn recipients(mailbox: &Mailbox) -> Vec<String> {
    mailbox.all().iter().map(|mail| mail.to.concat()).collect()
}

#[crate::ci_test]
async fn import_waits_for_a_throttling_mail_server_and_invites_everyone_once() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let mailbox = Mailbox::start().await?;
    let realm = keyraft.realm("shop", json!({"smtpServer": mailbox.settings()})).await?;
    let jobs = Jobs::of(&realm).await?;
    mailbox.limit(2, THROTTLING);

    let path = jobs.start(&import_and_invite(&rows(5))).await?;
    mailbox.refusals_beyond(1).await?;
    let waiting = jobs.until(&path, |job| job["deferredSince"].is_number()).await?;
    assert_eq!(waiting["counts"], json!({"created": 2, "done": 0, "skipped": 0, "failed": 0}));
    mailbox.limit(5, THROTTLING);

    assert_eq!(jobs.outcomes(&path).await?, ["created"; 5]);
    assert_eq!(recipients(&mailbox), [0, 1, 2, 3, 4].map(address));
    Ok(())
}

#[crate::ci_test]
async fn invitation_fails_at_once_for_a_full_mailbox_and_after_a_day_of_throttling() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let mailbox = Mailbox::start().await?;
    let realm = keyraft.realm("shop", json!({"smtpServer": mailbox.settings()})).await?;
    let all = rows(2);
    mailbox.limit(0, "452 4.2.2 Mailbox full");
    let jobs = Jobs::of(&realm).await?;
    assert_eq!(jobs.outcomes(&jobs.start(&import_and_invite(&all[..1])).await?).await?, ["failed"]);

    mailbox.limit(0, THROTTLING);
    let path = jobs.start(&import_and_invite(&all[1..])).await?;
    jobs.until(&path, |job| job["deferredSince"].is_number()).await?;
    keyraft.advance(Duration::from_hours(25)).await?;

    let results = Jobs::of(&realm).await?.results(&path).await?;
    let problems = column(&results[0]["problems"], "/message");
    assert_eq!(
        problems,
        ["The user was created.", "The invitation was not sent. The mail server has asked to wait."]
    );
    Ok(())
}

#[tokio::test]
async fn deferred_mailbox_holds_up_neither_its_job_nor_another() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let mailbox = Mailbox::start().await?;
    let realm = keyraft.realm("shop", json!({"smtpServer": mailbox.settings()})).await?;
    let jobs = Jobs::of(&realm).await?;
    let all = rows(9);
    mailbox.refuse(&address(1), MAILBOX_BUSY);
    mailbox.refuse(&address(3), "451 Please try again later");

    let first = jobs.start(&import_and_invite(&all[..6])).await?;
    let waiting = jobs.until(&first, |job| job["counts"]["created"] == 4).await?;
    assert_eq!(waiting["counts"], json!({"created": 4, "done": 0, "skipped": 0, "failed": 0}));
    assert!(waiting["deferredRows"] == 2 && waiting["deferredSince"].is_null(), "{waiting}");

    let second = jobs.start(&import_and_invite(&all[6..])).await?;
    assert_eq!(jobs.outcomes(&second).await?, ["created"; 3]);
    assert_eq!(recipients(&mailbox), [0, 2, 4, 5, 6, 7, 8].map(address));

    // One mailbox recovers, and the other never does.
    mailbox.accept(&address(1));
    keyraft.advance(Duration::from_mins(2)).await?;
    assert_eq!(mailbox.get(7).await?.to, [address(1)]);
    Jobs::of(&realm).await?.until(&first, |job| job["deferredRows"] == 1).await?;
    keyraft.advance(Duration::from_hours(25)).await?;

    let jobs = Jobs::of(&realm).await?;
    let results = jobs.results(&first).await?;
    assert_eq!(
        column(&results, "/outcome"),
        ["created", "created", "created", "failed", "created", "created"]
    );
    assert!(results[1]["problems"].is_null() && results[1]["userId"].is_string(), "{results}");
    assert_eq!(
        column(&results[3]["problems"], "/message"),
        [
            "The user was created.",
            "The invitation was not sent. The mail server takes no email for this address at the moment."
        ]
    );
    assert_eq!(
        jobs.get(&first).await?["counts"],
        json!({"created": 5, "done": 0, "skipped": 0, "failed": 1})
    );
    assert_eq!(mailbox.all().len(), 8);
    Ok(())
}

#[crate::ci_test]
async fn deferred_row_of_a_bulk_invitation_is_done_once_sent_and_failed_once_cancelled() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let mailbox = Mailbox::start().await?;
    let realm = keyraft.realm("shop", json!({"smtpServer": mailbox.settings()})).await?;
    let jobs = Jobs::of(&realm).await?;
    let import = jobs.start(&json!({"action": {"type": "import"}, "rows": rows(2)})).await?;
    let ids = column(&jobs.results(&import).await?, "/userId");
    mailbox.refuse(&address(0), MAILBOX_BUSY);
    mailbox.refuse(&address(1), MAILBOX_BUSY);

    let invite = json!({"action": {"type": "invite", "actions": ["UPDATE_PASSWORD"]}, "userIds": ids});
    let path = jobs.start(&invite).await?;
    jobs.until(&path, |job| job["deferredRows"] == 2).await?;
    mailbox.accept(&address(1));
    keyraft.advance(Duration::from_mins(2)).await?;
    let jobs = Jobs::of(&realm).await?;
    jobs.until(&path, |job| job["deferredRows"] == 1).await?;
    jobs.status(Method::POST, &format!("{path}/cancel")).await?;

    let job = jobs.get(&path).await?;
    assert!(job["state"] == "cancelled" && job["deferredRows"].is_null(), "{job}");
    assert_eq!(job["counts"], json!({"created": 0, "done": 1, "skipped": 0, "failed": 1}));
    let failed = jobs.get(&format!("{path}/rows?outcome=failed")).await?;
    assert_eq!(column(&failed, "/username"), ["user-000"]);
    assert_eq!(recipients(&mailbox), [address(1)]);
    Ok(())
}

#[crate::ci_test]
async fn unusable_mailboxes_do_not_stop_a_job_but_a_refused_sender_does() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    for (name, reply, state, sent) in [
        ("unknown", "550 5.1.1 User unknown", "finished", 1),
        ("sender", "550 5.1.8 Sender address rejected", "stopped", 0),
    ] {
        let mailbox = Mailbox::start().await?;
        let realm = keyraft.realm(name, json!({"smtpServer": mailbox.settings()})).await?;
        let jobs = Jobs::of(&realm).await?;
        for number in 0..20 {
            mailbox.refuse(&address(number), reply);
        }

        let path = jobs.start(&import_and_invite(&rows(21))).await?;

        let job = jobs.until(&path, |job| job["state"] != "running").await?;
        assert_eq!(job["state"], state);
        assert_eq!(mailbox.all().len(), sent);
    }
    Ok(())
}
