//! The hand-over of a migrated realm to nodes that are running, stopped or new.

use keyraft_cluster::{
    SmallMap,
    backing::RowBatch,
    row::{BackingRow, LogVersion},
};
use keyraft_core::{
    housekeeping,
    runtime::supervised_tasks::TaskHeartbeat,
    services::events,
    storage::migration::{self, MigrationRun, OPENING_TIMEOUT},
};
use keyraft_model::{Event, Realm};
use keyraft_store::{Db, broker_sessions, realms};

use super::*;

const PATIENCE: Duration = Duration::from_secs(30);

/// Creates the realm with the row of an offline session from 2017, which no log knows, and begins a run.
async fn begin_with_session(db: &Db) -> (MigrationRun, InternalSid) {
    fill(db).await;
    let now = UnixMs(std::time::UNIX_EPOCH.elapsed().expect("is past").as_millis().try_into().expect("fits"));
    let session = UserSession {
        sid: handle::new_sid(&lab(), &"alice".into()).into(),
        kind: SessionKind::Offline,
        realm: lab(),
        user: "alice".into(),
        started: UnixMs(1_500_000_000_000),
        last_use: now,
        expires: now.plus(DurationMs(HOUR)),
        limits: SessionTimeouts { max: None, ..limits() },
        remember_me: false,
        ip_address: String::new(),
        notes: SessionNotes::new(),
        clients: SmallMap::new(),
    };
    let batch = RowBatch {
        rows: vec![BackingRow::of_session(&session, LogVersion::default(), now)],
        ..RowBatch::default()
    };
    DatabaseBacking::new(db.clone()).flush(batch).await.expect("writes");
    (begin(db).await, session.sid)
}

async fn begin(db: &Db) -> MigrationRun {
    migration::begin(db, &lab(), "lab", false).await.expect("begins")
}

async fn until_open(core: &Core) {
    within(PATIENCE, "the realm opens", async || core.realm("lab").await.is_ok()).await;
}

/// Whether the offline session is live; `None` if that cannot be determined.
async fn is_live(core: &Core, sid: &InternalSid) -> Option<bool> {
    Some(core.sessions.get(sid, SessionKind::Offline).await.ok()?.is_some())
}

async fn until_end_is_stored(core: &Core, sid: &InternalSid) {
    within(PATIENCE, "the end is stored", async || {
        sessions::find(&core.store, sid.expose(), true)
            .await
            .expect("reads")
            .is_some_and(|row| row.doc.is_none())
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn running_node_closes_a_migrated_realm_and_drops_its_rehearsal() {
    let folder = Folder::new();
    for database in TestDatabase::each(&folder) {
        let db = &store(&database).await;
        let (run, sid) = begin_with_session(db).await;
        migration::finish(db, &run).await.expect("finishes");
        let core = node(&database, &folder.join(database.name()), None).await;
        until_open(&core).await;
        let realm = core.realm("lab").await.expect("reads").expect("exists");
        assert_eq!((realm.opened_in_epoch(), is_live(&core, &sid).await), (Some(1), Some(true)));

        let run = begin(db).await;
        within(PATIENCE, "the realm closes", async || {
            core.realm_by_id(&lab()).await.is_err_and(|error| error.is_realm_closed())
        })
        .await;
        let alice = async || core.user(&realm, &"alice".into()).await.expect("reads").expect("exists");
        let cached = alice().await;
        core.sessions.end(&sid, SessionKind::Offline).await.expect("ends");
        within(PATIENCE, "all is flushed", async || is_flushed(&core).await).await;
        migration::finish(db, &run).await.expect("finishes");
        until_open(&core).await;

        assert_eq!(is_live(&core, &sid).await, Some(true), "{}", database.name());
        assert!(!Arc::ptr_eq(&cached, &alice().await), "users are read again");
        core.sessions.end(&sid, SessionKind::Offline).await.expect("ends");
        until_end_is_stored(&core, &sid).await;
        stop(core).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn migrated_session_survives_a_stopped_rehearsal_and_lost_disks() {
    let folder = Folder::new();
    let database = TestDatabase::File(folder.join("k.db"));
    let home = folder.join("node");
    let db = &store(&database).await;
    assert!(!migration::wait_until_open(db, OPENING_TIMEOUT).await.expect("reads"), "no node has run");
    let (run, sid) = begin_with_session(db).await;
    stop(node(&database, &home, None).await).await;
    // Without a database, the fence stays unwritten.
    let unbacked =
        Cluster::open(keyraft_cluster::ClusterSettings::new(home.join("cluster"))).await.expect("opens");
    let scope = keyraft_cluster::command::FenceScope::Realm(lab());
    unbacked.write(Command::EndBefore { scope, kinds: vec![SessionKind::Offline] }).await.expect("ends");
    assert_eq!(unbacked.local_view().dirty_count(), 1);
    unbacked.shutdown().await.expect("stops");
    migration::finish(db, &run).await.expect("finishes");
    assert!(!migration::wait_until_open(db, Duration::ZERO).await.expect("reads"), "no node runs");

    for epoch in [1, 2] {
        let core = node(&database, &home, None).await;
        until_open(&core).await;
        within(PATIENCE, "the row loads", async || is_live(&core, &sid).await.is_some()).await;
        assert_eq!((core.cluster.epoch(), is_live(&core, &sid).await), (epoch, Some(true)));
        stop(core).await;
        std::fs::remove_dir_all(home.join("cluster")).expect("the disk is lost");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn backup_from_before_a_migrated_realm_opened_revives_no_session() {
    let folder = Folder::new();
    let database = TestDatabase::File(folder.join("k.db"));
    let home = folder.join("node");
    let db = store(&database).await;
    let (run, sid) = begin_with_session(&db).await;
    migration::finish(&db, &run).await.expect("finishes");
    db.close().await;
    std::fs::copy(folder.join("k.db"), folder.join("backup.db")).expect("is saved");
    let core = node(&database, &home, None).await;
    until_open(&core).await;
    core.sessions.end(&sid, SessionKind::Offline).await.expect("ends");
    within(PATIENCE, "all is flushed", async || is_flushed(&core).await).await;
    stop(core).await;

    let core = node(&TestDatabase::File(folder.join("backup.db")), &home, None).await;

    until_open(&core).await;
    assert_eq!(is_live(&core, &sid).await, Some(false));
    until_end_is_stored(&core, &sid).await;
    stop(core).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn jobs_skip_a_realm_that_is_being_migrated_and_serve_the_others() {
    let folder = Folder::new();
    let database = TestDatabase::File(folder.join("k.db"));
    let db = &store(&database).await;
    let (_, sid) = begin_with_session(db).await;
    let key = broker_sessions::BrokerSessionKey {
        realm: lab(),
        user: "alice".into(),
        sid: sid.expose().to_owned(),
        alias: "upstream".into(),
    };
    let other = Realm { id: "other".into(), name: "other".into(), events_enabled: true, ..Realm::default() };
    let written = db.write(async |tx| {
        // The rotation of keys fails on this value, unless it skips the realm.
        let mut found = realms::find(&tx, &lab()).await?.expect("exists");
        let days = keyraft_model::realm_attribute::ROTATE_SIGNING_KEYS_AFTER_DAYS.key;
        found.value.attributes.insert(days.into(), "never".into());
        realms::update(&tx, &found.value, found.ver).await?;
        realms::insert(&tx, &other).await?;
        broker_sessions::put(
            &tx,
            &key,
            broker_sessions::ProviderSession { subject: "a", sid: "", sealed: "" },
            UnixMs(0),
        )
        .await
    });
    written.await.expect("writes");
    assert_eq!(broker_sessions::due(db, UnixMs(1)).await.expect("reads"), []);
    let core = node(&database, &folder.join("node"), None).await;

    for realm_id in [lab(), other.id.clone()] {
        core.events.emit(&Event {
            kind: keyraft_model::EventType::Login.into(),
            realm_id,
            time: UnixMs(1),
            ..Event::default()
        });
    }
    tokio::spawn(events::write_behind(core.clone(), TaskHeartbeat::new("events")));

    within(PATIENCE, "the other realm's event is stored", async || {
        !keyraft_store::events::count_hourly(db, &other.id, UnixMs(0), 9).await.expect("counts").is_empty()
    })
    .await;
    for job in housekeeping::jobs() {
        (job.round)(core.clone()).await.expect(job.name);
    }
    stop(core).await;
}
