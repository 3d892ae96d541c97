//! Imports.

use anyhow::{Context as _, Result};
use http::Method;
use keyraft_harness::Mailbox;
use serde_json::{Value, json};

use super::{Jobs, column, import_and_invite, row, rows, sign_in};
use crate::{fresh_keyraft, in_process};

fn password(value: &str) -> Value {
    json!([{"type": "password", "value": value}])
}

#[crate::ci_test]
async fn imported_user_has_defaults_groups_roles_and_admin_events_and_signs_in() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let settings = json!({
        "groups": [{"name": "all"}, {"name": "sales"}], "defaultGroups": ["/all"], "roles": {"realm": [{"name": "clerk"}]},
        "adminEventsEnabled": true, "adminEventsDetailsEnabled": true,
    });
    let realm = keyraft.realm("shop", settings).await?;
    let (jobs, author) = Jobs::as_new(&realm, "helen", "realm-admin").await?;
    let mut ann = row("Ann", json!({"groups": ["/sales"], "credentials": password("a secret of Ann")}));
    (ann["realmRoles"], ann["clientRoles"]) = (json!(["clerk"]), json!({"account": ["view-groups"]}));

    let results = jobs.rehearse_and_run(json!({"action": {"type": "import"}, "rows": [ann]})).await?;

    let user = format!("/users/{}", column(&results, "/userId")[0]);
    assert_eq!(column(&jobs.get(&format!("{user}/groups")).await?, "/name"), ["all", "sales"]);
    let mut roles = column(&jobs.get(&format!("{user}/role-mappings/realm")).await?, "/name");
    roles.sort();
    assert_eq!(roles, ["clerk".to_owned(), format!("default-roles-{}", realm.name())]);
    assert!(sign_in(&realm, "ann", "a secret of Ann").await?["access_token"].is_string());
    let events = jobs.get(&format!("/admin-events?authUser={}", author.id)).await?;
    let mut kinds = column(&events, "/resourceType");
    kinds.sort();
    assert_eq!(kinds, ["CLIENT_ROLE_MAPPING", "CUSTOM", "CUSTOM", "REALM_ROLE_MAPPING", "USER"]);
    assert!(!events.to_string().contains("a secret"));
    Ok(())
}

#[crate::ci_test]
async fn refused_row_names_its_cause_and_leaves_no_user() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let realm = keyraft.realm("shop", json!({"passwordPolicy": "length(8)"})).await?;
    realm.create("/users", json!({"username": "old", "email": "old@example.test"})).await?;
    let jobs = Jobs::of(&realm).await?;
    let cases = [
        (row("ann", json!({})), ""),
        (row("ANN", json!({})), "Row 1 already has ann."),
        (row("bob", json!({"email": "old@example.test"})), "exists already"),
        (row("cat", json!({"email": "no address"})), "email"),
        (row("dan", json!({"credentials": password("short")})), "8"),
        (row("eve", json!({"groups": ["/none"]})), "/none"),
        (row("fay", json!({"requiredActions": ["DANCE"]})), "DANCE"),
        (row("gus", json!({"firstName": "x".repeat(70_000)})), "64 KiB"),
        (row("nul\0", json!({})), "NUL"),
        (json!({"user": {"username": "hal"}, "realmRoles": ["king"]}), "king"),
        (json!({"user": {"username": "ida"}, "problems": [{"message": "Write yes or no."}]}), "yes or no"),
        (json!({"line": 99}), "name is missing"),
    ];
    let (rows, causes): (Vec<_>, Vec<_>) = cases.into_iter().unzip();

    let results = jobs.rehearse_and_run(json!({"action": {"type": "import"}, "rows": rows})).await?;

    for (message, cause) in column(&results, "/problems/0/message").iter().zip(causes) {
        assert!(message.contains(cause), "{message:?} lacks {cause:?}");
    }
    assert_eq!(results[11]["line"], 99);
    assert_eq!(column(&jobs.get("/users").await?, "/username"), ["ann", "old"]);
    Ok(())
}

#[tokio::test]
async fn existing_user_is_skipped_or_updated_and_keeps_their_password() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let realm = keyraft.realm("shop", json!({"groups": [{"name": "sales"}]})).await?;
    let ann = realm.person("ann").await?;
    let jobs = Jobs::of(&realm).await?;
    let user = json!({"username": "Ann", "lastName": "New", "groups": ["/sales"], "credentials": password("another")});

    for (existing, outcome, is_changed) in [("skip", "skipped", false), ("update", "done", true)] {
        let job = json!({"action": {"type": "import", "existing": existing}, "rows": [{"user": user}]});
        assert_eq!(jobs.rehearse_and_run(job).await?[0]["outcome"], outcome);

        assert_eq!(jobs.get(&format!("/users/{}", ann.id)).await?["lastName"] == "New", is_changed);
        assert_eq!(jobs.get(&format!("/users/{}/groups", ann.id)).await?[0]["name"] == "sales", is_changed);
        assert!(sign_in(&realm, "ann", &ann.password).await?["access_token"].is_string());
    }
    Ok(())
}

#[crate::ci_test]
async fn import_invites_only_new_and_enabled_users() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let mailbox = Mailbox::start().await?;
    let realm = keyraft.realm("shop", json!({"smtpServer": mailbox.settings()})).await?;
    realm.person("old").await?;
    let rows = [
        row("ann", json!({})),
        row("off", json!({"enabled": false})),
        row("old", json!({})),
        row("bob", json!({"email": null})),
    ];

    let results = Jobs::of(&realm).await?.rehearse_and_run(import_and_invite(&rows)).await?;

    assert_eq!(column(&results, "/outcome"), ["created", "created", "skipped", "failed"]);
    let mails = mailbox.all();
    assert_eq!(mails.iter().flat_map(|mail| &mail.to).collect::<Vec<_>>(), ["ann@example.test"]);
    assert!(keyraft_harness::Agent::new(&keyraft).open(&mails[0].link()?).await?.form()?.has("password-new"));
    Ok(())
}

#[crate::ci_test]
async fn results_are_paged_and_filtered_across_the_parts_of_a_job() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let realm = keyraft.realm("shop", json!({})).await?;
    let jobs = Jobs::of(&realm).await?;
    let mut rows = rows(201);
    for position in [99, 100, 200] {
        rows[position]["realmRoles"] = json!(["none"]);
    }

    let job = jobs.start(&json!({"action": {"type": "import"}, "dryRun": true, "rows": rows})).await?;

    assert_eq!(jobs.outcomes(&job).await?.len(), 201);
    assert_eq!(
        jobs.get(&job).await?["counts"],
        json!({"created": 198, "done": 0, "skipped": 0, "failed": 3})
    );
    for (query, names) in
        [("first=99&max=2", ["user-099", "user-100"]), ("outcome=failed&first=1", ["user-100", "user-200"])]
    {
        assert_eq!(column(&jobs.get(&format!("{job}/rows?{query}")).await?, "/username"), names);
    }
    assert_eq!(jobs.status(Method::GET, &format!("{job}/rows?max=1001")).await?, 400);
    Ok(())
}

#[crate::ci_test]
async fn waiting_password_is_sealed_and_outlasts_a_crash() -> Result<()> {
    let keyraft = fresh_keyraft().await?;
    if keyraft.skip_unless_own() || std::env::var_os("KEYRAFT_TEST_DB").is_some() {
        keyraft_harness::skip("it reads the files of SQLite");
        return Ok(());
    }
    let realm = keyraft.realm("shop", json!({})).await?;
    let jobs = Jobs::of(&realm).await?;
    let rows = [row("rumpelstiltskin", json!({"credentials": password("straw into gold")}))];
    let job = jobs.start(&json!({"action": {"type": "import"}, "dryRun": true, "rows": rows})).await?;
    jobs.results(&job).await?;

    let files = std::fs::read_dir(keyraft.inside().context("no data folder")?.1)?;
    let stored: Vec<u8> = files.filter_map(|file| std::fs::read(file.ok()?.path()).ok()).flatten().collect();
    let stored = String::from_utf8_lossy(&stored);
    assert!(stored.contains("rumpelstiltskin") && !stored.contains("straw into gold"));

    keyraft.crash().await?;
    assert_eq!(jobs.status(Method::POST, &format!("{job}/run")).await?, 200);
    jobs.results(&job).await?;
    assert!(sign_in(&realm, "rumpelstiltskin", "straw into gold").await?["access_token"].is_string());
    assert_eq!(jobs.status(Method::POST, &format!("{job}/run")).await?, 400);
    Ok(())
}
