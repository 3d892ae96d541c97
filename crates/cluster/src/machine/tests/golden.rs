//! Golden bytes, which detect a layout change before it makes stored state unreadable.
//!
//! If one of these tests fails, the change needs a new format or belongs at the end of an enum.

use std::path::PathBuf;

use keyraft_model::DurationMs;
use serde::{Serialize, de::DeserializeOwned};

use super::kit::*;
use crate::{
    command::{
        AttemptOutcome, ChangedEntity, Command, CommandOutcome, DeviceDecision, Durability, EndAndNotify,
        EndUser, FenceScope, Load, LoginTaken, MarkPersisted, MoveForward, NewNotification,
        NotificationOutcome, NotificationTargets, OnceKey, OnceKind, PendingKind, PushRequest, PutPending,
        Reload, RevokeGrant, RevokedToken, RotateRefresh, SessionStep, SessionUse, SignIn, StartDevice,
        StartSession,
    },
    machine::image::{Globals, SlotImage},
    row::{BackingRow, LoadRow, LogVersion, RowKey},
    session::{SessionKind, SessionNotes},
};

const SID: &str = "zYABAgMEBQYHCAkKCwwNDg8Q";

fn path(name: &str) -> PathBuf {
    ["tests", "golden", name].iter().collect()
}

/// Compares with the golden file, or writes it if `KEYRAFT_GOLDEN=write` is set.
fn check<T: Serialize + DeserializeOwned + PartialEq + std::fmt::Debug>(name: &str, value: &T) {
    let bytes = postcard::to_vec(value).unwrap();
    if std::env::var("KEYRAFT_GOLDEN").is_ok_and(|what| what == "write") {
        std::fs::create_dir_all(path("")).unwrap();
        std::fs::write(path(name), &bytes).unwrap();
    }
    let golden = std::fs::read(path(name)).unwrap();
    assert_eq!(golden, bytes, "the layout of {name} has changed");
    assert_eq!(&postcard::from_bytes::<T>(&golden).unwrap(), value, "{name}");
}

fn first_start() -> StartSession {
    let login = LoginTaken { id: "login".into(), proven: NOON, lifespan: DurationMs(HOUR) };
    StartSession { sid: SID.into(), login: Some(login), ..start(&"carol".into()) }
}

#[test]
fn commands_match_golden_bytes() {
    let realm = lab();
    let user = alice();
    let policy = three_attempts();
    let key = OnceKey { kind: OnceKind::CredentialAction, realm: lab(), owner: "alice".into(), id: [1; 32] };
    let outcome = AttemptOutcome::Failure { secondary: true };
    let ip_address = "192.0.2.1".to_owned();
    let commands = [
        Command::StartSession(first_start()),
        Command::AttachClient(attach(SID, blog())),
        Command::RedeemCode(redeem(SID)),
        Command::RotateRefresh(RotateRefresh { kind: SessionKind::Offline, ..rotate(SID, "a", "b") }),
        touch(SID),
        Command::EndClientSession {
            sid: SID.into(),
            kind: SessionKind::Online,
            client: shop(),
            or_session: true,
        },
        Command::EndSession { sid: SID.into(), kind: SessionKind::Offline },
        Command::EndBefore {
            scope: FenceScope::ClientAtUser(lab(), alice(), shop()),
            kinds: vec![SessionKind::Online, SessionKind::Offline],
        },
        Command::ReserveAttempt { realm: realm.clone(), user: user.clone(), attempt: 9, policy },
        Command::SettleAttempt {
            realm: realm.clone(),
            user: user.clone(),
            attempt: 9,
            outcome,
            policy,
            ip_address,
        },
        Command::ClearFailures { realm: realm.clone(), user: Some(user) },
        Command::TakeOnce { key, lifespan: DurationMs(MINUTE) },
        Command::Revoke { realm, jti: "jti".into(), lifespan: DurationMs(MINUTE) },
        Command::StartOffline {
            sid: SID.into(),
            client: shop(),
            session_limits: limits(),
            client_limits: limits(),
            scope: "openid".into(),
        },
        Command::SetNotes {
            sid: SID.into(),
            kind: SessionKind::Online,
            notes: vec![("a".into(), Some("b".into())), ("c".into(), None)],
        },
    ];

    let later = rows().into_iter().chain(others()).chain(latest());
    for (number, command) in commands.into_iter().chain(later).enumerate() {
        check(&format!("command-{number:02}.bin"), &command);
    }
}

fn a_row() -> BackingRow {
    BackingRow {
        key: RowKey::Session { sid: SID.into(), kind: SessionKind::Online },
        realm: lab(),
        user: Some(alice()),
        clients: vec![shop()],
        created: NOON,
        expires: NOON.plus(DurationMs(HOUR)),
        version: LogVersion { epoch: 1, index: 300 },
        ended: false,
        payload: vec![1, 2, 3],
    }
}

/// Returns the commands for database rows, in enum order.
fn rows() -> [Command; 8] {
    let version = LogVersion { epoch: 1, index: 300 };
    let key = RowKey::Session { sid: SID.into(), kind: SessionKind::Online };
    let fence = FenceScope::User(lab(), alice());
    let used = SessionUse { client: shop(), at: NOON };
    let once = OnceKey { kind: OnceKind::DpopProof, realm: lab(), owner: "key".into(), id: [1; 32] };
    [
        Command::Durable(Durability { online: true, offline: true, outbox: false }),
        Command::MarkPersisted(MarkPersisted {
            rows: vec![
                (key.clone(), version),
                (RowKey::Outbox { id: 9 }, version),
                (RowKey::Fence { scope: fence.clone(), kind: SessionKind::Offline }, version),
            ],
            position: version,
        }),
        Command::Evict { keys: vec![key] },
        Command::Load(Load {
            rows: vec![LoadRow { row: a_row(), fences: vec![(fence, NOON)] }],
            absent: vec![(SID.into(), SessionKind::Offline)],
            read_at: 299,
            used: Some(used.clone()),
        }),
        Command::Restored { position: version },
        Command::NewEpoch { epoch: 2, over_rows: true },
        Command::MoveForward(MoveForward {
            sid: SID.into(),
            kind: SessionKind::Online,
            used,
            chain: Some(("c".into(), "jti".into())),
        }),
        Command::TakeIssued { key: once, issued: NOON, lifespan: DurationMs(MINUTE) },
    ]
}

/// Returns the remaining commands, in enum order.
fn others() -> [Command; 14] {
    let realm = lab();
    let user_code = [3; 32];
    let job = "reap".to_owned();
    let holder = "node-1".to_owned();
    let issuer = "https://id.test/lab".to_owned();
    let notify = NotificationTargets { issuer: issuer.clone(), clients: Some(vec![shop()]) };
    let decision = DeviceDecision::Approve {
        sid: SID.into(),
        user: alice(),
        scope: "openid".into(),
        notes: SessionNotes::from([("acr".into(), "1".into())]),
    };
    [
        Command::PutPending(PutPending {
            realm: lab(),
            id: "login".into(),
            kind: PendingKind::Saml,
            value: vec![9; 3],
            lifespan: DurationMs(MINUTE),
        }),
        Command::TakePending { realm: lab(), id: "login".into(), kind: PendingKind::Passkey },
        Command::StartDevice(StartDevice {
            realm: lab(),
            user_code,
            device_code: [4; 32],
            client: shop(),
            scope: "openid".into(),
            notes: SessionNotes::new(),
            lifespan: DurationMs(10 * MINUTE),
            interval: DurationMs(5 * SECOND),
        }),
        Command::DecideDevice { realm: lab(), user_code, decision },
        Command::PollDevice { slot: 1023, device_code: [4; 32], client: shop() },
        Command::PushRequest(PushRequest {
            realm: lab(),
            handle: SID.into(),
            client: shop(),
            value: vec![9; 3],
            lifespan: DurationMs(MINUTE),
        }),
        Command::TakePushed { realm: lab(), handle: SID.into(), client: shop() },
        Command::EndAndNotify(EndAndNotify {
            sid: SID.into(),
            kind: SessionKind::Online,
            client: Some(shop()),
            or_session: true,
            notify,
        }),
        Command::Notify {
            notifications: vec![NewNotification {
                issuer,
                realm,
                user: alice(),
                sid: SID.into(),
                kind: SessionKind::Online,
                clients: vec![shop()],
            }],
        },
        Command::TakeNotifications { max: 5, lifespan: DurationMs(MINUTE) },
        Command::SettleNotifications {
            settled: vec![
                (1, NotificationOutcome::Delivered),
                (2, NotificationOutcome::Retry { clients: vec![shop()], after: DurationMs(MINUTE) }),
                (3, NotificationOutcome::GivenUp),
            ],
        },
        Command::TakeLease { job: job.clone(), holder: holder.clone(), lifespan: DurationMs(MINUTE) },
        Command::ReleaseLease { job, holder },
        Command::Changed {
            entries: vec![ChangedEntity {
                kind: "user".into(),
                realm: lab(),
                entity: "alice".into(),
                ver: 7,
            }],
        },
    ]
}

/// Returns the commands added later, in enum order. They are not part of the state below.
fn latest() -> [Command; 11] {
    let notify = NotificationTargets { issuer: "https://id.test/lab".into(), clients: None };
    [
        Command::EndUser(EndUser { realm: lab(), user: alice(), notify: notify.clone() }),
        Command::SignIn(SignIn {
            session: SessionStep::Start(first_start(), SessionKind::Offline),
            attempt: Some(7),
            is_counted: true,
        }),
        Command::RedeemOffline(redeem(SID), offline()),
        sign_in_with_otp(1, SessionStep::Attach(attach(SID, blog()))),
        Command::Postpone { keys: vec![RowKey::Outbox { id: 9 }] },
        Command::PollOffline { slot: 1023, device_code: [4; 32], client: shop(), grant: offline() },
        Command::AttachExchangeClient(attach(SID, blog()), shop()),
        Command::RevokeGrant(RevokeGrant {
            sid: SID.into(),
            client: shop(),
            token: RevokedToken::Access(lab(), "jti".into(), DurationMs(MINUTE)),
        }),
        Command::EndSessions { sessions: vec![(SID.into(), SessionKind::Offline)], notify },
        Command::ApproveDevice(
            Box::new(SignIn {
                session: SessionStep::Attach(attach(SID, blog())),
                attempt: None,
                is_counted: false,
            }),
            [3; 32],
        ),
        reload(),
    ]
}

fn reload() -> Command {
    let read_at = LogVersion { epoch: 1, index: 300 };
    Command::Reload(Reload { realm: lab(), run: "run".into(), stored_until: NOON, read_at })
}

#[test]
fn globals_of_cluster_version_2_match_golden_bytes() {
    let mut machine = TestMachine::default();
    machine.apply(0, crate::machine::Body::Version(2));
    machine.at(1, reload());

    check::<Globals>("snapshot-globals-2.bin", &machine.state.image().globals);
}

/// A payload format must stay readable for as long as rows in that format may exist.
#[test]
fn row_payload_matches_golden_bytes() {
    let mut machine = TestMachine::default();
    let mut begun = first_start();
    begun.user = user_of_slot();
    machine.at(0, Command::StartSession(begun));
    machine.at(2, Command::RotateRefresh(rotate(SID, "a", "b")));
    let session = machine.alive(2, SID, SessionKind::Online).unwrap();

    let row = BackingRow::of_session(&session, LogVersion { epoch: 1, index: 2 }, NOON);
    check("row-session.bin", &row);

    assert_eq!(row.session(), Ok(session));
}

/// Uses a state with one object of every kind and unacknowledged responses.
#[test]
fn snapshots_match_golden_bytes() {
    let mut machine = TestMachine::default();
    machine.apply(0, crate::machine::Body::Bound(1 << 30));
    let mut begun = first_start();
    begun.user = user_of_slot();
    machine.at(0, Command::StartSession(begun));
    machine.at(1, Command::RedeemCode(redeem(SID)));
    machine.at(2, Command::RotateRefresh(rotate(SID, "a", "b")));
    machine.at(3, Command::Revoke { realm: lab(), jti: "jti".into(), lifespan: DurationMs(MINUTE) });
    machine
        .at(4, Command::ReserveAttempt { realm: lab(), user: alice(), attempt: 9, policy: three_attempts() });
    let ended = machine.at(5, Command::EndSession { sid: SID.into(), kind: SessionKind::Online });
    machine.at(6, Command::EndBefore { scope: FenceScope::Realm(lab()), kinds: vec![SessionKind::Offline] });
    machine.at(7, Command::Durable(Durability { online: true, offline: false, outbox: true }));
    let begun = StartSession { sid: fixed_sid(&alice(), 5), ..start(&alice()) };
    machine.at(8, Command::StartSession(begun));
    for command in others() {
        machine.at(9, command);
    }

    let image = machine.state.image();
    check::<Globals>("snapshot-globals.bin", &image.globals);
    check::<Vec<SlotImage>>("snapshot-slots.bin", &image.into_slots().collect());
    assert!(matches!(ended, CommandOutcome::Ended { sessions, .. } if sessions.len() == 1));
}

/// Finds a user whose slot is that of the session ID above.
fn user_of_slot() -> keyraft_model::UserId {
    let slot = crate::handle::slot_of_sid(SID).unwrap();
    let mut users = (0..).map(|number| format!("user-{number}").into());
    users.find(|user| crate::handle::slot_of_user(&lab(), user) == slot).unwrap()
}
