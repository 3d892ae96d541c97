//! Sweeps: what a fence or an expiry removes from memory, and what the rows say afterwards.

use super::*;
use crate::machine::fences::Fences;

#[test]
fn client_fence_removes_its_client_from_the_session_and_its_row() {
    let mut machine = durable();
    let sid = machine.sign_in(0);
    machine.at(0, Command::AttachClient(attach(&sid, blog())));
    flush(&mut machine, 0);

    machine.at(1, fence(FenceScope::Client(lab(), shop())));
    finish_due_work(&mut machine, 2);

    let stored = row_of(&flush(&mut machine, 2), &sid).session().unwrap();
    assert_eq!(stored.clients.keys().collect::<Vec<_>>(), [&blog()]);
    assert_eq!([shop(), blog()].map(|client| machine.count_of_client(&client)), [0, 1]);
}

#[test]
fn offline_fence_ends_the_offline_session_that_shares_its_id_with_an_online_one() {
    for scope in [FenceScope::Realm(lab()), FenceScope::User(lab(), alice())] {
        let mut machine = durable();
        let sid = machine.sign_in(0);
        machine.at(0, start_offline(&sid));
        flush(&mut machine, 0);

        machine.at(1, Command::EndBefore { scope: scope.clone(), kinds: vec![SessionKind::Offline] });
        finish_due_work(&mut machine, 2);

        let ended: Vec<_> =
            flush(&mut machine, 2).into_iter().filter(|row| row.ended).map(|row| row.key).collect();
        assert_eq!(ended, [RowKey::Session { sid: sid.clone(), kind: SessionKind::Offline }], "{scope:?}");
        assert!(machine.alive(2, &sid, SessionKind::Online).is_some(), "{scope:?}");
    }
}

#[test]
fn sweep_in_progress_concerns_only_its_realm_kind_and_client() {
    use SessionKind::{Offline, Online};
    let whole_realm = || FenceScope::Realm(lab());
    let one_client = || FenceScope::Client(lab(), shop());
    let cases = [
        ("the fenced realm", whole_realm(), lab(), Online, None, true),
        ("a client of the fenced realm", whole_realm(), lab(), Online, Some(blog()), true),
        ("another realm", whole_realm(), "other".into(), Online, None, false),
        ("the other kind", whole_realm(), lab(), Offline, None, false),
        ("the fenced client", one_client(), lab(), Online, Some(shop()), true),
        ("another client", one_client(), lab(), Online, Some(blog()), false),
        ("the realm of the fenced client", one_client(), lab(), Online, None, false),
    ];
    for (name, scope, realm, kind, client, expected) in cases {
        let mut machine = TestMachine::default();

        machine.at(0, fence(scope));
        assert_eq!(machine.state.fences.is_sweeping(&realm, kind, client.as_ref()), expected, "{name}");

        finish_due_work(&mut machine, 1);
        assert!(!machine.state.fences.is_sweeping(&realm, kind, client.as_ref()), "{name}");
    }
}

#[test]
fn swept_fence_is_due_and_forgotten_after_a_day() {
    let day = Fences::MEMORY.0;
    let mut machine = TestMachine::default();
    machine.at(0, fence(FenceScope::User(lab(), alice())));

    machine.tick(day - 1);
    assert!(!machine.state.fences.is_empty());
    assert!(!machine.state.is_due(UnixMs(NOON.0 + day - 1)));
    assert!(machine.state.is_due(UnixMs(NOON.0 + day)));

    machine.tick(day);
    assert!(machine.state.fences.is_empty());
}

#[test]
fn session_that_expires_with_its_row_does_not_refuse_a_load_in_its_slot() {
    let mut machine = durable();
    machine.sign_in(0);
    let stored = machine.sign_in(10 * MINUTE);
    let row = row_of(&flush(&mut machine, 10 * MINUTE), &stored);
    assert_eq!(evict(&mut machine, 12 * MINUTE, &stored), 1);
    let read_at = machine.state.applied;

    machine.tick(HOUR);

    assert_eq!(machine.state.tally(Map::Sessions).entries, 0);
    assert_eq!(load_at(&mut machine, HOUR, read_at, &row), Loading::Loaded);
}
