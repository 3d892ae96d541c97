//! Definitions that do not mean what they seem to say.

use anyhow::Result;
use http::Method;
use keyraft_harness::Mailbox;
use serde_json::{Value, json};

use super::{Firm, server};
use crate::admin::workflow_definitions::post_yaml;

/// The workflow `w` with one more line, or with one step in braces.
fn yaml(part: &str) -> String {
    let (line, step) = if part.starts_with('{') { ("", part) } else { (part, "{uses: disable-user}") };
    format!("id: w\nname: w\nsteps: [{step}]\n{line}")
}

#[crate::ci_test]
async fn near_misses_stray_quotes_and_comma_lists_are_refused() -> Result<()> {
    let keyraft = server().await?;
    let firm = Firm::open(&keyraft, "workflow-refused").await?;
    for (part, expected) in [
        ("iff: x", "mean 'if'"),
        ("with: {if: has-role(gold)}", "mean 'if'"),
        ("{uses: disable-user, days: 30}", "mean 'after'"),
        ("{uses: disable-user, enabled: false}", "whole workflow"),
        ("{uses: disable-user, with: {end-all-sessions: true}}", "end-sessions'"),
        ("{uses: delete-user, with: {propagate-to-provider: yes}}", "true or false"),
        ("If: x", "mean 'if'"),
        ("condition: x", "mean 'if'"),
        ("provided: has-role(gold)", "mean 'if'"),
        ("enable: false", "mean 'enabled'"),
        ("upon: user-created", "mean 'on'"),
        ("cancelInProgress: user-authenticated", "mean 'concurrency'"),
        ("after: 30d", "'after' of a step"),
        ("keyraft.lend-admin-access: true", "mean 'keyraft.lends-admin-access'"),
        ("keyraft.lends-admin-access: maybe", "true or false"),
        ("{uses: disable-user, delay: 30d}", "mean 'after'"),
        ("{uses: disable-user, with: {afer: 30d}}", "mean 'after'"),
        ("{uses: set-user-attribute, delay: 30d, with: {plan: free}}", "mean 'after'"),
        ("{uses: disable-user, if: has-role(gold)}", "whole workflow"),
        ("{uses: revoke-role, with: {roles: gold}}", "mean 'role'"),
        ("{uses: revoke-role, with: {role: 'gold,trial'}}", "A comma"),
        ("{uses: remove-user-attribute, with: {attribute: 'a, b'}}", "A comma"),
        ("{uses: unlink-user, with: {idp: 'corp,other'}}", "A comma"),
        ("if: not has-user-attribute('plan', 'gold')", "without quotes"),
        ("if: not has-user-attribute(plan=\"gold\")", "without quotes"),
        ("if: not has-user-attribute(plan, gold)", "name:one,two"),
        ("if: not has-user-attribute(plan == gold)", "name:one,two"),
        ("if: not has-user-attribute('cost center')", "a space ends"),
        ("if: not has-user-attribute('cost center:7')", "a space ends"),
        ("if: has-role('gold', 'trial')", "without quotes"),
        ("if: has-role('gold,trial')", "A comma"),
        ("if: has-role(`gold`)", "without quotes"),
        ("on: user-group-membership-removed('')", "without quotes"),
        ("on: user-created('corp')", "takes no parameter"),
        ("on: user-role-granted( gold )", "without the spaces"),
        ("on: user-created(corp)", "takes no parameter"),
    ] {
        let (status, body) = post_yaml(&firm.0, &yaml(part)).await?;
        assert!(status == 400 && body.contains(expected), "{part}: {status} {body}");
    }
    Ok(())
}

#[crate::ci_test]
async fn missing_names_and_other_unknown_fields_are_saved_and_reported() -> Result<()> {
    let keyraft = server().await?;
    let firm = Firm::open(&keyraft, "workflow-reported").await?;
    firm.send(Method::POST, "/roles", json!({"name": "cn=a,ou=b"})).await?;
    for (part, expected) in [
        ("description: For leavers", r#""warnings":["A workflow has no field 'description'"#),
        (
            "{uses: disable-user, comment: x}",
            r#""warnings":["The step 'disable-user' has no field 'comment'"#,
        ),
        ("on: user-group-membership-removed(/sales)", r#""errors":["The group '/sales' does not"#),
        ("on: user-authenticated(shop)", r#""errors":["The client 'shop' does not"#),
        ("{uses: revoke-role, with: {role: [gold, rep]}}", r#""errors":["The role 'rep' does not"#),
        ("{uses: add-required-action, with: {action: fly}}", "The required action 'fly' does not"),
        ("if: ''", "selects everybody"),
        ("{uses: disable-user, after: ''}", "is no delay"),
        ("{uses: leave-group}", "needs 'group'"),
        ("{uses: revoke-role, with: {role: 'cn=a,ou=b'}}", "null"),
        ("{uses: set-user-attribute, with: {delay: long}}", "null"),
        ("conditions: has-user-attribute(lastName = O'Brien)", "null"),
        (r"if: has-user-attribute(city:\'s-Hertogenbosch)", "null"),
        (r"if: has-user-attribute('cost\ center = New York')", "null"),
        ("if: has-role('some-role')", r#""errors":["The role 'some-role' does not"#),
        ("if: has-identity-provider-link('corp') or has-role('till/refund')", "null"),
        ("on: user-authenticated('till') or user-federated-identity-added('corp')", "null"),
    ] {
        assert_eq!(post_yaml(&firm.0, &yaml(part)).await?, (201, String::new()), "{part}");
        let state = firm.state("w").await?;
        assert!(state.contains(expected), "{part}: {state}");
        firm.save("w", false).await?;
        firm.send(Method::DELETE, "/workflows/w", Value::Null).await?;
    }
    Ok(())
}

#[crate::ci_test]
async fn stored_mistake_acts_on_nobody_even_after_it_is_saved_back() -> Result<()> {
    let keyraft = server().await?;
    for (name, mut config, of_step) in [
        ("iff", json!({"iff": ["has-role(gold)"]}), json!({})),
        ("quotes", json!({"conditions": ["not has-user-attribute('plan', 'gold')"]}), json!({})),
        ("delay", json!({}), json!({"delay": ["30d"]})),
    ] {
        config["on"] = json!(["user-group-membership-added"]);
        let step = json!({"providerId": "disable-user", "config": of_step});
        let firm = Firm::with_stored(&keyraft, name, config, step).await?;

        for user in ["ada", "bob"] {
            firm.join(user, "staff").await?;
            firm.settle().await?;
            firm.until_in(user, &[]).await?;
            assert!(firm.is_enabled(user).await? && firm.state("w").await?.contains(name), "{name} {user}");
            firm.save("w", true).await?;
        }
    }
    Ok(())
}

#[crate::ci_test]
async fn quoted_parameters_mean_their_text_and_are_stored_as_written() -> Result<()> {
    let keyraft = server().await?;
    let firm = Firm::open(&keyraft, "workflow-quoted").await?;
    let on = r#"user-group-membership-added("/staff")"#;
    let condition = "not has-role('gold') and not has-user-attribute('username:cyd')";
    firm.define("w", json!({"on": on, "if": condition, "steps": [{"uses": "disable-user"}]})).await?;
    firm.send(Method::POST, "/users/bob/role-mappings/realm", json!([{"name": "gold"}])).await?;
    firm.send(Method::PUT, "/roles/gold", json!({"name": "platinum"})).await?;

    for user in ["bob", "cyd", "ada"] {
        firm.join(user, "staff").await?;
    }

    firm.until("/users/ada", |ada| ada["enabled"] == false).await?;
    firm.settle().await?;
    assert!(firm.is_enabled("bob").await? && firm.is_enabled("cyd").await?);
    let stored = firm.read("/workflows/w").await?;
    assert_eq!(stored["on"], on);
    assert_eq!(stored["if"], condition.replace("gold", "platinum"));
    Ok(())
}

#[tokio::test]
async fn imported_workflow_whose_quotes_keycloak_misread_waits_until_it_is_saved() -> Result<()> {
    let keyraft = server().await?;
    let mut config = json!({"on": ["user-group-membership-added('/staff')"]});
    let step = json!({"providerId": "disable-user"});
    let firm = Firm::with_stored(&keyraft, "quotes-of-keycloak", config.clone(), step.clone()).await?;

    firm.join("ada", "staff").await?;
    firm.settle().await?;
    assert!(firm.is_enabled("ada").await? && firm.state("w").await?.contains("no author"));
    firm.save("w", true).await?;
    firm.join("bob", "staff").await?;
    firm.until("/users/bob", |bob| bob["enabled"] == false).await?;

    config["keyraft.lends-admin-access"] = json!(["false"]);
    let own = Firm::with_stored(&keyraft, "quotes-of-keyraft", config, step).await?;
    assert_eq!(own.state("w").await?, "null");
    Ok(())
}

#[crate::ci_test]
async fn missing_group_does_not_hold_up_a_later_removal() -> Result<()> {
    let keyraft = server().await?;
    let firm = Firm::open(&keyraft, "workflow-alumni").await?;
    let steps = json!([{"uses": "join-group", "with": {"group": "alumni"}}, {"uses": "disable-user"}]);

    firm.perform("w", "USERS/ada", steps).await?;

    assert!(!firm.is_enabled("ada").await?);
    Ok(())
}

#[crate::ci_test]
async fn subject_that_is_a_message_key_is_translated() -> Result<()> {
    let keyraft = server().await?;
    let mailbox = Mailbox::start().await?;
    let firm = Firm::open(&keyraft, "workflow-subject").await?;
    let settings = json!({
        "smtpServer": mailbox.settings(), "displayName": "Firma",
        "internationalizationEnabled": true, "supportedLocales": ["de"], "defaultLocale": "de",
    });
    firm.0.change(settings).await?;
    firm.send(Method::POST, "/localization/de", json!({"accountDeleteNotificationSubject": "Abschied"}))
        .await?;
    let steps = ["accountDisableNotificationSubject", "accountDeleteNotificationSubject"]
        .map(|subject| json!({"uses": "notify-user", "with": {"subject": subject}}));

    firm.perform("w", "USERS/ada", json!(steps)).await?;

    let subjects: Vec<_> = mailbox.all().iter().filter_map(|mail| mail.header("Subject")).collect();
    assert_eq!(subjects, ["Sicherheitshinweis von Firma", "Abschied"]);
    Ok(())
}
