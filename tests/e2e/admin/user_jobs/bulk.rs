//! Bulk actions, and the users that they select.

use anyhow::Result;
use http::Method;
use keyraft_harness::Mailbox;
use serde_json::{Value, json};

use super::{Jobs, column, row, sign_in};
use crate::{admin::authorization::delegation::Policies, in_process};

#[crate::ci_test]
async fn every_bulk_action_changes_only_the_users_that_match() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let mailbox = Mailbox::start().await?;
    let realm =
        keyraft.realm("shop", json!({"smtpServer": mailbox.settings(), "bruteForceProtected": true})).await?;
    let group = realm.create("/groups", json!({"name": "sales"})).await?;
    let ann = realm.person("ann").await?;
    let bob = realm.person("bob").await?;
    let jobs = Jobs::of(&realm).await?;
    for person in [&ann, &bob] {
        sign_in(&realm, &person.name, &person.password).await?;
        sign_in(&realm, &person.name, "wrong").await?;
    }
    let run = async |action: Value| {
        let results = jobs.rehearse_and_run(json!({"action": action, "filter": {"username": "ann"}})).await?;
        assert_eq!(column(&results, "/outcome"), ["done"], "{action}: {results}");
        anyhow::Ok(())
    };

    for (action, path, pointer, expected) in [
        (json!({"type": "unlock"}), "/attack-detection/brute-force/users/ID", "/numFailures", json!(0)),
        (json!({"type": "sign-out"}), "/users/ID/sessions", "", json!([])),
        (json!({"type": "add-to-group", "groups": [group]}), "/users/ID/groups", "/0/name", json!("sales")),
        (
            json!({"type": "require-action", "actions": ["VERIFY_EMAIL"]}),
            "/users/ID",
            "/requiredActions/0",
            json!("VERIFY_EMAIL"),
        ),
        (json!({"type": "disable"}), "/users/ID", "/enabled", json!(false)),
    ] {
        run(action).await?;
        assert_eq!(jobs.get(&path.replace("ID", &ann.id)).await?.pointer(pointer), Some(&expected));
        assert_ne!(jobs.get(&path.replace("ID", &bob.id)).await?.pointer(pointer), Some(&expected));
    }
    run(json!({"type": "enable"})).await?;
    run(json!({"type": "invite", "actions": ["UPDATE_PASSWORD"]})).await?;
    assert_eq!(mailbox.all().len(), 1);
    run(json!({"type": "delete"})).await?;
    assert_eq!(column(&jobs.get("/users").await?, "/username"), ["bob"]);
    Ok(())
}

#[tokio::test]
async fn author_who_deletes_themselves_comes_last() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let realm = keyraft.realm("shop", json!({})).await?;
    let (jobs, helen) = Jobs::as_new(&realm, "helen", "manage-users").await?;
    let bob = realm.person("bob").await?;

    let job = jobs
        .start(&json!({"action": {"type": "delete"}, "userIds": [helen.id, "nobody", bob.id, bob.id]}))
        .await?;

    let results = Jobs::of(&realm).await?.results(&job).await?;
    assert_eq!(column(&results, "/username"), ["", "bob", "helen"]);
    assert_eq!(column(&results, "/outcome"), ["failed", "done", "done"]);
    Ok(())
}

#[crate::ci_test]
async fn delegated_administrator_reaches_only_their_users_and_sees_only_their_jobs() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let realm = keyraft.realm("shop", json!({"adminPermissionsEnabled": true})).await?;
    let group = realm.create("/groups", json!({"name": "sales"})).await?;
    let (jobs, helen) = Jobs::as_new(&realm, "helen", "query-users").await?;
    let hidden = realm.person("hidden").await?;
    let policies = Policies::of(&realm).await?;
    let admin = Jobs::of(&realm).await?;
    policies.add("policy/user", json!({"name": "helen", "users": [helen.id]})).await?;
    policies
        .apply("helen", "Groups", &[&group], "view view-members manage-members manage-membership")
        .await?;
    let foreign = admin.start(&json!({"action": {"type": "delete"}, "dryRun": true, "filter": {}})).await?;

    let rows = [row("ann", json!({"groups": ["/sales"]})), row("bob", json!({})), row("hidden", json!({}))];
    let imported = jobs
        .rehearse_and_run(json!({"action": {"type": "import", "existing": "update"}, "rows": rows}))
        .await?;
    let matched = jobs.rehearse_and_run(json!({"action": {"type": "disable"}, "filter": {}})).await?;
    let named = jobs.rehearse_and_run(json!({"action": {"type": "disable"}, "userIds": [hidden.id]})).await?;

    assert_eq!(column(&imported, "/outcome"), ["created", "failed", "failed"]);
    assert_eq!(imported[2].get("userId"), None);
    assert_eq!(column(&matched, "/username"), ["ann"]);
    assert_eq!(column(&named, "/username"), [""]);
    assert_eq!(column(&admin.get("/users?enabled=false").await?, "/username"), ["ann"]);
    assert_eq!(column(&jobs.get("/user-jobs").await?, "/author"), ["helen"; 3]);
    for (method, rest) in
        [(Method::GET, ""), (Method::GET, "/rows"), (Method::POST, "/run"), (Method::POST, "/cancel")]
    {
        assert_eq!(jobs.status(method, &format!("{foreign}{rest}")).await?, 404);
    }
    Ok(())
}

#[crate::ci_test]
async fn malformed_job_is_refused_with_its_cause() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let realm = keyraft.realm("shop", json!({})).await?;
    realm.person("ann").await?;
    let jobs = Jobs::of(&realm).await?;
    let delete = json!({"type": "delete"});

    for (job, cause) in [
        (json!({"action": delete}), "exactly one"),
        (json!({"action": delete, "filter": {}, "dryrun": true}), "dryrun"),
        (json!({"action": {"type": "delete", "dryRun": true}, "filter": {}}), "dryRun"),
        (json!({"action": delete, "filter": {"group": "sales"}}), "group"),
        (json!({"action": delete, "filter": {"search": " "}}), "empty"),
        (json!({"action": delete, "filter": {"search": null}}), "empty"),
        (json!({"action": delete, "filter": {"username": "\u{1}"}}), "empty"),
        (json!({"action": delete, "filter": {"exact": true}}), "no condition"),
        (json!({"action": delete, "filter": {"search": "nobody"}}), "no user"),
        (json!({"action": delete, "rows": [{}]}), "An import takes rows"),
        (json!({"action": delete, "userIds": vec!["x"; 100_001]}), "at most 100000"),
        (json!({"action": {"type": "add-to-group", "groups": ["x"]}, "filter": {}}), "No group"),
        (json!({"action": {"type": "require-action", "actions": []}, "filter": {}}), "Choose"),
        (json!({"action": {"type": "invite", "actions": ["VERIFY_EMAIL"]}, "filter": {}}), "email settings"),
    ] {
        let (status, body) = jobs.send(Method::POST, "/user-jobs", &job).await?;
        assert!(status == 400 && body.to_string().contains(cause), "{cause}: {status} {body}");
    }
    assert_eq!(jobs.get("/user-jobs").await?, json!([]));
    Ok(())
}
