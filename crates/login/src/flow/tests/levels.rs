//! Levels of authentication: those that a session has, and those that guard a credential.

use keyraft_core::services::external_mappers::transient_session;
use keyraft_model::{
    UnixMs,
    credential_type::{OTP, PASSWORD, RECOVERY_CODES, WEBAUTHN},
};
use keyraft_realm::flows::providers::EMAIL_FACTOR;

use super::{cases::walk, *};
use crate::flow::levels::{NOTE, ages, may_remove, of_session, to_set_up};

/// Pairs of a level and its age in seconds.
type Ages = &'static [(i64, i64)];

const THREE_LEVELS: &str = "C { R loa1-100, R up }, C { R loa2-10, R otp }, C { R loa3-0, R webauthn }";

fn by_level(ages: Ages) -> BTreeMap<i64, i64> {
    ages.iter().copied().collect()
}

fn level_of_session(flow: &str, ages: Ages) -> Option<i64> {
    let realm = realm(flow);
    of_session(&tree::Tree::build(Flows::of(&realm), "top").unwrap(), &by_level(ages))
}

#[test]
fn level_ages_are_the_seconds_since_the_times_in_the_session_note() {
    let now = UnixMs(1_000_000);
    let cases: [(_, _, Ages); 3] = [
        ("two levels", Some(r#"{"1":400,"2":970}"#), &[(1, 600), (2, 30)]),
        ("no note", None, &[]),
        ("a malformed note", Some("2"), &[]),
    ];
    for (name, note, expected) in cases {
        let mut session = transient_session(&realm("R up"), &UserRecord::default(), now);
        if let Some(note) = note {
            session.notes.insert(NOTE.to_owned(), note.to_owned());
        }

        assert_eq!(ages(Some(&session), now), by_level(expected), "{name}");
    }
    assert!(ages(None, now).is_empty());
}

#[test]
fn session_has_its_highest_level_below_which_none_has_expired() {
    let cases: [(_, Ages, _); 8] = [
        ("no level", &[], None),
        ("both valid", &[(1, 5), (2, 5)], Some(2)),
        ("both at their maximum age", &[(1, 100), (2, 10)], Some(2)),
        ("the higher one expired", &[(1, 11), (2, 11)], Some(1)),
        ("the lower one expired", &[(1, 101), (2, 5)], Some(0)),
        ("a maximum age of 0 above others", &[(1, 0), (2, 0), (3, 0)], Some(2)),
        ("only a maximum age of 0", &[(3, 0)], None),
        ("a level that the flow lacks", &[(7, 0)], Some(0)),
    ];
    for (name, ages, expected) in cases {
        assert_eq!(level_of_session(THREE_LEVELS, ages), expected, "{name}");
    }
}

#[test]
fn level_without_a_maximum_age_lasts_ten_hours_only_with_the_option_of_keycloak_17() {
    let cases: [(_, Ages, _); 4] = [
        ("loa-store-in-user-session=true", &[(1, 36_000)], Some(1)),
        ("loa-store-in-user-session=true", &[(1, 36_001)], Some(0)),
        ("loa-store-in-user-session=true;loa-max-age=10", &[(1, 11)], Some(0)),
        ("loa-store-in-user-session=false", &[(1, 0)], None),
    ];
    for (config, ages, expected) in cases {
        let flow =
            format!("C {{ R conditional-level-of-authentication(loa-condition-level=1;{config}), R up }}");

        assert_eq!(level_of_session(&flow, ages), expected, "{config} {ages:?}");
    }
}

#[test]
fn level_with_a_maximum_age_of_0_is_asked_for_again_within_the_same_second() {
    let realm = realm("A cookie, A { C { R loa1, R up }, C { R loa2-0, R otp } }");
    let session = Some(Session { level_ages: by_level(&[(1, 0), (2, 0)]), ..Session::default() });

    let (prompted, end) = walk(Login { level: Some(2), session, ..Login::new(&realm, "otp") });

    assert_eq!((prompted.as_str(), end.unwrap().level), ("7", Some(2)));
}

#[test]
fn adding_a_credential_needs_the_highest_held_level_up_to_its_own() {
    let cases: [(_, _, &[&str], _); 6] = [
        ("the first second factor", OTP, &[PASSWORD], Some(1)),
        ("a second device", OTP, &[PASSWORD, OTP], Some(2)),
        ("a stronger factor", WEBAUTHN, &[PASSWORD, OTP], Some(2)),
        ("a weaker factor", OTP, &[PASSWORD, WEBAUTHN], Some(1)),
        ("the first credential", OTP, &[], None),
        ("a credential that no level checks", RECOVERY_CODES, &[PASSWORD, OTP], None),
    ];
    let realm = realm("R user, C { R loa1, R pw }, C { R loa2, R otp }, C { R loa3, R webauthn }");

    for (name, kind, held, expected) in cases {
        assert_eq!(to_set_up(Flows::of(&realm), "top", kind, held), expected, "{name}");
    }
}

#[test]
fn credential_guards_the_level_of_the_nearest_sub_flow_that_has_one() {
    let cases = [
        ("C { R loa2, R otp }", OTP, Some(2)),
        ("C { R loa2, R { A { R otp } } }", OTP, Some(2)),
        ("C { R loa2, C { R role, R otp } }", OTP, Some(2)),
        ("C { R loa3, C { R loa2, R otp } }", OTP, Some(2)),
        ("C { R loa2, R otp }, C { R loa3, R otp }", OTP, Some(3)),
        ("C { R loa2, R up }, R { R otp }", OTP, None),
        ("C { R loa2, R keyraft-email-code }", EMAIL_FACTOR, Some(2)),
        ("C { R loa2, R otp }", EMAIL_FACTOR, None),
        ("C { R loa2, R keyraft-email-code }", OTP, None),
    ];
    for (flow, kind, expected) in cases {
        let realm = realm(flow);

        assert_eq!(to_set_up(Flows::of(&realm), "top", kind, &[kind]), expected, "{kind} in {flow}");
    }
}

#[test]
fn removing_a_credential_needs_a_valid_level_at_or_above_the_one_it_guards() {
    let cases: [(_, _, Ages, _, _); 10] = [
        ("no level", OTP, &[], 0, false),
        ("a lower level", OTP, &[(1, 0)], 0, false),
        ("its level", OTP, &[(2, 10)], 0, true),
        ("its level, expired", OTP, &[(1, 11), (2, 11)], 0, false),
        ("its level, expired within the grace period", OTP, &[(2, 60)], 60, true),
        ("its level, valid beyond the grace period", OTP, &[(2, 10)], 5, true),
        ("a higher level", OTP, &[(3, 0)], 60, true),
        ("a maximum age of 0 within the grace period", WEBAUTHN, &[(3, 60)], 60, true),
        ("a maximum age of 0 after the grace period", WEBAUTHN, &[(3, 61)], 60, false),
        ("a credential that no level checks", RECOVERY_CODES, &[], 0, true),
    ];
    let realm = realm(THREE_LEVELS);

    for (name, kind, ages, grace_secs, expected) in cases {
        assert_eq!(
            may_remove(Flows::of(&realm), "top", kind, &by_level(ages), grace_secs),
            expected,
            "{name}"
        );
    }
}

#[test]
fn login_is_below_a_required_level_only_if_its_flow_has_levels() {
    let cases = [
        (Some(1), Some(2), true),
        (Some(2), Some(2), false),
        (Some(3), Some(2), false),
        (Some(0), None, false),
        (None, Some(2), false),
    ];
    for (level, required, expected) in cases {
        let completion = FlowCompletion { level, ..FlowCompletion::default() };

        assert_eq!(completion.is_below(required), expected, "{level:?} of {required:?}");
    }
}

#[test]
fn brokered_login_notes_level_1_once_if_the_flow_has_levels() {
    let step_up = "C { R loa1, R allow }, C { R loa2, R otp }";
    let cases: [(_, _, _, &[i64]); 4] = [
        (step_up, None, Some(1), &[1]),
        (step_up, Some(2), Some(2), &[1, 2]),
        ("C { R loa1, R otp }", None, Some(1), &[1]),
        ("R allow", None, None, &[]),
    ];
    for (flow, level, reached, noted) in cases {
        let realm = realm(flow);
        let mut login = Login { level, ..Login::new(&realm, "otp") };
        login.progress.passed.insert("provider".into(), crate::broker::ANSWER.into());

        let mut completion = walk(login).1.unwrap();

        completion.new_levels.sort_unstable();
        assert_eq!((completion.level, &completion.new_levels[..]), (reached, noted), "{flow} for {level:?}");
    }
}

#[test]
fn local_login_notes_no_level_whose_sub_flow_verified_nothing() {
    let realm = realm("R up, C { R loa1, R allow }");

    let completion = walk(Login::new(&realm, "plain")).1.unwrap();

    assert_eq!(completion.level, Some(1));
    assert!(completion.new_levels.is_empty());
}
