//! One row that cannot be read, written or deleted holds up no other.

use anyhow::Result;
use http::Method;
use keyraft_harness::{Database, Keyraft, skip};
use serde_json::json;

use crate::{account::Asker, shop::Shop};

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

#[tokio::test]
async fn a_persons_applications_are_listed_without_reading_the_others() -> Result<()> {
    let Some((database, keyraft)) = open().await? else { return Ok(()) };
    let realm = keyraft.realm("many", json!({})).await?;
    let (shop, alice) = (Shop::open(&realm, "shop").await?, realm.person("alice").await?);
    realm.client("wiki", json!({ "alwaysDisplayInConsole": true })).await?;
    realm.client("other", json!({})).await?;
    let asker = Asker::with(&shop, &shop.sign_in(&alice).await?)?;
    database.rows("UPDATE client SET doc = 'unreadable' WHERE client_id = 'other'")?;

    let (status, listed) = asker.ask(Method::GET, "/applications", None).await?;

    assert_eq!((status, listed.as_array().map(Vec::len)), (200, Some(2)), "{listed}");
    Ok(())
}
