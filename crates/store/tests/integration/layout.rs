//! Tests both storage layouts, and the change from the first to the second.

use std::sync::atomic::{AtomicUsize, Ordering};

use keyraft_model::{Group, Organization, ProviderEntries, Realm, RealmId, Role};
use keyraft_store::{
    Db, Error, changes, groups, identity_providers,
    layout::{self, Layout},
    organizations, realm_journal, realm_parts, realms, roles,
};
use serde_json::{Value, json};
use tokio::task::JoinSet;

use crate::support;

fn provider(alias: &str, secret: &str) -> Value {
    json!({ "alias": alias, "providerId": "oidc", "config": { "clientSecret": secret } })
}

/// Inserts a realm with the providers `b` and `a`, and a mapper of the latter.
async fn with_providers(db: &Db) -> RealmId {
    let realm = Realm {
        id: "r".into(),
        name: "r".into(),
        identity_providers: json!([provider("b", "first"), provider("a", "second")]).into(),
        identity_provider_mappers: json!([{ "id": "m", "name": "m", "identityProviderAlias": "a" }]).into(),
        ..Realm::default()
    };
    db.write(async |tx| realms::insert(&tx, &realm).await).await.expect("inserts");
    realm.id
}

async fn put_provider(db: &Db, realm: &RealmId, alias: &str, secret: &str) {
    let edit = |entries: &mut ProviderEntries| {
        entries.providers = json!([provider(alias, secret)]).into();
        Ok::<_, Error>(())
    };
    assert!(
        db.write(async |tx| identity_providers::change(&tx, realm, alias, &edit).await)
            .await
            .expect("writes")
    );
}

async fn providers(db: &Db, realm: &RealmId) -> Value {
    let found = realms::find(db, realm).await.expect("reads").expect("exists").value;
    let loaded = realm_parts::load(db, realm).await.expect("reads").expect("exists").realm;
    assert_eq!(
        (&found.identity_providers, found.identity_provider_mappers.len()),
        (&loaded.identity_providers, 1)
    );
    json!(found.identity_providers)
}

/// Adds a group, a role and an organization, each in a transaction of its own. Returns how often those ran.
async fn add_parts(db: Db, realm: RealmId, name: String) -> usize {
    let group = Group { id: format!("g{name}").into(), name: name.clone(), ..Group::default() };
    let role = Role { id: format!("r{name}").into(), name: name.clone(), ..Role::default() };
    let organization =
        Organization { id: format!("o{name}").into(), alias: name.clone(), name, ..Organization::default() };
    let runs = AtomicUsize::new(0);
    for kind in 0..3 {
        let written = db.write(async |tx| {
            runs.fetch_add(1, Ordering::Relaxed);
            match kind {
                0 => groups::insert(&tx, &realm, &group).await.map(drop),
                1 => roles::insert(&tx, &realm, &role).await.map(drop),
                _ => organizations::insert(&tx, &realm, &organization).await.map(drop),
            }
        });
        written.await.expect("writes");
    }
    runs.into_inner()
}

/// Does what a node does after it has published the changes.
async fn number_entries(db: &Db) {
    let (rows, _) = changes::list(db, &changes::ChangeCursor::default(), 1_000).await.expect("reads");
    changes::delete(db, &rows.into_iter().map(|row| row.change).collect::<Vec<_>>()).await.expect("deletes");
}

#[tokio::test]
async fn new_database_leaves_the_row_of_a_realm_alone_when_its_parts_change() {
    for fresh in support::each().await {
        let db = &fresh.db;
        let realm = with_providers(db).await;
        let row = async || fresh.texts("SELECT doc || CAST(ver AS TEXT) FROM realm").await;
        let before = row().await;

        add_parts(db.clone(), realm.clone(), "one".into()).await;
        put_provider(db, &realm, "b", "third").await;
        put_provider(db, &realm, "0", "fourth").await;

        assert_eq!((db.layout(), row().await), (Layout::LATEST, before));
        let expected = json!([provider("b", "third"), provider("a", "second"), provider("0", "fourth")]);
        assert_eq!(providers(db, &realm).await, expected);
        let rows = fresh.texts("SELECT doc FROM identity_provider").await;
        assert!(rows.len() == 4 && !rows.concat().contains("third"), "secrets are sealed: {rows:?}");
    }
}

#[tokio::test]
async fn providers_stay_in_the_realm_until_the_upgrade_is_finalized() {
    for fresh in support::each().await {
        fresh.use_first_layout().await;
        let db = &fresh.db;
        let realm = with_providers(db).await;
        let unaware = support::connect(&fresh.url).await;
        let rows = async || fresh.texts("SELECT alias FROM identity_provider").await.len();
        put_provider(db, &realm, "b", "third").await;
        assert_eq!(rows().await, 0);

        layout::request(db).await.expect("asks");
        assert!(layout::is_requested(db).await.expect("reads"));
        layout::finalize(db).await.expect("finalizes");
        assert!(identity_providers::move_to_rows(db, &realm).await.expect("moves"));

        assert!(!layout::is_requested(db).await.expect("reads"));
        assert_eq!(rows().await, 3);
        assert!(!fresh.texts("SELECT doc FROM realm").await[0].contains("oidc"));
        assert!(!identity_providers::move_to_rows(db, &realm).await.expect("finds nothing"));
        assert_eq!(unaware.layout(), Layout::V1);
        put_provider(&unaware, &realm, "a", "fourth").await;
        assert_eq!(providers(db, &realm).await, json!([provider("b", "third"), provider("a", "fourth")]));
        assert_eq!(layout::refresh(&unaware).await.expect("reads"), Layout::LATEST);
    }
}

#[tokio::test]
async fn layout_of_a_later_release_is_refused() {
    for fresh in support::each().await {
        fresh.texts("UPDATE data_key SET created_ms = created_ms + 1 WHERE id = 'layout'").await;

        let refused = keyraft_store::migrate::run(&fresh.db, "test").await;

        assert!(
            matches!(&refused, Err(Error::Refused(why)) if why.contains("storage layout 3")),
            "{refused:?}"
        );
    }
}

#[tokio::test]
async fn providers_that_survive_the_restore_of_an_earlier_backup_are_refused() {
    for fresh in support::each().await {
        with_providers(&fresh.db).await;
        fresh.use_first_layout().await;

        let refused = keyraft_store::migrate::run(&fresh.db, "test").await;

        assert!(
            matches!(&refused, Err(Error::Refused(why)) if why.contains("an empty database")),
            "{refused:?}"
        );
        fresh.texts("DELETE FROM identity_provider").await;
        keyraft_store::migrate::run(&fresh.db, "test").await.expect("opens");
    }
}

#[tokio::test]
async fn journal_gives_each_change_once_whether_or_not_it_has_a_number() {
    for is_first_layout in [true, false] {
        for fresh in support::each().await {
            if is_first_layout {
                fresh.use_first_layout().await;
            }
            let db = &fresh.db;
            let realm = with_providers(db).await;
            let parts = realm_parts::load(db, &realm).await.expect("reads").expect("exists");
            realm_journal::require_unchanged(db, &parts).await.expect("nothing has changed");
            let mut position = parts.position.clone().expect("has a position");
            for round in 0..6 {
                add_parts(db.clone(), realm.clone(), round.to_string()).await;
                if round % 3 != 0 {
                    number_entries(db).await;
                }

                let delta =
                    realm_journal::since(db, &realm, &position).await.expect("reads").expect("continues");

                assert_eq!(Vec::from_iter(delta.ids), ["g", "o", "r"].map(|kind| format!("{kind}{round}")));
                assert_eq!([delta.groups.len(), delta.organizations.len(), delta.roles.len()], [1; 3]);
                position = delta.to;
            }
            let changed = realm_journal::require_unchanged(db, &parts).await;
            assert!(matches!(changed, Err(Error::Conflict { stale: true, .. })), "{changed:?}");
        }
    }
}

#[tokio::test]
async fn journal_does_not_continue_a_state_that_the_database_has_lost() {
    for is_numbered in [true, false] {
        for fresh in support::each().await {
            let db = &fresh.db;
            let realm = with_providers(db).await;
            let write = async |name: &str| {
                add_parts(db.clone(), realm.clone(), name.into()).await;
                if is_numbered {
                    number_entries(db).await;
                }
            };
            write("lost").await;
            let parts = realm_parts::load(db, &realm).await.expect("reads").expect("exists");

            fresh.texts("DELETE FROM realm_journal").await;
            write("later").await;

            let delta = realm_journal::since(db, &realm, &parts.position.expect("has a position")).await;
            assert!(delta.expect("reads").is_none());
        }
    }
}

#[tokio::test]
async fn concurrent_writers_of_different_parts_are_never_retried() {
    let Some(fresh) = support::postgres().await else { return };
    let realm = with_providers(&fresh.db).await;
    let parts = realm_parts::load(&fresh.db, &realm).await.expect("reads").expect("exists");
    let writers: JoinSet<_> =
        (0..48).map(|writer| add_parts(fresh.db.clone(), realm.clone(), writer.to_string())).collect();

    let (runs, ()) = tokio::join!(writers.join_all(), number_entries(&fresh.db));

    assert_eq!(runs, [3; 48]);
    let delta = realm_journal::since(&fresh.db, &realm, &parts.position.expect("has a position")).await;
    assert_eq!(delta.expect("reads").expect("continues").ids.len(), 3 * 48);
}
