//! The paths that begin when sessions, or their ends, are only in the database.

use std::collections::BTreeSet;

use keyraft_cluster::{
    Found, SmallMap,
    backing::RowBatch,
    command::{Command, CommandOutcome},
    row::{BackingRow, LogVersion, RowKey},
    session::ClientSession,
};

use super::*;

async fn until_flushed(core: &Core) {
    within(Duration::from_secs(15), "all is flushed", async || is_flushed(core).await).await;
}

/// Starts a node whose session memory holds this many KiB.
async fn small_node(database: &TestDatabase, folder: &Folder, kib: u64) -> Core {
    let home = folder.join("node");
    let mut settings = keyraft_cluster::ClusterSettings::new(home.join("cluster"));
    settings.backing = Some(Arc::new(DatabaseBacking::new(store(database).await)));
    settings.max_state_bytes = kib << 10;
    node(database, &home, Some(Cluster::open(settings).await.expect("opens"))).await
}

/// Like [`leave_rows_of`], for `count` users.
async fn leave_rows(database: &TestDatabase, count: usize, started: UnixMs) -> Vec<InternalSid> {
    leave_rows_of(database, (0..count).map(|number| format!("user-{number}")), started).await
}

/// Writes the rows of sessions at the shop as a lost log would have left them, and returns their ids.
async fn leave_rows_of(
    database: &TestDatabase,
    users: impl Iterator<Item = String>,
    started: UnixMs,
) -> Vec<InternalSid> {
    let expires = started.plus(DurationMs(HOUR));
    let at_shop = ClientSession {
        started,
        last_use: started,
        expires,
        limits: SessionTimeouts::default(),
        scope: "openid".into(),
        redirect_uri: None,
        notes: SessionNotes::new(),
        chains: SmallMap::new(),
    };
    let sessions: Vec<_> = users
        .map(|user| {
            let user = user.into();
            UserSession {
                sid: handle::new_sid(&lab(), &user).into(),
                kind: SessionKind::Online,
                realm: lab(),
                user,
                started,
                last_use: started,
                expires,
                limits: limits(),
                remember_me: false,
                ip_address: String::new(),
                notes: SessionNotes::new(),
                clients: [("shop".into(), at_shop.clone())].into_iter().collect(),
            }
        })
        .collect();

    let position = LogVersion { epoch: 1, index: 9 };
    let rows = sessions.iter().map(|session| BackingRow::of_session(session, position, started)).collect();
    let backing = DatabaseBacking::new(store(database).await);
    backing.flush(RowBatch { rows, position, ..RowBatch::default() }).await.expect("writes");
    sessions.into_iter().map(|session| session.sid).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn ended_sessions_beyond_capacity_are_evicted_and_stay_ended() {
    let folder = Folder::new();
    let database = TestDatabase::File(folder.join("k.db"));
    let beside = store(&database).await;
    fill(&beside).await;
    let core = small_node(&database, &folder, 96).await;
    let realm = core.realm("lab").await.expect("reads").expect("is");

    // Their tombstones need more than the whole limit.
    let mut ended = Vec::new();
    for _ in 0..600 {
        let session = when_capacity_allows(async || start(&core, "alice", None).await).await;
        core.sessions.end(&session.sid, SessionKind::Online).await.expect("ends");
        ended.push(session.sid);
    }

    for sid in &ended[..20] {
        assert!(
            core.sessions.find_internal(&realm, sid, SessionKind::Online).await.expect("reads").is_none()
        );
        assert_eq!(
            sessions::find(&core.store, sid.expose(), false).await.expect("reads").expect("is").doc,
            None
        );
    }
    stop(core).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn loads_beyond_capacity_find_their_sessions_while_others_are_evicted() {
    let folder = Folder::new();
    let database = TestDatabase::File(folder.join("k.db"));
    let beside = store(&database).await;
    fill(&beside).await;
    let sids = leave_rows(&database, 1_600, beside.now().minus(DurationMs(120_000))).await;
    let core = small_node(&database, &folder, 128).await;

    // Each of these is idle when it arrives, and the sessions need several times the limit.
    let readers = sids.chunks(100).map(async |sids| {
        for sid in sids {
            let found =
                eventually(async || match core.cluster.find(sid.expose(), SessionKind::Online, None).await {
                    Err(full @ keyraft_cluster::Error::Busy) => Err(not_yet(full)),
                    other => Ok(other?.1),
                });
            assert!(found.await.expect("answers").is_some());
        }
    });
    futures::future::join_all(readers).await;
    stop(core).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn list_of_a_user_has_the_sessions_that_are_evicted_while_it_loads_the_others() {
    const STORED: usize = 400;
    let folder = Folder::new();
    let database = TestDatabase::File(folder.join("k.db"));
    let beside = store(&database).await;
    fill(&beside).await;
    let alice = std::iter::repeat_n("alice".to_owned(), STORED);
    leave_rows_of(&database, alice, beside.now().minus(DurationMs(120_000))).await;
    let core = node(&database, &folder.join("node"), None).await;
    let realm = lab();
    let user = "alice".into();

    let evict_the_first = async {
        let loaded = loop {
            let loaded = core.cluster.local_view().sessions_of_user(&realm, &user, SessionKind::Online);
            if !loaded.is_empty() {
                break loaded;
            }
            tokio::task::yield_now().await;
        };
        let key = |session: &Arc<UserSession>| RowKey::Session {
            sid: session.sid.expose().to_owned(),
            kind: session.kind,
        };
        core.cluster.write(Command::Evict { keys: loaded.iter().map(key).collect() }).await.expect("writes")
    };
    let (listed, evicted) =
        tokio::join!(core.sessions.of_user(&realm, &user, &[SessionKind::Online]), evict_the_first);

    assert!(matches!(evicted, CommandOutcome::Evicted(1..)), "{evicted:?}");
    assert_eq!(listed.expect("lists").len(), STORED);
    stop(core).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn last_writes_before_an_outage_stay_in_memory_for_a_failover() {
    let folder = Folder::new();
    let Some(database) = TestDatabase::server(&folder) else { return };
    let TestDatabase::Server(server) = &database else { return };
    let beside = store(&database).await;
    fill(&beside).await;
    // With this row, a session that is not in memory is looked up in the database.
    leave_rows(&database, 1, beside.now()).await;
    let core = small_node(&database, &folder, 96).await;
    // These raise the cluster version to the one that evicts ends.
    for _ in 0..300 {
        let session = when_capacity_allows(async || start(&core, "alice", None).await).await;
        core.sessions.end(&session.sid, SessionKind::Online).await.expect("ends");
    }
    let live = when_capacity_allows(async || start(&core, "bob", None).await).await;
    let ended = when_capacity_allows(async || start(&core, "carol", None).await).await;
    core.sessions.end(&ended.sid, SessionKind::Online).await.expect("ends");
    until_flushed(&core).await;

    server.stop();
    // Logins keep the memory full until both are old enough to be evicted.
    for _ in 0..35 {
        while start(&core, "alice", None).await.is_ok() {}
        tokio::time::sleep(Duration::from_millis(200)).await;
    }
    let view = core.cluster.local_view();
    let found = [&live, &ended].map(|session| view.find(session.sid.expose(), SessionKind::Online));
    server.resume();

    assert!(matches!(found, [Found::Live(_), Found::Absent]), "{found:?}");
    stop(core).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn lost_commit_is_written_again_without_a_resync() {
    let folder = Folder::new();
    let database = TestDatabase::File(folder.join("k.db"));
    let home = folder.join("node");
    fill(&store(&database).await).await;
    let core = node(&database, &home, None).await;
    let untouched = sign_in(&core, "carol", None).await;
    until_flushed(&core).await;
    within(Duration::from_secs(15), "the first resync is over", async || !core.cluster.health().is_resyncing)
        .await;
    let old = sign_in(&core, "alice", None).await;
    until_flushed(&core).await;
    // Deleting this row shows later whether it was written again, as a resync would do.
    let stored =
        sessions::find(&core.store, untouched.sid.expose(), false).await.expect("reads").expect("is");
    sessions::reap_sessions(&core.store, stored.expires.plus(DurationMs(60_001))).await.expect("reaps");
    stop(core).await;
    std::fs::copy(folder.join("k.db"), folder.join("standby.db")).expect("is saved");

    let core = node(&database, &home, None).await;
    let new = sign_in(&core, "bob", None).await;
    core.sessions.end(&old.sid, SessionKind::Online).await.expect("ends");
    until_flushed(&core).await;
    stop(core).await;
    for name in ["k.db", "k.db-wal", "k.db-shm"] {
        let _ = std::fs::remove_file(folder.join(name));
    }
    std::fs::copy(folder.join("standby.db"), folder.join("k.db")).expect("takes over");
    let core = node(&database, &home, None).await;

    let row =
        async |sid: &InternalSid| sessions::find(&core.store, sid.expose(), false).await.expect("reads");
    within(Duration::from_secs(15), "the login is written", async || row(&new.sid).await.is_some()).await;
    assert_eq!(row(&old.sid).await.expect("is").doc, None, "the logout is written");
    assert!(!core.cluster.health().is_resyncing);
    assert_eq!(row(&untouched.sid).await, None, "an earlier row is written again");
    stop(core).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn many_stored_sessions_are_counted_and_paged_without_gaps() {
    const STORED: usize = 5_600;
    let folder = Folder::new();
    for database in TestDatabase::each(&folder) {
        let beside = store(&database).await;
        fill(&beside).await;
        let sids = leave_rows(&database, STORED, beside.now().minus(DurationMs(9_000))).await;
        let core = node(&database, &folder.join(database.name()), None).await;
        let realm = core.realm("lab").await.expect("reads").expect("is");
        for sid in &sids[..10] {
            assert!(
                core.sessions.find_internal(&realm, sid, SessionKind::Online).await.expect("reads").is_some()
            );
        }
        core.sessions.end(&sids[0], SessionKind::Online).await.expect("ends");
        core.sessions.end_of_user(&lab(), &"user-99".into(), None).await.expect("ends");
        until_flushed(&core).await;
        let live = STORED - 2;

        let count = core.sessions.count_of_client(&lab(), &"shop".into(), SessionKind::Online).await;
        assert_eq!(count.expect("counts"), live as u64, "{}", database.name());
        let stats = core.sessions.client_session_stats(&lab()).await.expect("counts");
        assert_eq!(stats, [("shop".into(), live as u64, 0)]);

        for owner in [SessionOwner::Realm(lab()), SessionOwner::Client(lab(), "shop".into())] {
            let mut listed = Vec::new();
            for (first, max) in [(0, 5_200), (5_200, 300), (5_500, 300)] {
                let page = core.sessions.page(&owner, SessionKind::Online, first, max).await.expect("lists");
                listed.extend(page.iter().map(|session| session.sid.clone()));
            }
            assert_eq!((listed.len(), BTreeSet::from_iter(&listed).len()), (live, live), "{owner:?}");
        }
        stop(core).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn session_that_a_wrong_clock_has_stamped_in_the_future_is_absent() {
    let folder = Folder::new();
    let database = TestDatabase::File(folder.join("k.db"));
    let beside = store(&database).await;
    fill(&beside).await;
    let sids = leave_rows(&database, 1, beside.now().plus(DurationMs(2 * HOUR))).await;
    let core = node(&database, &folder.join("node"), None).await;
    let realm = core.realm("lab").await.expect("reads").expect("is");

    assert_eq!(
        core.sessions.find_internal(&realm, &sids[0], SessionKind::Online).await.expect("answers"),
        None
    );
    stop(core).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn new_session_gets_offline_access_during_an_outage_although_others_are_stored() {
    let folder = Folder::new();
    let Some(database) = TestDatabase::server(&folder) else { return };
    let TestDatabase::Server(server) = &database else { return };
    let beside = store(&database).await;
    fill(&beside).await;
    leave_rows(&database, 1, beside.now()).await;
    let core = node(&database, &folder.join("node"), None).await;
    core.sessions.view().await.expect("views");

    server.stop();
    let online = sign_in(&core, "alice", None).await;
    let offline = core.cluster.write(Command::StartOffline {
        sid: online.sid.expose().to_owned(),
        client: "shop".into(),
        session_limits: limits(),
        client_limits: SessionTimeouts::default(),
        scope: "offline_access".into(),
    });
    let offline = offline.await;
    server.resume();

    assert!(matches!(offline, Ok(CommandOutcome::Started { .. })), "{offline:?}");
    stop(core).await;
}
