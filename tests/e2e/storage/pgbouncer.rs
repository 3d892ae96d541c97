//! The server behind a real `PgBouncer` with its default settings. `--full` runs the whole suite that way.

use anyhow::Result;
use futures::future::try_join_all;
use keyraft_harness::{Database, Keyraft, PgBouncer, skip};
use serde_json::json;

use crate::support::shop::Shop;

#[crate::ci_test]
async fn concurrent_searches_get_their_own_results_through_pgbouncer() -> Result<()> {
    for mode in ["transaction", "session"] {
        let Some(database) = Database::on_postgres()?.filter(|_| PgBouncer::program().is_some()) else {
            skip("KEYRAFT_TEST_PG_URL is not set, or pgbouncer is missing");
            return Ok(());
        };
        let database = database.behind_pgbouncer(mode)?;
        database.rows("CREATE SCHEMA \"Sso\"")?;
        let url = database.url();
        let settings = [("KEYRAFT_DB_URL", url.as_str()), ("KC_DB_SCHEMA", "Sso")];
        let keyraft = Keyraft::start_with(env!("CARGO_BIN_EXE_keyraft"), &["start-dev"], &settings).await?;
        let realm = keyraft.realm("pooled", json!({})).await?;

        try_join_all((0..10).map(async |caller| {
            let name = format!("caller-{caller}");
            realm.create("/users", json!({ "username": name })).await?;
            for _ in 0..10 {
                let found = keyraft.read(&realm.path(&format!("/users?search={name}"))).await?;
                let count = keyraft.read(&realm.path(&format!("/users/count?username={name}"))).await?;
                assert_eq!((&found[0]["username"], count), (&json!(name), json!(1)), "{mode}");
            }
            anyhow::Ok(())
        }))
        .await?;

        let shop = Shop::open(&realm, "shop").await?;
        let alice = realm.person("alice").await?;
        assert_eq!(shop.sign_in(&alice).await?.status, 200, "{mode}");
        assert_eq!(database.rows("SELECT count(*) FROM \"Sso\".realm")?, ["2"], "{mode}");
    }
    Ok(())
}
