//! There is no change without its event, and no event without its change.

use keyraft_core::{
    audit::{self, Audit, Shape},
    events::AdminFilter,
};
use keyraft_model::AdminEvent;
use serde_json::json;

use crate::support::{Folder, Place, fill, node, stop, store};

/// An event of a group's creation.
fn told() -> std::sync::Arc<Audit> {
    let event = AdminEvent {
        id: keyraft_crypto::random::uuid(),
        realm_id: "lab".into(),
        operation_type: "CREATE".into(),
        resource_type: "GROUP".into(),
        resource_path: Some("groups".into()),
        ..AdminEvent::default()
    };
    Audit::new(event, Shape::default())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_change_that_is_refused_leaves_no_event() {
    let folder = Folder::new();
    for place in Place::each(&folder) {
        fill(&store(&place).await).await;
        let core = node(&place, &folder.join(place.name()), None).await;
        let realm = core.realm("lab").await.expect("reads").expect("is there");
        let group = json!({"name": "staff"}).as_object().expect("an object").clone();

        let mut outcomes = Vec::new();
        for _ in 0..2 {
            // The view is that of before, so that the database refuses the second.
            let made = audit::around(told(), core.create_group(&realm, None, &group)).await;
            let events = core.list_admin_events(&realm.realm.id, &AdminFilter::default(), 0, 9).await;
            outcomes.push((made.is_ok(), events.expect("reads").len()));
        }

        assert_eq!(outcomes, [(true, 1), (false, 1)], "{}", place.name());
        stop(core).await;
    }
}
