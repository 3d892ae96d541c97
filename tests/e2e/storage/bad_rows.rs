//! One row that cannot be read, written or deleted holds up no other.

use std::time::Duration;

use anyhow::Result;
use futures::future::try_join_all;
use http::Method;
use keyraft_harness::{Database, Keyraft, Wait, eventually, ready_if, skip};
use serde_json::json;

use crate::{account::rest_api::AccountClient, support::shop::Shop};

/// A server whose database the test may damage.
async fn open() -> Result<Option<(Database, Keyraft)>> {
    let Some(database) = Database::on_postgres()? else {
        skip("KEYRAFT_TEST_PG_URL is not set");
        return Ok(None);
    };
    let url = database.url();
    let settings = [("KEYRAFT_DB_URL", url.as_str())];
    let keyraft = Keyraft::start_with(env!("CARGO_BIN_EXE_keyraft"), &["start-dev"], &settings).await?;
    Ok(Some((database, keyraft)))
}

#[crate::ci_test]
async fn user_applications_are_listed_without_reading_other_clients() -> Result<()> {
    let Some((database, keyraft)) = open().await? else { return Ok(()) };
    let realm = keyraft.realm("many", json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person("alice").await?;
    realm.client("wiki", json!({ "alwaysDisplayInConsole": true })).await?;
    realm.client("other", json!({})).await?;
    let asker = AccountClient::with(&shop, &shop.sign_in(&alice).await?)?;
    database.rows("UPDATE client SET doc = 'unreadable' WHERE client_id = 'other'")?;

    let (status, listed) = asker.ask(Method::GET, "/applications", None).await?;

    assert_eq!((status, listed.as_array().map(Vec::len)), (200, Some(2)), "{listed}");
    Ok(())
}

async fn expect_rows(database: &Database, query: &str, rows: &[&str]) -> Result<()> {
    Wait::timeouts(1)
        .every(Duration::from_millis(250))
        .until(async || {
            let found = database.rows(query)?;
            ready_if!(found == rows, "{query}: {found:?}")
        })
        .await
}

#[crate::ci_test]
async fn background_job_continues_after_a_failing_realm() -> Result<()> {
    let Some((database, _keyraft)) = open().await? else { return Ok(()) };

    database.rows(
        "CREATE TABLE hook (id TEXT REFERENCES doomed_realm); \
         INSERT INTO doomed_realm VALUES ('first'), ('second'); INSERT INTO hook VALUES ('first')",
    )?;

    expect_rows(&database, "SELECT id FROM doomed_realm", &["first"]).await
}

#[crate::ci_test]
async fn an_event_that_cannot_be_stored_is_dropped_alone() -> Result<()> {
    let Some((database, keyraft)) = open().await? else { return Ok(()) };
    let realm = keyraft.realm("kept", json!({ "eventsEnabled": true })).await?;
    let shops = [Shop::open(&realm, "bad").await?, Shop::open(&realm, "good").await?];
    database.rows("ALTER TABLE event ADD CHECK (client_id <> 'bad')")?;

    // At once, so that both kinds meet in a batch.
    let form = [("grant_type", "client_credentials")];
    try_join_all(shops.iter().cycle().take(20).map(|shop| shop.token(&form))).await?;

    let of_shops = "SELECT client_id FROM event WHERE client_id <> 'admin-cli'";
    expect_rows(&database, of_shops, &["good"; 10]).await?;
    // The refused events may be the last of their batch.
    eventually(async || {
        let is_logged = keyraft.whole_log().contains("failed to store an event; dropping it");
        ready_if!(is_logged, "no dropped event is logged")
    })
    .await
}
