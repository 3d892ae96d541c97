//! The number of connections that a busy node opens.

use std::{sync::Arc, time::Duration};

use keyraft_store::{Db, DbFlavor, DbSettings, users};
use sqlx::{AssertSqlSafe, Connection as _, PgConnection};
use tokio::{task::JoinSet, time::sleep};

use crate::{Wait, faults::parse_url, ready_if, support};

const INITIAL: u32 = 4;
const CALLERS: u32 = 10;

/// Runs transactions that each hold a connection for a moment, from more callers than there are connections.
async fn burst(db: &Db) {
    let mut callers = JoinSet::new();
    for _ in 0..CALLERS {
        let db = db.clone();
        callers.spawn(async move {
            for _ in 0..5 {
                let read = db.read(async |tx| {
                    sleep(Duration::from_millis(20)).await;
                    users::find_by_username(&tx, &"r".into(), "nobody").await
                });
                read.await.expect("reads");
            }
        });
    }
    callers.join_all().await;
}

fn open_connections(db: &Db) -> u32 {
    let usage = db.pool_usage();
    usage.idle + usage.used
}

#[tokio::test]
async fn pool_grows_only_if_it_may_and_the_database_has_room() {
    let Some(server) = support::server().await else { return };
    if server.db.flavor() != DbFlavor::Postgres {
        return;
    }
    let open = async |may_grow| {
        let settings = DbSettings { max_connections: INITIAL, may_grow, ..DbSettings::new(&server.url) };
        Db::open(&settings, Arc::new(support::Marker)).await.expect("opens")
    };

    let fixed = open(false).await;
    burst(&fixed).await;
    assert_eq!(open_connections(&fixed), INITIAL);

    // Other tests share the server, and may leave no room for a while.
    let growing = open(true).await;
    let has_grown = async || {
        burst(&growing).await;
        ready_if!(open_connections(&growing) >= CALLERS, "{:?}", growing.pool_usage())
    };
    Wait::within(Duration::from_mins(1)).until(has_grown).await.expect("grows");

    let (_, _, name) = parse_url(&server.url);
    let mut operator = PgConnection::connect(&server.url).await.expect("connects");
    let limit = format!("ALTER DATABASE {name} CONNECTION LIMIT 40");
    sqlx::raw_sql(AssertSqlSafe(limit)).execute(&mut operator).await.expect("sets the limit");
    let cramped = open(true).await;
    burst(&cramped).await;
    assert_eq!((cramped.pool_usage().max, open_connections(&cramped)), (INITIAL, INITIAL));
}
