//! The effect of each command, one rule per test.

use keyraft_model::{DurationMs, UnixMs};

use super::kit::*;
use crate::{
    command::{
        Command, CommandOutcome, FenceScope, LoginTaken, OnceKey, OnceKind, RedeemCode, RedemptionOutcome,
        RotateRefresh, RotationOutcome, SessionStep,
    },
    machine::Body,
    session::{SessionKind, SessionTimeouts},
};

#[test]
fn a_code_redeems_once_and_its_reuse_ends_the_client_session() {
    let mut machine = TestMachine::default();
    let sid = machine.sign_in(0);
    machine.at(0, Command::AttachClient(attach(&sid, blog())));

    let first = machine.redeem(SECOND, redeem(&sid));
    let again = machine.redeem(2 * SECOND, redeem(&sid));

    assert!(matches!(first, RedemptionOutcome::Redeemed { notes, .. } if notes["nonce"] == "n"));
    let RedemptionOutcome::Reused { session: Some(stood) } = again else { panic!("{again:?}") };
    assert!(stood.clients.contains_key(&shop()), "shown as it stood");
    let left = machine.alive(2 * SECOND, &sid, SessionKind::Online).unwrap();
    assert_eq!(left.clients.keys().collect::<Vec<_>>(), [&blog()]);
}

#[test]
fn code_reuse_ends_the_offline_session_that_it_created() {
    let mut machine = TestMachine::default();
    let sid = machine.sign_in(0);
    machine.redeem(SECOND, redeem(&sid));
    machine.at(SECOND, start_offline(&sid));

    machine.redeem(2 * SECOND, redeem(&sid));

    assert_eq!(machine.alive(2 * SECOND, &sid, SessionKind::Offline), None);
}

#[test]
fn every_failed_redemption_invalidates_the_code() {
    let right = redeem("");
    let tries: [(RedeemCode, RedemptionOutcome); 4] = [
        (RedeemCode { client: blog(), ..right.clone() }, RedemptionOutcome::OtherClient),
        (RedeemCode { redirect_uri: None, ..right.clone() }, RedemptionOutcome::RedirectMismatch),
        (RedeemCode { verifier: None, ..right.clone() }, RedemptionOutcome::VerifierMissing),
        (RedeemCode { verifier: Some([9; 32]), ..right.clone() }, RedemptionOutcome::VerifierMismatch),
    ];
    for (wrong, expected) in tries {
        let mut machine = TestMachine::default();
        let sid = machine.sign_in(0);

        let refused = machine.redeem(SECOND, RedeemCode { sid: sid.as_str().into(), ..wrong });

        assert_eq!(refused, expected);
        assert_eq!(machine.redeem(2 * SECOND, redeem(&sid)), RedemptionOutcome::Unknown);
        assert!(machine.alive(0, &sid, SessionKind::Online).unwrap().clients.contains_key(&shop()));
    }
}

#[test]
fn a_verifier_without_a_challenge_is_refused() {
    let mut machine = TestMachine::default();
    let mut start = start(&alice());
    let sid = start.sid.clone();
    start.code = Some(crate::command::NewCode { challenge: None, ..code() });
    machine.at(0, Command::StartSession(start));

    assert_eq!(machine.redeem(SECOND, redeem(&sid)), RedemptionOutcome::VerifierUnexpected);
}

#[test]
fn a_code_is_unknown_once_expired_or_under_another_session() {
    let mut machine = TestMachine::default();
    let sid = machine.sign_in(0);
    let other = machine.sign_in(0);

    assert_eq!(machine.redeem(SECOND, redeem(&other)), RedemptionOutcome::Unknown);
    assert_eq!(machine.redeem(SECOND, redeem("none")), RedemptionOutcome::Unknown);
    assert_eq!(machine.redeem(MINUTE, redeem(&sid)), RedemptionOutcome::Unknown);
}

#[test]
fn code_of_an_ended_session_reports_that_once() {
    let mut machine = TestMachine::default();
    let sid = machine.sign_in(0);
    machine.at(SECOND, Command::EndSession { sid: sid.clone(), kind: SessionKind::Online });

    assert_eq!(machine.redeem(SECOND, redeem(&sid)), RedemptionOutcome::SessionEnded);
    assert_eq!(machine.redeem(SECOND, redeem(&sid)), RedemptionOutcome::Unknown);
}

#[test]
fn ended_session_is_not_revived_by_late_commands() {
    let mut machine = TestMachine::default();
    let begun = start(&alice());
    let sid = begun.sid.clone();
    machine.at(0, Command::StartSession(begun.clone()));
    machine.at(SECOND, Command::EndSession { sid: sid.clone(), kind: SessionKind::Online });

    for late in [
        Command::AttachClient(attach(&sid, blog())),
        touch(&sid),
        start_offline(&sid),
        Command::SetNotes { sid: sid.clone(), kind: SessionKind::Online, notes: vec![] },
        Command::StartSession(begun),
    ] {
        assert_eq!(machine.at(2 * SECOND, late), CommandOutcome::NoSession);
    }
    let rotation = machine.rotate(2 * SECOND, rotate(&sid, "a", "b"));
    assert_eq!(rotation, RotationOutcome::NoSession);
    assert_eq!(machine.alive(2 * SECOND, &sid, SessionKind::Online), None);
}

fn start_offline(sid: &str) -> Command {
    Command::StartOffline {
        sid: sid.into(),
        client: shop(),
        session_limits: SessionTimeouts { max: None, idle: Some(DurationMs(30 * 24 * HOUR)) },
        client_limits: SessionTimeouts::default(),
        scope: "openid offline_access".into(),
    }
}

#[test]
fn an_offline_session_outlives_the_online_one() {
    let mut machine = TestMachine::default();
    let sid = machine.sign_in(0);

    let outcome = machine.at(SECOND, start_offline(&sid));
    machine.at(2 * SECOND, Command::EndSession { sid: sid.clone(), kind: SessionKind::Online });

    let CommandOutcome::Started { session, .. } = outcome else { panic!("{outcome:?}") };
    assert_eq!((session.kind, session.started), (SessionKind::Offline, UnixMs(NOON.0 + SECOND)));
    let alive = machine.alive(24 * HOUR, &sid, SessionKind::Offline).unwrap();
    assert_eq!(alive.clients[&shop()].scope, "openid offline_access");
    assert_eq!(machine.alive(2 * SECOND, &sid, SessionKind::Online), None);
}

#[test]
fn code_redemption_and_offline_session_are_atomic() {
    let mut machine = TestMachine::default();
    let sid = machine.sign_in(0);
    let command = Command::RedeemOffline(redeem(&sid), offline());
    let room = machine.state.bound;

    machine.apply(1, Body::Bound(1));
    assert_eq!(machine.at(2, command.clone()), CommandOutcome::Full);

    machine.apply(3, Body::Bound(room));
    machine.at(4, command.clone());
    assert!(machine.alive(4, &sid, SessionKind::Offline).is_some(), "the code was still fresh");

    machine.at(5, command);
    assert_eq!(machine.alive(5, &sid, SessionKind::Offline), None, "its reuse ends what it made");
}

#[test]
fn another_user_is_not_attached_to_a_session() {
    let mut machine = TestMachine::default();
    let sid = machine.sign_in(0);
    let mallory = crate::command::AttachClient { user: "mallory".into(), ..attach(&sid, blog()) };

    assert_eq!(machine.at(SECOND, Command::AttachClient(mallory)), CommandOutcome::OtherUser);
}

#[test]
fn login_in_progress_starts_only_one_session() {
    let mut machine = TestMachine::default();
    let login = LoginTaken { id: "login".into(), proven: NOON, lifespan: DurationMs(HOUR) };
    let with_login = || {
        let mut start = start(&alice());
        start.login = Some(login.clone());
        start.code = None;
        Command::StartSession(start)
    };

    assert!(matches!(machine.at(0, with_login()), CommandOutcome::Started { .. }));
    assert_eq!(machine.at(SECOND, with_login()), CommandOutcome::LoginTaken);
    let sid = machine.sign_in(2 * SECOND);
    let mut attach = attach(&sid, blog());
    attach.login = Some(login);
    assert_eq!(machine.at(2 * SECOND, Command::AttachClient(attach)), CommandOutcome::LoginTaken);
}

#[test]
fn login_authenticated_before_a_user_wide_logout_is_rejected() {
    let mut machine = TestMachine::default();
    let fence = FenceScope::User(lab(), alice());
    machine.at(SECOND, Command::EndBefore { scope: fence, kinds: vec![SessionKind::Online] });
    let with_login = |proven| {
        let mut start = start(&alice());
        start.login = Some(LoginTaken { id: "login".into(), proven, lifespan: DurationMs(HOUR) });
        Command::StartSession(start)
    };

    assert_eq!(machine.at(2 * SECOND, with_login(NOON)), CommandOutcome::LoginTaken);
    assert!(matches!(
        machine.at(3 * SECOND, with_login(UnixMs(NOON.0 + 2 * SECOND))),
        CommandOutcome::Started { .. }
    ));
}

#[test]
fn removing_the_last_client_ends_the_session_only_if_requested() {
    for or_session in [true, false] {
        let mut machine = TestMachine::default();
        let sid = machine.sign_in(0);
        let end = Command::EndClientSession {
            sid: sid.clone(),
            kind: SessionKind::Online,
            client: shop(),
            or_session,
        };

        let CommandOutcome::Ended { sessions, .. } = machine.at(SECOND, end.clone()) else { panic!() };

        assert_eq!(sessions.len(), 1);
        assert_eq!(machine.alive(SECOND, &sid, SessionKind::Online).is_none(), or_session);
        assert!(
            matches!(machine.at(SECOND, end), CommandOutcome::Ended { sessions, .. } if sessions.is_empty())
        );
    }
}

#[test]
fn a_refresh_token_used_twice_ends_its_client_session() {
    let mut machine = TestMachine::default();
    let sid = machine.sign_in(0);
    machine.at(0, Command::AttachClient(attach(&sid, blog())));

    assert!(
        matches!(machine.rotate(1, rotate(&sid, "a", "b")), RotationOutcome::Rotated { reuse_id, .. } if reuse_id == "c")
    );
    assert!(matches!(machine.rotate(2, rotate(&sid, "b", "c")), RotationOutcome::Rotated { .. }));
    let reused = machine.rotate(3, rotate(&sid, "a", "x"));

    assert!(matches!(reused, RotationOutcome::Reused { .. }), "{reused:?}");
    assert_eq!(machine.rotate(4, rotate(&sid, "c", "d")), RotationOutcome::NoClient);
    assert!(machine.alive(4, &sid, SessionKind::Online).unwrap().clients.contains_key(&blog()));
}

#[test]
fn refresh_with_one_reuse_allowed_ends_the_client_session_on_the_third_use() {
    let mut machine = TestMachine::default();
    let sid = machine.sign_in(0);
    let once_more = |presented, next| RotateRefresh { max_reuse: 1, ..rotate(&sid, presented, next) };

    assert!(matches!(machine.rotate(1, once_more("a", "b")), RotationOutcome::Rotated { .. }));
    assert!(matches!(machine.rotate(2, once_more("a", "c")), RotationOutcome::Rotated { .. }));
    let both = [machine.state.clone(), machine.state.clone()];
    for (state, answer) in both.into_iter().zip(["b", "c"]) {
        let mut branch = TestMachine::from(state, 100);
        assert!(
            matches!(branch.rotate(3, once_more(answer, "d")), RotationOutcome::Rotated { .. }),
            "{answer}"
        );
    }
    assert!(matches!(machine.rotate(4, once_more("a", "e")), RotationOutcome::Reused { .. }));
}

#[test]
fn a_token_without_a_chain_starts_one() {
    let mut machine = TestMachine::default();
    let sid = machine.sign_in(0);
    let first = RotateRefresh { reuse_id: None, ..rotate(&sid, "a", "b") };

    assert!(
        matches!(machine.rotate(1, first), RotationOutcome::Rotated { reuse_id, .. } if reuse_id == "fresh")
    );
}

#[test]
fn single_sign_on_does_not_revive_used_refresh_tokens() {
    let mut machine = TestMachine::default();
    let sid = machine.sign_in(0);
    machine.rotate(1, rotate(&sid, "a", "b"));

    machine.at(2, Command::AttachClient(attach(&sid, shop())));

    assert!(matches!(machine.rotate(3, rotate(&sid, "a", "x")), RotationOutcome::Reused { .. }));
}

#[test]
fn single_use_value_is_consumed_once_per_key_space() {
    let mut machine = TestMachine::default();
    let key = OnceKey { kind: OnceKind::OtpStep, realm: lab(), owner: "alice".into(), id: [1; 32] };
    let take = |key: &OnceKey| Command::TakeOnce { key: key.clone(), lifespan: DurationMs(MINUTE) };

    assert_eq!(machine.at(0, take(&key)), CommandOutcome::Taken(true));
    assert_eq!(machine.at(1, take(&key)), CommandOutcome::Taken(false));
    for other in [
        OnceKey { kind: OnceKind::ActionToken, ..key.clone() },
        OnceKey { realm: "other".into(), ..key.clone() },
        OnceKey { owner: "bob".into(), ..key.clone() },
        OnceKey { id: [2; 32], ..key.clone() },
    ] {
        assert_eq!(machine.at(2, take(&other)), CommandOutcome::Taken(true), "{other:?}");
    }
    assert_eq!(machine.at(MINUTE, take(&key)), CommandOutcome::Taken(true), "forgotten in time");
}

#[test]
fn size_limit_rejects_new_objects_but_not_existing_ones() {
    let mut machine = TestMachine::default();
    machine.apply(0, Body::Bound(100_000));
    let mut sids = Vec::new();
    let refused = loop {
        let mut start = start(&alice());
        start.code = None;
        sids.push(start.sid.clone());
        match machine.at(0, Command::StartSession(start)) {
            CommandOutcome::Started { .. } => {}
            other => break other,
        }
    };

    assert_eq!(refused, CommandOutcome::Full);
    assert!(matches!(machine.rotate(1, rotate(&sids[0], "a", "b")), RotationOutcome::Rotated { .. }));
    assert!(matches!(machine.at(2 * MINUTE, touch(&sids[0])), CommandOutcome::Done { .. }));
    assert!(machine.state.bytes() < 100_000 * 6 / 10, "one realm holds half at most");
    machine.at(3 * MINUTE, Command::EndSession { sid: sids[0].clone(), kind: SessionKind::Online });
    let mut start = start(&alice());
    start.code = None;
    assert!(matches!(machine.at(3 * MINUTE, Command::StartSession(start)), CommandOutcome::Started { .. }));
}

#[test]
fn panicking_command_fails_and_changes_nothing() {
    use crate::machine::{change::Decision, state::guarded};

    let decision = guarded(|| panic!("a bug"));

    assert!(matches!(decision, Decision { outcome: CommandOutcome::Failed, changes } if changes.is_empty()));
}

#[test]
fn retried_command_returns_the_first_outcome_and_changes_nothing() {
    let mut machine = TestMachine::default();
    let key = OnceKey { kind: OnceKind::OtpStep, realm: lab(), owner: "alice".into(), id: [1; 32] };
    let take = Body::Command(Box::new(Command::TakeOnce { key, lifespan: DurationMs(MINUTE) }));
    let mut first = TestMachine::entry(0, 5, take);
    first.oldest = 4;

    assert_eq!(*machine.state.apply(9, &first).unwrap(), CommandOutcome::Taken(true));
    assert_eq!(
        *machine.state.apply(9, &first).unwrap(),
        CommandOutcome::Taken(true),
        "the same command again"
    );

    let later = TestMachine::entry(1, 9, Body::Tick);
    machine.state.apply(9, &later).unwrap();
    assert_eq!(
        *machine.state.apply(9, &first).unwrap(),
        CommandOutcome::Failed,
        "a stale duplicate, after its response was acknowledged"
    );
    let mut restarted = first.clone();
    restarted.boot = 2;
    assert_eq!(
        *machine.state.apply(9, &restarted).unwrap(),
        CommandOutcome::Taken(false),
        "another command of a later start"
    );
}

#[test]
fn otp_step_and_session_start_are_atomic() {
    let mut machine = TestMachine::default();
    let first = start(&alice());
    let second = start(&alice());
    let sid = second.sid.clone();

    let gone = machine.at(0, sign_in_with_otp(1, SessionStep::Attach(attach(&sid, blog()))));
    let once = machine.at(1, sign_in_with_otp(1, SessionStep::Start(first, SessionKind::Online)));
    let again = machine.at(2, sign_in_with_otp(1, SessionStep::Start(second, SessionKind::Online)));

    assert_eq!((gone, again), (CommandOutcome::NoSession, CommandOutcome::Taken(false)));
    assert!(matches!(once, CommandOutcome::Started { .. }));
    assert!(machine.alive(2, &sid, SessionKind::Online).is_none());
}
