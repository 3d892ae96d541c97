//! Jobs that are cancelled, stop or expire.

use std::time::Duration;

use anyhow::Result;
use http::Method;
use keyraft_harness::SilentMailServer;
use serde_json::json;

use super::{Jobs, admin_roles, column, import_and_invite, rows};
use crate::in_process;

#[crate::ci_test]
async fn job_stops_at_the_next_row_when_its_author_is_dismissed() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let smtp = SilentMailServer::start().await?;
    let realm = keyraft.realm("shop", json!({"smtpServer": smtp.settings()})).await?;
    let admin = Jobs::of(&realm).await?;
    let rows = rows(6);

    for (cause, rows) in ["disabled", "deleted", "manage"].into_iter().zip(rows.chunks(2)) {
        let (jobs, author) = Jobs::as_new(&realm, cause, "manage-users").await?;
        let user = realm.path(&format!("/users/{}", author.id));
        let job = jobs.start(&import_and_invite(rows)).await?;
        let first_row = smtp.hold().await?;
        match cause {
            "disabled" => keyraft.admin(Method::PUT, &user, Some(json!({"enabled": false}))).await?,
            "deleted" => keyraft.admin(Method::DELETE, &user, None).await?,
            _ => keyraft.admin(Method::DELETE, &admin_roles(&realm, &author).await?, None).await?,
        };
        drop(first_row);

        let job = admin.until(&job, |job| job["state"] == "stopped").await?;
        assert!(job["error"].to_string().contains(cause), "{job}");
    }
    assert_eq!(
        column(&admin.get("/users?username=user-").await?, "/username"),
        ["user-000", "user-002", "user-004"]
    );
    Ok(())
}

#[tokio::test]
async fn cancelled_job_reports_its_current_row_and_begins_no_other() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let smtp = SilentMailServer::start().await?;
    let realm = keyraft.realm("shop", json!({"smtpServer": smtp.settings()})).await?;
    let jobs = Jobs::of(&realm).await?;
    let (viewer, _) = Jobs::as_new(&realm, "viewer", "view-users").await?;
    let job = jobs.start(&import_and_invite(&rows(3))).await?;
    let first_row = smtp.hold().await?;
    let cancel = format!("{job}/cancel");

    assert_eq!(viewer.status(Method::POST, &cancel).await?, 403);
    assert_eq!(jobs.status(Method::POST, &cancel).await?, 204);
    drop(first_row);

    assert_eq!(viewer.until(&job, |job| job["counts"]["failed"] == 1).await?["state"], "cancelled");
    let messages = column(&viewer.get(&format!("{job}/rows")).await?[0]["problems"], "/message").join(" ");
    assert!(messages.starts_with("The user was created. The invitation was not sent."), "{messages}");
    assert_eq!(jobs.status(Method::POST, &cancel).await?, 400);
    let rest = jobs.rehearse_and_run(json!({"action": {"type": "import"}, "rows": rows(3)})).await?;
    assert_eq!(column(&rest, "/outcome"), ["skipped", "created", "created"]);
    Ok(())
}

#[crate::ci_test]
async fn job_stops_when_the_mail_server_keeps_failing() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let smtp = SilentMailServer::start().await?;
    let realm = keyraft.realm("shop", json!({"smtpServer": smtp.settings()})).await?;
    let jobs = Jobs::of(&realm).await?;

    let job = jobs.start(&import_and_invite(&rows(30))).await?;
    for _ in 0..20 {
        smtp.hold().await?;
    }

    assert_eq!(jobs.until(&job, |job| job["state"] == "stopped").await?["counts"]["failed"], 20);
    Ok(())
}

#[crate::ci_test]
async fn dry_run_belongs_to_its_author_and_realm_and_expires_before_a_real_one() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let realm = keyraft.realm("shop", json!({})).await?;
    let other = keyraft.realm("other", json!({})).await?;
    let (jobs, _) = Jobs::as_new(&realm, "helen", "manage-users").await?;
    let job = |is_dry| json!({"action": {"type": "import"}, "dryRun": is_dry, "rows": rows(1)});
    let dry = jobs.start(&job(true)).await?;
    let real = jobs.start(&job(false)).await?;
    jobs.results(&dry).await?;
    jobs.results(&real).await?;
    assert_eq!(Jobs::of(&realm).await?.status(Method::POST, &format!("{dry}/run")).await?, 403);
    assert_eq!(Jobs::of(&other).await?.status(Method::GET, &dry).await?, 404);

    for (hours, expected) in [(23, [200, 200]), (2, [404, 200]), (6 * 24, [404, 404])] {
        keyraft.advance(Duration::from_hours(hours)).await?;
        let admin = Jobs::of(&realm).await?;
        assert_eq!(
            [admin.status(Method::GET, &dry).await?, admin.status(Method::GET, &real).await?],
            expected
        );
    }
    Ok(())
}

#[crate::ci_test]
async fn delegated_administrators_leave_room_for_other_jobs() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let smtp = SilentMailServer::start().await?;
    let realm = keyraft
        .realm("shop", json!({"smtpServer": smtp.settings(), "adminPermissionsEnabled": true}))
        .await?;
    let (helen, _) = Jobs::as_new(&realm, "helen", "query-users").await?;
    let (ivan, _) = Jobs::as_new(&realm, "ivan", "query-users").await?;
    let admin = Jobs::of(&realm).await?;
    // Two jobs that wait for the mail server occupy the node, so that no later one ends.
    for rows in rows(4).chunks(2) {
        admin.start(&import_and_invite(rows)).await?;
    }
    let _emails = (smtp.hold().await?, smtp.hold().await?);
    let job = json!({"action": {"type": "unlock"}, "userIds": ["nobody"]});

    for (jobs, sent, accepted) in [(&helen, 5, 2), (&admin, 3, 3), (&ivan, 2, 1), (&admin, 3, 2)] {
        let requests = (0..sent).map(|_| jobs.send(Method::POST, "/user-jobs", &job));
        let mut refused = futures::future::try_join_all(requests).await?;
        refused.retain(|(status, _)| *status != 201);
        assert_eq!(refused.len(), sent - accepted, "{refused:?}");
        assert!(refused.iter().all(|(_, body)| body.to_string().contains("running jobs")), "{refused:?}");
    }
    Ok(())
}
