//! A change and its admin event are written atomically.

use keyraft_core::identity::actor::RequestInfo;
use keyraft_management::{AdministrationExt as _, events::AdminFilter, users::UserInput};
use keyraft_realm::representation::group::GroupRepresentation;

use crate::support::{Folder, TestDatabase, audited_administrator, fill, node, stop, store};

#[tokio::test(flavor = "multi_thread")]
async fn rejected_change_writes_no_admin_event() {
    let folder = Folder::new();
    for database in TestDatabase::each(&folder) {
        fill(&store(&database).await).await;
        let core = node(&database, &folder.join(database.name()), None).await;
        let actor = audited_administrator(&core).await;
        let realm = core.realm("lab").await.expect("reads").expect("is there");
        let group = GroupRepresentation { name: Some("staff".into()), ..GroupRepresentation::default() };

        let mut outcomes = Vec::new();
        for _ in 0..2 {
            // The view is stale, so that the database rejects the second group.
            let made = core.admin().create_group(&actor, &realm, None, &group).await;
            let events = core
                .admin()
                .list_admin_events(&core.system_actor(), &realm, &AdminFilter::default(), 0, 9)
                .await;
            outcomes.push((made.is_ok(), events.expect("reads").len()));
        }

        assert_eq!(outcomes, [(true, 1), (false, 1)], "{}", database.name());
        stop(core).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn creation_event_path_ends_with_the_new_id() {
    let folder = Folder::new();
    let database = TestDatabase::File(folder.join("k.db"));
    fill(&store(&database).await).await;
    let core = node(&database, &folder.join("node"), None).await;
    let actor = audited_administrator(&core).await;
    let realm = core.realm("lab").await.expect("reads").expect("exists");

    for (name, resource_path) in [("direct", None), ("by-api", Some("users".to_owned()))] {
        let actor = actor.clone().with_request(RequestInfo { resource_path, ..RequestInfo::default() });
        let input = UserInput { username: Some(name.into()), ..UserInput::default() };
        let user = core.admin().create_user(&actor, &realm, &input).await.expect("creates");

        let events =
            core.admin().list_admin_events(&core.system_actor(), &realm, &AdminFilter::default(), 0, 9).await;
        let path = Some(format!("users/{}", user.id));
        assert!(events.expect("reads").iter().any(|event| event.resource_path == path), "{name}");
    }
    stop(core).await;
}
