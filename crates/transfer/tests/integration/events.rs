//! Searches in stored events.

use keyraft_management::{AdministrationExt as _, events::refusals::MAX_SCANNED};
use keyraft_model::UnixMs;
use keyraft_store::events::{self, EventFilter, StoredEvent};
use serde_json::json;

use crate::support::{Folder, TestDatabase, fill, node, stop};

#[tokio::test]
async fn filter_by_entered_name_reads_a_limited_number_of_events() {
    let folder = Folder::new();
    let core = node(&TestDatabase::File(folder.join("k.db")), &folder.join("node"), None).await;
    fill(&core.store).await;
    let realm = core.realm("lab").await.expect("reads").expect("exists");
    let failure = |time: i64| {
        let details = json!({"username": if time < 2 { "lena" } else { "other" }});
        let event = json!({"time": time, "type": "LOGIN_ERROR", "realmId": "lab", "details": details});
        StoredEvent { id: time.to_string(), event: serde_json::from_value(event).expect("is an event") }
    };
    let failures: Vec<_> = (0..=MAX_SCANNED).map(failure).collect();
    events::insert(&core.store, &failures, &[]).await.expect("inserts");

    for (to, expected) in [(MAX_SCANNED, &["1"][..]), (MAX_SCANNED - 1, &["1", "0"])] {
        let filter =
            EventFilter { entered_name: Some("Lena".into()), to: Some(UnixMs(to)), ..EventFilter::default() };
        let found =
            core.admin().list_events(&core.system_actor(), &realm, filter, &[], 0, 10).await.expect("lists");
        assert_eq!(found.iter().map(|stored| stored.id.as_str()).collect::<Vec<_>>(), expected);
    }
    stop(core).await;
}
