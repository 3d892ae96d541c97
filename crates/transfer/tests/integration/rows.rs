//! Session persistence: rows follow the replicated maps, restore them, and never override newer state.

mod eviction;
mod hand_over;

use std::{sync::Arc, time::Duration};

use keyraft_cluster::{
    Cluster,
    backing::{Backing, SessionOwner},
    command::{
        AttachClient, Command, CommandOutcome, NewClientSession, NewCode, RedeemCode, RedemptionOutcome,
        StartSession,
    },
    handle,
    session::{InternalSid, SessionKind, SessionNotes, SessionTimeouts, UserSession},
};
use keyraft_core::{Core, storage::database_backing::DatabaseBacking};
use keyraft_model::{Client, DurationMs, RealmId, UnixMs};
use keyraft_store::{clients, sessions};

use crate::{
    eventually, not_yet,
    support::{Folder, TestDatabase, fill, node, stop, store, within},
};

const HOUR: i64 = 3_600_000;

fn lab() -> RealmId {
    "lab".into()
}

fn limits() -> SessionTimeouts {
    SessionTimeouts { max: Some(DurationMs(10 * HOUR)), idle: Some(DurationMs(HOUR)) }
}

fn client_session(client: &str) -> NewClientSession {
    NewClientSession {
        client: client.into(),
        limits: SessionTimeouts::default(),
        scope: "openid".into(),
        redirect_uri: None,
        notes: SessionNotes::new(),
    }
}

/// No two codes of users that share a slot may be the same.
fn hash(number: u16) -> [u8; 32] {
    let mut hash = [0; 32];
    hash[..2].copy_from_slice(&number.to_be_bytes());
    hash
}

fn code(number: u16) -> NewCode {
    NewCode {
        hash: hash(number),
        lifespan: DurationMs(60_000),
        client: "shop".into(),
        redirect_uri: None,
        challenge: None,
        notes: SessionNotes::new(),
    }
}

fn new_session(user: &str, with: Option<NewCode>) -> StartSession {
    StartSession {
        sid: handle::new_sid(&lab(), &user.into()),
        realm: lab(),
        user: user.into(),
        limits: limits(),
        remember_me: false,
        ip_address: "192.0.2.1".into(),
        notes: SessionNotes::new(),
        client: Some(client_session("shop")),
        code: with,
        login: None,
    }
}

async fn sign_in(core: &Core, user: &str, with: Option<NewCode>) -> UserSession {
    start(core, user, with).await.expect("answers")
}

/// Writes the command itself, because most of these users do not exist and would not be admitted.
async fn start(core: &Core, user: &str, with: Option<NewCode>) -> Result<UserSession, keyraft_core::Error> {
    match core.cluster.write(Command::StartSession(new_session(user, with))).await? {
        CommandOutcome::Started { session, .. } => Ok(session),
        CommandOutcome::Full => Err(keyraft_core::Error::Busy),
        other => panic!("{other:?}"),
    }
}

/// Retries an operation until the replicated state has capacity.
async fn when_capacity_allows<T>(mut ask: impl AsyncFnMut() -> Result<T, keyraft_core::Error>) -> T {
    let answer = eventually(async || match ask().await {
        Err(error @ keyraft_core::Error::Busy) => Err(not_yet(error)),
        other => Ok(other?),
    });
    answer.await.expect("answers")
}

async fn redeem(core: &Core, sid: &InternalSid, number: u16) -> RedemptionOutcome {
    let redeem = RedeemCode {
        hash: hash(number),
        sid: sid.clone(),
        client: "shop".into(),
        redirect_uri: None,
        verifier: None,
    };
    core.sessions.redeem(redeem, None).await.expect("answers")
}

async fn is_flushed(core: &Core) -> bool {
    core.sessions.view().await.expect("views").dirty_count() == 0
}

/// Returns the realm's sessions in memory and in the database, each sorted by id.
async fn both(core: &Core) -> (Vec<UserSession>, Vec<UserSession>) {
    let view = core.sessions.view().await.expect("views");
    let mut memory: Vec<_> =
        view.sessions_of_realm(&lab(), SessionKind::Online).into_iter().map(Arc::unwrap_or_clone).collect();
    memory.sort_by(|a, b| a.sid.cmp(&b.sid));
    let rows = DatabaseBacking::new(core.store.clone());
    let found = rows
        .list(SessionOwner::Realm(lab()), SessionKind::Online, view.now(), None, 10_000)
        .await
        .expect("reads");
    let mut stored: Vec<_> = found.rows.iter().map(|found| found.row.session().expect("decodes")).collect();
    stored.sort_by(|a, b| a.sid.cmp(&b.sid));
    (memory, stored)
}

#[tokio::test(flavor = "multi_thread")]
async fn sessions_but_not_codes_survive_the_loss_of_all_disks() {
    let folder = Folder::new();
    for database in TestDatabase::each(&folder) {
        fill(&store(&database).await).await;
        let home = folder.join(database.name());
        let core = node(&database, &home, None).await;
        let realm = core.realm("lab").await.expect("reads").expect("is");
        let kept = sign_in(&core, "alice", Some(code(1))).await;
        let ended = sign_in(&core, "alice", None).await;
        let fenced = sign_in(&core, "bob", Some(code(2))).await;
        assert!(matches!(redeem(&core, &kept.sid, 1).await, RedemptionOutcome::Redeemed { .. }));
        core.sessions.end(&ended.sid, SessionKind::Online).await.expect("ends");
        core.sessions.end_of_user(&lab(), &"bob".into(), None).await.expect("ends");
        within(Duration::from_secs(5), "all is flushed", async || is_flushed(&core).await).await;
        stop(core).await;
        std::fs::remove_dir_all(home.join("cluster")).expect("the disk is lost");

        let core = node(&database, &home, None).await;
        let find =
            async |sid: &InternalSid| core.sessions.find_internal(&realm, sid, SessionKind::Online).await;
        within(Duration::from_secs(5), "the rows are asked", async || {
            find(&kept.sid).await.is_ok_and(|found| found.is_some())
        })
        .await;

        let back = find(&kept.sid).await.expect("reads").expect("is back");
        assert_eq!((&back.user, back.started), (&kept.user, kept.started), "{}", database.name());
        assert!(find(&ended.sid).await.expect("reads").is_none(), "{}: signed out", database.name());
        assert!(
            find(&fenced.sid).await.expect("reads").is_none(),
            "{}: signed out by a fence",
            database.name()
        );
        assert!(matches!(redeem(&core, &kept.sid, 1).await, RedemptionOutcome::Unknown), "a used code");
        assert!(core.sessions.view().await.expect("views").epoch_began().is_some());
        // Changes in the new epoch overwrite the old rows.
        core.sessions.end(&kept.sid, SessionKind::Online).await.expect("ends");
        within(Duration::from_secs(5), "the end is flushed", async || is_flushed(&core).await).await;
        let row = sessions::find(&core.store, kept.sid.expose(), false).await.expect("reads").expect("is");
        assert_eq!((row.doc, row.version.epoch > 0), (None, true));
        stop(core).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_stored_end_of_a_session_never_moves_into_the_past() {
    let folder = Folder::new();
    for database in TestDatabase::each(&folder) {
        let beside = store(&database).await;
        fill(&beside).await;
        let blog = Client { id: "blog".into(), client_id: "blog".into(), enabled: true, ..Client::default() };
        beside.write(async |tx| clients::insert(&tx, &lab(), &blog).await).await.expect("inserts");
        let core = node(&database, &folder.join(database.name()), None).await;
        let realm = core.realm("lab").await.expect("reads").expect("is");
        let session = sign_in(&core, "alice", None).await;
        let mut ends = vec![stored_end(&core, &session.sid).await];

        let attach = AttachClient {
            sid: session.sid.clone(),
            realm: lab(),
            user: "alice".into(),
            client: client_session("blog"),
            code: None,
            login: None,
            notes: SessionNotes::new(),
        };
        core.cluster.write(Command::AttachClient(attach)).await.expect("attaches");
        ends.push(stored_end(&core, &session.sid).await);
        for client in [Some(&blog), None] {
            let view = core.sessions.view().await.expect("views");
            let stands = view.session(session.sid.expose(), SessionKind::Online).expect("lives");
            let later = stands.last_use.plus(DurationMs(90_000));
            core.sessions.touch(&realm, &stands, client, later).await.expect("touches");
            ends.push(stored_end(&core, &session.sid).await);
        }
        core.sessions
            .end_client(&session.sid, SessionKind::Online, &"blog".into(), false)
            .await
            .expect("ends");
        ends.push(stored_end(&core, &session.sid).await);

        let now = core.sessions.view().await.expect("views").now();
        for (step, end) in ends.iter().enumerate() {
            // A row may lag behind memory by half the idle timeout; the realm's shortest is 0.5 h.
            assert!(end.0 > now.0, "{}, step {step}: {ends:?} at {now:?}", database.name());
        }
        stop(core).await;
    }
}

/// Returns the expiry in a session's row, once everything is flushed.
async fn stored_end(core: &Core, sid: &InternalSid) -> UnixMs {
    within(Duration::from_secs(5), "all is flushed", async || is_flushed(core).await).await;
    sessions::find(&core.store, sid.expose(), false).await.expect("reads").expect("has a row").expires
}

#[tokio::test(flavor = "multi_thread")]
async fn sessions_work_during_a_database_outage_and_are_flushed_afterwards() {
    let folder = Folder::new();
    let Some(database) = TestDatabase::server(&folder) else { return };
    let TestDatabase::Server(server) = &database else { return };
    fill(&store(&database).await).await;
    let core = node(&database, &folder.join("node"), None).await;
    let early = sign_in(&core, "alice", None).await;
    within(Duration::from_secs(5), "all is flushed", async || is_flushed(&core).await).await;

    server.stop();
    let began = std::time::Instant::now();
    for number in 0..300 {
        let session = sign_in(&core, &format!("user{number}"), Some(code(number))).await;
        assert!(matches!(redeem(&core, &session.sid, number).await, RedemptionOutcome::Redeemed { .. }));
        if number % 3 == 0 {
            core.sessions.end(&session.sid, SessionKind::Online).await.expect("ends");
        }
    }
    core.sessions.end(&early.sid, SessionKind::Online).await.expect("ends");
    let took = began.elapsed();
    assert!(took < Duration::from_secs(20), "701 steps without a database took {took:?}");
    assert!(!is_flushed(&core).await);

    server.resume();
    within(Duration::from_mins(1), "all is flushed", async || is_flushed(&core).await).await;
    let (memory, stored) = both(&core).await;
    assert_eq!(memory.len(), 200);
    assert_eq!(memory, stored);
    let row = sessions::find(&core.store, early.sid.expose(), false).await.expect("reads").expect("is");
    assert_eq!(row.doc, None, "the end came through");
    stop(core).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn restored_older_database_is_detected_and_rewritten() {
    let folder = Folder::new();
    let database = TestDatabase::File(folder.join("k.db"));
    let home = folder.join("node");
    fill(&store(&database).await).await;
    let core = node(&database, &home, None).await;
    let old = sign_in(&core, "alice", None).await;
    within(Duration::from_secs(5), "all is flushed", async || is_flushed(&core).await).await;
    stop(core).await;
    std::fs::copy(folder.join("k.db"), folder.join("backup.db")).expect("is saved");
    let core = node(&database, &home, None).await;
    let new = sign_in(&core, "bob", None).await;
    core.sessions.end(&old.sid, SessionKind::Online).await.expect("ends");
    within(Duration::from_secs(5), "all is flushed", async || is_flushed(&core).await).await;
    stop(core).await;

    for name in ["k.db", "k.db-wal", "k.db-shm"] {
        let _ = std::fs::remove_file(folder.join(name));
    }
    std::fs::copy(folder.join("backup.db"), folder.join("k.db")).expect("is put back");
    let core = node(&database, &home, None).await;

    within(Duration::from_secs(15), "the rows are as they were", async || {
        let ended = sessions::find(&core.store, old.sid.expose(), false).await.expect("reads");
        let lives = sessions::find(&core.store, new.sid.expose(), false).await.expect("reads");
        ended.is_some_and(|row| row.doc.is_none()) && lives.is_some_and(|row| row.doc.is_some())
    })
    .await;
    let realm = core.realm("lab").await.expect("reads").expect("is");
    assert!(
        core.sessions.find_internal(&realm, &old.sid, SessionKind::Online).await.expect("reads").is_none()
    );
    assert!(
        core.sessions.find_internal(&realm, &new.sid, SessionKind::Online).await.expect("reads").is_some()
    );
    stop(core).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn row_that_the_database_rejects_blocks_no_other() {
    let folder = Folder::new();
    let database = TestDatabase::File(folder.join("k.db"));
    fill(&store(&database).await).await;
    let core = node(&database, &folder.join("node"), None).await;
    // No database accepts a NUL. Try it in a session, an ended session, and an online and an offline fence.
    sign_in(&core, "a\0", None).await;
    let ended = sign_in(&core, "b\0", None).await;
    core.sessions.end(&ended.sid, SessionKind::Online).await.expect("ends");
    core.sessions.end_of_user(&lab(), &"c\0".into(), None).await.expect("ends");
    let only_they_wait = async || {
        let view = core.sessions.view().await.expect("views");
        view.dirty_count() == 4 && !view.loads_held()
    };

    for number in 0..20 {
        sign_in(&core, &format!("user-{number}"), None).await;
    }
    within(Duration::from_secs(5), "the others are flushed", only_they_wait).await;
    let (memory, stored) = both(&core).await;
    assert_eq!((memory.len(), stored.len()), (21, 20));

    let position = core.sessions.view().await.expect("views").persisted();
    core.cluster.write(Command::Restored { position }).await.expect("answers");
    within(Duration::from_secs(30), "the others are written again", only_they_wait).await;
    stop(core).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn session_only_in_the_database_is_unavailable_not_missing_during_an_outage() {
    let folder = Folder::new();
    let Some(database) = TestDatabase::server(&folder) else { return };
    let TestDatabase::Server(server) = &database else { return };
    fill(&store(&database).await).await;
    let home = folder.join("node");
    let core = node(&database, &home, None).await;
    let session = sign_in(&core, "alice", None).await;
    within(Duration::from_secs(5), "all is flushed", async || is_flushed(&core).await).await;
    stop(core).await;
    std::fs::remove_dir_all(home.join("cluster")).expect("the disk is lost");
    let core = node(&database, &home, None).await;
    let realm = core.realm("lab").await.expect("reads").expect("is");

    server.stop();
    let began = std::time::Instant::now();
    let found = core.sessions.find_internal(&realm, &session.sid, SessionKind::Online).await;
    assert!(matches!(found, Err(keyraft_core::Error::Unavailable(_))), "{found:?}");
    assert!(began.elapsed() < Duration::from_secs(2));
    assert!(
        core.sessions.end(&session.sid, SessionKind::Online).await.is_err(),
        "an end that may not have happened"
    );

    server.resume();
    let find = async || core.sessions.find_internal(&realm, &session.sid, SessionKind::Online).await;
    within(Duration::from_secs(10), "it is found", async || find().await.is_ok_and(|found| found.is_some()))
        .await;
    stop(core).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn sessions_beyond_capacity_are_evicted_to_rows_and_markers_are_kept() {
    const BOUND: u64 = 256 << 10;
    let folder = Folder::new();
    for database in TestDatabase::each(&folder) {
        let beside = store(&database).await;
        fill(&beside).await;
        let home = folder.join(database.name());
        let mut settings = keyraft_cluster::ClusterSettings::new(home.join("cluster"));
        settings.backing = Some(Arc::new(DatabaseBacking::new(beside)));
        settings.max_state_bytes = BOUND;
        let core = node(&database, &home, Some(Cluster::open(settings).await.expect("opens"))).await;
        let realm = core.realm("lab").await.expect("reads").expect("is");
        let early = sign_in(&core, "alice", Some(code(1))).await;
        assert!(matches!(redeem(&core, &early.sid, 1).await, RedemptionOutcome::Redeemed { .. }));

        // A single realm may use half of the capacity, which is less than these sessions need.
        let mut sids = vec![early.sid.clone()];
        for number in 0..600 {
            let user = format!("user-{number}");
            sids.push(when_capacity_allows(async || start(&core, &user, None).await).await.sid);
            assert!(core.cluster.metrics().bytes < BOUND, "{}: no more than may be", database.name());
        }

        let view = core.sessions.view().await.expect("views");
        let evicted: Vec<_> =
            sids.iter().filter(|sid| view.session(sid.expose(), SessionKind::Online).is_none()).collect();
        assert!(evicted.contains(&&early.sid), "{}: {} of {}", database.name(), evicted.len(), sids.len());
        let find =
            async |sid: &InternalSid| core.sessions.find_internal(&realm, sid, SessionKind::Online).await;
        if let TestDatabase::Server(server) = &database {
            server.stop();
            let found = find(&early.sid).await;
            assert!(matches!(found, Err(keyraft_core::Error::Unavailable(_))), "{found:?}");
            server.resume();
            within(Duration::from_secs(10), "it is back", async || find(&early.sid).await.is_ok()).await;
        }
        for sid in &sids {
            assert!(
                when_capacity_allows(async || find(sid).await).await.is_some(),
                "{}: {sid:?} is lost",
                database.name()
            );
        }
        let again = redeem(&core, &early.sid, 1).await;
        assert!(matches!(again, RedemptionOutcome::Reused { .. }), "{}: {again:?}", database.name());
        stop(core).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn session_counts_include_sessions_only_in_the_database() {
    let folder = Folder::new();
    for database in TestDatabase::each(&folder) {
        fill(&store(&database).await).await;
        let home = folder.join(database.name());
        let core = node(&database, &home, None).await;
        let mut sids = Vec::new();
        for number in 0..12 {
            sids.push(sign_in(&core, &format!("user-{}", number % 5), None).await.sid);
        }
        // An ended session that remains only as a row is not counted.
        core.sessions.end(&sids[11], SessionKind::Online).await.expect("ends");
        within(Duration::from_secs(5), "all is flushed", async || is_flushed(&core).await).await;
        stop(core).await;
        std::fs::remove_dir_all(home.join("cluster")).expect("the disk is lost");

        let core = node(&database, &home, None).await;
        let realm = core.realm("lab").await.expect("reads").expect("is");
        let shop = "shop".into();
        let count = async || core.sessions.count_of_client(&lab(), &shop, SessionKind::Online).await;
        within(Duration::from_secs(5), "the rows are asked", async || count().await.is_ok()).await;
        let in_memory =
            async || core.sessions.view().await.expect("views").count_of_realm(&lab(), SessionKind::Online);
        assert_eq!((count().await.expect("counts"), in_memory().await), (11, 0), "all are rows");

        // Some are reloaded by being used, two of those end, and one is new.
        for sid in &sids[..5] {
            assert!(
                core.sessions.find_internal(&realm, sid, SessionKind::Online).await.expect("reads").is_some()
            );
        }
        assert_eq!((count().await.expect("counts"), in_memory().await), (11, 5), "half of them");
        for sid in &sids[..2] {
            core.sessions.end(sid, SessionKind::Online).await.expect("ends");
        }
        sign_in(&core, "user-0", None).await;

        assert_eq!(count().await.expect("counts"), 10, "{}", database.name());
        let stats = core.sessions.client_session_stats(&lab()).await.expect("counts");
        assert_eq!(stats, [("shop".into(), 10, 0)], "{}", database.name());
        stop(core).await;
    }
}
