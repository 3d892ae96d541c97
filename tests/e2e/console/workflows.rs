//! The console's workflows: templates, the editor and scheduled steps.

use anyhow::Result;
use serde_json::json;

use super::{Console, administrator};
use crate::{
    admin::workflow_definitions::{components, lose_author, read, shop},
    keyraft,
};

const PREVIEW: (&str, &str) = ("_test", "Show who is affected");

#[crate::ci_test]
async fn workflow_templates_show_who_is_affected_before_they_are_saved() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = shop(&keyraft, "workflow-templates").await?;
    let mut console = Console::of(&realm).await?;

    let preview =
        console.try_submit("workflows/new/temporary-role", &[("role", "trial"), PREVIEW]).await?.text();
    assert!(preview.contains("applies to 1 user.") && preview.contains("By name: mia."), "{preview}");
    let preview = console.try_submit("workflows/new/inactive", &[PREVIEW]).await?.text();
    assert!(preview.contains("Administrators among these"), "{preview}");
    for (template, wrong) in [
        ("inactive", ("days", "0")),
        ("inactive", ("group", "/stuff")),
        ("temporary-role", ("role", "trail")),
        ("welcome", ("message", "")),
    ] {
        let refused = console.try_submit(&format!("workflows/new/{template}"), &[wrong]).await?;
        assert_eq!(refused.attributes("[aria-invalid=true]", "name"), [wrong.0]);
    }
    assert_eq!(read(&realm, "").await?, json!([]));

    console.submit("workflows/new/inactive", &[("group", "/staff")]).await?;
    console.submit("workflows/new/welcome", &[("group", "/staff")]).await?;
    let page = console.submit("workflows/new/temporary-role", &[("role", "trial")]).await?;

    assert_eq!(console.follow(&page, "Who is affected").await?.texts("tbody th"), ["mia"]);
    assert!(console.open("groups/staff").await?.text().contains("the workflow 'Welcome new users'"));
    let all = read(&realm, "").await?;
    assert_eq!([&all[0]["if"], &all[0]["steps"][0]["after"]], ["not is-member-of(/staff)", "90d"]);
    assert_eq!([&all[1]["on"], &all[1]["steps"][0]["after"]], ["user-role-granted(trial)", "30d"]);
    Ok(())
}

#[tokio::test]
async fn workflow_editor_keeps_the_text_on_an_error() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = shop(&keyraft, "workflow-editor").await?;
    let mut console = Console::of(&realm).await?;
    let id = console.submit("workflows/new", &[]).await?.last_segment();
    let path = format!("workflows/{id}/definition");

    for (rest, error) in [
        ("steps: 3", "Line 3"),
        ("steps: [{uses: fly}]", "Could not find step provider: fly"),
        ("iff: has-role(trial)\nsteps: [{uses: delete-user}]", "no field iff"),
        ("steps: [{uses: delete-user, afer: 9d}]", "no field afer"),
    ] {
        let typed = format!("# my note\nname: mine\n{rest}");
        let refused = console.try_submit(&path, &[("definition", &typed)]).await?;
        assert!(refused.status() == 400 && refused.text().contains(error), "{}", refused.text());
        assert!(refused.0.body.contains(&format!("{typed}</textarea>")), "{typed}");
    }

    console.submit(&path, &[("definition", "name: mine\nsteps: [{uses: notify-user}]")]).await?;
    assert_eq!(read(&realm, "").await?[0]["name"], "mine");
    Ok(())
}

#[crate::ci_test]
async fn workflow_is_taken_over_and_its_steps_are_started_moved_and_cancelled() -> Result<()> {
    let keyraft = keyraft().await?;
    let file =
        json!({"components": components(), "users": [{"id": "mia", "username": "mia", "enabled": true}]});
    let realm = keyraft.realm("workflow-steps", file).await?;
    let mut console = Console::of(&realm).await?;
    let manager = administrator(&realm, "manager", &["manage-users", "manage-realm"]).await?;
    let mut manager = Console::as_user(&realm, &manager).await?;

    lose_author(&realm).await?;
    assert!(console.open("home").await?.text().contains("The workflow leavers runs only in part."));
    assert!(console.open("workflows").await?.text().contains("Runs in part"));
    assert!(console.submit("workflows/leavers/enable", &[]).await?.text().contains("leavers is taken over."));
    console.submit("workflows/leavers/start", &[("name", "mia")]).await?;
    assert!(console.open("users/mia").await?.text().contains("1. disable-user"));
    assert!(!manager.open("users/mia").await?.text().contains("disable-user"));
    console.submit("workflows/leavers/move/first", &[("to", "second")]).await?;
    assert!(console.open("users/mia").await?.text().contains("2. delete-user"));
    console.submit("workflows/leavers/cancel/mia", &[]).await?;
    assert_eq!(read(&realm, "/scheduled/mia").await?, json!([]));

    console.submit("workflows/leavers/disable", &[]).await?;
    assert_eq!(read(&realm, "/leavers").await?["enabled"], false);
    console.submit("workflows/leavers/delete", &[]).await?;
    assert_eq!(read(&realm, "").await?, json!([]));
    Ok(())
}
