//! Pending state: logins, device requests, pushed requests, logout notifications, job leases and cache invalidations.

use keyraft_model::{DurationMs, UnixMs};

use super::{kit::*, properties::through_snapshot};
use crate::{
    command::{
        ChangedEntity, Command, CommandOutcome, DeviceDecision, Durability, EndAndNotify, EndUser,
        HandleHash, LeaseState, LoginTaken, LogoutNotification, NewNotification, NotificationOutcome,
        NotificationTargets, PendingKind, PollOutcome, PushRequest, PutPending, StartDevice, StartSession,
    },
    handle::{new_device_code, new_request_handle, slot_of_device_code},
    machine::usage::Map,
    session::{SessionKind, SessionNotes},
};

fn put(id: &str, value: Vec<u8>) -> Command {
    let realm = lab();
    let id = id.to_owned();
    let kind = PendingKind::Passkey;
    Command::PutPending(PutPending { realm, id, kind, value, lifespan: DurationMs(30 * MINUTE) })
}

fn take_pending(id: &str) -> Command {
    Command::TakePending { realm: lab(), id: id.to_owned(), kind: PendingKind::Passkey }
}

#[test]
fn login_data_is_consumed_once_and_dropped_with_the_login() {
    let mut machine = TestMachine::default();
    for id in ["a", "b", "c"] {
        machine.at(0, put(id, vec![1, 2]));
    }

    assert_eq!(machine.at(1, take_pending("a")), CommandOutcome::Kept(Some(vec![1, 2])));
    assert_eq!(machine.at(2, take_pending("a")), CommandOutcome::Kept(None));
    let login = LoginTaken { id: "b".into(), proven: NOON, lifespan: DurationMs(HOUR) };
    machine.at(3, Command::StartSession(StartSession { login: Some(login), ..start(&alice()) }));
    assert_eq!(machine.at(4, take_pending("b")), CommandOutcome::Kept(None), "gone with its login");
    assert_eq!(machine.at(30 * MINUTE, take_pending("c")), CommandOutcome::Kept(None), "over");
    assert_eq!(machine.state.tally(Map::Pending).entries, 0);
    assert_eq!(machine.at(31 * MINUTE, put("d", vec![0; (16 << 10) + 1])), CommandOutcome::Full);
}

/// Starts a device authorization request of the shop and returns the slot and hash of its device code.
fn device(machine: &mut TestMachine, user_code: HandleHash) -> (u16, HandleHash) {
    let code = new_device_code(&lab(), &user_code);
    let device_code = crate::handle::digest([code.as_bytes()]);
    let start = StartDevice {
        realm: lab(),
        user_code,
        device_code,
        client: shop(),
        scope: "openid".into(),
        notes: SessionNotes::from([("a".into(), "b".into())]),
        lifespan: DurationMs(10 * MINUTE),
        interval: DurationMs(5 * SECOND),
    };
    assert!(matches!(machine.at(0, Command::StartDevice(start.clone())), CommandOutcome::Done { .. }));
    assert_eq!(
        machine.at(0, Command::StartDevice(start)),
        CommandOutcome::Taken(false),
        "the user code is in use"
    );
    (slot_of_device_code(&code).unwrap(), device_code)
}

fn poll(machine: &mut TestMachine, after: i64, (slot, device_code): (u16, HandleHash)) -> PollOutcome {
    match machine.at(after, Command::PollDevice { slot, device_code, client: shop() }) {
        CommandOutcome::Polled(polled) => polled,
        other => panic!("{other:?}"),
    }
}

fn approve(user_code: HandleHash) -> Command {
    let decision = DeviceDecision::Approve {
        sid: "sid".into(),
        user: alice(),
        scope: "openid email".into(),
        notes: SessionNotes::from([("acr".into(), "1".into())]),
    };
    Command::DecideDevice { realm: lab(), user_code, decision }
}

#[test]
fn approved_device_request_is_returned_once() {
    let mut machine = TestMachine::default();
    let code = device(&mut machine, [1; 32]);

    assert_eq!(poll(&mut machine, SECOND, code), PollOutcome::Pending);
    assert_eq!(poll(&mut machine, 5 * SECOND, code), PollOutcome::SlowDown);
    assert_eq!(poll(&mut machine, 10 * SECOND, code), PollOutcome::Pending);
    let (slot, device_code) = code;
    let stranger = Command::PollDevice { slot, device_code, client: blog() };
    assert_eq!(machine.at(11 * SECOND, stranger), CommandOutcome::Polled(PollOutcome::OtherClient));
    assert_eq!(machine.at(12 * SECOND, approve([1; 32])), CommandOutcome::Decided(true));
    assert_eq!(machine.at(12 * SECOND, approve([1; 32])), CommandOutcome::Decided(false), "decided once");

    let PollOutcome::Approved { user, scope, notes, .. } = poll(&mut machine, 13 * SECOND, code) else {
        panic!()
    };
    assert_eq!((user, scope.as_str(), notes.len()), (alice(), "openid email", 2));
    assert_eq!(poll(&mut machine, 20 * SECOND, code), PollOutcome::Unknown);
}

#[test]
fn denied_or_expired_device_request_grants_nothing() {
    let mut machine = TestMachine::default();
    let denied = device(&mut machine, [1; 32]);
    let late = device(&mut machine, [2; 32]);

    let deny = Command::DecideDevice { realm: lab(), user_code: [1; 32], decision: DeviceDecision::Deny };
    assert_eq!(machine.at(SECOND, deny), CommandOutcome::Decided(true));
    assert_eq!(poll(&mut machine, 2 * SECOND, denied), PollOutcome::Denied);
    assert_eq!(machine.at(10 * MINUTE, approve([2; 32])), CommandOutcome::Decided(false));
    assert_eq!(poll(&mut machine, 10 * MINUTE, late), PollOutcome::Unknown);
    assert_eq!(poll(&mut machine, 10 * MINUTE, (u16::MAX, [9; 32])), PollOutcome::Unknown);
    assert_eq!(machine.state.tally(Map::DeviceCodes).entries, 0);
}

#[test]
fn a_pushed_request_is_used_once_by_its_own_client() {
    let mut machine = TestMachine::default();
    let handle = new_request_handle();
    let push = PushRequest {
        realm: lab(),
        handle: handle.clone(),
        client: shop(),
        value: vec![7],
        lifespan: DurationMs(MINUTE),
    };
    let take = |client| Command::TakePushed { realm: lab(), handle: handle.clone(), client };

    machine.at(0, Command::PushRequest(push.clone()));
    assert_eq!(machine.at(1, Command::PushRequest(push)), CommandOutcome::Taken(false));
    assert_eq!(machine.at(2, take(blog())), CommandOutcome::Kept(None));
    assert_eq!(machine.at(3, take(shop())), CommandOutcome::Kept(Some(vec![7])));
    assert_eq!(machine.at(4, take(shop())), CommandOutcome::Kept(None));
    machine.tick(MINUTE);
    assert_eq!(machine.state.tally(Map::PushedRequests).entries, 0);
}

#[test]
fn new_epoch_invalidates_pending_state() {
    let mut machine = TestMachine::default();
    machine.at(0, put("a", vec![1]));
    let code = device(&mut machine, [1; 32]);

    machine.at(SECOND, Command::NewEpoch { epoch: 2, over_rows: false });

    assert_eq!(machine.at(2 * SECOND, take_pending("a")), CommandOutcome::Kept(None));
    assert_eq!(machine.at(2 * SECOND, approve([1; 32])), CommandOutcome::Decided(false));
    assert_eq!(poll(&mut machine, 2 * SECOND, code), PollOutcome::Unknown);
}

fn notify(clients: Option<Vec<keyraft_model::ClientUuid>>) -> NotificationTargets {
    NotificationTargets { issuer: "https://id.test/lab".into(), clients }
}

fn taken(machine: &mut TestMachine, after: i64) -> Vec<LogoutNotification> {
    match machine.at(after, Command::TakeNotifications { max: 9, lifespan: DurationMs(MINUTE) }) {
        CommandOutcome::Notifications(notifications) => notifications,
        other => panic!("{other:?}"),
    }
}

fn settle(machine: &mut TestMachine, after: i64, id: u64, how: NotificationOutcome) {
    machine.at(after, Command::SettleNotifications { settled: vec![(id, how)] });
}

#[test]
fn ending_a_session_queues_its_logout_notification() {
    let mut machine = TestMachine::default();
    let sid = machine.sign_in(0);
    machine.at(0, Command::AttachClient(attach(&sid, blog())));
    let end = |client, clients| {
        let sid = sid.clone();
        let kind = SessionKind::Online;
        Command::EndAndNotify(EndAndNotify { sid, kind, client, or_session: true, notify: notify(clients) })
    };

    let outcome = machine.at(SECOND, end(Some(blog()), None));
    assert!(matches!(outcome, CommandOutcome::Ended { sessions, .. } if sessions.len() == 1));
    machine.at(2 * SECOND, end(None, Some(vec![shop(), blog()])));
    let outcome = machine.at(3 * SECOND, end(None, None));
    assert!(matches!(outcome, CommandOutcome::Ended { sessions, .. } if sessions.is_empty()));

    let told: Vec<_> =
        taken(&mut machine, 4 * SECOND).into_iter().map(|notification| notification.clients).collect();
    assert_eq!(told, [vec![blog()], vec![shop()]], "each of those who lost their part, once");
}

#[test]
fn user_logout_ends_all_sessions_and_queues_notifications_atomically() {
    let mut machine = TestMachine::default();
    let mine = [machine.sign_in(0), machine.sign_in(1)];
    machine.at(2, Command::AttachClient(attach(&mine[1], blog())));
    let theirs = start(&"bob".into());
    machine.at(3, Command::StartSession(theirs.clone()));

    let end = EndUser { realm: lab(), user: alice(), notify: notify(Some(vec![shop()])) };
    let outcome = machine.at(SECOND, Command::EndUser(end));

    assert!(matches!(outcome, CommandOutcome::Done { .. }), "{outcome:?}");
    assert!(mine.iter().all(|sid| machine.alive(SECOND, sid, SessionKind::Online).is_none()));
    assert!(machine.alive(SECOND, &theirs.sid, SessionKind::Online).is_some(), "another's stands");
    let mut told: Vec<_> = taken(&mut machine, 2 * SECOND)
        .into_iter()
        .map(|notification| (notification.sid.expose().to_owned(), notification.clients))
        .collect();
    told.sort();
    let mut expected = mine.map(|sid| (sid, vec![shop()])).to_vec();
    expected.sort();
    assert_eq!(told, expected, "who wants to know, of each session");
}

#[test]
fn no_notification_is_queued_without_recipients() {
    let mut machine = TestMachine::default();
    let sid = machine.sign_in(0);
    let notify = notify(Some(vec![blog()]));

    machine.at(
        1,
        Command::EndAndNotify(EndAndNotify {
            sid,
            kind: SessionKind::Online,
            client: None,
            or_session: true,
            notify,
        }),
    );

    assert_eq!(machine.state.tally(Map::Outbox).entries, 0);
}

fn notification(machine: &mut TestMachine) {
    let issuer = "https://id.test/lab".into();
    let realm = lab();
    let user = alice();
    let kind = SessionKind::Online;
    let notification =
        NewNotification { issuer, realm, user, sid: "sid".into(), kind, clients: vec![shop(), blog()] };
    machine.at(0, Command::Notify { notifications: vec![notification] });
}

#[test]
fn notification_is_retried_until_settled_or_a_day_old() {
    let mut machine = TestMachine::default();
    notification(&mut machine);

    let first = taken(&mut machine, SECOND);
    assert_eq!(taken(&mut machine, 2 * SECOND), [], "a delivery is in progress");
    assert_eq!(taken(&mut machine, SECOND + MINUTE)[0].attempts, 2, "the lease has expired");
    let retry = NotificationOutcome::Retry { clients: vec![blog()], after: DurationMs(HOUR) };
    settle(&mut machine, 2 * MINUTE, first[0].id, retry);
    assert_eq!(taken(&mut machine, HOUR), []);
    assert_eq!(taken(&mut machine, 2 * HOUR)[0].clients, [blog()]);
    settle(&mut machine, 2 * HOUR, first[0].id, NotificationOutcome::Delivered);
    assert_eq!(machine.state.tally(Map::Outbox).entries, 0);

    notification(&mut machine);
    machine.tick(27 * HOUR);
    assert_eq!(machine.state.tally(Map::Outbox).entries, 0, "given up");
}

#[test]
fn delivered_notification_stays_until_its_row_is_written() {
    let mut machine = TestMachine::default();
    machine.at(0, Command::Durable(Durability { online: false, offline: false, outbox: true }));
    notification(&mut machine);
    let id = taken(&mut machine, SECOND)[0].id;
    let live = machine.state.dirty_rows(9);
    settle(&mut machine, 2 * SECOND, id, NotificationOutcome::Delivered);
    assert_eq!(taken(&mut machine, HOUR), []);

    let ended = machine.state.dirty_rows(9);
    let rows = vec![(ended[0].key.clone(), ended[0].version)];
    let position = machine.state.version();
    machine.at(HOUR, Command::MarkPersisted(crate::command::MarkPersisted { rows, position }));

    assert_eq!((live[0].ended, live[0].notification().unwrap().clients.len()), (false, 2));
    assert!(ended[0].ended && ended[0].version > live[0].version);
    assert_eq!(machine.state.tally(Map::Outbox).entries, 0);
}

#[test]
fn lease_has_one_holder_and_increasing_fencing_tokens() {
    let mut machine = TestMachine::default();
    let mut take = |after, holder: &str| {
        let job = "reap".into();
        let holder = holder.into();
        match machine.at(after, Command::TakeLease { job, holder, lifespan: DurationMs(MINUTE) }) {
            CommandOutcome::Lease(LeaseState { holder, fencing, expires }) => {
                (holder, fencing, expires.0 - NOON.0)
            }
            other => panic!("{other:?}"),
        }
    };
    let a = || "a".to_owned();
    let b = || "b".to_owned();

    assert_eq!(take(0, "a"), (a(), 1, MINUTE));
    assert_eq!(take(SECOND, "b"), (a(), 1, MINUTE));
    assert_eq!(take(MINUTE / 2, "a"), (a(), 1, MINUTE + MINUTE / 2), "goes on");
    assert_eq!(take(2 * MINUTE, "b"), (b(), 2, 3 * MINUTE));
    assert_eq!(take(4 * MINUTE, "b"), (b(), 3, 5 * MINUTE), "lapsed meanwhile");
    machine.at(4 * MINUTE, Command::ReleaseLease { job: "reap".into(), holder: "a".into() });
    assert!(
        crate::maps::leases::current(&machine.state, "reap", UnixMs(NOON.0 + 4 * MINUTE)).is_some(),
        "not a's"
    );
    machine.at(4 * MINUTE, Command::ReleaseLease { job: "reap".into(), holder: "b".into() });
    assert_eq!(crate::maps::leases::current(&machine.state, "reap", UnixMs(NOON.0 + 4 * MINUTE)), None);
}

fn changed(entity: usize, ver: i64) -> ChangedEntity {
    ChangedEntity { kind: "user".into(), realm: lab(), entity: entity.to_string(), ver }
}

#[test]
fn entity_change_invalidates_older_versions() {
    let mut machine = TestMachine::default();
    machine.at(0, Command::Changed { entries: vec![changed(1, 7), changed(2, 3)] });
    machine.at(0, Command::Changed { entries: vec![changed(1, 5)] });
    let changes = &machine.state.changes;

    let one = changes.of("user", &lab(), "1").unwrap();
    assert_eq!((one.ver, one.seq), (7, 2), "a version never goes back");
    assert_eq!(changes.of("user", &lab(), "2").unwrap().seq, 1);
    assert_eq!(changes.of("client", &lab(), "1"), None);
    assert_eq!(changes.of("user", &"other".into(), "1"), None);
}

#[test]
fn entity_changes_are_numbered_by_command_and_survive_a_snapshot() {
    let mut machine = TestMachine::default();
    let client = ChangedEntity { kind: "client".into(), ..changed(3, 1) };
    machine.at(0, Command::Changed { entries: vec![changed(1, 1), changed(2, 1)] });
    let earlier = machine.state.changes.clone();

    machine.at(0, Command::Changed { entries: vec![client] });

    let changes = &machine.state.changes;
    assert_eq!((changes.seq(), changes.forgotten()), (2, 0));
    assert_eq!(["user", "client", "group"].map(|kind| changes.last_of_kind(kind)), [1, 2, 0]);
    assert_eq!(through_snapshot(&machine.state).changes, *changes);
    assert_ne!(earlier, *changes);
}

#[test]
fn the_last_hundred_thousand_changes_are_remembered() {
    let mut machine = TestMachine::default();
    for batch in 0..101 {
        let entries = (0..1_000).map(|number| changed(batch * 1_000 + number, 1)).collect();
        machine.at(0, Command::Changed { entries });
    }
    let changes = &machine.state.changes;

    assert_eq!((changes.len(), changes.seq(), changes.forgotten()), (100_000, 101, 1));
    assert_eq!(changes.of("user", &lab(), "999"), None);
    assert!(changes.of("user", &lab(), "1000").is_some());
}
