//! Time: expiry, touches, fences, and dropping expired objects.

use keyraft_model::{DurationMs, UnixMs, UserId};

use super::kit::*;
use crate::{
    command::{Command, CommandOutcome, FenceScope, Touch},
    machine::{State, usage::Map},
    session::{SessionKind, SessionTimeouts},
};

#[test]
fn session_expires_when_idle_and_at_its_maximum() {
    let mut machine = TestMachine::default();
    let sid = machine.sign_in(0);
    assert!(machine.alive(HOUR - 1, &sid, SessionKind::Online).is_some());
    assert!(machine.alive(HOUR, &sid, SessionKind::Online).is_none());

    for use_at in 1..20 {
        machine.at(use_at * HOUR / 2, touch(&sid));
    }

    assert!(machine.alive(10 * HOUR - 1, &sid, SessionKind::Online).is_some());
    assert!(machine.alive(10 * HOUR, &sid, SessionKind::Online).is_none());
}

#[test]
fn touch_within_a_minute_is_not_recorded_again() {
    let mut machine = TestMachine::default();
    let sid = machine.sign_in(0);

    machine.at(MINUTE - 1, touch(&sid));
    assert_eq!(machine.alive(MINUTE, &sid, SessionKind::Online).unwrap().last_use, NOON);
    machine.at(MINUTE, touch(&sid));

    let session = machine.alive(MINUTE, &sid, SessionKind::Online).unwrap();
    assert_eq!(session.last_use, UnixMs(NOON.0 + MINUTE));
    assert_eq!(session.clients[&shop()].last_use, UnixMs(NOON.0 + MINUTE));
    assert!(!session.needs_touch(UnixMs(NOON.0 + 2 * MINUTE - 1)));
    assert!(session.needs_touch(UnixMs(NOON.0 + 2 * MINUTE)));
}

#[test]
fn touch_interval_is_a_quarter_of_a_short_idle_timeout() {
    let limits = SessionTimeouts { max: None, idle: Some(DurationMs(40 * SECOND)) };

    assert_eq!(limits.touch_after(), DurationMs(10 * SECOND));
    assert_eq!(SessionTimeouts::default().touch_after(), DurationMs(MINUTE));
}

#[test]
fn touch_keeps_expiry_between_now_and_the_maximum() {
    let mut machine = TestMachine::default();
    let sid = machine.sign_in(0);
    let lowered = SessionTimeouts { max: Some(DurationMs(MINUTE)), idle: Some(DurationMs(MINUTE)) };
    let touch = Touch {
        sid: sid.clone(),
        kind: SessionKind::Online,
        client: None,
        limits: lowered,
        client_limits: SessionTimeouts::default(),
    };

    machine.at(2 * MINUTE, Command::Touch(touch));

    assert!(machine.alive(2 * MINUTE, &sid, SessionKind::Online).is_none(), "over now, not earlier");
    machine.tick(2 * MINUTE);
    assert_eq!(machine.state.tally(Map::Sessions).entries, 0);
}

#[test]
fn a_client_session_ends_by_its_own_limits_and_never_after_its_user_session() {
    let mut machine = TestMachine::default();
    let sid = machine.sign_in(0);
    let mut brief = attach(&sid, blog());
    brief.client.limits = SessionTimeouts { max: None, idle: Some(DurationMs(10 * MINUTE)) };
    machine.at(0, Command::AttachClient(brief));

    let session = machine.alive(9 * MINUTE, &sid, SessionKind::Online).unwrap();
    assert_eq!(session.clients[&shop()].expires, session.expires);
    machine.tick(10 * MINUTE);

    let session = machine.alive(10 * MINUTE, &sid, SessionKind::Online).unwrap();
    assert_eq!(session.clients.keys().collect::<Vec<_>>(), [&shop()]);
    assert_eq!(machine.count_of_client(&blog()), 0);
}

#[test]
fn the_clock_never_runs_backwards() {
    let mut machine = TestMachine::default();
    machine.tick(HOUR);

    let sid = machine.sign_in(0);

    let session = machine.alive(0, &sid, SessionKind::Online).unwrap();
    assert_eq!(session.started, UnixMs(NOON.0 + HOUR));
}

#[test]
fn expired_objects_are_dropped_in_bounded_batches() {
    let mut machine = TestMachine::default();
    for number in 0..300 {
        let mut start = start(&UserId::from(format!("user-{number}")));
        start.code = None;
        machine.at(0, Command::StartSession(start));
    }

    let mut ticks = 0;
    while machine.state.is_due(UnixMs(NOON.0 + HOUR)) {
        let before = machine.state.tally(Map::Sessions).entries;
        machine.tick(HOUR);
        ticks += 1;
        assert!(before - machine.state.tally(Map::Sessions).entries <= 68);
    }

    assert_eq!(ticks, 5);
    assert_eq!(machine.state.image().into_slots().count(), 0);
    assert_eq!((machine.state.bytes(), machine.state.names.size()), (0, (0, 0)));
    assert!(machine.state.due.is_empty());
    assert_eq!(machine.state.counters.all().count(), 0);
}

#[test]
fn markers_are_dropped_at_their_expiry() {
    let mut machine = TestMachine::default();
    let sid = machine.sign_in(0);
    machine.redeem(1, redeem(&sid));
    machine.at(2, Command::Revoke { realm: lab(), jti: "t".into(), lifespan: DurationMs(MINUTE) });
    machine.at(3, Command::EndSession { sid, kind: SessionKind::Online });
    let held = |machine: &TestMachine, map| machine.state.tally(map).entries;
    assert_eq!([Map::Codes, Map::Revocations, Map::Tombstones].map(|map| held(&machine, map)), [1, 1, 1]);

    machine.tick(MINUTE + 2);
    assert_eq!([Map::Codes, Map::Revocations, Map::Tombstones].map(|map| held(&machine, map)), [0, 0, 1]);
    machine.tick(HOUR);

    assert_eq!(machine.state.usage, State::default().usage);
}

#[test]
fn fence_immediately_ends_earlier_sessions_and_no_later_ones() {
    let scopes = [
        FenceScope::Realm(lab()),
        FenceScope::User(lab(), alice()),
        FenceScope::Client(lab(), shop()),
        FenceScope::ClientAtUser(lab(), alice(), shop()),
    ];
    for scope in scopes {
        let mut machine = TestMachine::default();
        let before = machine.sign_in(0);
        machine.at(0, Command::EndBefore { scope: scope.clone(), kinds: vec![SessionKind::Online] });
        let after = machine.sign_in(0);

        let stands = |sid: &str| {
            machine
                .alive(1, sid, SessionKind::Online)
                .is_some_and(|session| session.clients.contains_key(&shop()))
        };

        assert!(!stands(&before), "{scope:?}");
        assert!(stands(&after), "{scope:?}");
    }
}

#[test]
fn a_fence_of_one_kind_or_realm_or_user_leaves_the_others() {
    for scope in [
        FenceScope::Realm("other".into()),
        FenceScope::User(lab(), "bob".into()),
        FenceScope::Client(lab(), blog()),
        FenceScope::ClientAtUser(lab(), "bob".into(), shop()),
    ] {
        let mut machine = TestMachine::default();
        let sid = machine.sign_in(0);
        machine.at(1, Command::EndBefore { scope, kinds: vec![SessionKind::Online, SessionKind::Offline] });
        machine
            .at(1, Command::EndBefore { scope: FenceScope::Realm(lab()), kinds: vec![SessionKind::Offline] });

        assert!(machine.alive(2, &sid, SessionKind::Online).unwrap().clients.contains_key(&shop()));
    }
}

#[test]
fn a_sweep_removes_what_a_fence_ended_and_keeps_the_rest() {
    let mut machine = TestMachine::default();
    for number in 0..500 {
        let mut start = start(&UserId::from(format!("user-{number}")));
        start.code = None;
        machine.at(0, Command::StartSession(start));
    }
    machine.at(1, Command::EndBefore { scope: FenceScope::Realm(lab()), kinds: vec![SessionKind::Online] });
    let kept = machine.sign_in(2);

    let mut ticks = 0;
    while machine.state.is_due(UnixMs(NOON.0 + MINUTE / 2)) {
        machine.tick(2);
        ticks += 1;
        assert!(ticks < 50, "a sweep ends");
    }

    assert_eq!(machine.state.tally(Map::Sessions).entries, 1);
    assert!(machine.alive(3, &kept, SessionKind::Online).is_some());
    assert_eq!(machine.state.counters.all().map(|(_, sessions, ..)| sessions).collect::<Vec<_>>(), [[1, 0]]);
    assert_eq!(machine.state.tally(Map::Fences).entries, 1, "remembered for logins that began before it");
    machine.tick(25 * HOUR);
    assert_eq!(machine.state.tally(Map::Fences).entries, 0);
}

#[test]
fn a_second_fence_over_the_same_scope_replaces_the_first() {
    let mut machine = TestMachine::default();
    let fence = Command::EndBefore { scope: FenceScope::Realm(lab()), kinds: vec![SessionKind::Online] };
    machine.at(0, fence.clone());
    let sid = machine.sign_in(1);

    machine.at(2, fence);

    assert!(machine.alive(3, &sid, SessionKind::Online).is_none());
    assert_eq!(machine.state.tally(Map::Fences).entries, 1);
    while machine.state.is_due(UnixMs(NOON.0 + 3)) {
        machine.tick(3);
    }
    machine.tick(25 * HOUR);
    assert_eq!(machine.state.usage, State::default().usage);
}

#[test]
fn counters_follow_every_start_and_end() {
    let mut machine = TestMachine::default();
    let sid = machine.sign_in(0);
    machine.at(0, Command::AttachClient(attach(&sid, blog())));
    let count = |machine: &TestMachine, client| machine.count_of_client(&client);
    assert_eq!([shop(), blog()].map(|client| count(&machine, client)), [1, 1]);

    let end = Command::EndClientSession {
        sid: sid.clone(),
        kind: SessionKind::Online,
        client: blog(),
        or_session: false,
    };
    machine.at(1, end);
    assert_eq!([shop(), blog()].map(|client| count(&machine, client)), [1, 0]);
    let CommandOutcome::Ended { .. } = machine.at(2, Command::EndSession { sid, kind: SessionKind::Online })
    else {
        panic!()
    };

    assert_eq!([shop(), blog()].map(|client| count(&machine, client)), [0, 0]);
    assert_eq!(machine.state.counters.all().count(), 0);
}
