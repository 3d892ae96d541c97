//! Covers cases that the recording cannot: third-party providers, expired levels, broken flows and the stricter rules.

use super::*;

/// Returns the executions that prompt a user who always answers correctly, and the flow's result.
pub(super) fn walk(mut login: Login<'_>) -> (String, Result<FlowCompletion, FlowFailure>) {
    let mut prompted = Vec::new();
    let end = loop {
        match login.step() {
            Ok(NextStep::Ask(prompt)) => {
                prompted.push(prompt.execution.to_string());
                login.answer(&prompt);
            }
            Ok(NextStep::Done(completion)) => break Ok(completion),
            Ok(NextStep::Redirect(alias)) => panic!("redirect to {alias}"),
            Err(failure) => break Err(failure),
        }
    };
    (prompted.join(" "), end)
}

#[test]
fn flow_failures_name_their_cause() {
    let not_built = |name: &str| Some(FlowFailure::NotBuilt(name.to_owned()));
    let broken = |name: &str| Some(FlowFailure::Broken(name.to_owned()));
    let old = || not_built("passkeys-authenticator");
    let any_factor = "R up, R { A passkeys-authenticator, A otp, A { R otp } }";
    let cases = [
        (any_factor, "passwordless", "0", old()),
        (any_factor, "passwordless-otp", "0 5", None),
        (any_factor, "plain", "0", None),
        ("R up, R { A passkeys-authenticator, A { R allow } }", "passwordless", "0", old()),
        ("R up, R { A passkeys-authenticator, A { R pw, R otp } }", "passwordless", "0 4", old()),
        ("R up, R { A passkeys-authenticator, A allow }, R pw", "passwordless", "0 4", old()),
        ("R up, R passkeys-authenticator", "passwordless", "0", old()),
        ("R up, R { A webauthn, A otp, A { R otp } }", "passkey", "0 2", None),
        (
            "R up, R passwordless",
            "plain",
            "0",
            Some(FlowFailure::NotConfigured("webauthn-authenticator-passwordless".into())),
        ),
        ("R up, R cotp(forceOtpForHeaderPattern=[)", "otp", "0", broken("auth-conditional-otp-form")),
        ("R user, R cotp", "staff-otp", "0", Some(FlowFailure::NoCredential)),
        ("R up, R otp, R trust(days=366)", "otp", "0 1", broken("keyraft-trust-device")),
        ("R up, R otp, R trust(days=0)", "otp", "0 1", broken("keyraft-trust-device")),
        ("R up, R acme", "plain", "0", not_built("acme")),
        ("R up, R { A allow, A acme }", "plain", "0", not_built("acme")),
        ("R up, R { A { R otp }, A acme }", "plain", "0", not_built("acme")),
        ("R up, R { A acme, A otp }", "otp", "0 3", None),
        ("A cookie, A acme, A { R up }", "plain", "3", None),
        ("R up, C { R acme, R otp }", "otp", "0", not_built("acme")),
        ("R up, C { A acme, A otp }", "otp", "0", not_built("acme")),
        ("R up, C { R role, A acme, R otp }", "staff-otp", "0", not_built("acme")),
        ("R up, C { R role, R acme, R otp }", "otp", "0", None),
        (
            "R up, C { R attr(regex=true;attribute_expected_value=[), R otp }",
            "otp",
            "0",
            not_built("conditional-user-attribute"),
        ),
        ("R form+acme", "new", "", not_built("acme")),
        ("R user", "plain", "0", Some(FlowFailure::NoCredential)),
        ("R user, R otp", "plain", "0", Some(FlowFailure::NoCredential)),
        ("R user, R { A otp, A allow }", "plain", "0", Some(FlowFailure::NoCredential)),
        ("R user, R allow", "plain", "0", None),
        ("R choose, R reset-pw", "plain", "0", Some(FlowFailure::NoCredential)),
        ("R choose, R mail(force-login=maybe)", "plain", "0", broken("reset-credential-email")),
        ("R up, R user-session-limits", "plain", "0", broken("user-session-limits")),
        ("R up, R user-session-limits(userRealmLimit=two)", "plain", "0", broken("user-session-limits")),
        (
            "R up, R deny(denyErrorMessage=Staff_only)",
            "plain",
            "0",
            Some(FlowFailure::Denied(Some("Staff only".into()))),
        ),
    ];
    for (tree, user, pages, failure) in cases {
        let (prompted, end) = walk(Login::new(&realm(tree), user));

        assert_eq!((prompted.as_str(), end.err()), (pages, failure), "{tree}, as {user}");
    }
}

#[test]
fn direct_grant_by_username_alone_works_only_if_the_flow_checks_no_credential() {
    let end = |tree| walk(Login { is_interactive: false, ..Login::new(&realm(tree), "plain") }).1.err();

    assert_eq!(end("R dg-user"), None);
    assert_eq!(end("R dg-user, C { R configured, R dg-otp }"), Some(FlowFailure::NoCredential));
}

#[test]
fn reset_link_that_is_tried_as_an_alternative_starts_no_session() {
    let forces_login = |tree| walk(Login::new(&realm(tree), "plain")).1.unwrap().forces_login;

    assert!(forces_login("R choose, R { A otp, A { R mail } }, R reset-pw"));
    assert!(!forces_login("A { R choose, R mail, R reset-pw }"));
}

#[test]
fn flow_that_contains_itself_or_is_missing_is_broken() {
    let mut realm = realm("R { R up }");
    assert_eq!(
        next("other", &FlowProgress::default(), &FlowFacts::anonymous(&realm)),
        Err(FlowFailure::Broken("other".into()))
    );

    realm.flows[1].executions[0].flow = Some("top".into());
    assert_eq!(Login::new(&realm, "plain").step(), Err(FlowFailure::Broken("top".into())));
}

#[test]
fn step_up_asks_again_for_the_levels_that_have_expired() {
    let realm = realm("A cookie, A { C { R loa1-100, R up }, C { R loa2-10, R otp } }");
    let cases: [(_, &[(i64, i64)], _, _); 7] = [
        (None, &[(1, 50)], "", 1),
        (Some(2), &[(1, 50)], "7", 2),
        (Some(2), &[(1, 50), (2, 10)], "", 2),
        (Some(2), &[(1, 50), (2, 11)], "7", 2),
        (None, &[(1, 200)], "", 0),
        (Some(1), &[(1, 200)], "4", 1),
        (Some(2), &[(1, 200), (2, 5)], "4", 2),
    ];
    for (level, ages, pages, reached) in cases {
        let session = Some(Session { level_ages: ages.iter().copied().collect(), ..Session::default() });

        let (prompted, end) = walk(Login { level, session, ..Login::new(&realm, "otp") });

        assert_eq!((prompted.as_str(), end.unwrap().level), (pages, Some(reached)), "{level:?} {ages:?}");
    }
}

#[test]
fn step_up_gives_no_level_for_an_alternative_that_was_abandoned() {
    let realm = realm("A { C { R loa2, R up, R { A otp } } }, A { R up }");

    let (prompted, end) = walk(Login { level: Some(2), ..Login::new(&realm, "plain") });

    assert_eq!((prompted.as_str(), end.unwrap().level), ("3 7", Some(1)));
}

#[test]
fn try_another_way_ignores_a_choice_that_is_not_offered() {
    let realm = realm("R up, R { A otp, A pw }, R { A allow }");
    let mut login = Login::new(&realm, "otp-first");
    login.progress.chosen.insert("2".into(), "5".into());
    assert_eq!(walk(login.clone()).0, "0 2");

    login.progress.chosen.insert("2".into(), "3".into());
    assert_eq!(walk(login).0, "0 3");
}
