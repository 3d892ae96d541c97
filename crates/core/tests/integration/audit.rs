//! A change and its admin event are written atomically.

use keyraft_core::{actor::Actor, events::AdminFilter, groups::GroupInput};

use crate::support::{Folder, Place, audited_administrator, fill, node, stop, store};

#[tokio::test(flavor = "multi_thread")]
async fn a_change_that_is_refused_leaves_no_event() {
    let folder = Folder::new();
    for place in Place::each(&folder) {
        fill(&store(&place).await).await;
        let core = node(&place, &folder.join(place.name()), None).await;
        let actor = audited_administrator(&core).await;
        let realm = core.realm("lab").await.expect("reads").expect("is there");
        let group = GroupInput { name: Some("staff".into()), ..GroupInput::default() };

        let mut outcomes = Vec::new();
        for _ in 0..2 {
            // The view is stale, so that the database rejects the second group.
            let made = core.create_group(&actor, &realm, None, &group).await;
            let events =
                core.list_admin_events(&Actor::system(), &realm, &AdminFilter::default(), (0, 9)).await;
            outcomes.push((made.is_ok(), events.expect("reads").len()));
        }

        assert_eq!(outcomes, [(true, 1), (false, 1)], "{}", place.name());
        stop(core).await;
    }
}
