//! The bounds of cluster version 4: ends are evicted once their rows are written, and no map lets one realm lock out another.

use super::*;
use crate::{
    machine::{Body, tests::properties::through_snapshot},
    versions,
};

fn with_version(version: u32) -> TestMachine {
    let mut machine = durable();
    machine.apply(0, Body::Version(version));
    machine
}

fn end(machine: &mut TestMachine, after: i64, sid: &str) {
    machine.at(after, Command::EndSession { sid: sid.into(), kind: SessionKind::Online });
}

#[test]
fn tombstone_is_evicted_only_when_written_and_every_member_agrees() {
    for (version, is_written, is_restored, evicted) in [
        (versions::BOUNDED, true, false, 1),
        (versions::BOUNDED, false, false, 0),
        (versions::BOUNDED, true, true, 0),
        (versions::LAYOUT, true, false, 0),
    ] {
        let mut machine = with_version(version);
        let sid = machine.sign_in(0);
        end(&mut machine, 1, &sid);
        if is_written {
            flush(&mut machine, 2);
        }
        if is_restored {
            machine.at(3, Command::Restored { position: LogVersion::default() });
        }

        assert_eq!(evict(&mut machine, 4, &sid), evicted, "{version} {is_written} {is_restored}");
        assert_eq!(machine.state.tally(Map::Tombstones).entries, 1 - evicted);
    }
}

#[test]
fn row_that_was_read_before_its_end_was_written_does_not_revive_the_session() {
    let mut machine = with_version(versions::BOUNDED);
    let sid = machine.sign_in(0);
    let live = flush(&mut machine, 1).remove(0);
    end(&mut machine, 2, &sid);
    let read_at = machine.state.applied;
    let ended = flush(&mut machine, 3).remove(0);

    assert_eq!(evict(&mut machine, 4, &sid), 1);

    assert_eq!(load_at(&mut machine, 5, read_at, &live), Loading::Refused);
    assert_eq!(load(&mut machine, 6, &ended), Loading::Ended);
    assert_eq!(machine.alive(6, &sid, SessionKind::Online), None);
}

#[test]
fn unwritten_tombstones_of_one_realm_leave_room_for_the_others() {
    let mut machine = with_version(versions::BOUNDED);
    machine.apply(0, Body::Bound(200_000));
    let mut ended = 0;
    loop {
        let start = StartSession { code: None, ..start(&alice()) };
        let sid = start.sid.clone();
        if machine.at(1, Command::StartSession(start)) == CommandOutcome::Full {
            break;
        }
        end(&mut machine, 1, &sid);
        ended += 1;
    }

    assert!(ended > 100, "{ended}");
    assert!(other_realm_signs_in(&mut machine));
}

#[test]
fn rows_after_a_version_are_the_written_changes_since() {
    let mut machine = durable();
    let earlier = machine.sign_in(0);
    let ended = machine.sign_in(0);
    flush(&mut machine, 1);
    let complete = machine.state.version();
    let later = machine.sign_in(2);
    end(&mut machine, 2, &ended);
    flush(&mut machine, 3);
    machine.sign_in(4);

    let slot = crate::handle::Sid::parse(&earlier).unwrap().slot();
    let rows = machine.state.written_rows_after(slot, complete);

    let found: Vec<_> = rows.into_iter().map(|row| (row.key, row.ended)).collect();
    assert_eq!(found, [(key(&ended), true), (key(&later), false)]);
}

fn other_realm_signs_in(machine: &mut TestMachine) -> bool {
    let realm = "other".into();
    let sid = crate::handle::new_sid(&realm, &alice());
    let code = Some(crate::command::NewCode { client: "wiki".into(), ..code() });
    let outcome = machine.at(2, Command::StartSession(StartSession { sid, realm, code, ..start(&alice()) }));
    matches!(outcome, CommandOutcome::Started { .. })
}

#[test]
fn revocations_of_one_realm_leave_room_for_the_others_and_earlier_ones_hold() {
    let revoke = |realm: &str, jti: &str| Command::Revoke {
        realm: realm.into(),
        jti: jti.into(),
        lifespan: DurationMs(HOUR),
    };
    let mut machine = with_version(versions::LAYOUT);
    machine.at(0, revoke("lab", "earlier"));
    machine.apply(0, Body::Version(versions::BOUNDED));
    machine.apply(0, Body::Bound(100_000));

    let refused =
        (0..9_000).find(|jti| machine.at(1, revoke("lab", &jti.to_string())) == CommandOutcome::Full);

    assert!(refused.is_some_and(|count| count > 500), "{refused:?}");
    assert_eq!(machine.at(1, Command::StartSession(start(&alice()))), CommandOutcome::Full);
    assert!(other_realm_signs_in(&mut machine));
    assert_ne!(machine.at(2, revoke("other", "theirs")), CommandOutcome::Full);
    let is_revoked = |jti, after| {
        crate::maps::revocations::is_revoked(&machine.state, &lab(), jti, UnixMs(NOON.0 + after))
    };
    assert!(is_revoked("earlier", 2) && is_revoked("0", 2));
    assert!(!is_revoked("theirs", 2) && !is_revoked("0", 2 * HOUR));
}

#[test]
fn codes_of_one_client_leave_room_for_the_others_until_they_expire() {
    let mut machine = with_version(versions::BOUNDED);
    machine.apply(0, Body::Bound(200_000));
    let sid = machine.sign_in(0);
    let single_sign_on = |number: u16| {
        let mut hash = [1; 32];
        hash[..2].copy_from_slice(&number.to_be_bytes());
        let code = Some(crate::command::NewCode { hash, ..code() });
        Command::AttachClient(crate::command::AttachClient { code, ..attach(&sid, shop()) })
    };

    let refused = (0..2_000).find(|number| machine.at(1, single_sign_on(*number)) == CommandOutcome::Full);

    assert!(refused.is_some_and(|count| count > 20), "{refused:?}");
    assert!(other_realm_signs_in(&mut machine));
    for _ in 0..9 {
        machine.tick(5 * MINUTE);
    }
    assert_eq!(machine.state.code_usage.of_client(&shop()), 0);
    assert!(machine.state.code_usage.realms().is_empty());
}

/// Requests codes for a client in a session until they are refused, and returns their number.
fn flood_with_codes(machine: &mut TestMachine, sid: &str, client: u8, most: u16) -> u16 {
    let is_refused = |number: &u16| {
        let mut hash = [client; 32];
        hash[..2].copy_from_slice(&number.to_be_bytes());
        let client = format!("client-{client}").into();
        let code = Some(crate::command::NewCode { hash, client, ..code() });
        let attach = crate::command::AttachClient { code, ..attach(sid, shop()) };
        machine.at(1, Command::AttachClient(attach)) == CommandOutcome::Full
    };
    (0..most).find(is_refused).unwrap_or(most)
}

#[test]
fn codes_of_many_clients_leave_room_for_other_realms_also_after_a_snapshot() {
    let mut machine = with_version(versions::BOUNDED);
    machine.apply(0, Body::Bound(200_000));
    let sid = machine.sign_in(0);

    let issued: Vec<_> = (1..=20).map(|client| flood_with_codes(&mut machine, &sid, client, 2_000)).collect();
    machine.at(1, Command::EndSession { sid, kind: SessionKind::Online });

    assert!(issued[0] > 20 && issued[19] == 0, "{issued:?}");
    assert!(other_realm_signs_in(&mut machine));
    let held = machine.state.bytes_of_realm(&lab());
    assert!(held > 100_000, "{held}");
    assert_eq!(through_snapshot(&machine.state).bytes_of_realm(&lab()), held);
}

#[test]
fn codes_from_before_version_4_leave_room_for_other_realms() {
    let mut machine = with_version(versions::LAYOUT);
    machine.apply(0, Body::Bound(200_000));
    let sid = machine.sign_in(0);
    flood_with_codes(&mut machine, &sid, 1, 250);
    assert!(machine.state.tally(Map::Codes).bytes > 50_000);

    machine.apply(1, Body::Version(versions::BOUNDED));

    assert!(other_realm_signs_in(&mut machine));
}

#[test]
fn evicted_fence_still_ends_stored_sessions_and_logins_in_progress() {
    let mut machine = with_version(versions::BOUNDED);
    let (_, row) = evicted(&mut machine);
    let scope = FenceScope::User(lab(), alice());
    let kind = SessionKind::Online;
    let evict = Command::Evict { keys: vec![RowKey::Fence { scope: scope.clone(), kind }] };
    machine.at(3 * MINUTE, Command::EndBefore { scope: scope.clone(), kinds: vec![kind] });
    let read_at = machine.state.applied;
    assert_eq!(machine.at(3 * MINUTE, evict.clone()), CommandOutcome::Evicted(0), "it is not written");
    let at = flush(&mut machine, 3 * MINUTE)[0].created;

    assert_eq!(machine.at(4 * MINUTE, evict), CommandOutcome::Evicted(1));

    assert_eq!(machine.state.tally(Map::Fences).entries, 0);
    assert_eq!(load_at(&mut machine, 4 * MINUTE, read_at, &row), Loading::Refused);
    let rows = vec![LoadRow { row, fences: vec![(scope, at)] }];
    let load = Load { rows, absent: Vec::new(), read_at: machine.state.applied, used: None };
    assert_eq!(load_with(&mut machine, 4 * MINUTE, load), Loading::Expired);

    let globals = postcard::to_vec(&machine.state.image().globals).unwrap();
    let restored = crate::machine::State::from_image(postcard::from_bytes(&globals).unwrap());
    let is_void =
        |proven| crate::maps::user_sessions::is_authentication_void(&restored, &lab(), &alice(), proven);
    assert!(is_void(at) && !is_void(at.plus(DurationMs(1))));
}
