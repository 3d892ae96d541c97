//! Tests reads and writes while the database fails in various ways.
//!
//! A proxy between the store and PostgreSQL drops responses, cuts or refuses connections, or hangs. On a machine
//! without PostgreSQL these tests are skipped.

use std::{
    path::PathBuf,
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
    },
    time::{Duration, Instant},
};

use keyraft_model::{Realm, RealmId, User};
use keyraft_store::{
    Db, DbSettings, Error, Isolation, Tx, UserQuery, Versioned, data_keys, migrate, realms, server_state,
    users,
};
use sqlx::{Connection as _, PgConnection};
use tokio::task::JoinSet;

use crate::support;
use crate::{
    Wait,
    fault_proxy::{Condition, Fault, FaultProxy, Point, Upstream},
    ready_if,
};

/// The time within which a caller gets `Unavailable`, with a margin for a busy machine.
const TIME_LIMIT: Duration = Duration::from_millis(2_500);
const CONNECTIONS: u32 = 4;

/// A store behind the proxy, and one that connects directly to the same database.
struct Fixture {
    db: Db,
    direct: support::TestDb,
    proxy: FaultProxy,
    realm: RealmId,
    runs: AtomicUsize,
}

impl Fixture {
    /// Returns `None` without PostgreSQL.
    async fn open() -> Option<Self> {
        let direct = support::server().await?;
        let realm = Realm { id: "r".into(), name: "r".into(), ..Realm::default() };
        direct.db.write(async |tx| realms::insert(&tx, &realm).await).await.expect("inserts");
        let (upstream, user, name) = parse_url(&direct.url);
        let proxy = FaultProxy::start(upstream).await.expect("listens");
        let url = format!("postgres://{user}@127.0.0.1:{}/{name}?sslmode=disable", proxy.port());
        let settings = DbSettings { max_connections: CONNECTIONS, ..DbSettings::new(url) };
        let db = Db::open(&settings, Arc::new(support::Marker)).await.expect("opens");
        Some(Self { db, direct, proxy, realm: realm.id, runs: AtomicUsize::new(0) })
    }

    /// Adds a user with a new name in every run of the transaction, so that duplicate commits can be counted.
    async fn add(&self) -> Result<String, Error> {
        self.db
            .write(async |tx| {
                let run = self.runs.fetch_add(1, Ordering::SeqCst);
                let name = format!("user-{run}");
                let user = User { id: name.as_str().into(), username: name.clone(), ..User::default() };
                users::find_by_username(&tx, &self.realm, &name).await?;
                users::insert(&tx, &self.realm, &user, true).await?;
                Ok(name)
            })
            .await
    }

    /// Returns the existing usernames, read directly from the database.
    async fn names(&self) -> Vec<String> {
        let found = users::search(&self.direct.db, &self.realm, &UserQuery::default(), 0, 100).await;
        found.expect("reads").into_iter().map(|found| found.value.username).collect()
    }

    async fn read(&self) -> Result<(), Error> {
        users::find_by_username(&self.db, &self.realm, "nobody").await.map(|_| ())
    }

    /// Uses every connection at once, so that a leaked one is detected.
    async fn has_all_connections(&self) -> bool {
        let all = (0..CONNECTIONS).map(|_| async {
            self.db.read(async |tx| users::find_by_username(&tx, &self.realm, "nobody").await).await.is_ok()
        });
        all_of(all).await.into_iter().all(|is_ok| is_ok)
    }

    async fn heals_within(&self, limit: Duration) -> Duration {
        let began = Instant::now();
        let healed =
            Wait::within(limit).until(async || ready_if!(self.has_all_connections().await, "unavailable"));
        healed.await.expect("heals");
        assert!(self.proxy.connections() <= CONNECTIONS as usize, "{} connections", self.proxy.connections());
        began.elapsed()
    }
}

/// Returns the server, user and database name of a URL.
pub(crate) fn parse_url(url: &str) -> (Upstream, String, String) {
    let rest = url.strip_prefix("postgres://").or_else(|| url.strip_prefix("postgresql://"));
    let (rest, options) =
        rest.and_then(|rest| rest.split_once('?')).or(rest.map(|rest| (rest, ""))).expect("an address");
    let (authority, name) = rest.split_once('/').expect("a database");
    let (user, authority) = authority.rsplit_once('@').expect("a user");
    let socket = options.split('&').find_map(|option| option.strip_prefix("host="));
    let upstream = if let Some(folder) = socket {
        Upstream::Unix(PathBuf::from(folder).join(".s.PGSQL.5432"))
    } else {
        let (host, port) = authority.split_once(':').unwrap_or((authority, "5432"));
        Upstream::Tcp(host.to_owned(), port.parse().expect("a port"))
    };
    (upstream, user.to_owned(), name.to_owned())
}

async fn all_of<F: Future>(futures: impl Iterator<Item = F>) -> Vec<F::Output> {
    let mut waiting: Vec<_> = futures.map(|future| (Box::pin(future), None)).collect();
    std::future::poll_fn(move |cx| {
        for (future, output) in &mut waiting {
            if output.is_none()
                && let std::task::Poll::Ready(ready) = future.as_mut().poll(cx)
            {
                *output = Some(ready);
            }
        }
        if waiting.iter().any(|(_, output)| output.is_none()) {
            return std::task::Poll::Pending;
        }
        std::task::Poll::Ready(waiting.iter_mut().filter_map(|(_, output)| output.take()).collect())
    })
    .await
}

fn is_unavailable<T>(result: &Result<T, Error>) -> bool {
    matches!(result, Err(Error::Unavailable { .. }))
}

#[tokio::test]
async fn commit_with_a_lost_response_is_detected() {
    let Some(fixture) = Fixture::open().await else { return };
    fixture.proxy.at(Point::Commit, Fault::LoseAnswer);

    let name = fixture.add().await.expect("it was committed");

    assert!(fixture.proxy.is_done());
    assert_eq!((fixture.names().await, fixture.runs.load(Ordering::SeqCst)), (vec![name], 1));
}

#[tokio::test]
async fn commit_that_never_arrived_is_retried() {
    let Some(fixture) = Fixture::open().await else { return };
    fixture.proxy.at(Point::Commit, Fault::LoseRequest);

    let name = fixture.add().await.expect("it is done");

    assert_eq!((fixture.names().await, fixture.runs.load(Ordering::SeqCst)), (vec![name], 2));
}

#[tokio::test]
async fn late_commit_is_not_applied_twice() {
    let Some(fixture) = Fixture::open().await else { return };
    for (late, round) in [0, 20, 60, 150, 600].into_iter().zip(1..) {
        fixture.proxy.at(Point::Commit, Fault::Late(Duration::from_millis(late)));

        let added = fixture.add().await;

        tokio::time::sleep(Duration::from_millis(late + 300)).await;
        let names = fixture.names().await;
        assert_eq!(names.len(), round, "{late} ms late: {names:?}");
        match added {
            Ok(name) => assert!(names.contains(&name), "{late} ms late: {name} of {names:?}"),
            Err(error) => assert!(matches!(error, Error::OutcomeUnknown), "{late} ms late: {error}"),
        }
    }
}

#[tokio::test]
async fn lost_commit_without_change_rows_is_unknown_and_not_retried() {
    let Some(fixture) = Fixture::open().await else { return };
    fixture.proxy.at(Point::Commit, Fault::LoseAnswer);
    let key = data_keys::WrappedKey { id: "k".into(), wrapped: "w".into() };

    let inserted = data_keys::insert_first(&fixture.db, &key).await;

    assert!(matches!(inserted, Err(Error::OutcomeUnknown)), "{inserted:?}");
    assert_eq!(data_keys::list(&fixture.direct.db).await.expect("reads"), [key]);
}

#[tokio::test]
async fn connection_cut_during_a_transaction_is_retried() {
    let Some(fixture) = Fixture::open().await else { return };
    for (statement, round) in (1..=2).zip(1..) {
        for (fault, more) in [(Fault::LoseRequest, 0), (Fault::LoseAnswer, 1)] {
            fixture.proxy.at(Point::Statement(statement), fault);
            fixture.add().await.expect("it is done");
            assert!(fixture.proxy.is_done());
            assert_eq!(fixture.names().await.len(), 2 * round - 1 + more, "{fault:?} at {statement}");
        }
    }
}

#[tokio::test]
async fn serialization_conflict_is_retried_a_limited_number_of_times() {
    let Some(fixture) = Fixture::open().await else { return };
    for point in [Point::Statement(1), Point::Statement(2), Point::Commit] {
        for code in ["40001", "40P01"] {
            for _ in 0..3 {
                fixture.proxy.at(point, Fault::Refuse(code));
            }
            let before = fixture.runs.load(Ordering::SeqCst);
            fixture.add().await.expect("it is done in the end");
            assert_eq!(fixture.runs.load(Ordering::SeqCst) - before, 4, "{code} at {point:?}");
        }
    }
    let before = (fixture.runs.load(Ordering::SeqCst), fixture.names().await.len(), Instant::now());
    for _ in 0..24 {
        fixture.proxy.at(Point::Statement(1), Fault::Refuse("40001"));
    }
    assert!(is_unavailable(&fixture.add().await));
    assert_eq!(fixture.runs.load(Ordering::SeqCst) - before.0, 24);
    assert_eq!(fixture.names().await.len(), before.1);
    assert!(before.2.elapsed() < Duration::from_secs(10));
}

#[tokio::test]
async fn concurrent_writes_of_different_users_all_succeed_in_an_empty_database() {
    let Some(Fixture { direct, realm, .. }) = Fixture::open().await else { return };
    let writers: JoinSet<_> =
        (0..16).map(|writer| add_and_update(direct.db.clone(), realm.clone(), writer)).collect();
    for written in writers.join_all().await {
        written.expect("no writer runs out of retries");
    }
    assert_eq!(users::count(&direct.db, &realm, &UserQuery::default()).await.expect("counts"), 16 * 25);
}

/// Adds 25 users with an attribute, and updates each.
async fn add_and_update(db: Db, realm: RealmId, writer: u32) -> Result<(), Error> {
    for number in 0..25 {
        let name = format!("user-{writer}-{number}");
        let mut user = User { id: name.as_str().into(), username: name.clone(), ..User::default() };
        user.attributes.insert("externalId".into(), vec![name]);
        let realm = &realm;
        let user = &user;
        let ver = db.write(async |tx| users::insert(&tx, realm, user, true).await).await?;
        let stored = Versioned { value: user.clone(), ver };
        let mut changed = user.clone();
        changed.attributes.insert("externalId".into(), vec![format!("{}-2", user.username)]);
        db.write(async |tx| users::update(&tx, realm, &stored, &changed, true).await).await?;
    }
    Ok(())
}

/// Adds a user in a transaction that has read all other users.
async fn add_to_all(tx: &Tx, realm: &RealmId, name: &str) -> Result<(), Error> {
    users::search(tx, realm, &UserQuery::default(), 0, 100).await?;
    let user = User { id: name.into(), username: name.into(), ..User::default() };
    users::insert(tx, realm, &user, true).await.map(|_| ())
}

#[tokio::test]
async fn long_transaction_is_not_retried_because_of_concurrent_writes() {
    let Some(Fixture { direct, realm, runs, .. }) = Fixture::open().await else { return };
    for (isolation, expected) in [(Isolation::ReadCommitted, 1), (Isolation::Serializable, 2)] {
        runs.store(0, Ordering::SeqCst);
        let long = format!("long {isolation:?}");
        let other = format!("other {isolation:?}");
        let added = direct.db.write_long(isolation, async |tx| {
            users::search(&tx, &realm, &UserQuery::default(), 0, 100).await?;
            if runs.fetch_add(1, Ordering::SeqCst) == 0 {
                direct.db.write(async |tx| add_to_all(&tx, &realm, &other).await).await?;
            }
            add_to_all(&tx, &realm, &long).await
        });
        added.await.expect("it is done in the end");
        assert_eq!(runs.load(Ordering::SeqCst), expected, "{isolation:?}");
    }
}

#[tokio::test]
async fn every_sqlstate_maps_to_the_expected_error() {
    let Some(fixture) = Fixture::open().await else { return };
    for code in ["57P01", "57P03", "08006", "53300", "0A000"] {
        fixture.proxy.at(Point::Statement(1), Fault::Refuse(code));
        assert!(fixture.add().await.is_ok(), "{code} is retried");
        fixture.proxy.at(Point::Statement(1), Fault::Refuse(code));
        assert!(fixture.read().await.is_ok(), "{code} is retried");
    }
    for code in ["25006", "53100", "53200", "57014", "XXUUU", "XXC02", "58C00"] {
        let before = fixture.runs.load(Ordering::SeqCst);
        fixture.proxy.at(Point::Statement(1), Fault::Refuse(code));
        assert!(is_unavailable(&fixture.add().await), "{code}");
        assert_eq!(fixture.runs.load(Ordering::SeqCst) - before, 1, "{code} is not retried");
        fixture.heals_within(TIME_LIMIT).await;
    }
    fixture.proxy.at(Point::Statement(1), Fault::Refuse("23505"));
    assert!(matches!(fixture.add().await, Err(Error::Conflict { stale: false, .. })));
    let before = fixture.names().await.len();
    for (code, added) in [("40003", 1), ("XXUUU", 2)] {
        fixture.proxy.at(Point::Commit, Fault::Refuse(code));
        fixture.add().await.expect("it was not committed, so it is done again");
        assert_eq!(fixture.names().await.len(), before + added, "{code}");
    }
}

#[tokio::test]
async fn hung_database_is_unavailable_in_time_and_leaks_no_connection() {
    let Some(fixture) = Fixture::open().await else { return };
    assert!(fixture.has_all_connections().await);
    for stranded in [false, true] {
        fixture.proxy.set(Condition::Silent);

        let began = Instant::now();
        let reads = all_of((0..20).map(|_| fixture.read())).await;
        assert!(reads.iter().all(is_unavailable) && began.elapsed() < TIME_LIMIT, "{:?}", began.elapsed());
        let began = Instant::now();
        let writes = all_of((0..20).map(|_| fixture.add())).await;
        assert!(writes.iter().all(is_unavailable) && began.elapsed() < TIME_LIMIT, "{:?}", began.elapsed());
        assert!(fixture.db.is_unavailable());

        if stranded {
            fixture.proxy.strand();
        }
        fixture.proxy.set(Condition::Clear);
        fixture.heals_within(Duration::from_secs(10)).await;
        assert!(!fixture.db.is_unavailable());
    }
    assert_eq!(fixture.names().await, Vec::<String>::new());
}

#[tokio::test]
async fn hang_during_a_transaction_ends_it_in_time() {
    let Some(fixture) = Fixture::open().await else { return };
    let began = fixture
        .db
        .write(async |tx| {
            let user = User { id: "u".into(), username: "u".into(), ..User::default() };
            users::insert(&tx, &fixture.realm, &user, true).await?;
            users::find_by_username(&tx, &fixture.realm, "u").await?;
            fixture.proxy.set(Condition::Silent);
            let began = Instant::now();
            assert!(is_unavailable(&users::find_by_username(&tx, &fixture.realm, "u").await));
            Err::<(), _>(StartTime(began))
        })
        .await
        .expect_err("nothing was written");

    assert!(began.0.elapsed() < TIME_LIMIT, "{:?}", began.0.elapsed());
    fixture.proxy.set(Condition::Clear);
    fixture.heals_within(Duration::from_secs(10)).await;
    assert_eq!(fixture.names().await, Vec::<String>::new());
}

/// A start time, returned as an error because that is the only way out of the closure.
#[derive(Debug)]
struct StartTime(Instant);

impl From<Error> for StartTime {
    fn from(error: Error) -> Self {
        panic!("{error}")
    }
}

#[tokio::test]
async fn stranded_connections_are_not_tried_one_after_another() {
    let Some(fixture) = Fixture::open().await else { return };
    // Two at once, to open two connections: with only one, a stranded response cannot be distinguished from a slow one.
    let both = fixture.db.read(async |_| fixture.read().await).await;
    both.expect("both are made");
    // They go back into the pool in the background.
    tokio::time::sleep(Duration::from_millis(500)).await;
    fixture.proxy.strand();

    let began = Instant::now();
    assert!(is_unavailable(&fixture.read().await));
    assert!(fixture.read().await.is_ok() && fixture.add().await.is_ok());
    assert!(began.elapsed() < TIME_LIMIT, "{:?}", began.elapsed());
}

#[tokio::test]
async fn broken_database_is_unavailable_in_time_and_recovers() {
    let Some(fixture) = Fixture::open().await else { return };
    fixture.proxy.set(Condition::Broken);

    let began = Instant::now();
    assert!(is_unavailable(&fixture.read().await) && is_unavailable(&fixture.add().await));
    assert!(began.elapsed() < 2 * TIME_LIMIT, "{:?}", began.elapsed());

    fixture.proxy.set(Condition::Clear);
    fixture.heals_within(Duration::from_secs(10)).await;
}

#[tokio::test]
async fn slow_statement_is_awaited_while_the_database_responds_to_others() {
    let Some(fixture) = Fixture::open().await else { return };
    fixture.proxy.set(Condition::Slow(Duration::from_millis(250)));

    let began = Instant::now();
    fixture.add().await.expect("a slow database is not unavailable");
    assert!(began.elapsed() > Duration::from_secs(1));
    assert!(!fixture.db.is_unavailable());
}

#[tokio::test]
async fn cancelled_caller_leaves_no_open_transaction() {
    let Some(fixture) = Fixture::open().await else { return };
    fixture.proxy.set(Condition::Slow(Duration::from_millis(60)));
    for limit in (10..300).step_by(20) {
        let limit = Duration::from_millis(limit);
        all_of((0..CONNECTIONS).map(async |_| drop(tokio::time::timeout(limit, fixture.add()).await))).await;
    }
    fixture.proxy.set(Condition::Clear);
    fixture.heals_within(Duration::from_secs(5)).await;

    // Written outside any transaction: visible to others immediately, or never if a transaction was left open.
    for round in 0..2 * CONNECTIONS {
        let name = format!("state-{round}");
        assert!(server_state::put(&fixture.db, &name, "{}", None).await.expect("writes"));
        assert!(server_state::find(&fixture.direct.db, &name).await.expect("reads").is_some(), "{name}");
    }
}

#[tokio::test]
async fn cockroach_outages_are_unavailable_in_time_and_unhealthy() {
    let Some(fixture) = Fixture::open().await else { return };
    for weather in
        [Condition::Refusing("XXUUU"), Condition::Refusing("XXC02"), Condition::Stalled, Condition::Draining]
    {
        assert!(fixture.has_all_connections().await && fixture.read().await.is_ok());
        fixture.proxy.set(weather);

        let began = Instant::now();
        let (read, write, plan, ping) =
            tokio::join!(fixture.read(), fixture.add(), migrate::plan(&fixture.db), fixture.db.ping());

        assert!(began.elapsed() < TIME_LIMIT, "{weather:?}: {:?}", began.elapsed());
        assert!(is_unavailable(&read) && is_unavailable(&write), "{weather:?}: {read:?} {write:?}");
        assert!(is_unavailable(&plan) && is_unavailable(&ping), "{weather:?}: {plan:?} {ping:?}");
        assert!(!fixture.db.is_healthy(), "{weather:?}");
        fixture.proxy.set(Condition::Clear);
        fixture.heals_within(Duration::from_secs(10)).await;
    }
    assert_eq!(fixture.names().await, Vec::<String>::new());
}

#[tokio::test]
async fn one_hanging_table_is_unavailable_in_time_while_others_are_served() {
    let Some(fixture) = Fixture::open().await else { return };
    let mut other = PgConnection::connect(&fixture.direct.url).await.expect("connects");
    sqlx::raw_sql("BEGIN; LOCK TABLE usr").execute(&mut other).await.expect("locks");
    let served = async {
        loop {
            server_state::find(&fixture.db, "anything").await.expect("reads another table");
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
    };

    let began = Instant::now();
    let read = tokio::select! { read = fixture.read() => read, () = served => Ok(()) };

    // A probe that got its connection late, on a busy machine, is repeated.
    assert!(
        is_unavailable(&read) && began.elapsed() < 4 * TIME_LIMIT,
        "{read:?} after {:?}",
        began.elapsed()
    );
    assert!(!fixture.db.is_healthy() && !fixture.db.is_unavailable());
    other.close().await.expect("closes");
    fixture.read().await.expect("reads");
    assert!(fixture.db.is_healthy());
}

#[tokio::test]
async fn statement_that_waits_for_a_row_lock_is_not_an_outage() {
    let Some(fixture) = Fixture::open().await else { return };
    assert!(fixture.has_all_connections().await);
    let mut other = PgConnection::connect(&fixture.direct.url).await.expect("connects");
    let insert = "BEGIN; INSERT INTO server_state (name, ver, doc) VALUES ('held', 1, '{}')";
    sqlx::raw_sql(insert).execute(&mut other).await.expect("inserts");
    let release = async {
        tokio::time::sleep(Duration::from_secs(3)).await;
        sqlx::raw_sql("ROLLBACK").execute(&mut other).await.expect("rolls back");
    };

    let (put, ()) = tokio::join!(server_state::put(&fixture.db, "held", "{}", None), release);

    assert!(put.expect("waits for the lock"));
}

#[tokio::test]
async fn read_only_error_replaces_the_connections() {
    let Some(fixture) = Fixture::open().await else { return };
    let (upstream, user, name) = parse_url(&fixture.direct.url);
    let mut other = PgConnection::connect(&fixture.direct.url).await.expect("connects");
    let mut set = async |value| {
        let statement = format!("ALTER DATABASE {name} SET default_transaction_read_only = {value}");
        sqlx::raw_sql(sqlx::AssertSqlSafe(statement)).execute(&mut other).await.expect("alters");
    };
    set("on").await;
    let proxy = FaultProxy::start(upstream).await.expect("listens");
    let db =
        support::connect(&format!("postgres://{user}@127.0.0.1:{}/{name}?sslmode=disable", proxy.port()))
            .await;
    db.ping().await.expect("a read-only database serves reads");
    // The connection goes back into the pool in the background.
    tokio::time::sleep(Duration::from_millis(500)).await;
    set("off").await;

    assert!(is_unavailable(&server_state::put(&db, "a", "{}", None).await));
    assert!(server_state::put(&db, "a", "{}", None).await.expect("writes on a new connection"));
}

#[tokio::test]
async fn another_host_takes_over_from_one_that_hangs_or_drains() {
    let Some(fixture) = Fixture::open().await else { return };
    let (upstream, user, name) = parse_url(&fixture.direct.url);
    let proxies = [&fixture.proxy, &FaultProxy::start(upstream).await.expect("listens")];
    let hosts = proxies.map(|proxy| format!("127.0.0.1:{}", proxy.port())).join(",");
    let settings = DbSettings::new(format!("postgres://{user}@{hosts}/{name}?sslmode=disable"));
    let db = Db::open(&settings, Arc::new(support::Marker)).await.expect("opens");

    for (round, weather) in [Condition::Silent, Condition::Silent, Condition::Draining, Condition::Draining]
        .into_iter()
        .enumerate()
    {
        proxies[(round + 1) % 2].set(Condition::Clear);
        proxies[round % 2].set(weather);

        let began = Instant::now();
        while let Err(error) = db.ping().await {
            assert!(began.elapsed() < Duration::from_secs(10), "{weather:?}: {error}");
        }
    }
}
