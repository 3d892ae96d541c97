//! The result of a flow that has succeeded, the credentials that its conditions see as used, and the steps that it offers.

use super::{cases::walk, *};

#[test]
fn only_passed_steps_with_a_reference_count_for_amr() {
    let flow = "A cookie(default.reference.value=sso), A { R up(default.reference.value=pwd), \
        C { R configured, R otp(default.reference.value=otp) }, R allow }";
    let realm = realm(flow);
    let cases: [(_, &[&str]); 2] = [("plain", &["2"]), ("otp", &["2", "5"])];

    for (user, expected) in cases {
        let completion = walk(Login::new(&realm, user)).1.unwrap();

        let referenced: Vec<_> = completion.referenced.iter().map(FlowId::as_str).collect();
        assert_eq!(referenced, expected, "{user}");
    }
}

#[test]
fn login_is_single_sign_on_only_if_it_rests_on_the_session() {
    let step_up = "A cookie, A { C { R loa1, R up }, C { R loa2, R otp } }";
    let at_level_1 = || Some(Session { level_ages: BTreeMap::from([(1, 0)]), ..Session::default() });
    let cases = [
        ("no session", step_up, None, None, false),
        ("a session at the level", step_up, at_level_1(), Some(1), true),
        ("a step-up with a credential", step_up, at_level_1(), Some(2), false),
        (
            "a step-up that verifies nothing",
            "A cookie, A { C { R loa1, R up }, R allow }",
            at_level_1(),
            Some(2),
            true,
        ),
        ("a flow that checks nothing", "R user, R allow", None, None, false),
    ];
    for (name, flow, session, level, expected) in cases {
        let (_, end) = walk(Login { level, session, ..Login::new(&realm(flow), "otp") });

        assert_eq!(end.unwrap().is_single_sign_on, expected, "{name}");
    }
}

#[test]
fn conditional_credential_sees_no_reset_link_registration_or_extension() {
    let cases = [
        ("R choose, R mail", "plain", "0 1 4"),
        ("R form", "new", "0 3"),
        ("R choose, R ext-email-otp", "plain", "0 1 4"),
        ("R choose, R keyraft-email-code", "plain", "0 1"),
        ("R up", "plain", "0"),
    ];
    for (first, user, pages) in cases {
        let realm = realm(&format!(
            "{first}, C {{ R conditional-credential(credentials=none;included=true), R pw }}"
        ));

        let (prompted, end) = walk(Login::new(&realm, user));

        assert_eq!((prompted.as_str(), end.err()), (pages, None), "{first}");
    }
}

#[test]
fn organization_step_identifies_the_user_only_when_it_is_answered() {
    let realm = realm("A organization, A pw");
    let mut login = Login::new(&realm, "plain");
    assert_eq!(login.step(), Err(FlowFailure::NoAlternativeSucceeded));

    login.progress.passed.insert("0".into(), String::new());
    let (prompted, end) = walk(login);

    assert_eq!((prompted.as_str(), end.err()), ("1", None));
}

#[test]
fn kerberos_step_without_a_provider_checks_nothing_and_leaves_a_flow_open() {
    let realm = realm("A spnego, A { R user, R allow }");

    let (_, end) = walk(Login::new(&realm, "plain"));

    assert_eq!(end.err(), None);
}

#[test]
fn step_that_needs_a_user_is_not_offered_before_the_user_is_known() {
    let realm = realm("A up, A otp, A passwordless");

    let Ok(NextStep::Ask(prompt)) = Login::new(&realm, "all").step() else {
        panic!("the flow shows no page")
    };

    let offered: Vec<_> = prompt.alternatives.iter().map(|(execution, _)| execution.as_str()).collect();
    assert_eq!(offered, ["0", "2"]);
}
