//! Opens what earlier releases stored, in `tests/fixtures/format-*`, and uses all of it.
//!
//! The SQLite fixtures are opened by default, and the PostgreSQL dumps when `KEYRAFT_TEST_DB` is `pg`.

mod accounts;
mod answers;
mod authorization;
mod brokering;
mod customers;
mod fixture;
mod manifest;
mod migration;
mod revisions;
mod scim;
mod single_use;
mod state;
mod user_jobs;
mod visitors;

use anyhow::{Context as _, Result, ensure};
use http::Method;
use serde_json::json;

use self::fixture::{Disk, Fixture, Route};

#[crate::ci_test]
async fn stored_formats_open_with_their_database_and_disk() -> Result<()> {
    open_every_format(Disk::Kept).await
}

#[crate::ci_test]
async fn stored_formats_open_from_the_database_alone_after_the_disk_is_lost() -> Result<()> {
    open_every_format(Disk::Lost).await
}

#[crate::ci_test]
async fn backups_of_the_oldest_and_the_released_format_and_a_recorded_one_are_restored() -> Result<()> {
    let fixtures = keyraft_harness::folder().join("fixtures");
    let recorded = fixtures.join("backups/1.backup");
    for (name, route) in [
        ("format-1", Route::NewBackup),
        ("format-9", Route::NewBackup),
        ("format-12", Route::RecordedBackup(&recorded)),
    ] {
        let fixture = Fixture::open_from(&fixtures.join(name), Disk::Lost, route).await.context(name)?;
        use_everything(&fixture).await.with_context(|| format!("using {name}\n{}", fixture.keyraft.log()))?;
    }
    Ok(())
}

async fn open_every_format(disk: Disk) -> Result<()> {
    if std::env::var("KEYRAFT_TEST_DB").is_ok_and(|kind| kind == "crdb") {
        keyraft_harness::skip("the fixtures are dumps of PostgreSQL");
        return Ok(());
    }
    for format in fixture::formats()? {
        let name = format.display();
        let fixture = Fixture::open(&format, disk).await.with_context(|| format!("opening {name}"))?;
        use_everything(&fixture).await.with_context(|| format!("using {name}\n{}", fixture.keyraft.log()))?;
    }
    Ok(())
}

async fn use_everything(fixture: &Fixture) -> Result<()> {
    // Comparisons come first, because signing in changes sessions, events and password hashes.
    answers::check_admin_answers(fixture).await?;
    answers::check_exports(fixture)?;
    single_use::check(fixture).await.context("single-use values")?;
    accounts::check(fixture).await?;
    for recorded in &fixture.manifest.states {
        state::check(fixture, recorded).await.with_context(|| format!("state in the {}", recorded.name))?;
    }
    brokering::check(fixture).await.context("a brokered login")?;
    authorization::check(fixture).await.context("a resource server")?;
    migration::check(fixture).await.context("migrated sessions")?;
    user_jobs::check(fixture).await.context("user jobs")?;
    scim::check(fixture).await.context("a SCIM token and a workflow")?;
    customers::check(fixture).await.context("an organization that a customer runs")?;
    visitors::check(fixture).await.context("end dates and a deleted client")?;
    revisions::check(fixture).await.context("console revisions")?;
    check_writes_survive_restarts(fixture).await
}

/// Restarts on new log entries behind the old ones, then on a new snapshot of the old state.
async fn check_writes_survive_restarts(fixture: &Fixture) -> Result<()> {
    let user = json!({
        "username": "newcomer", "enabled": true, "email": "newcomer@example.test",
        "firstName": "New", "lastName": "Comer",
        "credentials": [{ "type": "password", "value": fixture.manifest.accounts.password }],
    });
    fixture.keyraft.admin(Method::POST, "/admin/realms/shop/users", Some(user)).await?;
    let web = fixture.web();
    let tokens = web.sign_in("newcomer", &[]).await?;

    for from_new_snapshot in [false, true] {
        if from_new_snapshot {
            // A single node has no command that writes a snapshot.
            if !fixture.manifest.settings.contains_key("KEYRAFT_CLUSTER_EXPECT") {
                break;
            }
            fixture.run(&["cluster", "snapshot"])?;
        }
        fixture.restart().await?;

        let refreshed = web.refresh(tokens.text("refresh_token")?).await?;
        ensure!(refreshed.status == 200, "a new session is lost in a restart: {refreshed:?}");
        for recorded in &fixture.manifest.states {
            let checked = state::check_repeatable(fixture, recorded).await;
            checked.with_context(|| format!("state in the {}, after a restart", recorded.name))?;
        }
    }
    Ok(())
}
