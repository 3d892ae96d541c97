//! Confirmed writes and resyncs: which objects count as written, and which must be written again.

use super::*;
use crate::command::NewNotification;

fn confirm(machine: &mut TestMachine, after: i64, rows: &[BackingRow], position: LogVersion) {
    let rows = rows.iter().map(|row| (row.key.clone(), row.version)).collect();
    machine.at(after, Command::MarkPersisted(MarkPersisted { rows, position }));
}

fn dirty_keys(machine: &TestMachine) -> Vec<RowKey> {
    machine.state.dirty_rows(usize::MAX).into_iter().map(|row| row.key).collect()
}

#[test]
fn write_of_an_earlier_version_leaves_the_later_change_dirty() {
    let sid = fixed_sid(&alice(), 1);
    let sign_in = Command::StartSession(StartSession { sid: sid.clone(), ..start(&alice()) });
    let sign_out = Command::EndSession { sid: sid.clone(), kind: SessionKind::Online };
    let cases = [
        ("a second client", sign_in.clone(), Command::AttachClient(attach(&sid, blog()))),
        ("the end of the session", sign_in, sign_out),
        ("a second fence", fence(FenceScope::Realm(lab())), fence(FenceScope::Realm(lab()))),
    ];
    for (name, first, later) in cases {
        let mut machine = durable();
        machine.at(0, first);
        let in_flight = machine.state.dirty_rows(9);
        let position = machine.state.version();
        machine.at(SECOND, later);

        confirm(&mut machine, SECOND, &in_flight, position);

        assert_eq!(dirty_keys(&machine), [in_flight[0].key.clone()], "{name}");
    }
}

#[test]
fn batch_from_the_version_at_which_a_resync_began_counts_as_written() {
    let mut machine = durable();
    machine.at(0, fence(FenceScope::Realm(lab())));
    flush(&mut machine, 0);
    machine.at(1, Command::Restored { position: LogVersion::default() });

    let written = flush(&mut machine, 1);

    assert_eq!(written.len(), 1);
    assert!(dirty_keys(&machine).is_empty());
}

#[test]
fn database_restore_rewrites_fences_before_logout_notifications() {
    let mut machine = durable();
    let notification = NewNotification {
        issuer: "https://id.test/realms/lab".into(),
        realm: lab(),
        user: alice(),
        sid: fixed_sid(&alice(), 1).into(),
        kind: SessionKind::Online,
        clients: vec![shop()],
    };
    machine.at(0, fence(FenceScope::Realm(lab())));
    machine.at(1, Command::Notify { notifications: vec![notification] });
    let lost = flush(&mut machine, 1);
    assert_eq!(lost.len(), 2);

    machine.at(2, Command::Restored { position: LogVersion::default() });
    finish_due_work(&mut machine, 2);
    let first = flush(&mut machine, 2);
    finish_due_work(&mut machine, 2);
    let second = flush(&mut machine, 2);

    assert!(matches!(&first[..], [BackingRow { key: RowKey::Fence { .. }, .. }]), "{first:?}");
    assert!(matches!(&second[..], [BackingRow { key: RowKey::Outbox { .. }, .. }]), "{second:?}");
    assert!(!machine.state.are_loads_held());
}

#[test]
fn realm_counts_as_stored_until_its_last_evicted_session_expires() {
    let mut machine = durable();
    evicted(&mut machine);

    flush(&mut machine, HOUR - 1);
    assert!(machine.state.stored_realms.contains_key(&lab()));

    flush(&mut machine, HOUR);
    assert!(machine.state.stored_realms.is_empty());
}
