//! The CSV import, and bulk actions on all users that match.

use anyhow::{Context as _, Result};
use http::header;
use keyraft_harness::{Form, Mailbox, Realm, eventually, ready_if};
use serde_json::{Value, json};

use super::{Console, MARKUP, each, set_profile, text};
use crate::{
    console::{agent::Screen, realms},
    keyraft,
};

impl Console {
    /// Submits a form, and returns the next page once it shows no progress.
    pub(super) async fn run_job(&mut self, path: &str, fields: &[(&str, &str)]) -> Result<Screen> {
        let screen = self.submit(path, fields).await?;
        self.await_job(screen).await
    }

    async fn await_job(&mut self, mut screen: Screen) -> Result<Screen> {
        eventually(async || {
            if screen.has("progress") {
                screen = self.follow(&screen, "Refresh").await?;
            }
            ready_if!(!screen.has("progress"), "{}", screen.text())
        })
        .await?;
        screen.ok()
    }

    /// Uploads a file, and returns the path of its mapping.
    async fn upload_users(&mut self, realm: &Realm<'_>, file: &str) -> Result<String> {
        let screen = self.open("users/import").await?;
        let answer = realms::send_upload(realm.keyraft(), self, &screen, &[], file).await?;
        let location = answer.headers().get(header::LOCATION).context("the file was refused")?;
        Ok(screen.0.url.join(location.to_str()?)?.as_str().replace(&self.base, ""))
    }

    /// Presses the button that imports the users of a dry run.
    async fn import(&mut self, dry_run: &Screen) -> Result<Screen> {
        let action = dry_run.0.url.join(&dry_run.attributes("main button.primary", "formaction").concat())?;
        let fields = vec![("stateChecker".into(), dry_run.attributes("#post input", "value").concat())];
        let screen = Screen::new(self.agent.send(&Form { action, fields }).await?)?;
        self.await_job(screen).await
    }
}

async fn user(realm: &Realm<'_>, name: &str) -> Result<Value> {
    Ok(realm.keyraft().read(&realm.path(&format!("/users?username={name}&exact=true"))).await?[0].take())
}

#[crate::ci_test]
async fn csv_file_is_mapped_checked_and_imported() -> Result<()> {
    let keyraft = keyraft().await?;
    let mailbox = Mailbox::start().await?;
    let settings = json!({
        "smtpServer": mailbox.settings(), "groups": [{"name": "sales"}, {"name": "staff"}],
        "roles": {"realm": [{"name": "clerk"}]},
    });
    let realm = keyraft.realm("csv", settings).await?;
    let mut console = Console::of(&realm).await?;
    let form = console.open("users/import").await?;
    let refused = realms::upload(&keyraft, &console, &form, &[], "username\nann\n\"bob\n").await?;
    assert!(refused.texts(".wrong")[0].starts_with("Row 3, column A: a quote"), "{}", refused.text());

    let file = "Staff\n\nLogin;E-Mail;<x-markup>;Active;Password\nann;ann@example.com;sales;yes;password-canary\n\
                bob;bob;;yes;\n=cy;cy@example.com;;<x-markup>;\nroot;root@example.com;;no;\n";
    let path = console.upload_users(&realm, file).await?;
    let mapping = console.open(&path).await?;
    for shown in ["above the headings: row 1.", "Column C (\"<x-markup>\") may say", "ann · bob · =cy"] {
        assert!(mapping.text().contains(shown), "{shown}: {}", mapping.text());
    }
    assert!(!mapping.0.body.contains("password-canary"));
    assert!(console.post(&mapping, &[("columnC", "email")]).await?.text().contains("both set email"));

    let choices = [("columnC", "groups"), ("groups", "/staff"), ("roles", "clerk"), ("invite", "true")];
    let dry_run = console.run_job(&path, &choices).await?;
    assert_eq!(dry_run.texts(".lede"), ["1 to create, 1 to skip, 2 invalid."]);
    let errors = console.follow(&dry_run, "Download errors").await?.0.body;
    assert!(
        errors.contains(r#""5","bob","email: "#) && errors.contains(r#""6","'=cy","enabled: "#),
        "{errors}"
    );
    assert_eq!(each(&realm, "/users", "username").await?, ["root"]);
    assert!(mailbox.all().is_empty());

    assert_eq!(console.import(&dry_run).await?.texts(".lede"), ["1 created, 1 skipped, 2 failed."]);
    let ann = format!("/users/{}", text(&user(&realm, "ann").await?["id"]));
    assert_eq!(each(&realm, &format!("{ann}/groups"), "name").await?, ["sales", "staff"]);
    let mut roles = each(&realm, &format!("{ann}/role-mappings/realm"), "name").await?;
    roles.sort();
    assert_eq!(roles, ["clerk".to_owned(), format!("default-roles-{}", realm.name())]);
    assert_eq!(mailbox.get(0).await?.to, ["ann@example.com"]);
    assert_eq!(console.get(&path).await?.status(), 404);
    assert_eq!(console.open("users/jobs").await?.texts("tbody .state"), ["Finished with errors"]);
    Ok(())
}

#[crate::ci_test]
async fn export_is_named_in_the_preview_which_asks_about_a_status_and_offers_missing_groups() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("export", json!({})).await?;
    let mut console = Console::of(&realm).await?;
    let file = r#"[{"SamAccountName": "ann", "Enabled": true, "MemberOf": ["CN=Sales,DC=corp"], "HR status": "left", "Token": "canary"}]"#;

    let path = console.upload_users(&realm, file).await?;
    let mapping = console.open(&path).await?;
    for shown in ["The layout is that of Active Directory.", "may say who is blocked", "would fail: /Sales."]
    {
        assert!(mapping.text().contains(shown), "{shown}: {}", mapping.text());
    }
    assert!(!mapping.0.body.contains("canary"));
    assert_eq!(console.try_submit(&path, &[]).await?.status(), 400);
    let dry_run = console.run_job(&path, &[("columnD", "skip"), ("createGroups", "true")]).await?;
    assert!(dry_run.text().contains("Groups to create: /Sales."), "{}", dry_run.text());

    assert_eq!(console.import(&dry_run).await?.texts(".lede"), ["1 created."]);
    assert_eq!(each(&realm, "/groups", "name").await?, ["Sales"]);
    Ok(())
}

#[crate::ci_test]
async fn csv_export_imports_again() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("csv-again", json!({})).await?;
    set_profile(&realm, json!([{"name": "phones", "multivalued": true, "permissions": {"edit": ["admin"]}}]))
        .await?;
    let ann = json!({
        "username": "ann", "email": "ann@example.com", "emailVerified": true, "enabled": false, "firstName": "=1+1",
        "lastName": MARKUP, "attributes": {"phones": ["+49 30", "+49 40"], "floor": ["3"]},
    });
    let id = realm.create("/users", ann.clone()).await?;
    let mut console = Console::of(&realm).await?;
    let file = console.submit("users/export", &[]).await?.0.body;
    console.run_job(&format!("users/bulk/delete?id={id}"), &[]).await?;

    let path = console.upload_users(&realm, &file).await?;
    let dry_run = console.run_job(&path, &[]).await?;
    assert_eq!(console.import(&dry_run).await?.texts(".lede"), ["1 created, 1 skipped."]);
    let imported = user(&realm, "ann").await?;
    for (field, value) in ann.as_object().into_iter().flatten() {
        assert_eq!(&imported[field], value, "{field}");
    }
    Ok(())
}

#[tokio::test]
async fn bulk_action_takes_exactly_the_users_that_match() -> Result<()> {
    let keyraft = keyraft().await?;
    let users: Vec<_> = (0..30).map(|n| json!({"username": format!("guest{n}"), "enabled": true})).collect();
    let realm = keyraft.realm("bulk-all", json!({"users": users})).await?;
    let alice = realm.person("alice").await?;
    let group = realm.create("/groups", json!({"name": "visitors"})).await?;
    let mut console = Console::of(&realm).await?;

    let list = console.open("users?q=guest").await?;
    let actions = console.follow(&list, "Act on all users that match…").await?;
    let join = actions.href("Add to group…")?.replace(&console.base, "");
    assert_eq!(console.try_submit(&join, &[("groupPaths", "/none")]).await?.status(), 400);
    assert_eq!(console.run_job(&join, &[("groupPaths", "/visitors")]).await?.texts(".lede"), ["30 done."]);
    assert_eq!(each(&realm, &format!("/groups/{group}/members"), "username").await?.len(), 30);

    console.run_job(&format!("users/bulk/disable?all=true&q={}", alice.id), &[("count", "1")]).await?;
    assert_eq!(each(&realm, "/users?enabled=false", "username").await?, ["alice"]);

    assert!(
        console.open("users/bulk/delete?q=guest").await?.text().contains("No existing user was selected.")
    );
    let delete = actions.href("Delete…")?.replace(&console.base, "");
    assert_eq!(console.try_submit(&delete, &[("count", "29")]).await?.status(), 400);
    console.run_job(&delete, &[("count", "30")]).await?;
    assert_eq!(each(&realm, "/users", "username").await?, ["alice", "root"]);
    Ok(())
}
