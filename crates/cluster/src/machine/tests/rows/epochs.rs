//! Loading the rows of a lost log in a new epoch.

use super::*;

#[test]
fn a_new_epoch_refuses_what_may_have_been_used_before() {
    let mut machine = durable();
    let sid = machine.sign_in(0);
    machine.at(SECOND, Command::NewEpoch { epoch: 2, over_rows: true });
    let after = |millis| UnixMs(NOON.0 + millis);

    assert_eq!(machine.redeem(2 * SECOND, redeem(&sid)), RedemptionOutcome::Unknown);
    let once = OnceKey { kind: OnceKind::ActionToken, realm: lab(), owner: "alice".into(), id: [1; 32] };
    let take = |issued| Command::TakeIssued { key: once.clone(), issued, lifespan: DurationMs(MINUTE) };
    assert_eq!(machine.at(2 * SECOND, take(after(SECOND))), CommandOutcome::Taken(false));
    assert_eq!(machine.at(2 * SECOND, take(after(SECOND + 1))), CommandOutcome::Taken(true));
    let login = |proven| {
        let login = LoginTaken { id: "login".into(), proven, lifespan: DurationMs(HOUR) };
        Command::StartSession(StartSession { login: Some(login), code: None, ..start(&alice()) })
    };
    assert_eq!(machine.at(2 * SECOND, login(NOON)), CommandOutcome::LoginTaken);
    assert!(matches!(machine.at(2 * SECOND, login(after(2 * SECOND))), CommandOutcome::Started { .. }));
    // An unknown session may have a row.
    let other = crate::handle::new_sid(&lab(), &alice());
    assert_eq!(machine.at(3 * SECOND, touch(&other)), CommandOutcome::NotLoaded { key: key(&other) });
    machine.at(3 * SECOND, Command::NewEpoch { epoch: 1, over_rows: false });
    assert_eq!(machine.state.epoch.number, 2, "never back");
}

#[test]
fn a_refresh_token_later_than_its_row_moves_it_forward() {
    let mut old = durable();
    let sid = old.sign_in(0);
    old.rotate(SECOND, rotate(&sid, "a", "b"));
    let row = row_of(&flush(&mut old, SECOND), &sid);

    // All disks are lost. A token issued at minute 50 arrives at minute 80, 20 minutes after its row expired.
    let mut machine = durable();
    machine.at(70 * MINUTE, Command::NewEpoch { epoch: 2, over_rows: true });
    assert_eq!(load(&mut machine, 80 * MINUTE, &row), Loading::Expired);
    let used = SessionUse { client: shop(), at: UnixMs(NOON.0 + 50 * MINUTE) };
    let load = Load {
        rows: vec![LoadRow { row, fences: Vec::new() }],
        absent: Vec::new(),
        read_at: machine.state.applied,
        used: Some(used.clone()),
    };
    assert_eq!(load_with(&mut machine, 80 * MINUTE, load), Loading::Loaded);

    let session = machine.alive(80 * MINUTE, &sid, SessionKind::Online).unwrap();
    assert_eq!((session.last_use, session.expires), (used.at, used.at.plus(DurationMs(HOUR))));
    assert!(mark(&machine, &sid).is_dirty);
}

#[test]
fn ended_row_is_cached_as_absent() {
    let mut old = durable();
    let sid = old.sign_in(0);
    old.at(SECOND, Command::EndSession { sid: sid.clone(), kind: SessionKind::Online });
    let row = row_of(&flush(&mut old, SECOND), &sid);

    let mut machine = durable();
    machine.at(2 * SECOND, Command::NewEpoch { epoch: 2, over_rows: true });
    assert_eq!(machine.at(3 * SECOND, touch(&sid)), CommandOutcome::NotLoaded { key: key(&sid) });
    assert_eq!(load(&mut machine, 3 * SECOND, &row), Loading::Ended);

    assert_eq!(machine.at(4 * SECOND, touch(&sid)), CommandOutcome::NoSession);
}

#[test]
fn a_chain_is_moved_forward_once_and_only_from_an_earlier_epoch() {
    let forward = |sid: &str, minutes: i64| {
        let used = SessionUse { client: shop(), at: UnixMs(NOON.0 + minutes * MINUTE) };
        let chain = Some(("c".to_owned(), "z".to_owned()));
        Command::MoveForward(MoveForward { sid: sid.into(), kind: SessionKind::Online, used, chain })
    };
    let mut machine = durable();
    let sid = machine.sign_in(0);
    // The row's chain has seen "a", answered with "b"; later uses were not written.
    let long =
        |presented, next| RotateRefresh { lifespan: DurationMs(2 * HOUR), ..rotate(&sid, presented, next) };
    machine.rotate(SECOND, long("a", "b"));
    let mut same_epoch = TestMachine::from(machine.state.clone(), 100_000);
    same_epoch.at(30 * MINUTE, forward(&sid, 20));
    assert!(matches!(same_epoch.rotate(30 * MINUTE, long("z", "y")), RotationOutcome::Reused { .. }));

    let row = row_of(&flush(&mut machine, SECOND), &sid);
    let mut machine = durable();
    machine.at(25 * MINUTE, Command::NewEpoch { epoch: 2, over_rows: true });
    load(&mut machine, 30 * MINUTE, &row);
    machine.at(30 * MINUTE, forward(&sid, 20));
    machine.at(30 * MINUTE, forward(&sid, 21));

    let alive = machine.alive(30 * MINUTE, &sid, SessionKind::Online).unwrap();
    assert_eq!(alive.last_use, UnixMs(NOON.0 + 20 * MINUTE), "once");
    assert!(matches!(machine.rotate(31 * MINUTE, long("z", "y")), RotationOutcome::Rotated { .. }));
    assert!(matches!(machine.rotate(32 * MINUTE, long("b", "x")), RotationOutcome::Reused { .. }));
}

#[test]
fn row_round_trips_the_session() {
    let mut machine = durable();
    let sid = machine.sign_in(0);
    machine.at(1, Command::AttachClient(attach(&sid, blog())));
    machine.rotate(2, rotate(&sid, "a", "b"));
    let before = machine.alive(3, &sid, SessionKind::Online).unwrap();

    let row = row_of(&flush(&mut machine, 3), &sid);
    evict(&mut machine, 2 * MINUTE, &sid);
    load(&mut machine, 2 * MINUTE, &row);

    let after: UserSession = machine.alive(2 * MINUTE, &sid, SessionKind::Online).unwrap();
    assert_eq!(after, before);
    assert_eq!((row.realm, row.user, row.clients), (lab(), Some(alice()), vec![blog(), shop()]));
    assert!(!mark(&machine, &sid).is_dirty);
}
