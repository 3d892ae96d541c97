//! Covers recovery codes, passkeys on the password form, the conditional OTP form and trusted devices.

use keyraft_realm::required_actions::BuiltInAction;

use super::{cases::walk, *};

const TRUSTING: &str = "A cookie, A { R up, C { R configured, R !trusted, A otp, A recovery }, R trust }";

fn prompt_of(login: &Login<'_>) -> Prompt {
    match login.step() {
        Ok(NextStep::Ask(prompt)) => prompt,
        other => panic!("{other:?}"),
    }
}

#[test]
fn last_recovery_code_keeps_its_step_passed() {
    let realm = realm("R up, C { R configured, A otp, A recovery }");
    let mut login = Login::new(&realm, "otp");
    login.progress.passed.insert("0".into(), "password".into());
    assert_eq!(prompt_of(&login).execution.as_str(), "3");

    login.progress.passed.insert("4".into(), "recovery-authn-codes".into());
    assert!(matches!(login.step(), Ok(NextStep::Done(_))));
}

#[test]
fn passkey_on_a_username_or_password_form_counts_as_that_credential() {
    for first in ["up", "user"] {
        let realm = realm(&format!("R {first}, C {{ R !used-passwordless, R otp }}"));
        let mut login = Login::new(&realm, "all");
        login.progress.passed.insert("0".into(), "webauthn-passwordless".into());

        assert!(matches!(login.step(), Ok(NextStep::Done(_))), "{first}");
        assert_eq!(walk(Login::new(&realm, "all")).0, "0 3", "{first}");
    }
}

#[test]
fn conditional_otp_that_is_skipped_enrols_nothing_and_reaches_no_level() {
    let realm = realm("C { R loa1, R up }, C { R loa2, R cotp }");
    let cases: [(_, _, &[BuiltInAction], _); 4] = [
        ("otp", "2 5", &[], 2),
        ("staff-otp", "2", &[], 1),
        ("plain", "2", &[BuiltInAction::ConfigureTotp], 1),
        ("staff", "2", &[], 1),
    ];
    for (user, pages, enrolments, level) in cases {
        let (prompted, end) = walk(Login { level: Some(2), ..Login::new(&realm, user) });
        let end = end.unwrap();

        assert_eq!(
            (prompted.as_str(), &end.enrolments[..], end.level),
            (pages, enrolments, Some(level)),
            "{user}"
        );
    }
}

#[test]
fn trust_is_offered_only_after_a_second_factor_and_then_skips_it() {
    use Device::{Ineligible, Trusted, Untrusted};
    let cases = [
        (TRUSTING, "otp", Untrusted, "2 6 8"),
        (TRUSTING, "codes", Untrusted, "2 7 8"),
        (TRUSTING, "device-otp", Untrusted, "2 6 8"),
        (TRUSTING, "device-otp", Trusted, "2"),
        (TRUSTING, "device", Untrusted, "2"),
        (TRUSTING, "otp", Ineligible, "2 6"),
        ("R up, R otp, R trust", "otp", Trusted, "0 1"),
        ("R up, R otp, R trust", "plain", Untrusted, "0"),
        ("R up, R cotp, R trust", "staff-otp", Untrusted, "0"),
        ("R up, R trust, R otp", "otp", Untrusted, "0 2"),
        ("R user, R otp, R trust", "otp", Untrusted, "0 1"),
        ("R user, R otp, R pw, R trust", "otp", Untrusted, "0 1 2"),
    ];
    for (tree, user, device, pages) in cases {
        let (prompted, end) = walk(Login { device, ..Login::new(&realm(tree), user) });

        assert_eq!((prompted.as_str(), end.err()), (pages, None), "{tree}, as {user}, {device:?}");
    }
}

#[test]
fn trusted_device_is_no_credential_and_no_alternative() {
    let end = |tree, user| walk(Login { device: Device::Trusted, ..Login::new(&realm(tree), user) }).1.err();

    assert_eq!(end("R user, C { R !trusted, R otp }, R trust", "otp"), Some(FlowFailure::NoCredential));
    for tree in ["R up, R { A otp, A trust }", "R up, R { A otp, A { R trust } }"] {
        assert_eq!(end(tree, "plain"), Some(FlowFailure::NotConfigured("auth-otp-form".into())), "{tree}");

        let realm = realm(tree);
        let mut login = Login::new(&realm, "otp");
        login.answer(&prompt_of(&login));
        assert_eq!(prompt_of(&login).alternatives.len(), 1, "{tree}");
    }
}

#[test]
fn trusted_device_does_not_satisfy_a_step_up() {
    let cases = [
        ("C { R loa1, R up }, C { R loa2, R !trusted, R otp }", Some(2), "2 6", 2),
        ("C { R loa2, R up, C { R !trusted, R otp } }", None, "2 5", 2),
        ("C { R loa1, R up, C { R !trusted, R otp } }", None, "2", 1),
        ("C { R loa1, R up, C { R !trusted, R otp } }", Some(2), "2 5", 1),
    ];
    for (tree, level, pages, reached) in cases {
        let (prompted, end) =
            walk(Login { device: Device::Trusted, level, ..Login::new(&realm(tree), "otp") });

        assert_eq!((prompted.as_str(), end.unwrap().level), (pages, Some(reached)), "{tree}");
    }
}

#[test]
fn login_that_grants_trust_keeps_its_second_factor() {
    let realm = realm("R up, C { R !trusted, R otp }, R trust, C { R !used-otp, R deny }");
    let mut login = Login::new(&realm, "otp");
    for _ in 0..3 {
        login.answer(&prompt_of(&login));
    }

    assert!(matches!(Login { device: Device::Trusted, ..login }.step(), Ok(NextStep::Done(_))));
}
