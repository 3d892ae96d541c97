//! A node honours the revocations that a migration copied from Keycloak, until it loses a log of its own.

use std::time::Duration;

use keyraft_core::{
    Core,
    auth::cut_off::{ArrivalRoute, CutOff, CutOffReason, Revocations, SignedItem, revocation_id},
};
use keyraft_model::UnixMs;
use keyraft_store::{
    Db, migrated_revocations,
    realm_migrations::{self, MigrationRun},
    realms,
};

use crate::support::{Folder, TestDatabase, fill, node, stop, store, within};

async fn migrate(db: &Db, id: &str) {
    let run = MigrationRun { id: id.into(), realm: "lab".into(), name: "lab".into(), is_final: true };
    realm_migrations::begin(db, &run).await.expect("begins");
    let revoked = [(revocation_id("revoked"), UnixMs(i64::MAX))];
    migrated_revocations::insert_missing(db, &revoked).await.expect("inserts");
    let mut realm = realms::find(db, &run.realm).await.expect("reads").expect("exists");
    CutOff { at: UnixMs(100_000), route: ArrivalRoute::FinalRun, revocations: Revocations::Tokens }
        .store_in(&mut realm.value);
    db.write(async |tx| realms::update(&tx, &realm.value, realm.ver).await).await.expect("updates");
    realm_migrations::finish(db, &run).await.expect("finishes");
}

/// The verdicts on a valid and a revoked token of Keycloak.
async fn verdicts(core: &Core) -> [Option<CutOffReason>; 2] {
    within(Duration::from_secs(30), "the realm opens", async || {
        core.sessions.view().await.is_ok()
            && matches!(core.realm("lab").await, Ok(Some(realm)) if !realm.is_closed())
    })
    .await;
    let realm = core.realm("lab").await.expect("reads").expect("exists");
    let view = core.sessions.view().await.expect("views");
    let verdict =
        |jti| core.void_reason(&realm, &view, SignedItem::AccessToken { jti, iat: 99, has_session: false });
    [verdict("valid").await.expect("reads"), verdict("revoked").await.expect("reads")]
}

#[tokio::test(flavor = "multi_thread")]
async fn migrated_tokens_survive_a_new_log_unless_an_earlier_one_served_them() {
    let folder = Folder::new();
    for database in TestDatabase::each(&folder) {
        let db = store(&database).await;
        fill(&db).await;
        // Each start has an empty data folder.
        for (start, is_after_run, expected) in [
            ("first", true, [None, Some(CutOffReason::Revoked)]),
            ("after a lost log", false, [Some(CutOffReason::LostEpoch); 2]),
            ("after another run", true, [None, Some(CutOffReason::Revoked)]),
        ] {
            if is_after_run {
                migrate(&db, start).await;
            }
            let core = node(&database, &folder.join(&format!("{} {start}", database.name())), None).await;
            assert_eq!(verdicts(&core).await, expected, "{}: {start}", database.name());
            stop(core).await;
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn only_expired_revocations_are_reaped() {
    let folder = Folder::new();
    for database in TestDatabase::each(&folder) {
        let db = store(&database).await;
        let rows = [("old".to_owned(), UnixMs(10)), ("new".to_owned(), UnixMs(11))];
        migrated_revocations::insert_missing(&db, &rows).await.expect("inserts");

        migrated_revocations::reap(&db, UnixMs(10), 100).await.expect("reaps");

        assert_eq!(migrated_revocations::count(&db, UnixMs(0)).await.expect("counts"), 1);
        assert!(migrated_revocations::contains(&db, "new").await.expect("reads"));
    }
}
