//! Deleting an entity that more users refer to than one transaction handles.

use keyraft_core::Core;
use keyraft_management::{AdministrationExt as _, events::AdminFilter};
use keyraft_model::{Group, Membership, Organization, RealmId, Role, User};
use keyraft_store::{
    RolesOf, UserQuery,
    dependents::BATCH,
    groups,
    organizations::{self, MANAGED},
    role_lists, roles,
    users::{self, NewUser},
};
use keyraft_transfer::{
    Transfer,
    import::partial::{IfExists, PartialImport},
};
use serde_json::json;

use crate::support::{Folder, TestDatabase, audited_administrator, fill, node, stop, store};

const USERS: usize = BATCH as usize + 10;

/// Adds users who hold `role` and are members of `group` and `org`; the last ones are managed by it.
async fn add_users(core: &Core, realm: &RealmId) {
    let user = |number: usize| User {
        id: format!("u{number:05}").into(),
        username: format!("u{number}"),
        organizations: vec![Membership::new("org".into(), number >= USERS - MANAGED - 10)],
        ..User::default()
    };
    let all: Vec<_> = (0..USERS).map(user).collect();
    let role_ids = ["role".into()];
    let group_ids = ["group".into()];
    let all: Vec<_> = all
        .iter()
        .map(|user| NewUser {
            user,
            credentials: &[],
            roles: &role_ids,
            groups: &group_ids,
            consents: &[],
            grant_ends: &[],
            api_keys: &[],
        })
        .collect();
    let role = Role { id: "role".into(), name: "role".into(), ..Role::default() };
    let group = Group { id: "group".into(), name: "group".into(), ..Group::default() };
    let organization = Organization { id: "org".into(), name: "org".into(), ..Organization::default() };
    let written = core.store.write(async |tx| {
        // As in an import, so that the users need no change each.
        keyraft_store::realms::delete_with_rows(&tx, realm).await?;
        let lab = keyraft_model::Realm { id: realm.clone(), name: "lab".into(), ..Default::default() };
        keyraft_store::realms::insert(&tx, &lab).await?;
        roles::insert(&tx, realm, &role).await?;
        groups::insert(&tx, realm, &group).await?;
        organizations::insert(&tx, realm, &organization).await?;
        users::insert_all(&tx, realm, &all, true).await
    });
    written.await.expect("inserts");
}

#[tokio::test(flavor = "multi_thread")]
async fn large_role_group_and_organization_are_deleted_with_one_event() {
    let folder = Folder::new();
    for database in TestDatabase::each(&folder) {
        let core = node(&database, &folder.join(database.name()), None).await;
        let id = &RealmId::from("lab");
        let by = core.system_actor();
        add_users(&core, id).await;
        let audited = audited_administrator(&core).await;
        let realm = core.realm("lab").await.expect("reads").expect("is there");
        let role = realm.roles.find_by_name(None, "role").expect("is there");
        let group = realm.groups.find(&"group".into()).expect("exists");

        core.admin().delete_role(&by, &realm, role).await.expect("deletes");
        core.admin().delete_group(&audited, &realm, group).await.expect("deletes");
        core.admin().delete_organization(&by, &realm, &"org".into()).await.expect("deletes");

        let db = &core.store;
        let now = core.realm("lab").await.expect("reads").expect("is there");
        assert!(now.roles.find_by_name(None, "role").is_none() && now.groups.find(&"group".into()).is_none());
        assert!(now.organizations.find(&"org".into()).is_none());
        assert_eq!(roles::users_with(db, id, &role.id, 0, 9).await.expect("reads").len(), 0);
        assert_eq!(groups::count_members(db, id, &"group".into()).await.expect("counts"), 0);
        assert_eq!(organizations::count_members(db, id, &"org".into()).await.expect("counts"), 0);
        let left = users::count(db, id, &UserQuery::default()).await.expect("counts");
        assert_eq!(
            usize::try_from(left),
            Ok(USERS - MANAGED - 10 + 1),
            "the unmanaged members and the administrator"
        );
        let realm = core.realm("lab").await.expect("reads").expect("exists");
        let events =
            core.admin().list_admin_events(&core.system_actor(), &realm, &AdminFilter::default(), 0, 9).await;
        assert_eq!(events.expect("reads").len(), 1);
        stop(core).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_role_imported_with_its_old_id_is_not_held_by_cached_users() {
    let folder = Folder::new();
    let database = TestDatabase::File(folder.join("k.db"));
    fill(&store(&database).await).await;
    let core = node(&database, &folder.join("node"), None).await;
    let id = &RealmId::from("lab");
    let alice = &"alice".into();
    let by = core.system_actor();
    let role = Role { id: "role".into(), name: "role".into(), ..Role::default() };
    let granted = core.store.write(async |tx| {
        roles::insert(&tx, id, &role).await?;
        role_lists::add(&tx, id, RolesOf::User(alice), std::slice::from_ref(&role.id)).await
    });
    granted.await.expect("grants");
    let view = async || core.realm("lab").await.expect("reads").expect("is there");
    let held = async || core.user(&*view().await, alice).await.expect("reads").expect("is there").roles.len();
    assert_eq!(held().await, 1);

    core.admin().delete_role(&by, &*view().await, &role).await.expect("deletes");
    let file = json!({ "roles": { "realm": [{ "id": "role", "name": "role" }] } });
    let file = PartialImport(file.as_object().expect("an object").clone());
    Transfer::new(&core).import_partially(&by, &*view().await, &file, IfExists::Fail).await.expect("imports");

    assert_eq!(held().await, 0);
    stop(core).await;
}
