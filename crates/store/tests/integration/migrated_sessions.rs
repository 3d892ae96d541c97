//! Tests the lookup of migrated sessions, and its expiry.

use keyraft_model::{RealmId, UnixMs};
use keyraft_store::{
    migrated_sessions::{self, CHECK_INTERVAL, rows},
    sessions::{RowVersion, SessionRow},
};

use crate::support;

#[tokio::test]
async fn keycloaks_id_is_kept_for_one_interval_after_its_session() {
    for fresh in support::each().await {
        let db = &fresh.db;
        let realm = &RealmId::from("r");
        let live = &[SessionRow {
            sid: "live".into(),
            offline: true,
            realm: realm.clone(),
            user: "u".into(),
            started: UnixMs(0),
            expires: UnixMs(1),
            doc: Some("doc".into()),
            clients: Vec::new(),
            version: RowVersion::default(),
        }];
        let ids = &[("live", "a"), ("gone", "b"), ("alice", "shared"), ("bob", "shared")];
        db.write(async |tx| rows::put(&tx, live).await).await.expect("writes");
        db.write(async |tx| migrated_sessions::put(&tx, realm, ids, UnixMs(0)).await).await.expect("writes");
        rows::refresh_statistics(db).await.expect("analyzes");
        assert_eq!(migrated_sessions::find_sid(db, realm, "shared").await.expect("reads"), None);
        assert_eq!(migrated_sessions::find_sid(db, &"other".into(), "a").await.expect("reads"), None);

        for (now, expected) in [(1, Some("b")), (CHECK_INTERVAL.0, Some("b")), (CHECK_INTERVAL.0 + 2, None)] {
            migrated_sessions::prune(db, UnixMs(now)).await.expect("prunes");

            let gone = migrated_sessions::find_keycloak_sid(db, realm, "gone").await.expect("reads");
            let live = migrated_sessions::find_sid(db, realm, "a").await.expect("reads");
            assert_eq!((gone.as_deref(), live.as_deref()), (expected, Some("live")), "at {now}");
        }
    }
}
