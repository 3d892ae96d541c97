//! The limits of what a workflow does.

use anyhow::{Context as _, Result};
use http::Method;
use serde_json::{Value, json};

use super::{Firm, later, server};

#[crate::ci_test]
async fn last_administrator_and_the_clients_of_administration_are_spared() -> Result<()> {
    let keyraft = server().await?;
    let firm = Firm::open(&keyraft, "workflow-lockout").await?;
    let id = |found: &Value| found["id"].as_str().map(str::to_owned).context("no id");
    let cli = id(&firm.read("/clients?clientId=admin-cli").await?[0])?;
    firm.join(&id(&firm.read("/clients/till/service-account-user").await?)?, "admins").await?;
    firm.define("clients", json!({"steps": [{"uses": "disable-client"}]})).await?;
    for client in [cli.as_str(), "till"] {
        firm.activate("clients", &format!("CLIENTS/{client}")).await?;
    }
    firm.settle().await?;
    assert_eq!(firm.changes_by("clients").await?, 0);

    firm.define("both", json!({"steps": later("disable-user")})).await?;
    for user in ["ada", "bob"] {
        firm.join(user, "admins").await?;
        firm.activate("both", &format!("USERS/{user}")).await?;
    }
    firm.pass_days(90).await?;
    firm.settle().await?;
    assert_eq!([firm.is_enabled("ada").await?, firm.is_enabled("bob").await?], [false, true]);
    firm.until_in(&cli, &["clients"]).await?;
    for uses in ["delete-user", "leave-group"] {
        firm.define(uses, json!({"steps": [{"uses": uses, "with": {"group": "admins"}}]})).await?;
        firm.activate(uses, "USERS/bob").await?;
        firm.settle().await?;
        assert_eq!(firm.changes_by(uses).await?, 0, "{uses}");
    }

    firm.join("cyd", "admins").await?;
    firm.pass_days(1).await?;
    firm.until("/users/bob", |bob| bob["error"].is_string()).await.map(drop)
}

#[crate::ci_test]
async fn failed_first_step_checks_the_condition_again_unless_it_has_changed_the_user() -> Result<()> {
    let keyraft = server().await?;
    let firm = Firm::open(&keyraft, "workflow-half-done").await?;
    for group in ["staff", "admins"] {
        firm.join("bob", group).await?;
    }
    // Leaving `admins` fails while Bob is the last administrator.
    for (id, groups, last) in [
        ("unchanged", json!(["admins"]), "delete-user"),
        ("half-done", json!(["staff", "admins"]), "disable-user"),
    ] {
        let steps = json!([{"uses": "leave-group", "with": {"group": groups}}, {"uses": last}]);
        firm.define(id, json!({"if": "is-member-of(/staff)", "steps": steps})).await?;
        firm.activate(id, "USERS/bob").await?;
        firm.settle().await?;
    }
    assert_eq!([firm.changes_by("unchanged").await?, firm.changes_by("half-done").await?], [0, 1]);

    firm.join("ada", "admins").await?;
    firm.pass_days(1).await?;

    firm.until_in("bob", &[]).await?;
    assert_eq!([firm.changes_by("unchanged").await?, firm.changes_by("half-done").await?], [0, 3]);
    assert_eq!(firm.read("/users/bob").await?["enabled"], false);
    Ok(())
}

#[crate::ci_test]
async fn workflow_stops_with_its_authors_permissions_until_another_administrator_saves_it() -> Result<()> {
    let keyraft = server().await?;
    let firm = Firm::open(&keyraft, "workflow-author").await?;
    firm.join("ada", "admins").await?;
    let steps = json!([{"uses": "grant-role", "with": {"role": "trial"}}]);
    let workflow = json!({"id": "w", "name": "w", "on": "user-group-membership-removed", "steps": steps});
    let request = keyraft.http().post(format!("{}{}", keyraft.url(), firm.0.path("/workflows")));
    request.bearer_auth(firm.sign_in("ada").await?).json(&workflow).send().await?.error_for_status()?;
    firm.activate("w", "USERS/bob").await?;
    firm.until("/admin-events?authUser=ada", |events| events[0]["details"]["workflow"] == "w").await?;

    firm.send(Method::DELETE, "/users/ada/groups/admins", Value::Null).await?;
    firm.settle().await?;

    let state = firm.read("/workflows/w").await?["state"].to_string();
    assert!(state.contains("has lost an admin role"), "{state}");
    assert_eq!(firm.changes_by("w").await?, 1);
    firm.save("w", true).await?;
    firm.until("/users/ada/role-mappings/realm", |roles| roles[0]["name"] == "trial").await.map(drop)
}

#[crate::ci_test]
async fn workflow_of_an_imported_realm_runs_without_a_user_and_not_for_the_import_itself() -> Result<()> {
    let keyraft = server().await?;
    let mut components = crate::admin::workflow_definitions::components();
    components[crate::admin::workflow_definitions::WORKFLOW][0]["config"]["on"] =
        json!(["user-role-granted"]);
    let users = json!([{"id": "ada", "username": "ada", "enabled": true, "realmRoles": ["offline_access"]}]);
    let file = json!({"adminEventsEnabled": true, "users": users, "components": components});
    let firm = Firm(keyraft.realm("workflow-imported", file).await?);

    let dan = firm.0.person("dan").await?;
    firm.until_in(&dan.id, &["leavers"]).await?;
    firm.until_in("ada", &[]).await?;
    firm.pass_days(31).await?;

    let events = firm.until("/admin-events", |events| events[0]["details"]["workflow"] == "leavers").await?;
    assert_eq!(events[0]["authDetails"]["userId"].as_str().unwrap_or_default(), "");
    assert!(!firm.is_enabled(&dan.id).await?);
    Ok(())
}

#[tokio::test]
async fn condition_that_names_a_missing_provider_exposes_nobody() -> Result<()> {
    let keyraft = server().await?;
    let firm = Firm::open(&keyraft, "workflow-missing").await?;
    let steps = json!([{"uses": "delete-user"}]);
    let condition = "not has-identity-provider-link(corp)";
    firm.define("w", json!({"schedule": {"after": "1d"}, "if": condition, "steps": steps})).await?;

    firm.send(Method::DELETE, "/identity-provider/instances/corp", Value::Null).await?;
    firm.pass_days(1).await?;
    firm.settle().await?;

    let reason = firm.read("/workflows/w").await?["state"]["errors"][0].take();
    assert_eq!(
        (reason, firm.changes_by("w").await?),
        (json!("The identity provider 'corp' does not exist."), 0)
    );
    Ok(())
}

#[crate::ci_test]
async fn workflows_that_start_each_other_end_after_ten_runs() -> Result<()> {
    let keyraft = server().await?;
    let firm = Firm::open(&keyraft, "workflow-loop").await?;
    for (on, uses) in [("added", "leave-group"), ("removed", "join-group")] {
        let steps = json!([{"uses": uses, "with": {"group": "staff"}}]);
        firm.define(uses, json!({"on": format!("user-group-membership-{on}"), "steps": steps})).await?;
    }

    firm.join("ada", "staff").await?;
    firm.until("/admin-events?resourceTypes=GROUP_MEMBERSHIP", |events| events[10].is_object()).await?;
    firm.settle().await?;

    assert_eq!([firm.changes_by("leave-group").await?, firm.changes_by("join-group").await?], [5, 5]);
    Ok(())
}
