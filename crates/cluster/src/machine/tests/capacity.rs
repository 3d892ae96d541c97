//! Capacity limits: which commands are rejected first, which never are, and how much one realm may hold.

use keyraft_model::{DurationMs, RealmId};

use super::kit::*;
use crate::{
    command::{Command, CommandOutcome, OnceKey, OnceKind, PushRequest, StartSession},
    handle::{new_request_handle, new_sid},
    machine::Body,
    maps::capacity,
    session::SessionKind,
};

const BOUND: u64 = 200_000;
/// An upper bound on the accounted size of a session in these tests.
const SESSION: u64 = 1_000;

fn push(realm: &RealmId) -> Command {
    Command::PushRequest(PushRequest {
        realm: realm.clone(),
        handle: new_request_handle(),
        client: shop(),
        value: vec![1; 100],
        lifespan: DurationMs(MINUTE),
    })
}

fn take(realm: &RealmId, number: u32) -> Command {
    let mut id = [0; 32];
    id[..4].copy_from_slice(&number.to_be_bytes());
    let key = OnceKey { kind: OnceKind::ClientAssertion, realm: realm.clone(), owner: "shop".into(), id };
    Command::TakeOnce { key, lifespan: DurationMs(HOUR) }
}

fn sign_in(realm: &RealmId) -> Command {
    let sid = new_sid(realm, &alice());
    Command::StartSession(StartSession { sid, realm: realm.clone(), code: None, ..start(&alice()) })
}

/// Fills a state from many realms until `command` is rejected, and returns the percentage of the limit in use.
fn filled_when_refused(command: impl Fn(&RealmId, u32) -> Command) -> u64 {
    let mut machine = TestMachine::default();
    machine.apply(0, Body::Bound(BOUND));
    for number in 0..10_000_u32 {
        // Each realm is small, so that none reaches its own limit.
        let realm: RealmId = format!("realm-{}", number / 4).into();
        if machine.at(0, command(&realm, number)) == CommandOutcome::Full {
            return machine.state.bytes() * 100 / BOUND;
        }
    }
    panic!("never refused")
}

#[test]
fn requests_are_refused_first_then_ids_then_sessions() {
    assert_eq!(filled_when_refused(|realm, _| push(realm)), 85);
    assert_eq!(filled_when_refused(take), 90);
    assert_eq!(filled_when_refused(|realm, _| sign_in(realm)), 95);
}

#[test]
fn existing_objects_are_never_rejected_at_capacity() {
    let mut machine = TestMachine::default();
    let sid = machine.sign_in(0);
    machine.apply(0, Body::Bound(machine.state.bytes() / 2));
    assert!(capacity::is_under_memory_pressure(&machine.state));

    assert_eq!(machine.at(1, sign_in(&lab())), CommandOutcome::Full);
    assert!(matches!(
        machine.at(1, Command::AttachClient(attach(&sid, blog()))),
        CommandOutcome::Started { .. }
    ));
    assert!(matches!(machine.at(2 * MINUTE, touch(&sid)), CommandOutcome::Done { .. }));
    assert!(matches!(
        machine.at(2 * MINUTE, Command::RotateRefresh(rotate(&sid, "a", "b"))),
        CommandOutcome::Rotated(_)
    ));
    let revoke = Command::Revoke { realm: lab(), jti: "jti".into(), lifespan: DurationMs(MINUTE) };
    assert!(matches!(machine.at(2 * MINUTE, revoke), CommandOutcome::Done { .. }));
    let end = Command::EndSession { sid, kind: SessionKind::Online };
    assert!(
        matches!(machine.at(3 * MINUTE, end), CommandOutcome::Ended { sessions, .. } if sessions.len() == 1)
    );
}

#[test]
fn one_realm_holds_half_of_what_the_others_leave() {
    let mut machine = TestMachine::default();
    machine.apply(0, Body::Bound(BOUND));
    for realm in ["greedy", "second", "third"] {
        let realm: RealmId = realm.into();
        while machine.at(0, sign_in(&realm)) != CommandOutcome::Full {}
        let held = machine.state.bytes_of_realm(&realm);
        let others = machine.state.bytes() - held;
        let share = (BOUND - others) / 2;
        // The last session may exceed the share.
        assert!((share..share + SESSION).contains(&held), "{realm:?} holds {held} and has {share}");
    }
}

#[test]
fn pending_requests_of_a_realm_are_limited_to_five_percent() {
    let mut machine = TestMachine::default();
    machine.apply(0, Body::Bound(BOUND));
    while machine.at(0, push(&lab())) != CommandOutcome::Full {}
    assert!((5..=6).contains(&(machine.state.bytes() * 100 / BOUND)));

    assert!(
        matches!(machine.at(0, sign_in(&lab())), CommandOutcome::Started { .. }),
        "its sessions are not refused"
    );
    machine.tick(MINUTE);

    assert!(matches!(machine.at(MINUTE, push(&lab())), CommandOutcome::Done { .. }));
}
