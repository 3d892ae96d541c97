//! Brute-force detection by Keycloak's rules, and its limit under parallel guesses.

use keyraft_model::{DurationMs, UnixMs};

use super::kit::*;
use crate::{
    command::{
        AttemptOutcome, AttemptPolicy, AttemptReservation, Command, CommandOutcome, Lockout, LoginFailures,
        SessionStep, SignIn,
    },
    maps::login_failures,
    session::SessionKind,
};

fn reserve(machine: &mut TestMachine, after: i64, attempt: u64, policy: AttemptPolicy) -> AttemptReservation {
    let command = Command::ReserveAttempt { realm: lab(), user: alice(), attempt, policy };
    match machine.at(after, command) {
        CommandOutcome::Attempt(attempt) => attempt,
        other => panic!("{other:?}"),
    }
}

fn settle(
    machine: &mut TestMachine,
    after: i64,
    attempt: u64,
    outcome: AttemptOutcome,
    policy: AttemptPolicy,
) -> Lockout {
    let ip_address = "192.0.2.1".to_owned();
    let command =
        Command::SettleAttempt { realm: lab(), user: alice(), attempt, outcome, policy, ip_address };
    match machine.at(after, command) {
        CommandOutcome::Settled(lockout) => lockout,
        other => panic!("{other:?}"),
    }
}

const WRONG: AttemptOutcome = AttemptOutcome::Failure { secondary: false };
const RIGHT: AttemptOutcome = AttemptOutcome::Success { clears: true };

/// Reserves and immediately settles one failed attempt.
fn fail(machine: &mut TestMachine, after: i64, policy: AttemptPolicy) -> Lockout {
    let attempt = u64::try_from(after).unwrap();
    assert_eq!(reserve(machine, after, attempt, policy), AttemptReservation::Reserved, "at {after}");
    settle(machine, after, attempt, WRONG, policy)
}

fn failures(machine: &TestMachine, after: i64) -> LoginFailures {
    let now = UnixMs(NOON.0 + after);
    login_failures::current(&machine.state, &lab(), &alice(), now).map_or_default(|failures| failures.value)
}

fn until(after: i64) -> UnixMs {
    UnixMs(NOON.0 + after)
}

#[test]
fn lockout_starts_at_the_limit_and_ignores_attempts_while_locked() {
    let mut machine = TestMachine::default();
    let policy = three_attempts();

    assert_eq!(fail(&mut machine, 1, policy), Lockout::None);
    assert_eq!(fail(&mut machine, 2, policy), Lockout::None);
    assert_eq!(fail(&mut machine, 3, policy), Lockout::Temporary { until: until(MINUTE) });

    let locked = AttemptReservation::Locked { until: Some(until(MINUTE)) };
    assert_eq!(reserve(&mut machine, 4, 4, policy), locked);
    let counted = failures(&machine, 4);
    assert_eq!((counted.failures, counted.temporary_lockouts), (3, 1));
    assert_eq!((counted.last_failure, counted.last_ip_address.as_str()), (until(3), "192.0.2.1"));
}

#[test]
fn a_success_resets_everything() {
    let mut machine = TestMachine::default();
    let policy = three_attempts();
    fail(&mut machine, 1, policy);
    reserve(&mut machine, 2, 2, policy);

    settle(&mut machine, 3, 2, RIGHT, policy);

    assert_eq!(failures(&machine, 4), LoginFailures::default());
    assert_eq!(machine.state.tally(crate::machine::usage::Map::LoginFailures).entries, 0);
}

#[test]
fn two_failures_in_quick_succession_lock_without_counting_a_lockout() {
    let mut machine = TestMachine::default();
    let policy = AttemptPolicy {
        failure_factor: 30,
        quick_login_check: DurationMs(5 * SECOND),
        minimum_quick_login_wait: DurationMs(MINUTE),
        ..three_attempts()
    };

    assert_eq!(fail(&mut machine, 0, policy), Lockout::None, "nothing came before");
    assert_eq!(
        fail(&mut machine, 4 * SECOND, policy),
        Lockout::Temporary { until: until(4 * SECOND + MINUTE) }
    );
    assert_eq!(failures(&machine, 5 * SECOND).temporary_lockouts, 0);
    assert_eq!(failures(&machine, 5 * SECOND).failures, 2);
}

#[test]
fn waits_grow_with_multiples_or_with_every_failure_and_are_capped() {
    // Number of failures including the checked one, linear strategy, wait in minutes.
    for (count, linear, minutes) in
        [(3, false, 1), (5, false, 1), (6, false, 2), (3, true, 1), (5, true, 3), (99, true, 15)]
    {
        let mut machine = TestMachine::default();
        let policy = AttemptPolicy { linear, ..three_attempts() };
        let mut last = Lockout::None;
        for number in 0..count {
            last = fail(
                &mut machine,
                number * 16 * MINUTE,
                AttemptPolicy { max_delta: DurationMs(HOUR), ..policy },
            );
        }
        let expected = Lockout::Temporary { until: until((count - 1) * 16 * MINUTE + minutes * MINUTE) };
        assert_eq!(last, expected, "{count} {linear}");
    }
}

#[test]
fn failures_older_than_the_delta_do_not_count() {
    let mut machine = TestMachine::default();
    let policy = three_attempts();
    fail(&mut machine, 1, policy);
    fail(&mut machine, 2, policy);

    assert_eq!(failures(&machine, 12 * HOUR).failures, 2);
    assert_eq!(failures(&machine, 12 * HOUR + 2), LoginFailures::default());
    assert_eq!(fail(&mut machine, 12 * HOUR + 3, policy), Lockout::None);
    assert_eq!(failures(&machine, 12 * HOUR + 4).failures, 1);
}

#[test]
fn a_permanent_lockout_comes_at_the_limit_without_temporary_ones() {
    let mut machine = TestMachine::default();
    let policy = AttemptPolicy { permanent: true, ..three_attempts() };
    fail(&mut machine, 1, policy);
    fail(&mut machine, 2, policy);

    assert_eq!(fail(&mut machine, 3, policy), Lockout::Permanent);

    let counted = failures(&machine, 900 * HOUR);
    assert_eq!((counted.failures, counted.temporary_lockouts, counted.not_before), (3, 0, UnixMs(i64::MAX)));
    assert_eq!(reserve(&mut machine, 4, 4, policy), AttemptReservation::Locked { until: None });
    machine.at(5, Command::ClearFailures { realm: lab(), user: Some(alice()) });
    assert_eq!(reserve(&mut machine, 6, 6, policy), AttemptReservation::Reserved);
}

#[test]
fn permanent_lockout_follows_the_allowed_temporary_lockouts() {
    let mut machine = TestMachine::default();
    let policy = AttemptPolicy { permanent: true, max_temporary_lockouts: 1, ..three_attempts() };
    fail(&mut machine, 1, policy);
    fail(&mut machine, 2, policy);

    assert!(matches!(fail(&mut machine, 3, policy), Lockout::Temporary { .. }));
    assert_eq!(fail(&mut machine, 2 * MINUTE, policy), Lockout::Permanent);
}

#[test]
fn second_factor_limit_locks_permanently() {
    let mut machine = TestMachine::default();
    let policy = AttemptPolicy { max_secondary_failures: 2, ..three_attempts() };
    let wrong_otp = AttemptOutcome::Failure { secondary: true };
    reserve(&mut machine, 1, 1, policy);
    assert_eq!(settle(&mut machine, 1, 1, wrong_otp, policy), Lockout::None);
    reserve(&mut machine, 2, 2, policy);

    assert_eq!(settle(&mut machine, 2, 2, wrong_otp, policy), Lockout::Permanent);
    assert_eq!(failures(&machine, 3).secondary_failures, 2);
}

#[test]
fn no_more_attempts_are_in_flight_than_failures_are_left() {
    let mut machine = TestMachine::default();
    let policy = AttemptPolicy { failure_factor: 5, ..three_attempts() };

    let answers: Vec<_> = (0..200).map(|attempt| reserve(&mut machine, 0, attempt, policy)).collect();

    assert_eq!(answers.iter().filter(|answer| **answer == AttemptReservation::Reserved).count(), 5);
    assert_eq!(answers.iter().filter(|answer| **answer == AttemptReservation::Wait).count(), 195);
    for attempt in 0..5 {
        settle(&mut machine, 1, attempt, WRONG, policy);
    }
    assert!(matches!(reserve(&mut machine, 2, 300, policy), AttemptReservation::Locked { .. }));
}

#[test]
fn only_one_attempt_is_in_flight_after_a_lockout() {
    let mut machine = TestMachine::default();
    let policy = three_attempts();
    for at in 1..=3 {
        fail(&mut machine, at, policy);
    }

    assert_eq!(reserve(&mut machine, 2 * MINUTE, 10, policy), AttemptReservation::Reserved);
    assert_eq!(reserve(&mut machine, 2 * MINUTE, 11, policy), AttemptReservation::Wait);
}

#[test]
fn successful_attempts_free_reservations_for_waiting_ones() {
    let mut machine = TestMachine::default();
    let policy = AttemptPolicy { failure_factor: 5, ..three_attempts() };
    let mut waiting: Vec<u64> = (0..50).collect();
    let mut rounds = 0;

    while !waiting.is_empty() {
        let reserved: Vec<_> = waiting
            .iter()
            .copied()
            .filter(|at| reserve(&mut machine, rounds, *at, policy) == AttemptReservation::Reserved)
            .collect();
        for attempt in &reserved {
            assert_eq!(settle(&mut machine, rounds, *attempt, RIGHT, policy), Lockout::None);
        }
        waiting.retain(|attempt| !reserved.contains(attempt));
        rounds += 1;
    }

    assert_eq!(rounds, 10);
}

#[test]
fn unsettled_attempt_counts_as_failed_after_ten_seconds() {
    let policy = three_attempts();
    let mut noticed_late = TestMachine::default();
    let mut noticed_at_once = TestMachine::default();
    for machine in [&mut noticed_late, &mut noticed_at_once] {
        reserve(machine, 0, 1, policy);
    }

    noticed_at_once.tick(10 * SECOND);

    assert_eq!(failures(&noticed_late, HOUR), failures(&noticed_at_once, HOUR));
    assert_eq!(failures(&noticed_late, HOUR).failures, 1);
    assert_eq!(failures(&noticed_late, HOUR).last_failure, until(10 * SECOND));
    assert_eq!(settle(&mut noticed_late, 11 * SECOND, 1, RIGHT, policy), Lockout::Unknown);
}

#[test]
fn released_attempt_is_not_counted() {
    let mut machine = TestMachine::default();
    let policy = three_attempts();
    reserve(&mut machine, 0, 1, policy);

    settle(&mut machine, 1, 1, AttemptOutcome::Released, policy);

    assert_eq!(failures(&machine, 1), LoginFailures::default());
}

#[test]
fn clearing_a_realm_leaves_other_realms_alone() {
    let mut machine = TestMachine::default();
    let policy = three_attempts();
    fail(&mut machine, 1, policy);
    let elsewhere = Command::ReserveAttempt { realm: "other".into(), user: alice(), attempt: 9, policy };
    machine.at(1, elsewhere);

    machine.at(2, Command::ClearFailures { realm: lab(), user: None });

    assert_eq!(failures(&machine, 3), LoginFailures::default());
    assert!(login_failures::current(&machine.state, &"other".into(), &alice(), until(3)).is_some());
}

#[test]
fn successful_sign_in_clears_failures_and_settles_only_its_own_attempt() {
    let mut machine = TestMachine::default();
    let policy = three_attempts();
    fail(&mut machine, 1, policy);
    reserve(&mut machine, 2, 7, policy);
    reserve(&mut machine, 3, 8, policy);
    let sign_in = |session| Command::SignIn(SignIn { session, attempt: Some(7), is_counted: true });
    let before = failures(&machine, 3);

    let refused = machine.at(4, sign_in(SessionStep::Attach(attach(&fixed_sid(&alice(), 1), shop()))));
    assert_eq!((refused, failures(&machine, 4)), (CommandOutcome::NoSession, before));

    let started = machine.at(5, sign_in(SessionStep::Start(start(&alice()), SessionKind::Online)));
    assert!(matches!(started, CommandOutcome::Started { .. }), "{started:?}");
    assert_eq!(
        failures(&machine, 5),
        LoginFailures { reserved: vec![(8, until(3))], ..LoginFailures::default() }
    );
}

#[test]
fn permanent_lockout_cannot_be_avoided_by_waiting() {
    let policy = AttemptPolicy { permanent: true, max_temporary_lockouts: 0, ..three_attempts() };
    let mut machine = TestMachine::default();

    let lockouts = [1, 3, 5].map(|turn| fail(&mut machine, turn * policy.max_delta.0, policy));

    assert_eq!(lockouts, [Lockout::None, Lockout::None, Lockout::Permanent]);
}
