//! The effect of each step.

use anyhow::Result;
use http::Method;
use keyraft_harness::{Keyraft, Mailbox, ldap::Samba};
use serde_json::{Value, json};

use super::{Firm, names, server};

#[crate::ci_test]
async fn steps_change_users_and_clients_and_leave_one_admin_event_for_each_change() -> Result<()> {
    let keyraft = server().await?;
    let firm = Firm::open(&keyraft, "workflow-steps").await?;
    let mut profile = firm.read("/users/profile").await?;
    profile["unmanagedAttributePolicy"] = "ADMIN_VIEW".into();
    firm.send(Method::PUT, "/users/profile", profile).await?;
    firm.send(Method::POST, "/users/ada/federated-identity/corp", json!({"userId": "1", "userName": "a"}))
        .await?;
    let steps = json!([
        {"uses": "grant-role", "with": {"role": ["trial", "gold", "till/refund"]}},
        {"uses": "grant-role", "with": {"role": "gold"}},
        {"uses": "revoke-role", "with": {"role": ["trial", "gone"]}},
        {"uses": "join-group", "with": {"group": ["/staff", "staff/ops"]}},
        {"uses": "leave-group", "with": {"group": "staff"}},
        {"uses": "set-user-attribute", "with": {"site": ["Rome", "Oslo"], "plan": "free", "lastName": "King"}},
        {"uses": "remove-user-attribute", "with": {"attribute": ["plan", "firstName"]}},
        {"uses": "add-required-action", "with": {"action": ["update-password", "VERIFY_EMAIL"]}},
        {"uses": "remove-required-action", "with": {"action": "VERIFY_EMAIL"}},
        {"uses": "unlink-user", "with": {"idp": "*"}},
        {"uses": "notify-user"},
        {"uses": "disable-user"},
    ]);

    firm.perform("all", "USERS/ada", steps).await?;

    let ada = firm.read("/users/ada").await?;
    assert_eq!(
        json!([ada["enabled"], ada["attributes"], ada["requiredActions"], ada["firstName"], ada["lastName"]]),
        json!([false, {"site": ["Rome", "Oslo"]}, ["UPDATE_PASSWORD"], null, "King"])
    );
    for (path, name) in
        [("role-mappings/realm", "gold"), ("role-mappings/clients/till", "refund"), ("groups", "ops")]
    {
        assert_eq!(names(&firm.read(&format!("/users/ada/{path}")).await?), [name]);
    }
    assert_eq!(firm.read("/users/ada/federated-identity").await?, json!([]));
    assert_eq!(firm.changes_by("all").await?, 15);

    for (uses, target, path, enabled) in [
        ("delete-user", "USERS/ada", "/users/ada", Value::Null),
        ("disable-client", "CLIENTS/till", "/clients/till", false.into()),
        ("delete-client", "CLIENTS/till", "/clients/till", Value::Null),
    ] {
        firm.perform(uses, target, json!([{"uses": uses}])).await?;
        firm.until(path, |found| found["enabled"] == enabled).await?;
        assert_eq!(firm.changes_by(uses).await?, 1, "{uses}");
    }
    Ok(())
}

#[crate::ci_test]
async fn notification_announces_the_next_step_and_keeps_a_users_text_as_text() -> Result<()> {
    let keyraft = server().await?;
    let mailbox = Mailbox::start().await?;
    let firm = Firm::open(&keyraft, "workflow-mail").await?;
    firm.0.change(json!({"smtpServer": mailbox.settings()})).await?;
    let eve =
        json!({"id": "eve", "username": "eve", "email": "eve@example.test", "firstName": "<i>${realm.name}"});
    firm.send(Method::POST, "/partialImport", json!({"users": [eve]})).await?;
    let message = "<p>${user.firstName} ${user.site:nowhere} ${workflow.daysUntilNextStep} ${other}</p>";
    let steps = json!([
        {"uses": "notify-user", "with": {"subject": "Leaver", "message": message, "to": "hr@example.test"}},
        {"uses": "notify-user", "after": "2d", "with": {"reason": "end of contract"}},
        {"uses": "delete-user", "after": "7d"},
    ]);
    firm.define("leaver", json!({"steps": steps})).await?;

    firm.activate("leaver", "USERS/eve").await?;
    for step in 0..2 {
        firm.until("/workflows/scheduled/eve", |found| found[0]["steps"][step]["status"] == "COMPLETED")
            .await?;
        firm.pass_days(2).await?;
    }

    let sent = mailbox.all();
    assert_eq!(
        sent.iter().map(|mail| mail.to.concat()).collect::<Vec<_>>(),
        ["hr@example.test", "eve@example.test"]
    );
    let html = sent[0].body("text/html")?;
    let text = sent[1].body("text/plain")?;
    assert_eq!(sent[0].header("Subject").as_deref(), Some("Leaver"));
    assert!(html.contains("${realm.name} nowhere 2 ${other}</p>") && !html.contains("<i>"), "{html}");
    assert!(text.contains("will be deleted on") && text.contains("(end of contract)"), "{text}");
    assert_eq!(firm.changes_by("leaver").await?, 2);
    Ok(())
}

#[tokio::test]
async fn mail_outage_delays_the_next_step_by_three_attempts() -> Result<()> {
    let keyraft = server().await?;
    let firm = Firm::open(&keyraft, "workflow-outage").await?;
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await?;
    let port = listener.local_addr()?.port().to_string();
    firm.0
        .change(json!({"smtpServer": {"host": "127.0.0.1", "port": port, "from": "id@example.test"}}))
        .await?;
    firm.define("leaver", json!({"steps": [{"uses": "notify-user"}, {"uses": "disable-user"}]})).await?;

    firm.activate("leaver", "USERS/ada").await?;
    for _ in 0..3 {
        let _connection =
            tokio::time::timeout(std::time::Duration::from_secs(30), listener.accept()).await??;
        assert!(firm.is_enabled("ada").await?);
        firm.pass_days(1).await?;
    }

    firm.until("/users/ada", |ada| ada["enabled"] == false).await.map(drop)
}

#[crate::ci_test]
async fn user_with_an_invalid_profile_is_disabled() -> Result<()> {
    let keyraft = server().await?;
    let firm = Firm::open(&keyraft, "workflow-invalid").await?;
    let eve =
        json!({"id": "eve", "username": "eve", "enabled": true, "email": "no address", "firstName": "<>"});
    firm.send(Method::POST, "/partialImport", json!({"users": [eve]})).await?;

    firm.perform("w", "USERS/eve", json!([{"uses": "disable-user"}])).await?;

    assert_eq!((firm.is_enabled("eve").await?, firm.changes_by("w").await?), (false, 1));
    Ok(())
}

#[crate::ci_test]
async fn user_whose_address_is_another_username_is_disabled() -> Result<()> {
    let keyraft = server().await?;
    let firm = Firm::open(&keyraft, "workflow-conflict").await?;
    firm.send(Method::PUT, "", json!({"loginWithEmailAllowed": false})).await?;
    firm.send(Method::POST, "/users", json!({"username": "ada@example.test"})).await?;
    firm.send(Method::PUT, "", json!({"loginWithEmailAllowed": true})).await?;

    firm.perform("w", "USERS/ada", json!([{"uses": "disable-user"}])).await?;

    assert!(!firm.is_enabled("ada").await?);
    Ok(())
}

#[crate::ci_test]
async fn user_with_an_invalid_profile_is_also_disabled_in_active_directory() -> Result<()> {
    let Some(samba) = Samba::start().await? else { return Ok(()) };
    samba.replace(&samba.person("eve")?, "sn", &["Smith (Contractor)"])?;
    let authority = samba.authority().display().to_string();
    let keyraft = Keyraft::start_with(
        env!("CARGO_BIN_EXE_keyraft"),
        &["start-dev", "--workflows-interval=100ms"],
        &[("KC_TRUSTSTORE_PATHS", authority.as_str())],
    )
    .await?;
    let firm = Firm::open(&keyraft, "workflow-directory").await?;
    firm.0.create("/components", samba.provider(&json!({}))).await?;
    let found = firm.read("/users?username=eve&exact=true").await?;
    let eve = format!("USERS/{}", found[0]["id"].as_str().unwrap_or_default());

    firm.perform("w", &eve, json!([{"uses": "disable-user"}])).await?;

    assert_eq!(samba.search(Samba::PEOPLE, "(sAMAccountName=eve)")?[0]["userAccountControl"], ["514"]);
    Ok(())
}
