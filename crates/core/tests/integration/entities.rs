//! Entity caches: a change is visible on every node at once, and cached entities are served while the database is
//! unavailable.

use std::time::Duration;

use keyraft_cluster::Cluster;
use keyraft_core::{Core, Error, actor::Actor, realms::Cache};
use keyraft_crypto::password::{self, HashParameters};
use keyraft_model::{Credential, User, UserId};
use keyraft_store::{Db, changes, clients, realms, users};

use crate::support::{Folder, TestDatabase, cluster, fill, node, stop, store, within};

#[tokio::test(flavor = "multi_thread")]
async fn what_one_node_changes_the_other_has_when_the_writer_is_answered() {
    let folder = Folder::new();
    for place in TestDatabase::each(&folder) {
        let Two { here, there, .. } = Two::nodes(&place, &folder).await;
        for round in 0..20 {
            let (realm, known) = (here.realm("lab").await, there.realm("lab").await);
            let (realm, known) = (realm.expect("reads").expect("is"), known.expect("reads").expect("is"));
            let client = there.client(&known, "shop").await.expect("reads").expect("is");
            let user = there.user(&known, &"alice".into()).await.expect("reads").expect("is");
            assert_eq!(client.client.name.clone().unwrap_or_default(), name(round));
            assert_eq!(user.user.first_name.clone().unwrap_or_default(), name(round));

            let mut shop = client.client.clone();
            shop.name = Some(name(round + 1));
            let id = &realm.realm.id;
            here.store
                .write(async |tx| clients::update(&tx, id, &shop, client.ver).await)
                .await
                .expect("updates");
            let alice = "alice".into();
            here.change_user(&realm, &alice, |user| user.first_name = Some(name(round + 1)))
                .await
                .expect("changes");

            let fresh = there.client(&known, "shop").await.expect("reads").expect("is");
            let user = there.user(&known, &alice).await.expect("reads").expect("is");
            assert_eq!(fresh.client.name, Some(name(round + 1)), "{}", place.name());
            assert_eq!(user.user.first_name, Some(name(round + 1)), "{}", place.name());
        }
        there.store.close().await;
        stop(here).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn what_one_node_is_told_to_forget_every_node_reads_anew() {
    let folder = Folder::new();
    for place in TestDatabase::each(&folder) {
        let Two { shared, here, there, .. } = Two::nodes(&place, &folder).await;
        let realm = here.realm("lab").await.expect("reads").expect("is");
        let known = there.realm("lab").await.expect("reads").expect("is");
        let again = there.realm("lab").await.expect("reads").expect("is");
        assert!(std::sync::Arc::ptr_eq(&known, &again), "it is served from memory");

        here.clear_cache(&Actor::system(), &realm, Cache::Realm).await.expect("tells");

        assert!(shared.change_of("whole", &realm.realm.id, "lab").is_some());
        let fresh = there.realm("lab").await.expect("reads").expect("is");
        assert!(!std::sync::Arc::ptr_eq(&known, &fresh), "{}", place.name());
        there.store.close().await;
        stop(here).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_name_and_a_credential_that_one_node_gives_on_count_at_the_other_at_once() {
    let folder = Folder::new();
    for place in TestDatabase::each(&folder) {
        let Two { here, there, .. } = Two::nodes(&place, &folder).await;
        let realm = here.realm("lab").await.expect("reads").expect("is");
        let (lab, alice, bob) = (&realm.realm.id, UserId::from("alice"), UserId::from("bob"));
        let second = User { id: bob.clone(), username: "bob".into(), enabled: true, ..User::default() };
        here.store.write(async |tx| users::insert(&tx, lab, &second, true).await).await.expect("inserts");
        let (id, kind) = ("first".into(), "password".to_owned());
        let password = Credential { id, kind, priority: 10, ..Credential::default() };
        here.add_credential(&realm, &alice, &password).await.expect("adds");
        let who = async |name: &str| {
            let found = there.find_user(&realm, name).await.expect("reads");
            found.map(|found| found.user.id.clone())
        };
        assert_eq!((who("alice").await, who("bob").await), (Some(alice.clone()), Some(bob.clone())));
        assert_eq!(there.credentials(lab, &alice).await.expect("reads"), std::slice::from_ref(&password));

        here.change_user(&realm, &alice, |user| user.username = "carol".to_owned()).await.expect("renames");
        assert_eq!((who("alice").await, who("carol").await), (None, Some(alice.clone())));
        here.change_user(&realm, &bob, |user| user.username = "alice".to_owned()).await.expect("renames");
        assert_eq!((who("alice").await, who("bob").await), (Some(bob), None));

        here.delete_credential(&Actor::system(), &realm, &alice, &password.id).await.expect("deletes");
        assert_eq!(there.credentials(lab, &alice).await.expect("reads"), []);
        there.store.close().await;
        stop(here).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_decoy_is_the_same_for_each_spelling_and_of_the_kind_that_its_user_holds() {
    let folder = Folder::new();
    for place in TestDatabase::each(&folder) {
        let Two { here, there, .. } = Two::nodes(&place, &folder).await;
        let (realm, alice) = (here.realm("lab").await.expect("reads").expect("is"), UserId::from("alice"));
        let decoy = async |user, name| here.decoy(&realm, user, name).await.expect("draws");
        assert_eq!(decoy(None, "Carol").await.secret_data(), decoy(None, " carol").await.secret_data());

        let rare = HashParameters::from_policy(Some("pbkdf2"), Some(7)).expect("a kind");
        let hash = password::decoy(b"", "", &[rare]);
        let (credential_data, secret_data) = (hash.credential_data(), hash.secret_data());
        let hers = Credential {
            id: "hers".into(),
            kind: "password".into(),
            credential_data,
            secret_data,
            ..Credential::default()
        };
        here.add_credential(&realm, &alice, &hers).await.expect("adds");

        assert_eq!(decoy(Some(&alice), "alice").await.parameters(), &rare);
        there.store.close().await;
        stop(here).await;
    }
}

/// Two nodes over one log and one database.
struct Two {
    /// A separate database handle, like that of a CLI command beside the server.
    beside: Db,
    shared: Cluster,
    here: Core,
    there: Core,
}

impl Two {
    async fn nodes(place: &TestDatabase, folder: &Folder) -> Self {
        let beside = store(place).await;
        fill(&beside).await;
        let shared = cluster(&folder.join(place.name()), &beside).await;
        let here = node(place, &folder.join("here"), Some(shared.clone())).await;
        let there = node(place, &folder.join("there"), Some(shared.clone())).await;
        Self { beside, shared, here, there }
    }
}

fn name(round: u32) -> String {
    if round == 0 { String::new() } else { round.to_string() }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_change_whose_node_died_before_telling_is_everywhere_within_two_seconds() {
    let folder = Folder::new();
    for place in TestDatabase::each(&folder) {
        // Commits without publishing, like a node that was killed in between or a CLI command beside the server.
        let Two { beside, shared, here, there } = Two::nodes(&place, &folder).await;
        let realm = here.realm("lab").await.expect("reads").expect("is");
        there.realm("lab").await.expect("reads").expect("is");

        let mut renamed = (*realm.realm).clone();
        renamed.display_name = Some("Lab".into());
        let ver = realms::find(&beside, &realm.realm.id).await.expect("reads").expect("is").ver;
        beside.write(async |tx| realms::update(&tx, &renamed, ver).await).await.expect("updates");

        for core in [&here, &there] {
            within(Duration::from_secs(2), "the new name", async || {
                let view = core.realm("lab").await.expect("reads").expect("is");
                view.realm.display_name.is_some()
            })
            .await;
        }
        let is_told =
            async || shared.change_of("realm", &realm.realm.id, "lab").is_some_and(|told| told.ver > ver);
        within(Duration::from_secs(2), "the change is published", is_told).await;
        // Both nodes may have been publishing it; after this pause neither is.
        tokio::time::sleep(Duration::from_millis(1_100)).await;
        let told = shared.changes_seq();
        tokio::time::sleep(Duration::from_millis(2_500)).await;
        assert_eq!(shared.changes_seq(), told, "what was told is not told again");
        let (left, _) = changes::list(&beside, &changes::Cursor::default(), 10).await.expect("reads");
        assert!(!left.is_empty(), "the row tells a node that lost the answer to its COMMIT");
        there.store.close().await;
        stop(here).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn what_was_read_serves_while_the_database_is_away_and_after_a_restart() {
    let folder = Folder::new();
    let Some(place) = TestDatabase::server(&folder) else { return };
    let TestDatabase::Server(server) = &place else { return };
    fill(&store(&place).await).await;
    let core = node(&place, &folder.join("node"), None).await;
    let realm = core.realm("lab").await.expect("reads").expect("is");
    core.client(&realm, "shop").await.expect("reads").expect("is");
    core.find_user(&realm, "alice").await.expect("reads").expect("is");
    let files = async || count_files(&folder.join("node").join("copies")) >= 5;
    within(Duration::from_secs(5), "the disk cache is written", files).await;

    server.stop();
    core.caches.drop_all(&realm.realm.id);
    let realm = core.realm("lab").await.expect("is copied").expect("is");
    assert!(core.client(&realm, "shop").await.expect("is copied").is_some());
    assert!(core.find_user(&realm, "alice").await.is_err(), "who alice is was in memory alone");
    assert!(core.user(&realm, &"alice".into()).await.expect("is copied").is_some());
    let began = std::time::Instant::now();
    let stranger = core.client(&realm, "nobody").await;
    assert!(matches!(stranger, Err(Error::Unavailable(_))), "cannot tell is never no");
    assert!(began.elapsed() < Duration::from_secs(2));
    stop(core).await;

    let core = node(&place, &folder.join("node"), None).await;
    let realm = core.realm("lab").await.expect("is copied").expect("is");
    assert!(core.client(&realm, "shop").await.expect("is copied").is_some());
    assert!(core.user(&realm, &"alice".into()).await.expect("is copied").is_some());
    assert!(matches!(core.realm("other").await, Err(Error::Unavailable(_))));

    server.resume();
    let alice = "alice".into();
    let writes = async || {
        core.change_user(&realm, &alice, |user| user.first_name = Some("Alice".into())).await.is_ok()
    };
    within(Duration::from_secs(10), "a write goes through", writes).await;
    let found = users::find(&core.store, &realm.realm.id, &alice).await.expect("reads").expect("is");
    assert_eq!(found.value.first_name.as_deref(), Some("Alice"));
    let user = core.user(&realm, &alice).await.expect("reads").expect("is");
    assert_eq!(user.user.first_name.as_deref(), Some("Alice"));
    stop(core).await;
}

fn count_files(folder: &std::path::Path) -> usize {
    let entries = std::fs::read_dir(folder).into_iter().flatten().flatten();
    entries.map(|entry| if entry.path().is_dir() { count_files(&entry.path()) } else { 1 }).sum()
}
