//! The reload of a realm whose rows a migration replaced.

use super::*;
use crate::{
    command::{EndUser, NotificationTargets, Reload, Reloading},
    handle::{self, Sid},
    machine::{
        Body,
        tests::properties::{check_derived, through_snapshot},
    },
    maps::{outbox, reloads::FORGOTTEN_PER_ENTRY},
    versions,
};

fn upgraded() -> TestMachine {
    let mut machine = durable();
    machine.apply(0, Body::Version(versions::MIGRATION));
    machine
}

fn reload_at(machine: &mut TestMachine, run: &str, read_at: LogVersion) -> Reloading {
    let reload = Reload { realm: lab(), run: run.into(), stored_until: UnixMs(NOON.0 + HOUR), read_at };
    match machine.at(0, Command::Reload(reload)) {
        CommandOutcome::Reloaded(reloading) => reloading,
        other => panic!("{other:?}"),
    }
}

fn reload(machine: &mut TestMachine, run: &str) -> Reloading {
    let read_at = machine.state.version();
    reload_at(machine, run, read_at)
}

/// Returns a session of Alice that the machine under test never had, and its row.
fn migrated() -> (UserSession, BackingRow) {
    let mut keycloak = TestMachine::default();
    let sid = keycloak.sign_in(-MINUTE);
    let session = keycloak.alive(0, &sid, SessionKind::Online).unwrap();
    let row = BackingRow::of_session(&session, LogVersion::default(), NOON);
    (session, row)
}

fn may_be_stored(machine: &TestMachine, sid: &str, after: i64) -> bool {
    machine.state.may_be_stored(Sid::parse(sid).unwrap(), SessionKind::Online, UnixMs(NOON.0 + after))
}

#[test]
fn reload_makes_rows_loadable_until_they_expire_without_a_new_epoch() {
    let mut machine = upgraded();
    let (session, row) = migrated();
    assert!(!may_be_stored(&machine, session.sid.expose(), 0));

    assert_eq!(reload(&mut machine, "first"), Reloading::Done(machine.state.version()));

    assert_eq!([0, HOUR].map(|after| may_be_stored(&machine, session.sid.expose(), after)), [true, false]);
    assert_eq!(load(&mut machine, 0, &row), Loading::Loaded);
    assert_eq!(machine.alive(0, session.sid.expose(), SessionKind::Online), Some(session));
    assert_eq!((machine.state.epoch.number, machine.state.epoch.began), (1, None));
}

#[test]
fn reload_undoes_a_rehearsal_and_spares_other_realms() {
    let mut machine = upgraded();
    let (_, ended) = migrated();
    let (unknown, added) = migrated();
    reload(&mut machine, "rehearsal");
    load(&mut machine, 0, &ended);
    let notify = NotificationTargets { issuer: "https://id.test/lab".into(), clients: None };
    machine.at(0, Command::EndUser(EndUser { realm: lab(), user: alice(), notify }));
    let absent = vec![(unknown.sid.expose().to_owned(), SessionKind::Online)];
    let read_at = machine.state.applied;
    machine.at(0, Command::Load(Load { rows: Vec::new(), absent, read_at, used: None }));
    machine
        .at(0, Command::ReserveAttempt { realm: lab(), user: alice(), attempt: 1, policy: three_attempts() });
    let tester = machine.sign_in(0);
    machine.at(
        0,
        Command::EndBefore { scope: FenceScope::Realm("other".into()), kinds: vec![SessionKind::Online] },
    );
    let [live, over] = [(); 2].map(|()| handle::new_sid(&"other".into(), &alice()));
    for sid in [live.clone(), over.clone()] {
        machine.at(
            0,
            Command::StartSession(StartSession { sid, realm: "other".into(), code: None, ..start(&alice()) }),
        );
    }
    machine.at(0, Command::EndSession { sid: over, kind: SessionKind::Online });
    let counts = |machine: &TestMachine| {
        let maps = [Map::Sessions, Map::Tombstones, Map::Fences, Map::LoginFailures];
        (
            maps.map(|map| machine.state.tally(map).entries),
            outbox::due(&machine.state, machine.state.clock).count(),
        )
    };
    assert_eq!(counts(&machine), ([2, 3, 2, 1], 1));

    reload(&mut machine, "final");

    assert_eq!(counts(&machine), ([1, 1, 1, 0], 0));
    assert_eq!(
        [tester, live].map(|sid| machine.alive(0, &sid, SessionKind::Online).is_some()),
        [false, true]
    );
    check_derived(&machine.state);
    let unwritten: Vec<_> = flush(&mut machine, 0).into_iter().filter(|row| row.realm == lab()).collect();
    assert!(
        matches!(unwritten[..], [BackingRow { key: RowKey::Outbox { .. }, ended: true, .. }]),
        "{unwritten:?}"
    );
    assert_eq!([ended, added].map(|row| load(&mut machine, 0, &row)), [Loading::Loaded; 2]);
}

#[test]
fn reload_refuses_a_load_that_was_read_before_it() {
    let mut machine = upgraded();
    let (_, row) = migrated();
    let read_at = machine.state.applied;

    reload(&mut machine, "final");

    assert_eq!(load_at(&mut machine, 0, read_at, &row), Loading::Refused);
}

#[test]
fn repeated_or_late_reload_undoes_no_logout() {
    let mut machine = upgraded();
    let (session, row) = migrated();
    let before = machine.state.version();
    let done = reload(&mut machine, "final");
    load(&mut machine, 0, &row);
    machine.at(0, Command::EndSession { sid: session.sid.expose().to_owned(), kind: SessionKind::Online });
    machine.state = through_snapshot(&machine.state);

    assert_eq!(reload(&mut machine, "final"), done);
    assert_eq!(reload_at(&mut machine, "rehearsal", before), Reloading::Refused);

    assert_eq!(load(&mut machine, 0, &row), Loading::Ended);
}

#[test]
fn reload_forgets_a_bounded_number_of_sessions_per_entry() {
    let mut machine = upgraded();
    for number in 0..FORGOTTEN_PER_ENTRY + 5 {
        machine
            .at(0, Command::StartSession(StartSession { code: None, ..start(&number.to_string().into()) }));
    }

    assert_eq!(reload(&mut machine, "final"), Reloading::Partial);
    assert_eq!(machine.state.tally(Map::Sessions).entries, 5);
    assert_eq!(reload(&mut machine, "final"), Reloading::Done(machine.state.version()));
    assert_eq!((machine.state.tally(Map::Sessions).entries, machine.state.dirty.len()), (0, 0));
}

#[test]
fn offline_session_from_before_2020_loads_from_cluster_version_2_on() {
    let of = |kind, started| {
        let session = UserSession { kind, started, limits: offline().session_limits, ..migrated().0 };
        BackingRow::of_session(&session, LogVersion::default(), NOON)
    };
    let in_2017 = UnixMs(1_500_000_000_000);

    assert_eq!(load(&mut durable(), 0, &of(SessionKind::Offline, in_2017)), Loading::Invalid);
    assert_eq!(load(&mut upgraded(), 0, &of(SessionKind::Offline, in_2017)), Loading::Loaded);
    assert_eq!(load(&mut upgraded(), 0, &of(SessionKind::Offline, UnixMs(0))), Loading::Invalid);
    assert_eq!(load(&mut upgraded(), 0, &of(SessionKind::Online, in_2017)), Loading::Invalid);
}
