//! Deletions of more rows than one batch, on every database.

use keyraft_model::{Client, Group, Organization, Realm, RealmId, Role, UnixMs, User};
use keyraft_store::{
    Db, Error, ReadSource as _, admin_events,
    changes::{self, ChangeKind},
    clients,
    dependents::{self, BATCH, DependentsCursor, DependentsOwner},
    events, groups, organizations, realms, roles, statements,
    users::{self, NewUser},
};

use crate::support;

/// More than one batch of every kind.
const USERS: usize = BATCH as usize + 100;

/// Runs any statement and returns the number of its rows.
async fn rows(db: &Db, text: String) -> usize {
    let mut sql = statements()[0];
    sql.text = text.leak();
    db.write(async |tx| tx.rows(sql, Vec::new()).await.map(|rows| rows.len())).await.expect(sql.text)
}

async fn count(db: &Db, table: &str, realm: &str) -> usize {
    rows(db, format!("SELECT 1 FROM {table} WHERE realm_id = '{realm}'")).await
}

/// Inserts one row for each of `number` users, whose id is `u`.
async fn insert(db: &Db, table: &str, number: usize, values: &str) {
    let numbers = format!(
        "WITH RECURSIVE s (n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM s WHERE n < {number}) \
         SELECT 'u' || CAST(n AS TEXT) AS u, n FROM s"
    );
    rows(db, format!("INSERT INTO {table} SELECT {values} FROM ({numbers}) AS numbers")).await;
}

/// Inserts a realm with `number` users.
async fn realm(db: &Db, id: &str, number: usize) -> RealmId {
    let realm = Realm { id: id.into(), name: id.into(), ..Realm::default() };
    db.write(async |tx| realms::insert(&tx, &realm).await).await.expect("inserts");
    insert(db, "usr", number, &format!("'{id}', u, u, '', '', u, '', '', '', '', 1, true, true, '{{}}', 1"))
        .await;
    realm.id
}

/// Takes the pending changes and returns whether one drops all cached users.
async fn drops_cached_users(db: &Db) -> bool {
    let (all, _) = changes::list(db, &changes::ChangeCursor::default(), 1_000).await.expect("reads");
    let all: Vec<_> = all.into_iter().map(|row| row.change).collect();
    changes::delete(db, &all).await.expect("deletes");
    all.iter().any(|change| change.kind == ChangeKind::Whole)
}

#[tokio::test]
async fn dependent_rows_go_in_batches_that_invalidate_caches_and_can_start_over() {
    for fresh in support::each().await {
        let db = &fresh.db;
        let id = &realm(db, "r", USERS).await;
        realm(db, "other", 3).await;
        let client = Client { id: "c".into(), client_id: "c".into(), ..Client::default() };
        let role = Role { id: "of-c".into(), client: Some("c".into()), ..Role::default() };
        let group = |id: &str, parent: &str| Group {
            id: id.into(),
            name: id.into(),
            parent: Some(parent.into()),
            ..Group::default()
        };
        db.write(async |tx| {
            clients::insert(&tx, id, &client).await?;
            roles::insert(&tx, id, &role).await?;
            groups::insert(&tx, id, &group("child", "g")).await?;
            groups::insert(&tx, id, &group("of-o", "o")).await
        })
        .await
        .expect("inserts");
        let role = "x".into();
        let group = "g".into();
        let organization = "o".into();

        for (owner, table, columns) in [
            (DependentsOwner::Role(&role), "usr_role", "u, 'x'"),
            (DependentsOwner::Group(&group), "usr_grp", "u, CASE WHEN n < 500 THEN 'g' ELSE 'child' END"),
            (DependentsOwner::Client(&client.id), "consent", "u, 'c', '{}', 1"),
            (DependentsOwner::Client(&client.id), "usr_role", "u, 'of-c'"),
            (DependentsOwner::Organization(&organization), "usr_grp", "u, 'of-o'"),
            (DependentsOwner::Organization(&organization), "org_invitation", "u, 'o', u, '', '', 1, '{}'"),
        ] {
            insert(db, table, USERS, &format!("'r', {columns}")).await;
            insert(db, table, 3, &format!("'other', {columns}")).await;
            drops_cached_users(db).await;
            let elsewhere = count(db, table, "other").await;
            let start = &DependentsCursor::default();
            let batch =
                async || db.write(async |tx| dependents::delete_batch(&tx, id, owner, start).await).await;

            assert!(batch().await.expect("deletes").is_some(), "{owner:?} {table}");
            assert_eq!(count(db, table, "r").await, 100, "{owner:?} {table}");
            assert!(drops_cached_users(db).await, "{owner:?} {table}");

            assert_eq!(batch().await.expect("deletes"), None, "{owner:?} {table}");
            assert_eq!((count(db, table, "r").await, count(db, table, "other").await), (0, elsewhere));
        }
    }
}

#[tokio::test]
async fn role_with_many_holders_is_deleted_in_one_transaction() {
    for fresh in support::each().await {
        let db = &fresh.db;
        let id = &realm(db, "r", 20_001).await;
        insert(db, "usr_role", 20_001, "'r', u, 'x'").await;
        insert(db, "usr_role", 3, "'r', u, 'kept'").await;

        db.write(async |tx| roles::delete(&tx, id, &"x".into()).await).await.expect("deletes");

        assert_eq!(count(db, "usr_role", "r").await, 3);
    }
}

#[tokio::test]
async fn member_list_of_a_deleted_organization_is_swept_unless_it_was_imported_again() {
    for fresh in support::each().await {
        let db = &fresh.db;
        let id = &realm(db, "r", USERS).await;
        for name in ["gone", "back"] {
            insert(db, "usr_org", USERS, &format!("'r', '{name}', u, false")).await;
            db.write(async |tx| organizations::delete(&tx, id, &name.into()).await).await.expect("deletes");
        }
        assert_eq!(count(db, "usr_org", "r").await, 200);
        let back = Organization { id: "back".into(), ..Organization::default() };
        db.write(async |tx| organizations::insert(&tx, id, &back).await).await.expect("inserts");

        organizations::sweep(db).await.expect("sweeps");

        assert_eq!(count(db, "usr_org", "r").await, 100);
        assert_eq!(organizations::count_members(db, id, &back.id).await.expect("counts"), 100);
        assert_eq!(rows(db, "SELECT 1 FROM server_state WHERE name LIKE 'deleted-%'".into()).await, 0);
    }
}

#[tokio::test]
async fn managed_members_are_found_across_pages() {
    for fresh in support::each().await {
        let db = &fresh.db;
        let id = &realm(db, "r", USERS).await;
        // In the order of their ids, a long run of unmanaged members comes between the managed ones.
        insert(db, "usr_org", USERS, "'r', 'o', u, n = 1 OR n BETWEEN 300 AND 799").await;

        let mut found = Vec::new();
        let mut next = Some(String::new());
        while let Some(after) = next {
            let (page, rest) =
                organizations::managed_after(db, id, &"o".into(), &after).await.expect("reads");
            assert!(page.len() <= organizations::MANAGED);
            found.extend(page);
            next = rest;
        }

        assert!(found.is_sorted_by(|a, b| a.as_str() < b.as_str()));
        assert_eq!(found.len(), 501);
    }
}

/// Tables and their rows. In `role_composite`, more than a batch share the first key column.
const OF_REALM: [(&str, &str); 21] = [
    ("deleted_client", "u, u, n, '{}'"),
    ("usage_day", "u, n, 1, 1"),
    ("org_event", "'o', n, n, u, '{}'"),
    ("removed_usr", "u, u, '', n"),
    ("user_job", "u, 'finished', '', n, n, '', 0, '', ''"),
    ("user_job_input", "'x', n, ''"),
    ("user_job_result", "'x', n, 'done', ''"),
    ("usr_role", "u, 'x'"),
    ("workflow", "u, '', n, n, '', 0"),
    ("workflow_run", "'x', u, '', n, n, true, 0, 0, '', n"),
    ("workflow_event", "u, '', '', n, n, '', 0"),
    ("usr_naming", "u, n, '', '', ''"),
    ("role_composite", "'x', u"),
    ("org_invitation", "u, 'o', u, '', '', 1, '{}'"),
    ("event", "u, n % 2, n, 'LOGIN', '', '', '', '{}'"),
    ("admin_event", "u, n % 2, n, '{}'"),
    ("branding_image", "u, '', 1, n, ''"),
    ("migrated_session", "u, u, n, false"),
    ("broker_login", "u, n, ''"),
    ("webhook_message", "'x', u, '', 'pending', n, n, '{}', ''"),
    ("revision", "u, 'users/', u, 0, u, n % 2, n, '{}'"),
];

async fn full_realm(db: &Db, id: &str, number: usize) -> RealmId {
    let realm = realm(db, id, number).await;
    for (table, columns) in OF_REALM {
        insert(db, table, number, &format!("'{id}', {columns}")).await;
    }
    insert(db, "server_state", number, &format!("'sign-in/{id}/' || u, '{id}', 1")).await;
    realm
}

#[tokio::test]
async fn large_realm_is_deleted_completely_without_affecting_others() {
    for fresh in support::each().await {
        let db = &fresh.db;
        full_realm(db, "kept", 3).await;
        let swept = &full_realm(db, "swept", 1_100).await;
        let replaced = &full_realm(db, "replaced", 1_100).await;

        db.write(async |tx| {
            realms::delete(&tx, swept).await?;
            realms::delete_with_rows(&tx, replaced).await?;
            Ok::<_, Error>(())
        })
        .await
        .expect("deletes");
        realms::sweep(db, swept).await.expect("sweeps");

        for table in OF_REALM.map(|(table, _)| table).into_iter().chain(["usr"]) {
            assert_eq!(rows(db, format!("SELECT 1 FROM {table}")).await, 3, "{table}");
            assert_eq!(count(db, table, "kept").await, 3, "{table}");
        }
        assert_eq!(rows(db, "SELECT 1 FROM server_state WHERE name LIKE 'sign-in/%'".into()).await, 3);
    }
}

#[tokio::test]
async fn events_are_counted_by_hour_found_by_id_and_filtered_by_failure() {
    const HOUR: i64 = 3_600_000;
    for fresh in support::each().await {
        let db = &fresh.db;
        let realm = &RealmId::from("r");
        let kinds = [
            (6, "LOGIN"),
            (7, "LOGIN"),
            (HOUR + 6, "LOGIN"),
            (HOUR + 7, "LOGIN_ERROR"),
            (HOUR + 8, "LOGOUT"),
        ];
        let stored = kinds.map(|(time, kind)| events::StoredEvent {
            id: time.to_string(),
            event: keyraft_model::Event {
                time: UnixMs(time),
                kind: keyraft_model::RecordedEventType::from_name(kind),
                realm_id: realm.clone(),
                client_id: Some("shop".into()),
                ..Default::default()
            },
        });
        events::insert(db, &stored, &[]).await.expect("inserts");

        let count = async |limit| {
            let counts = events::count_hourly(db, realm, UnixMs(7), limit).await.expect("counts");
            let mut counts: Vec<_> =
                counts.iter().map(|c| format!("{} {:?} {}", c.hour.0 / HOUR, c.group, c.count)).collect();
            counts.sort();
            counts
        };
        assert_eq!(
            count(9).await,
            [r#"0 SignIns { client_id: "shop" } 2"#, "1 FailedSignIns 1", "1 Others 1"]
        );
        assert_eq!(count(2).await, ["1 FailedSignIns 1", "1 Others 1"]);

        assert_eq!(events::find(db, realm, "7").await.expect("reads").as_ref(), Some(&stored[1]));
        assert_eq!(events::find(db, &"other".into(), "7").await.expect("reads"), None);

        let any = events::EventFilter::default;
        let start = events::EventCursor::start(true);
        for (filter, expected) in [
            (any(), &stored[..]),
            (events::EventFilter { only_failures: true, ..any() }, &stored[3..4]),
            (events::EventFilter { kind: Some(keyraft_model::EventType::Logout), ..any() }, &stored[4..]),
            (
                events::EventFilter { from: Some(UnixMs(7)), to: Some(UnixMs(HOUR + 6)), ..any() },
                &stored[1..3],
            ),
            (events::EventFilter { client_id: Some("shop".into()), ..any() }, &stored[..]),
            (events::EventFilter { client_id: Some(String::new()), ..any() }, &[]),
            (events::EventFilter { user_id: Some("".into()), ..any() }, &[]),
            (events::EventFilter { ip: Some(String::new()), ..any() }, &[]),
        ] {
            let filter = events::EventFilter { ascending: true, ..filter };
            let (found, _) = events::list(db, realm, &filter, &start, 9).await.expect("lists");
            assert_eq!(found, expected, "{filter:?}");
        }
    }
}

#[tokio::test]
async fn old_events_are_deleted_even_if_more_than_a_batch_share_one_time() {
    for fresh in support::each().await {
        let db = &fresh.db;
        let id = &full_realm(db, "r", 1_100).await;

        assert_eq!(events::delete_before(db, id, UnixMs(1)).await.expect("deletes"), 550);
        assert_eq!(admin_events::delete_before(db, id, UnixMs(2)).await.expect("deletes"), 1_100);
        assert_eq!(keyraft_store::revisions::delete_before(db, UnixMs(1)).await.expect("deletes"), 550);

        assert_eq!((count(db, "event", "r").await, count(db, "admin_event", "r").await), (550, 0));
    }
}

#[tokio::test]
async fn generated_users_share_one_change_unless_their_ids_derive_from_names() {
    for fresh in support::each().await {
        let db = &fresh.db;
        let id = &realm(db, "r", 1).await;
        drops_cached_users(db).await;
        let ids = (0..300).map(|n| if n < 290 { format!("random-{n}") } else { format!("f:ldap:{n}") });
        let all: Vec<_> =
            ids.map(|id| User { id: id.as_str().into(), username: id, ..User::default() }).collect();
        let new = |user| NewUser {
            user,
            credentials: &[],
            roles: &[],
            groups: &[],
            consents: &[],
            grant_ends: &[],
            api_keys: &[],
        };
        let new: Vec<_> = all.iter().map(new).collect();

        db.write(async |tx| users::insert_generated(&tx, id, &new, true).await).await.expect("inserts");

        assert_eq!((count(db, "usr", "r").await, count(db, "change", "r").await), (301, 11));
        assert!(!drops_cached_users(db).await);
        users::prefix_cache::refresh(db).await.expect("refreshes");
        assert_eq!((count(db, "usr_naming", "r").await, count(db, "change", "r").await), (0, 0));
    }
}
