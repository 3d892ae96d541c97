//! Persistence of sessions: regressions for two faults of an older stack, and the rules of each command.

mod bounds;
mod epochs;
mod evictions;
mod reloads;
mod sweeps;
mod writes;

use keyraft_model::{DurationMs, UnixMs};

use super::kit::*;
use crate::{
    command::{
        Command, CommandOutcome, Durability, FenceScope, Load, Loading, LoginTaken, MarkPersisted,
        MoveForward, OnceKey, OnceKind, RedemptionOutcome, RotateRefresh, RotationOutcome, SessionUse,
        StartSession, Touch,
    },
    machine::{eviction::Candidate, packed::RowMark, usage::Map},
    row::{BackingRow, LoadRow, LogVersion, RowError, RowKey},
    session::{SessionKind, SessionTimeouts, UserSession},
};

/// Creates a state machine whose sessions are persisted.
fn durable() -> TestMachine {
    let mut machine = TestMachine::default();
    machine.at(0, Command::Durable(Durability { online: true, offline: true, outbox: true }));
    for _ in 0..3_000 {
        if machine.state.resync.is_none() {
            break;
        }
        machine.tick(0);
    }
    assert_eq!(machine.state.resync, None);
    machine
}

fn key(sid: &str) -> RowKey {
    RowKey::Session { sid: sid.into(), kind: SessionKind::Online }
}

/// Builds a fence that ends the online sessions of a scope.
fn fence(scope: FenceScope) -> Command {
    Command::EndBefore { scope, kinds: vec![SessionKind::Online] }
}

/// Ticks for as long as the state reports work, as the leader does.
fn finish_due_work(machine: &mut TestMachine, after: i64) {
    for _ in 0..100 {
        if !machine.state.is_due(UnixMs(NOON.0 + after)) {
            return;
        }
        machine.tick(after);
    }
    panic!("work is still due after 100 entries");
}

/// Simulates the leader writing and marking all dirty rows, and returns them.
fn flush(machine: &mut TestMachine, after: i64) -> Vec<BackingRow> {
    let rows = machine.state.dirty_rows(usize::MAX);
    let position = machine.state.version();
    let written = rows.iter().map(|row| (row.key.clone(), row.version)).collect();
    machine.at(after, Command::MarkPersisted(MarkPersisted { rows: written, position }));
    rows
}

fn load_at(machine: &mut TestMachine, after: i64, read_at: u64, row: &BackingRow) -> Loading {
    load_with(
        machine,
        after,
        Load {
            rows: vec![LoadRow { row: row.clone(), fences: Vec::new() }],
            absent: Vec::new(),
            read_at,
            used: None,
        },
    )
}

fn load_with(machine: &mut TestMachine, after: i64, load: Load) -> Loading {
    match machine.at(after, Command::Load(load)) {
        CommandOutcome::Loaded { rows, .. } => rows[0],
        other => panic!("{other:?}"),
    }
}

fn load(machine: &mut TestMachine, after: i64, row: &BackingRow) -> Loading {
    let read_at = machine.state.applied;
    load_at(machine, after, read_at, row)
}

fn evict(machine: &mut TestMachine, after: i64, sid: &str) -> u64 {
    match machine.at(after, Command::Evict { keys: vec![key(sid)] }) {
        CommandOutcome::Evicted(count) => count,
        other => panic!("{other:?}"),
    }
}

fn cold_sessions(machine: &TestMachine, slot: u16) -> Vec<Candidate<UnixMs>> {
    machine.state.cold_sessions(slot, machine.state.version(), machine.state.clock)
}

fn row_of(rows: &[BackingRow], sid: &str) -> BackingRow {
    rows.iter().find(|row| row.key == key(sid)).unwrap().clone()
}

/// Persists and evicts a session of Alice, and returns its ID and row.
fn evicted(machine: &mut TestMachine) -> (String, BackingRow) {
    let sid = machine.sign_in(0);
    let row = row_of(&flush(machine, 1), &sid);
    assert_eq!(evict(machine, 2 * MINUTE, &sid), 1);
    (sid, row)
}

fn mark(machine: &TestMachine, sid: &str) -> RowMark {
    let sid = crate::handle::Sid::parse(sid).unwrap();
    machine.state.slot(sid.slot()).sessions.get(&(sid, SessionKind::Online)).unwrap().row
}

#[test]
fn use_by_a_second_client_never_moves_expiry_into_the_past() {
    let mut machine = durable();
    let sid = machine.sign_in(0);
    let mut brief = attach(&sid, blog());
    brief.client.limits =
        SessionTimeouts { max: Some(DurationMs(20 * MINUTE)), idle: Some(DurationMs(10 * MINUTE)) };
    machine.at(5 * MINUTE, Command::AttachClient(brief));
    let row = row_of(&flush(&mut machine, 5 * MINUTE), &sid);

    // The blog, with its short limits, uses the session again and again; the shop does not.
    for minute in 6..=30 {
        let before = machine.alive(minute * MINUTE, &sid, SessionKind::Online).unwrap();
        let touch = Touch {
            sid: sid.clone(),
            kind: SessionKind::Online,
            client: Some(blog()),
            limits: limits(),
            client_limits: SessionTimeouts {
                max: Some(DurationMs(20 * MINUTE)),
                idle: Some(DurationMs(10 * MINUTE)),
            },
        };
        machine.at(minute * MINUTE, Command::Touch(touch));
        let now = machine.alive(minute * MINUTE, &sid, SessionKind::Online).unwrap();

        assert!(now.expires >= before.expires, "minute {minute}");
        assert!(now.clients[&shop()].expires >= before.clients[&shop()].expires, "minute {minute}");
        assert!(now.expires > UnixMs(NOON.0 + minute * MINUTE));
        for row in machine.state.dirty_rows(9) {
            assert!(row.expires >= now.last_use, "no row is written that has expired");
            assert!(row.version > LogVersion::default());
        }
    }
    assert!(
        !machine.alive(30 * MINUTE, &sid, SessionKind::Online).unwrap().clients.contains_key(&blog()),
        "by its maximum"
    );
    assert_eq!(row.session().unwrap().clients.len(), 2);
}

#[test]
fn a_late_row_never_brings_an_ended_session_back() {
    let mut machine = durable();
    let sid = machine.sign_in(0);
    let late = row_of(&flush(&mut machine, 1), &sid);
    machine.at(SECOND, Command::EndSession { sid: sid.clone(), kind: SessionKind::Online });
    let end = row_of(&flush(&mut machine, SECOND), &sid);

    // The end is a row with a higher version, so the database rejects a late INSERT by a deposed leader.
    assert!(end.ended && end.payload.is_empty() && end.version > late.version);
    assert!(end.expires >= late.expires, "the end stays for as long as the session would have");
    assert_eq!(load(&mut machine, 2 * SECOND, &late), Loading::Ended);
    assert_eq!(load(&mut machine, 2 * SECOND, &end), Loading::Ended);
    // The row was read before the session ended, and is proposed after the tombstone is dropped.
    let read_at = machine.state.applied;
    machine.tick(11 * HOUR);
    assert_eq!(machine.state.tally(Map::Tombstones).entries, 0, "over by itself");
    assert_eq!(load_at(&mut machine, 11 * HOUR, read_at, &late), Loading::Expired);
    assert_eq!(machine.alive(11 * HOUR, &sid, SessionKind::Online), None);
}

#[test]
fn tombstone_stays_until_it_is_written_and_a_day_old() {
    let mut machine = durable();
    let sid = machine.sign_in(0);
    machine.at(0, start_offline(&sid));
    let row = flush(&mut machine, 1)
        .into_iter()
        .find(|row| matches!(row.key, RowKey::Session { kind: SessionKind::Offline, .. }));
    let offline = Command::EndSession { sid: sid.clone(), kind: SessionKind::Offline };
    machine.at(SECOND, offline);
    let read_at = machine.state.applied - 1;
    let ends = |machine: &TestMachine| machine.state.tally(Map::Tombstones).entries;

    for days in 1..5 {
        machine.tick(days * 24 * HOUR + HOUR);
        assert_eq!(ends(&machine), 1, "the database is away for {days} days");
    }
    flush(&mut machine, 5 * 24 * HOUR);
    machine.tick(5 * 24 * HOUR + HOUR);

    assert_eq!(ends(&machine), 0, "written, and older than a day");
    let late = load_at(&mut machine, 5 * 24 * HOUR + HOUR, read_at, &row.unwrap());
    assert_eq!(late, Loading::Refused, "what was read before is of the past");
}

fn start_offline(sid: &str) -> Command {
    Command::StartOffline {
        sid: sid.into(),
        client: shop(),
        session_limits: SessionTimeouts { max: None, idle: Some(DurationMs(30 * 24 * HOUR)) },
        client_limits: SessionTimeouts::default(),
        scope: "openid offline_access".into(),
    }
}

#[test]
fn nothing_is_dirty_without_persistence() {
    let mut machine = TestMachine::default();
    let sid = machine.sign_in(0);
    machine.at(0, start_offline(&sid));
    machine.at(1, Command::EndSession { sid: sid.clone(), kind: SessionKind::Online });
    machine.at(2, Command::EndBefore { scope: FenceScope::Realm(lab()), kinds: vec![SessionKind::Online] });

    assert_eq!(machine.state.dirty_rows(9), []);
    assert_eq!(evict(&mut machine, HOUR, &sid), 0);
}

#[test]
fn enabling_persistence_writes_existing_objects_ends_first() {
    let mut machine = TestMachine::default();
    let stays = machine.sign_in(0);
    let ends = machine.sign_in(0);
    machine.at(1, Command::EndSession { sid: ends.clone(), kind: SessionKind::Online });

    machine.at(2, Command::Durable(Durability { online: true, offline: true, outbox: true }));
    for _ in 0..3_000 {
        machine.tick(2);
    }
    let first = flush(&mut machine, 3);
    for _ in 0..3_000 {
        machine.tick(3);
    }
    assert!(machine.state.are_loads_held());
    let then = flush(&mut machine, 4);
    machine.tick(4);

    assert_eq!(first.iter().map(|row| (&row.key, row.ended)).collect::<Vec<_>>(), [(&key(&ends), true)]);
    assert_eq!(then.iter().map(|row| (&row.key, row.ended)).collect::<Vec<_>>(), [(&key(&stays), false)]);
    assert!(!machine.state.are_loads_held());
}

#[test]
fn database_restore_triggers_a_resync_and_suspends_loads() {
    let mut machine = durable();
    let (away, row) = evicted(&mut machine);
    let stays = machine.sign_in(HOUR / 2);
    let ends = machine.sign_in(HOUR / 2);
    machine.at(HOUR / 2, Command::EndSession { sid: ends.clone(), kind: SessionKind::Online });
    flush(&mut machine, HOUR / 2);
    assert_eq!(machine.state.dirty.len(), 0);
    let persisted = machine.state.persisted;

    machine.at(HOUR / 2, Command::Restored { position: persisted });
    assert_eq!(machine.state.dirty.len(), 0, "not behind");
    let behind = LogVersion { index: persisted.index - 1, ..persisted };
    machine.at(HOUR / 2, Command::Restored { position: behind });
    let mut written = Vec::new();
    for _ in 0..6_000 {
        assert_eq!(load(&mut machine, HOUR / 2, &row), Loading::Refused);
        if machine.state.resync.as_ref().is_some_and(|resync| resync.cursor.is_none()) {
            written.extend(flush(&mut machine, HOUR / 2));
        }
        if machine.state.resync.is_none() {
            break;
        }
    }

    let keys: Vec<_> = written.iter().map(|row| (row.key.clone(), row.ended)).collect();
    assert_eq!(keys, [(key(&ends), true), (key(&stays), false)]);
    assert_eq!(load(&mut machine, HOUR / 2, &row), Loading::Loaded);
    assert!(machine.alive(HOUR / 2, &away, SessionKind::Online).is_some());
}

#[test]
fn batch_from_before_a_restore_marks_nothing_clean() {
    let mut machine = durable();
    let sid = machine.sign_in(0);
    let rows = machine.state.dirty_rows(9);
    let position = machine.state.version();
    flush(&mut machine, 1);
    machine.at(1, Command::Restored { position: LogVersion::default() });
    for _ in 0..3_000 {
        machine.tick(1);
    }

    let rows = rows.into_iter().map(|row| (row.key, row.version)).collect();
    machine.at(2, Command::MarkPersisted(MarkPersisted { rows, position }));

    assert!(mark(&machine, &sid).is_dirty);
}

#[test]
fn only_the_clean_and_cold_are_evicted() {
    let mut machine = durable();
    let sid = machine.sign_in(0);

    assert_eq!(evict(&mut machine, 2 * MINUTE, &sid), 0, "dirty");
    flush(&mut machine, 2 * MINUTE);
    machine.at(2 * MINUTE, touch(&sid));
    assert_eq!(evict(&mut machine, 2 * MINUTE + SECOND, &sid), 0, "used lately");
    let of_sid = crate::handle::Sid::parse(&sid).unwrap();
    assert_eq!(cold_sessions(&machine, of_sid.slot()), []);

    // A use that the row does not reflect is written first.
    assert!(!mark(&machine, &sid).is_dirty, "one use is not worth a write");
    machine.at(5 * MINUTE, Command::Evict { keys: vec![key(&sid)] });
    assert!(mark(&machine, &sid).is_dirty && machine.alive(5 * MINUTE, &sid, SessionKind::Online).is_some());
    flush(&mut machine, 5 * MINUTE);
    let cold: Vec<_> = cold_sessions(&machine, of_sid.slot()).iter().map(|one| one.key).collect();
    assert_eq!(cold, [(of_sid, SessionKind::Online)]);
    assert_eq!(evict(&mut machine, 5 * MINUTE, &sid), 1);
    assert_eq!(machine.state.tally(Map::Sessions).entries, 0);
}

#[test]
fn session_that_was_just_loaded_is_not_chosen_for_eviction() {
    let mut machine = durable();
    let (sid, row) = evicted(&mut machine);
    let slot = crate::handle::Sid::parse(&sid).unwrap().slot();

    assert_eq!(load(&mut machine, 3 * MINUTE, &row), Loading::Loaded);
    assert_eq!(cold_sessions(&machine, slot), []);

    machine.tick(3 * MINUTE + SECOND);
    assert_eq!(cold_sessions(&machine, slot).len(), 1);
}

#[test]
fn evicted_session_is_never_reported_as_absent() {
    let mut machine = durable();
    let (sid, row) = evicted(&mut machine);
    let away = CommandOutcome::NotLoaded { key: key(&sid) };

    for command in [
        Command::AttachClient(attach(&sid, blog())),
        Command::RotateRefresh(rotate(&sid, "a", "b")),
        Command::EndSession { sid: sid.clone(), kind: SessionKind::Online },
        Command::EndClientSession {
            sid: sid.clone(),
            kind: SessionKind::Online,
            client: shop(),
            or_session: true,
        },
        Command::SetNotes { sid: sid.clone(), kind: SessionKind::Online, notes: Vec::new() },
        touch(&sid),
        start_offline(&sid),
    ] {
        assert_eq!(machine.at(3 * MINUTE, command.clone()), away, "{command:?}");
    }
    assert_eq!(load(&mut machine, 3 * MINUTE, &row), Loading::Loaded);
    assert_eq!(load(&mut machine, 3 * MINUTE, &row), Loading::AlreadyLoaded);

    assert!(matches!(machine.rotate(3 * MINUTE, rotate(&sid, "a", "b")), RotationOutcome::Rotated { .. }));
    assert_eq!(machine.alive(3 * MINUTE, &sid, SessionKind::Online).unwrap().clients.len(), 1);
}

#[test]
fn code_of_an_evicted_session_requires_a_load() {
    let mut machine = durable();
    let mut begun = start(&alice());
    let sid = begun.sid.clone();
    begun.code = Some(crate::command::NewCode { lifespan: DurationMs(10 * MINUTE), ..code() });
    machine.at(0, Command::StartSession(begun));
    let row = row_of(&flush(&mut machine, 1), &sid);
    evict(&mut machine, 2 * MINUTE, &sid);

    let away = machine.at(3 * MINUTE, Command::RedeemCode(redeem(&sid)));
    load(&mut machine, 3 * MINUTE, &row);

    assert_eq!(away, CommandOutcome::NotLoaded { key: key(&sid) });
    assert!(matches!(machine.redeem(3 * MINUTE, redeem(&sid)), RedemptionOutcome::Redeemed { .. }));
}

#[test]
fn absence_confirmed_by_the_database_is_cached() {
    let mut machine = durable();
    let (sid, _) = evicted(&mut machine);
    let other = crate::handle::new_sid(&lab(), &alice());
    let end = Command::EndSession { sid: other.clone(), kind: SessionKind::Online };
    assert_eq!(machine.at(3 * MINUTE, end.clone()), CommandOutcome::NotLoaded { key: key(&other) });

    let absent = vec![(other, SessionKind::Online), (sid.clone(), SessionKind::Online)];
    let load = Load { rows: Vec::new(), absent, read_at: machine.state.applied - 1, used: None };
    let outcome = machine.at(3 * MINUTE, Command::Load(load));

    assert_eq!(
        outcome,
        CommandOutcome::Loaded { rows: Vec::new(), absent: vec![Loading::Loaded, Loading::Loaded] }
    );
    assert_eq!(
        machine.at(4 * MINUTE - 1, end.clone()),
        CommandOutcome::Ended { sessions: Vec::new(), now: UnixMs(NOON.0 + 4 * MINUTE - 1) }
    );
    machine.tick(5 * MINUTE);
    assert!(matches!(machine.at(5 * MINUTE, end), CommandOutcome::NotLoaded { .. }), "known for a minute");
}

#[test]
fn a_load_that_races_an_end_or_an_eviction_of_its_slot_is_refused() {
    let mut machine = durable();
    let (sid, row) = evicted(&mut machine);
    let read_at = machine.state.applied;
    // Another session of Alice, in the same slot, ends meanwhile.
    let other = machine.sign_in(3 * MINUTE);
    machine.at(3 * MINUTE, Command::EndSession { sid: other, kind: SessionKind::Online });

    assert_eq!(load_at(&mut machine, 3 * MINUTE, read_at, &row), Loading::Refused);
    assert_eq!(load(&mut machine, 3 * MINUTE, &row), Loading::Loaded);
    // Changed, flushed and evicted again, so the old row is stale.
    let read_at = machine.state.applied;
    machine.at(4 * MINUTE, Command::AttachClient(attach(&sid, blog())));
    let newer = row_of(&flush(&mut machine, 4 * MINUTE), &sid);
    assert_eq!(evict(&mut machine, 6 * MINUTE, &sid), 1);
    assert_eq!(load_at(&mut machine, 6 * MINUTE, read_at, &row), Loading::Refused);
    assert_eq!(load(&mut machine, 6 * MINUTE, &newer), Loading::Loaded);
    assert_eq!(machine.alive(6 * MINUTE, &sid, SessionKind::Online).unwrap().clients.len(), 2);
}

#[test]
fn invalid_rows_are_rejected() {
    let mut machine = durable();
    let (_, row) = evicted(&mut machine);
    let year = DurationMs(366 * 24 * HOUR);
    let late = NOON.plus(DurationMs(year.0 * 10 + HOUR));
    let early = UnixMs(1_577_836_799_999);

    assert_eq!(BackingRow { expires: late, ..row.clone() }.check(NOON), Err(RowError::Expiry));
    assert_eq!(BackingRow { expires: early, ..row.clone() }.check(NOON), Err(RowError::Expiry));
    assert_eq!(
        BackingRow { expires: row.created.minus(DurationMs(1)), ..row.clone() }.check(NOON),
        Err(RowError::Creation)
    );
    assert_eq!(BackingRow { created: early, ..row.clone() }.check(NOON), Err(RowError::Creation));
    assert_eq!(row.check(NOON), Ok(()));
    let of_later = LogVersion { epoch: 1, index: machine.state.applied + 1_000 };
    for wrong in [
        BackingRow { expires: late, ..row.clone() },
        BackingRow { version: of_later, ..row.clone() },
        BackingRow { payload: row.payload[..9].to_vec(), ..row.clone() },
        BackingRow { payload: vec![9, 9], ..row.clone() },
        BackingRow { user: Some("mallory".into()), ..row.clone() },
        BackingRow { realm: "other".into(), ..row.clone() },
        BackingRow { key: key(&crate::handle::new_sid(&lab(), &alice())), ..row.clone() },
    ] {
        assert_eq!(load(&mut machine, 3 * MINUTE, &wrong), Loading::Invalid, "{wrong:?}");
    }
}

#[test]
fn fences_reach_rows_that_are_not_in_memory() {
    let of_state = FenceScope::User(lab(), alice());
    let mut machine = durable();
    let (_, row) = evicted(&mut machine);
    machine.at(3 * MINUTE, Command::EndBefore { scope: of_state.clone(), kinds: vec![SessionKind::Online] });
    assert_eq!(load(&mut machine, 3 * MINUTE, &row), Loading::Expired);

    let written = flush(&mut machine, 3 * MINUTE);
    let fence = RowKey::Fence { scope: of_state, kind: SessionKind::Online };
    assert!(written.iter().any(|row| row.key == fence && row.created == UnixMs(NOON.0 + 3 * MINUTE)));

    // The same holds for fences that exist only in the database.
    let mut machine = durable();
    let (sid, row) = evicted(&mut machine);
    let at = UnixMs(NOON.0 + MINUTE);
    let with = |machine: &mut TestMachine, scope| {
        let read_at = machine.state.applied;
        let rows = vec![LoadRow { row: row.clone(), fences: vec![(scope, at)] }];
        load_with(machine, 3 * MINUTE, Load { rows, absent: Vec::new(), read_at, used: None })
    };
    let mut other = TestMachine::from(machine.state.clone(), 100_000);
    assert_eq!(with(&mut other, FenceScope::Realm(lab())), Loading::Expired);
    assert_eq!(with(&mut machine, FenceScope::Client(lab(), shop())), Loading::Loaded);
    assert!(machine.alive(3 * MINUTE, &sid, SessionKind::Online).unwrap().clients.is_empty());
    assert!(mark(&machine, &sid).is_dirty, "its row must say so too");
}

#[test]
fn a_fence_is_not_forgotten_before_it_is_written() {
    let mut machine = durable();
    machine.at(0, Command::EndBefore { scope: FenceScope::Realm(lab()), kinds: vec![SessionKind::Online] });
    let fences = |machine: &TestMachine| machine.state.tally(Map::Fences).entries;
    for _ in 0..20 {
        machine.tick(48 * HOUR);
    }
    assert_eq!(fences(&machine), 1);

    flush(&mut machine, 48 * HOUR);
    machine.tick(48 * HOUR);

    assert_eq!(fences(&machine), 0);
}

#[test]
fn steady_use_is_written_when_the_row_would_end_within_half_the_idle_time() {
    let mut machine = durable();
    let sid = machine.sign_in(0);
    flush(&mut machine, 0);

    // An hour of idle time; used every minute.
    let mut writes = 0;
    for minute in 1..=120 {
        machine.at(minute * MINUTE, touch(&sid));
        let row = mark(&machine, &sid);
        let now = UnixMs(NOON.0 + minute * MINUTE);
        assert!(row.least.since(now) >= DurationMs(HOUR / 2) || row.is_dirty, "minute {minute}");
        if row.is_dirty {
            writes += 1;
            flush(&mut machine, minute * MINUTE);
        }
    }

    assert_eq!(writes, 3, "at 31, 62 and 93 minutes");
}

#[test]
fn a_row_that_would_outlive_its_session_is_ended() {
    let mut machine = durable();
    let sid = machine.sign_in(0);
    let row = row_of(&flush(&mut machine, 0), &sid);
    let lowered = SessionTimeouts { max: None, idle: Some(DurationMs(5 * MINUTE)) };
    let touch = Touch {
        sid: sid.clone(),
        kind: SessionKind::Online,
        client: None,
        limits: lowered,
        client_limits: SessionTimeouts::default(),
    };
    machine.at(2 * MINUTE, Command::Touch(touch));

    // The database is unavailable throughout.
    machine.tick(8 * MINUTE);

    assert_eq!(machine.alive(8 * MINUTE, &sid, SessionKind::Online), None);
    assert_eq!(load(&mut machine, 8 * MINUTE, &row), Loading::Ended);
    assert!(row_of(&machine.state.dirty_rows(9), &sid).ended);
}
