//! Reads and reverts the recorded revisions in the admin console, and adds a new one.

use anyhow::{Context as _, Result, ensure};

use super::{fixture::Fixture, manifest::Revisions};
use crate::console::Console;

pub(super) async fn check(fixture: &Fixture) -> Result<()> {
    let shop = fixture.keyraft.realm_to_be("shop");
    let mut console = Console::sign_in(&shop, "master", &fixture.keyraft.administrator()).await?;
    if let Some(recorded) = &fixture.manifest.revisions {
        check_histories(&mut console, recorded).await?;
        check_revert(fixture, &mut console, recorded).await.context("revert")?;
    }
    check_new_edit(fixture, &mut console).await.context("a new edit")
}

async fn check_histories(console: &mut Console, recorded: &Revisions) -> Result<()> {
    for (path, texts) in &recorded.histories {
        let shown = console.open(path).await?.texts(".timeline").join(" ");
        for text in texts {
            ensure!(shown.contains(text.as_str()), "{path} lacks {text:?}: {shown}");
        }
    }
    Ok(())
}

/// A revert reads the stored form path and field values, which a history does not show.
async fn check_revert(fixture: &Fixture, console: &mut Console, recorded: &Revisions) -> Result<()> {
    let history = console.open(&format!("roles/{}/history", recorded.role_id)).await?;
    let review = console.follow(&history, "Revert…").await?;
    console.post(&review, &[]).await?.ok()?;

    let role = fixture.keyraft.read(&format!("/admin/realms/shop/roles-by-id/{}", recorded.role_id)).await?;
    ensure!(role["description"] == recorded.earlier_description, "the description is not restored: {role}");
    Ok(())
}

/// On format 1, this writes to the table that the upgrade created.
async fn check_new_edit(fixture: &Fixture, console: &mut Console) -> Result<()> {
    let api = "/admin/realms/shop/roles/buyer";
    let description = "Places orders";
    let reason = "After the upgrade";
    let role = fixture.keyraft.read(api).await?;
    let page = format!("roles/{}", role["id"].as_str().context("the role has no id")?);
    console.submit(&page, &[("description", description), ("_reason", reason)]).await?;

    let role = fixture.keyraft.read(api).await?;
    ensure!(role["description"] == description, "the edit is not saved: {role}");
    let shown = console.open(&format!("{page}/history")).await?.texts(".timeline").join(" ");
    ensure!(shown.contains(description) && shown.contains(reason), "the history lacks the edit: {shown}");
    Ok(())
}
