//! Tests leases, epochs, server documents and the sealing of secrets, on every database.

use keyraft_model::{Client, Component, Credential, Realm, User};
use keyraft_store::{clients, cluster, components, credentials, leases, realms, server_state, users};
use tokio::task::JoinSet;

use crate::support::{self, TestDb};

#[tokio::test]
async fn lease_has_one_holder_and_its_fence_increases_per_holder() {
    for fresh in support::each().await {
        let db = &fresh.db;
        let first = leases::take(db, "job", "a", 60_000).await.expect("runs").expect("is free");

        assert_eq!(leases::take(db, "job", "a", 60_000).await.expect("runs"), Some(first));
        assert_eq!(leases::take(db, "job", "b", 60_000).await.expect("runs"), None);
        leases::release(db, "job", "a").await.expect("runs");
        assert_eq!(leases::take(db, "job", "b", 60_000).await.expect("runs"), Some(first + 1));

        // Concurrently: the database aborts all but one, and the retries hide that from the callers.
        let mut race = JoinSet::new();
        for holder in ["a", "b", "c", "d", "e", "f"] {
            let db = db.clone();
            race.spawn(async move { leases::take(&db, "race", holder, 60_000).await });
        }
        let fences = race.join_all().await.into_iter().filter_map(|fence| fence.expect("runs"));
        assert_eq!(fences.collect::<Vec<_>>(), [1]);
    }
}

#[tokio::test]
async fn epoch_is_formed_once_and_later_writers_read_the_first() {
    for fresh in support::each().await {
        let db = &fresh.db;
        assert_eq!(cluster::newest(db).await.expect("reads"), None);

        let mine = cluster::form(db, 1, "lab", "[a]", "[a]").await.expect("runs");
        let theirs = cluster::form(db, 1, "other", "[b]", "[b]").await.expect("runs");

        assert_eq!((mine.name.as_str(), mine.founders.as_str()), ("lab", "[a]"));
        assert_eq!(theirs, mine);
        let next = cluster::form(db, 2, "lab", "[c]", "[c]").await.expect("runs");
        assert_eq!((next.epoch, next.founders.as_str()), (2, "[c]"));
    }
}

#[tokio::test]
async fn stale_member_lists_and_lower_boots_are_ignored() {
    for fresh in support::each().await {
        let db = &fresh.db;
        cluster::form(db, 1, "lab", "[a]", "[a]").await.expect("runs");

        cluster::set_members(db, 1, 7, "[a, b]").await.expect("runs");
        cluster::set_members(db, 1, 6, "[]").await.expect("runs");
        let mut noted = Vec::new();
        for boot in [1, 2, 2, 1, 3] {
            noted.push(cluster::record_boot(db, 1, 65, boot).await.expect("runs"));
        }

        let row = cluster::newest(db).await.expect("reads").expect("is there");
        assert_eq!((row.members.as_str(), row.members_at), ("[a, b]", 7));
        assert_eq!(noted, [true, true, false, false, true]);
        assert!(cluster::record_boot(db, 2, 65, 1).await.expect("runs"), "another epoch counts anew");
    }
}

#[tokio::test]
async fn server_document_is_written_by_compare_and_swap() {
    for fresh in support::each().await {
        let db = &fresh.db;
        assert!(server_state::put(db, "formed", "a", None).await.expect("writes"));
        assert!(!server_state::put(db, "formed", "b", None).await.expect("writes"));
        let found = server_state::find(db, "formed").await.expect("reads").expect("is there");

        assert!(server_state::put(db, "formed", "c", Some(found.ver)).await.expect("writes"));
        assert!(!server_state::put(db, "formed", "d", Some(found.ver)).await.expect("writes"));
    }
}

#[tokio::test]
async fn secrets_are_sealed_in_rows_and_opened_on_read() {
    for fresh in support::each().await {
        let mut realm = Realm { id: "r".into(), name: "R".into(), ..Realm::default() };
        realm.smtp_server.insert("password".into(), "letmein".into());
        let db = &fresh.db;
        let id = &realm.id;
        let client = Client {
            id: "c".into(),
            client_id: "shop".into(),
            secret: Some("s3cret".into()),
            ..Client::default()
        };
        let mut key = Component { id: "k".into(), provider_type: "keys".into(), ..Component::default() };
        key.config.insert("privateKey".into(), vec!["s3cret".into()]);
        let otp = Credential {
            id: "o".into(),
            kind: "otp".into(),
            secret_data: "s3cret".into(),
            ..Credential::default()
        };
        let alice = User { id: "1".into(), username: "alice".into(), ..User::default() };
        db.write(async |tx| {
            realms::insert(&tx, &realm).await?;
            users::insert(&tx, id, &alice, true).await?;
            clients::insert(&tx, id, &client).await?;
            components::insert(&tx, id, &key).await?;
            credentials::insert(&tx, id, &"1".into(), &otp).await
        })
        .await
        .expect("inserts");

        let found = clients::find_by_client_id(db, id, "shop").await.expect("reads").expect("is there");
        assert_eq!(found.value.secret.as_deref(), Some("s3cret"));
        assert_eq!(components::find(db, id, &"k".into()).await.expect("reads").expect("is there").value, key);
        assert_eq!(
            credentials::list(db, id, &"1".into()).await.expect("reads")[0].value.secret_data,
            "s3cret"
        );
        for table in ["client", "component", "credential", "realm"] {
            for doc in docs(&fresh, table).await {
                assert!(
                    doc.contains("sealed:") && !doc.contains("s3cret") && !doc.contains("letmein"),
                    "{doc}"
                );
            }
        }
    }
}

async fn docs(fresh: &TestDb, table: &str) -> Vec<String> {
    use sqlx::{Connection, Row};
    let text = sqlx::AssertSqlSafe(format!("SELECT doc FROM {table}"));
    if fresh.url.starts_with("sqlite") {
        let mut connection = sqlx::SqliteConnection::connect(&fresh.url).await.expect("connects");
        let rows = sqlx::query(text).fetch_all(&mut connection).await.expect("reads");
        rows.iter().map(|row| row.get(0)).collect()
    } else {
        let mut connection = sqlx::PgConnection::connect(&fresh.url).await.expect("connects");
        let rows = sqlx::query(text).fetch_all(&mut connection).await.expect("reads");
        rows.iter().map(|row| row.get(0)).collect()
    }
}

#[tokio::test]
async fn deletion_is_announced_above_a_version_from_a_clock_that_is_ahead() {
    use sqlx::Connection as _;
    const AHEAD: i64 = i64::MAX / 2;
    let fresh = support::sqlite().await;
    let realm = Realm { id: "r".into(), name: "r".into(), ..Realm::default() };
    let user = User { id: "u".into(), username: "u".into(), ..User::default() };
    let client = Client { id: "c".into(), client_id: "c".into(), ..Client::default() };
    let inserted = fresh.db.write(async |tx| {
        realms::insert(&tx, &realm).await?;
        users::insert(&tx, &realm.id, &user, true).await?;
        clients::insert(&tx, &realm.id, &client).await
    });
    inserted.await.expect("inserts");
    let mut connection = sqlx::SqliteConnection::connect(&fresh.url).await.expect("connects");
    let update =
        sqlx::AssertSqlSafe(format!("UPDATE usr SET ver = {AHEAD}; UPDATE client SET ver = {AHEAD}"));
    sqlx::raw_sql(update).execute(&mut connection).await.expect("updates");

    let deleted = fresh.db.write(async |tx| {
        users::delete(&tx, &realm.id, &user.id).await?;
        clients::delete(&tx, &realm.id, &client.id).await
    });
    assert!(deleted.await.expect("deletes"));

    let count = sqlx::query_scalar("SELECT count(*) FROM change WHERE ver > $1").bind(AHEAD);
    assert_eq!(count.fetch_one(&mut connection).await.ok(), Some(2_i64));
}
