//! The choice of tombstones and fences to evict, and the effect of an evicted fence on logins in progress.

use super::*;
use crate::{handle::Sid, machine::Body, maps::user_sessions::is_authentication_void, versions};

fn bounded() -> TestMachine {
    let mut machine = durable();
    machine.apply(0, Body::Version(versions::BOUNDED));
    machine
}

/// Signs Alice in and out, and returns the session ID.
fn ended_session(machine: &mut TestMachine) -> String {
    let sid = machine.sign_in(0);
    machine.at(0, Command::EndSession { sid: sid.clone(), kind: SessionKind::Online });
    sid
}

#[test]
fn tombstones_to_evict_are_the_written_ones_up_to_a_version() {
    let mut machine = bounded();
    let first = Sid::parse(&ended_session(&mut machine)).unwrap();
    let after_first = machine.state.version();
    let second = Sid::parse(&ended_session(&mut machine)).unwrap();
    flush(&mut machine, 0);
    ended_session(&mut machine);

    let oldest_first = |up_to| {
        let mut candidates = machine.state.written_tombstones(first.slot(), up_to);
        candidates.sort_by_key(|candidate| candidate.age);
        candidates.iter().map(|candidate| candidate.key.0).collect::<Vec<_>>()
    };

    assert_eq!(oldest_first(after_first), [first]);
    assert_eq!(oldest_first(machine.state.version()), [first, second]);
}

#[test]
fn fences_to_evict_are_the_oldest_written_ones_of_users() {
    let of_user = |user: &str| (FenceScope::User(lab(), user.into()), SessionKind::Online);
    let mut machine = bounded();
    machine.at(0, fence(FenceScope::Realm(lab())));
    finish_due_work(&mut machine, 0);
    machine.at(0, fence(of_user("carol").0));
    let after_carol = machine.state.version();
    machine.at(0, fence(of_user("bob").0));
    flush(&mut machine, 0);
    machine.at(0, fence(of_user("alice").0));

    let state = &machine.state;

    assert_eq!(state.written_fences(state.version(), 9), [of_user("carol"), of_user("bob")]);
    assert_eq!(state.written_fences(state.version(), 1), [of_user("carol")]);
    assert_eq!(state.written_fences(after_carol, 9), [of_user("carol")]);
}

#[test]
fn evicted_fence_restarts_logins_in_progress_only_if_it_ended_online_user_sessions() {
    let cases = [
        ("online sessions", FenceScope::User(lab(), alice()), SessionKind::Online, true),
        ("offline sessions", FenceScope::User(lab(), alice()), SessionKind::Offline, false),
        ("one client", FenceScope::ClientAtUser(lab(), alice(), shop()), SessionKind::Online, false),
    ];
    for (name, scope, kind, is_void) in cases {
        let mut machine = bounded();
        machine.at(SECOND, Command::EndBefore { scope: scope.clone(), kinds: vec![kind] });
        flush(&mut machine, SECOND);

        let outcome = machine.at(MINUTE, Command::Evict { keys: vec![RowKey::Fence { scope, kind }] });

        assert_eq!(outcome, CommandOutcome::Evicted(1), "{name}");
        assert_eq!(is_authentication_void(&machine.state, &lab(), &alice(), NOON), is_void, "{name}");
    }
}

#[test]
fn evicted_fence_still_restarts_logins_after_another_realm_evicts_one() {
    let mut machine = bounded();

    for realm in [lab(), "other".into()] {
        let scope = FenceScope::User(realm, alice());
        machine.at(SECOND, fence(scope.clone()));
        flush(&mut machine, SECOND);
        let keys = vec![RowKey::Fence { scope, kind: SessionKind::Online }];
        assert_eq!(machine.at(SECOND, Command::Evict { keys }), CommandOutcome::Evicted(1));
    }

    assert!(is_authentication_void(&machine.state, &lab(), &alice(), NOON));
}
