//! Delays, restarts, cancellations and schedules.

use anyhow::Result;
use http::Method;
use serde_json::{Value, json};

use super::{Firm, later, server};

const DAY: i64 = 86_400_000;

#[tokio::test]
async fn inactive_user_is_disabled_and_a_sign_in_counts_even_without_its_event() -> Result<()> {
    let keyraft = server().await?;
    let firm = Firm::open(&keyraft, "workflow-inactive").await?;
    let workflow = json!({
        "on": "user-authenticated", "concurrency": {"restart-in-progress": "true"}, "schedule": {"after": "1h"},
        "steps": later("disable-user"),
    });
    firm.define("inactive", workflow).await?;
    firm.pass_days(1).await?;
    firm.until_in("cyd", &["inactive"]).await?;
    let due = firm.due("cyd", 0).await?;

    firm.pass_days(60).await?;
    firm.sign_in("ada").await?;
    firm.until_due_after("ada", due + 59 * DAY).await?;
    // A disabled workflow gets no events, like one on a node of an earlier release.
    firm.save("inactive", false).await?;
    firm.sign_in("bob").await?;
    firm.until("/users/bob?lastSignIn=true", |bob| bob["lastSignInTimestamp"].is_number()).await?;
    firm.save("inactive", true).await?;
    assert_eq!(firm.due("bob", 0).await?, due);
    firm.pass_days(31).await?;

    firm.until("/users/cyd", |cyd| cyd["enabled"] == false).await?;
    firm.until_due_after("bob", due + 59 * DAY).await?;
    assert!(firm.due("bob", 0).await? < due + 61 * DAY);
    assert_eq!(firm.changes_by("inactive").await?, 1, "the service account is spared too");
    firm.pass_days(60).await?;
    for user in ["ada", "bob", "cyd"] {
        firm.until_in(user, &[]).await?;
    }
    assert_eq!(firm.changes_by("inactive").await?, 3);
    Ok(())
}

#[crate::ci_test]
async fn negated_role_condition_spares_a_user_who_has_the_role_through_a_group() -> Result<()> {
    let keyraft = server().await?;
    let firm = Firm::open(&keyraft, "workflow-group-role").await?;
    firm.send(Method::POST, "/groups/staff/role-mappings/realm", json!([{"id": "gold", "name": "gold"}]))
        .await?;
    firm.join("ada", "ops").await?;
    let workflow =
        json!({"on": "user-role-granted(trial)", "if": "not has-role(gold)", "steps": later("disable-user")});
    firm.define("w", workflow).await?;

    for user in ["ada", "bob"] {
        firm.send(Method::POST, &format!("/users/{user}/role-mappings/realm"), json!([{"name": "trial"}]))
            .await?;
    }
    firm.until_in("bob", &["w"]).await?;
    firm.pass_days(90).await?;

    firm.until("/users/bob", |bob| bob["enabled"] == false).await?;
    firm.until_in("ada", &[]).await?;
    assert!(firm.is_enabled("ada").await?);
    Ok(())
}

#[crate::ci_test]
async fn run_ends_on_its_cancelling_event_or_when_the_condition_fails_after_a_delay() -> Result<()> {
    let keyraft = server().await?;
    let firm = Firm::open(&keyraft, "workflow-cancel").await?;
    let workflow = json!({
        "on": "user-group-membership-added", "if": "is-member-of(/staff) and not has-role(gold)",
        "concurrency": {"cancel-in-progress": "user-role-granted(trial)"}, "steps": later("disable-user"),
    });
    firm.define("w", workflow).await?;
    for user in ["ada", "bob", "cyd"] {
        firm.join(user, "ops").await?;
        firm.until_in(user, &["w"]).await?;
    }

    for (user, role) in [("ada", "trial"), ("bob", "gold")] {
        firm.send(Method::POST, &format!("/users/{user}/role-mappings/realm"), json!([{"name": role}]))
            .await?;
    }
    firm.pass_days(90).await?;

    firm.until("/users/cyd", |cyd| cyd["enabled"] == false).await?;
    for user in ["ada", "bob"] {
        firm.until_in(user, &[]).await?;
        assert!(firm.is_enabled(user).await?);
    }
    Ok(())
}

#[crate::ci_test]
async fn schedule_continues_after_its_last_batch() -> Result<()> {
    let keyraft = server().await?;
    let firm = Firm::open(&keyraft, "workflow-batches").await?;
    let steps = json!([{"uses": "join-group", "with": {"group": "staff"}}]);
    firm.define("w", json!({"schedule": {"after": "1d", "batch-size": 2}, "steps": steps})).await?;

    for members in [0, 2, 3] {
        firm.settle().await?;
        assert_eq!(firm.changes_by("w").await?, members);
        firm.pass_days(1).await?;
    }
    Ok(())
}

#[crate::ci_test]
async fn run_is_delayed_migrated_repeated_and_deactivated() -> Result<()> {
    let keyraft = server().await?;
    let firm = Firm::open(&keyraft, "workflow-steering").await?;
    let steps = json!([
        {"uses": "disable-user"},
        {"uses": "join-group", "after": "30d", "with": {"group": "staff"}},
        {"uses": "leave-group", "with": {"group": "staff"}},
        {"uses": "restart", "with": {"position": "1"}},
    ]);
    firm.define("w", json!({"steps": steps})).await?;
    firm.activate("w", "USERS/ada?notBefore=1d").await?;
    let saved = firm.read("/workflows/w").await?;
    let due = firm.due("ada", 0).await?;
    let [from, to] = [0, 1].map(|step| saved["steps"][step]["id"].as_str().unwrap_or_default());

    firm.send(Method::POST, &format!("/workflows/migrate?from={from}&to={to}"), Value::Null).await?;
    for month in 1..=2 {
        firm.pass_days(30).await?;
        let next = Some(due + (month * 30 + 28) * DAY);
        firm.until("/workflows/scheduled/ada", |found| found[0]["steps"][1]["scheduled-at"].as_i64() > next)
            .await?;
    }
    firm.send(Method::POST, "/workflows/w/deactivate/USERS/ada", Value::Null).await?;

    assert_eq!((firm.changes_by("w").await?, firm.is_enabled("ada").await?), (4, true));
    firm.until_in("ada", &[]).await.map(drop)
}
