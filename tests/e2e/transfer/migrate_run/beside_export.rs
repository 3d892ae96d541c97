//! Data that only Keycloak's database has, apart from sessions, and the admin event of a run.

use anyhow::{Context as _, Result};
use keyraft_core::storage::seal;
use keyraft_crypto::seal::MasterKeys;
use keyraft_store::{DbSettings, admin_events, broker_tokens, events, realms};
use keyraft_transfer::migrate::Report;
use serde_json::json;

use super::{Move, NOW};
use crate::{
    admin::workflow_definitions::{WORKFLOW, components},
    console::Console,
    operations::start_and_stop::Folder,
    support::server::in_process_on,
};

const STEPS: [&str; 4] = ["registration tokens", "initial access tokens", "provider tokens", "invitations"];

/// Returns the written, unchanged and removed items of a step.
fn counts(report: &Report, step: &str) -> [usize; 3] {
    let counts = &report.realms[0].steps[step];
    [counts.written, counts.unchanged, counts.removed]
}

fn has_note(report: &Report, part: &str) -> bool {
    report.realms[0].notes.iter().any(|note| note.contains(part))
}

#[crate::ci_test(flavor = "multi_thread")]
async fn tokens_and_invitations_follow_keycloak_through_repeated_runs() -> Result<()> {
    let Some(moving) = Move::from_database().await? else { return Ok(()) };
    let run = async || moving.run().await.map(|report| STEPS.map(|step| counts(&report, step)));
    moving.sql("DELETE FROM org_invitation WHERE id <> (SELECT min(id) FROM org_invitation)")?;

    assert_eq!(run().await?, [[1, 0, 0]; 4]);
    assert_eq!(run().await?, [[0, 1, 0]; 4]);

    moving.sql(
        "UPDATE client SET registration_token = 'next' WHERE registration_token <> '';
         UPDATE client_initial_access SET remaining_count = 7;
         UPDATE federated_identity SET token = 'access_token=in-clear-text';
         UPDATE org_invitation SET id = 'sent-again'",
    )?;
    assert_eq!(run().await?, [[1, 0, 0], [1, 0, 0], [1, 0, 0], [1, 0, 1]]);
    let realm = realms::find_by_name(&moving.db, "shop").await?.context("no realm")?.value;
    assert_eq!(realm.initial_access_tokens()[0].remaining_count, 7);
    assert!(!broker_tokens::page(&moving.db, &realm.id, None).await?[0].1.contains("in-clear-text"));

    moving.sql(
        "UPDATE client SET registration_token = NULL; UPDATE client_initial_access SET expiration = 1;
         UPDATE federated_identity SET token = NULL; DELETE FROM org_invitation",
    )?;
    assert_eq!(run().await?, [[0, 0, 1]; 4]);
    assert!(broker_tokens::page(&moving.db, &realm.id, None).await?.is_empty());
    Ok(())
}

#[crate::ci_test(flavor = "multi_thread")]
async fn rows_that_cannot_move_are_counted_and_too_many_are_refused() -> Result<()> {
    let Some(moving) = Move::from_database().await? else { return Ok(()) };
    moving.sql(
        "UPDATE federated_identity SET token = 'access_token=' || repeat('x', 1048576);
         INSERT INTO broker_link (identity_provider, realm_id, user_id, token)
          SELECT 'up', $shop, 'f:gone:' || n, '{}' FROM generate_series(1, 201) n;
         INSERT INTO org_invitation (id, organization_id, email, created_at)
          SELECT 'older', organization_id, upper(email), 1 FROM org_invitation LIMIT 1;
         INSERT INTO login_failure (realm_id, user_id) VALUES ($shop, $mia);
         INSERT INTO workflow_state (execution_id, resource_id, workflow_id)
          SELECT 'e', $mia, min(id) FROM component WHERE realm_id = $shop",
    )?;

    let report = moving.run().await?;

    let skipped = |step: &str| json!(report.realms[0].steps[step].skipped);
    assert_eq!(
        skipped("provider tokens"),
        json!({"unreadable or too large": 1, "unknown user or link": 201})
    );
    assert_eq!(skipped("invitations"), json!({"duplicate email address": 1}));
    assert_eq!(skipped("workflow steps"), json!({"invalid workflow or unknown step": 1}));
    assert_eq!(skipped("other"), json!({"login failure counters": 1}));

    moving.sql(
        "INSERT INTO client_initial_access SELECT n, $shop, 1, 0, 1, 1 FROM generate_series(1, 1000) n",
    )?;
    moving.refusal("more than 1000 initial access tokens").await.map(drop)
}

#[crate::ci_test(flavor = "multi_thread")]
async fn keycloak_26_0_needs_no_later_table_or_column() -> Result<()> {
    let Some(mut moving) = Move::from_database().await? else { return Ok(()) };
    moving.events = true;
    moving.sql(
        "UPDATE migration_model SET version = '26.0.0'; ALTER TABLE admin_event_entity DROP COLUMN details_json;
         DROP TABLE org_invitation, workflow_state, login_failure, outbox_entry, user_ver_credential,
          issued_ver_credential, fed_user_ver_credential, fed_issued_ver_credential",
    )?;

    let report = moving.run().await?;

    assert!(has_note(&report, "Send pending invitations again"));
    let stored = moving.sql("SELECT id FROM admin_event_entity WHERE realm_id = $shop")?;
    assert_eq!(counts(&report, "admin events"), [stored.len(), 0, 0]);
    Ok(())
}

#[crate::ci_test(flavor = "multi_thread")]
async fn events_are_copied_once_on_request_and_never_removed() -> Result<()> {
    let Some(mut moving) = Move::from_database().await? else { return Ok(()) };
    moving.sql(
        r#"DELETE FROM event_entity; DELETE FROM admin_event_entity;
         INSERT INTO event_entity (id, realm_id, event_time, type, details_json)
          SELECT n, $shop, 5, 'LOGIN', '{"a":"b","c":null}' FROM generate_series(1, 600) n;
         UPDATE event_entity SET details_json_long_value = '{' WHERE id = '2';
         INSERT INTO admin_event_entity (id, realm_id, admin_event_time, representation)
          VALUES ('large', $shop, 5, repeat('x', 1048577))"#,
    )?;
    moving.run().await?;
    moving.events = true;
    assert_eq!(counts(&moving.run().await?, "events"), [600, 0, 0]);

    moving.sql("UPDATE event_entity SET id = 'late' WHERE id = '1'")?;
    let report = moving.run().await?;

    assert_eq!([counts(&report, "events"), counts(&report, "admin events")], [[1, 599, 0], [0, 1, 0]]);
    let realm = moving.realm_id().await?;
    for (id, details) in [("1", json!({"a": "b"})), ("2", json!({"details_omitted": "true"}))] {
        let found = events::find(&moving.db, &realm, id).await?.context("no event")?;
        assert_eq!(
            json!(found.event),
            json!({"time": 5, "type": "LOGIN", "realmId": realm, "details": details})
        );
    }
    let large = admin_events::find(&moving.db, &realm, "large").await?.context("no event")?;
    assert_eq!(
        (large.representation, json!(large.details)),
        (None, json!({"representation_omitted": "true"}))
    );
    Ok(())
}

#[crate::ci_test(flavor = "multi_thread")]
async fn resource_servers_are_written_where_they_differ() -> Result<()> {
    let Some(moving) = Move::from_database().await? else { return Ok(()) };
    let tables = ["scope", "resource", "policy", "perm_ticket"]
        .map(|name| format!("SELECT id FROM resource_server_{name}"));
    let all = moving.sql(&tables.join(" UNION ALL "))?.len();
    assert_eq!(counts(&moving.run().await?, "authorization"), [all, 0, 0]);

    // A deleted role changes nothing, and a deleted user leaves the policy working.
    moving.sql(
        r#"DELETE FROM resource_server_perm_ticket WHERE granted_timestamp IS NULL;
         UPDATE resource_attribute SET value = '2025';
         UPDATE policy_config SET value = replace(value, '[', '[{"id":"gone","required":true},') WHERE name = 'roles';
         UPDATE policy_config SET value = replace(value, '[', '["gone",') WHERE name = 'users'"#,
    )?;
    let report = moving.run().await?;
    assert_eq!(counts(&report, "authorization"), [3, all - 4, 1]);
    assert!(!has_note(&report, "photos"), "{report}");

    moving.sql("UPDATE resource_server_policy SET type = 'script-a.js' WHERE name = 'sellers'")?;
    assert!(has_note(&moving.run().await?, "cannot be run. It denies."));
    Ok(())
}

#[crate::ci_test(flavor = "multi_thread")]
async fn each_finished_run_has_an_admin_event_and_the_console_shows_the_last() -> Result<()> {
    let data = Folder::new()?;
    let mut moving = Move::from_export().await?;
    let keyraft = in_process_on(data.path(), &[]).await?;
    let realm = keyraft.realm("moved", json!({})).await?;
    assert!(!Console::of(&realm).await?.open("settings").await?.text().contains("Migration from Keycloak"));
    let settings = DbSettings::new(format!("sqlite:{}", data.path().join("keyraft.db").display()));
    let key = tokio::fs::read_to_string(data.path().join("master.key")).await?;
    (moving.db, moving.keys) = seal::open_store(&settings, &MasterKeys::parse([key.trim()])?, "run").await?;
    (moving.realm, moving.replace) = ("upstream", true);
    moving.edit_export(|export| {
        *export =
            serde_json::from_str(&export.to_string().replace("upstream", realm.name())).expect("stays JSON");
        export["keycloakVersion"] = "26.7.1".into();
    })?;
    moving.realm = realm.name().to_owned().leak();

    for (runs, kind, shown) in [(1, "rehearsal", "Rehearsal."), (2, "final", "Final")] {
        moving.is_final = kind == "final";
        assert!(has_note(&moving.run().await?, "Only Keycloak's database has these"));

        let events = keyraft.read(&realm.path("/admin-events?resourcePath=keycloak-migration")).await?;
        assert_eq!(events.as_array().map(Vec::len), Some(runs));
        assert_eq!(events[0]["details"], json!({"run": kind, "keycloak_version": "26.7.1"}));
        assert_eq!(events[0]["time"], NOW.0);
        let mut console = Console::of(&realm).await?;
        let page = console.open("settings").await?.text();
        assert!(
            ["Migration from Keycloak", "26.7.1", "2025", shown].iter().all(|part| page.contains(part)),
            "{page}"
        );
        assert!(console.open("events/admin").await?.text().contains("copied the realm from Keycloak."));
    }
    Ok(())
}

#[crate::ci_test(flavor = "multi_thread")]
async fn scheduled_workflow_steps_move_with_their_times() -> Result<()> {
    let Some(moving) = Move::from_database().await? else { return Ok(()) };
    moving.edit_export(|realm| realm["components"][WORKFLOW] = components()[WORKFLOW].clone())?;
    let inserted = "INSERT INTO component (id, realm_id) VALUES ('leavers', $shop);
        INSERT INTO workflow_state (execution_id, resource_id, workflow_id, scheduled_step_id, scheduled_step_timestamp)
         VALUES ('e', $mia, 'leavers', 'first', 4000000000000)";

    for (change, expected, next) in [
        (inserted, [1, 0, 0], Some("first")),
        ("UPDATE workflow_state SET scheduled_step_id = 'second'", [1, 0, 0], Some("second")),
        ("DELETE FROM workflow_state", [0, 0, 0], None),
    ] {
        moving.sql(change)?;
        assert_eq!(counts(&moving.run().await?, "workflow steps"), expected, "{change}");
        let realm = moving.realm_id().await?;
        let mia = moving.sql("SELECT $mia")?.concat();
        let stored = keyraft_store::workflows::runs::of_resource(&moving.db, &realm, &mia).await?;
        let stored = stored.first().map(|run| (run.step.as_str(), run.due.0));
        assert_eq!(stored, next.map(|step| (step, 4_000_000_000_000)));
    }
    Ok(())
}
