//! Size accounting and counters, which decide when a realm's commands are refused.

use keyraft_model::{DurationMs, UnixMs};

use super::kit::*;
use crate::{
    command::{
        Command, DeviceDecision, LoginFailures, LogoutNotification, NewCode, OnceKey, OnceKind, StartSession,
    },
    handle::Sid,
    machine::{
        packed::Compact,
        record::{Code, Device, DeviceState, Failures, OutboxEntry, Pending, Pushed, Tombstone},
        usage,
    },
    row::LogVersion,
    session::{SessionKind, SessionNotes},
};

/// The length of every field in the smaller of two objects. It is a multiple of the allocator's 16 bytes.
const LENGTH: usize = 1_024;
/// An upper bound on the fixed cost of an object: its struct, its index entries and the headers of its allocations.
const OVERHEAD: usize = 1_024;

/// Estimates an object whose fields of variable length all hold the given text.
type Estimate = fn(&str) -> u64;

fn notes(text: &str) -> SessionNotes {
    SessionNotes::from([(text.into(), text.into())])
}

fn code_bytes(text: &str) -> u64 {
    let new = NewCode { client: text.into(), redirect_uri: Some(text.into()), notes: notes(text), ..code() };
    usage::of_code(&Code::fresh(Sid::MIN, &new, NOON))
}

fn tombstone_bytes(text: &str) -> u64 {
    usage::of_tombstone(&Tombstone {
        realm: 0,
        user: Compact::of(text),
        started: NOON,
        until: NOON,
        due: NOON,
        version: LogVersion::default(),
        is_dirty: false,
    })
}

fn failures_bytes(text: &str) -> u64 {
    let reserved = vec![(0, NOON); text.len() / size_of::<(u64, UnixMs)>()];
    let value = LoginFailures { last_ip_address: text.into(), reserved, ..LoginFailures::default() };
    usage::of_failures(text, text, &Failures { value, ..Failures::default() })
}

fn pending_bytes(text: &str) -> u64 {
    usage::of_pending(&Pending { realm: text.into(), issued: NOON, expires: NOON, value: text.into() })
}

fn pushed_bytes(text: &str) -> u64 {
    let pushed =
        Pushed { realm: text.into(), client: text.into(), issued: NOON, expires: NOON, value: text.into() };
    usage::of_pushed(&pushed)
}

fn device_bytes(text: &str) -> u64 {
    let approval = DeviceDecision::Approve {
        sid: text.into(),
        user: text.into(),
        scope: text.into(),
        notes: notes(text),
    };
    usage::of_device(&Device {
        realm: text.into(),
        device_code: CODE,
        client: text.into(),
        scope: text.into(),
        notes: notes(text),
        issued: NOON,
        expires: NOON,
        interval: DurationMs(SECOND),
        polled: None,
        state: DeviceState::Decided(approval),
    })
}

fn notification_bytes(text: &str) -> u64 {
    let notification = LogoutNotification {
        id: 1,
        issuer: text.into(),
        realm: text.into(),
        user: text.into(),
        sid: text.into(),
        kind: SessionKind::Online,
        clients: vec![text.into(), text.into()],
        ended: NOON,
        attempts: 0,
        next_at: NOON,
        expires: NOON,
    };
    let entry =
        OutboxEntry { notification, is_settled: false, version: LogVersion::default(), is_dirty: false };
    usage::of_notification(&entry)
}

#[test]
fn size_estimate_counts_the_struct_and_every_byte_of_its_fields_once() {
    // Each case has the size of its struct and the number of its fields of variable length.
    let cases: [(&str, Estimate, usize, usize); 8] = [
        ("code", code_bytes, size_of::<Code>(), 4),
        ("tombstone", tombstone_bytes, size_of::<Tombstone>(), 1),
        ("login failures", failures_bytes, size_of::<Failures>(), 4),
        ("login in progress", pending_bytes, size_of::<Pending>(), 2),
        ("pushed request", pushed_bytes, size_of::<Pushed>(), 3),
        ("device request", device_bytes, size_of::<Device>(), 10),
        ("logout notification", notification_bytes, size_of::<OutboxEntry>(), 6),
        ("lease", |text| usage::of_lease(text, text), size_of::<String>(), 2),
    ];
    for (name, estimate, struct_size, fields) in cases {
        let content = fields * LENGTH;

        let small = usize::try_from(estimate(&"x".repeat(LENGTH))).unwrap();
        let large = usize::try_from(estimate(&"x".repeat(2 * LENGTH))).unwrap();

        assert_eq!(large, small + content, "{name}");
        assert!((content + struct_size..content + OVERHEAD).contains(&small), "{name}: {small}");
    }
}

#[test]
fn session_is_charged_to_its_realm_with_its_notes_and_clients() {
    let charged = |text: &str, has_second_client: bool| {
        let mut machine = TestMachine::default();
        let sid = fixed_sid(&alice(), 1);
        let notes = SessionNotes::from([("note".into(), text.into())]);
        machine.at(
            0,
            Command::StartSession(StartSession { sid: sid.clone(), notes, code: None, ..start(&alice()) }),
        );
        if has_second_client {
            machine.at(0, Command::AttachClient(attach(&sid, blog())));
        }
        usize::try_from(machine.state.bytes_of_realm(&lab())).unwrap()
    };

    let plain = charged("", false);
    let with_note = charged(&"x".repeat(LENGTH), false);
    let with_client = charged("", true);

    assert!(plain < OVERHEAD, "{plain}");
    assert!(with_note.abs_diff(plain + LENGTH) <= 16, "{plain}, and {with_note} with a note");
    assert!(with_client > plain, "{plain}, and {with_client} with a second client");
}

#[test]
fn expired_single_use_marker_frees_the_capacity_of_its_realm() {
    let mut machine = TestMachine::default();
    let key = OnceKey { kind: OnceKind::ClientAssertion, realm: lab(), owner: "shop".into(), id: [1; 32] };
    machine.at(0, Command::TakeOnce { key, lifespan: DurationMs(MINUTE) });
    assert!(machine.state.bytes_of_realm(&lab()) > 0);

    machine.tick(MINUTE);

    assert_eq!(machine.state.bytes_of_realm(&lab()), 0);
    assert_eq!(machine.state.bytes(), 0);
}

#[test]
fn sessions_of_a_realm_are_counted_by_kind() {
    let mut machine = TestMachine::default();

    machine.sign_in(0);
    machine.sign_in(0);

    let realm = machine.state.names.find(lab().as_str()).unwrap();
    assert_eq!(machine.state.counters.of_realm(realm, SessionKind::Online), 2);
    assert_eq!(machine.state.counters.of_realm(realm, SessionKind::Offline), 0);
}

/// Each node decides for itself whether a realm is full, so nodes of two releases must arrive at the same sizes.
#[test]
fn size_estimates_do_not_change_between_releases() {
    let mut machine = TestMachine::default();
    let sid = fixed_sid(&alice(), 1);
    machine.at(0, Command::StartSession(StartSession { sid: sid.clone(), code: None, ..start(&alice()) }));
    machine.at(0, Command::AttachClient(attach(&sid, blog())));

    let estimates = [
        ("session with two clients", machine.state.bytes_of_realm(&lab())),
        ("code with a note", code_bytes("text")),
        ("login in progress", pending_bytes("text")),
        ("three interned names", usage::of_names((3, 100)).bytes),
    ];

    assert_eq!(estimates.map(|(_, bytes)| bytes), [320, 396, 250, 355], "{estimates:?}");
}
