//! The warnings that a review gives for each kind of flow.

use super::{
    FlowFailure as F, realm,
    review::{
        FlowPurpose, FlowWarning, FlowWarning as W,
        PasswordOnly::{Enrols, IsRefused, Passes},
        password_only, review,
    },
};

fn check(purpose: FlowPurpose, cases: &[(&str, &[FlowWarning])]) {
    for (tree, expected) in cases {
        assert_eq!(review(&realm(tree), "top", purpose), *expected, "{tree}");
    }
}

fn nobody(failure: F) -> FlowWarning {
    W::AdmitsNobody(failure)
}

#[test]
fn review_accepts_sound_browser_flows() {
    for tree in [
        "A cookie, D spnego, A redirector, A { R up, C { R configured, A otp, D webauthn } }",
        "R user, R { A pw, A otp, A webauthn }",
        "R up, R otp",
        "R passwordless",
        "R up, R { A webauthn, A recovery }",
        "R up, R cotp",
        "A cookie, A { R up, C { R configured, R !trusted, A otp, A webauthn, A recovery }, R trust }",
        "R up, C { R !role, R deny }",
        "R up, C { R !attr, R deny }, C { R role, R deny }, C { R !scope, R deny }",
        "R up, C { R !attr(regex=true;attribute_expected_value=g.+), R deny }",
        "A cookie, A { C { R loa1, R up }, C { R loa2, R otp } }",
    ] {
        check(FlowPurpose::Browser, &[(tree, &[])]);
    }
}

#[test]
fn review_finds_browser_flows_that_admit_nobody() {
    let not_built = |id: &str| nobody(F::NotBuilt(id.into()));
    check(
        FlowPurpose::Browser,
        &[
            ("", &[W::NoEnabledStep]),
            ("D up, R { D otp }", &[W::NoEnabledStep]),
            ("R up, R deny", &[nobody(F::Denied(None))]),
            ("R up, C { R role, R deny }, C { R !role, R deny }", &[nobody(F::Denied(None))]),
            ("A cookie", &[nobody(F::NoAlternativeSucceeded)]),
            ("R otp, R up", &[nobody(F::NoAlternativeSucceeded)]),
            ("R user", &[nobody(F::NoCredential)]),
            ("R up, R acme", &[not_built("acme"), W::NotRun("acme".into())]),
            ("R dg-user, R dg-pw", &[not_built("direct-grant-validate-username")]),
            ("R up, R user-session-limits", &[nobody(F::Broken("user-session-limits".into()))]),
            ("C { R up }", &[nobody(F::NoAlternativeSucceeded), W::NoCondition("flow-0".into())]),
        ],
    );
}

#[test]
fn review_finds_browser_paths_without_a_credential_and_dead_steps() {
    check(
        FlowPurpose::Browser,
        &[
            ("R user, R allow", &[W::AdmitsAnybody]),
            ("R user, R otp", &[W::SkipsCredentials]),
            ("R user, C { R configured, R otp }", &[W::SkipsCredentials]),
            ("R user, C { R !role, R pw }", &[W::SkipsCredentials]),
            ("A up, A { R user, R allow }", &[W::SkipsCredentials]),
            ("R up, C { R otp }", &[W::NoCondition("flow-1".into())]),
            ("A cookie, R up", &[W::IgnoredAlternatives("top".into())]),
            (
                "R up, C { R configured, R passkeys-authenticator }",
                &[W::NotRun("passkeys-authenticator".into())],
            ),
            ("R up, C { R role, R user-session-limits }", &[W::Misconfigured("user-session-limits".into())]),
        ],
    );
}

#[test]
fn review_depends_on_the_purpose() {
    let not_built = |id: &str| nobody(F::NotBuilt(id.into()));
    check(
        FlowPurpose::DirectGrant,
        &[
            ("R dg-user, R dg-pw, C { R configured, R dg-otp }", &[]),
            ("R dg-user", &[W::AdmitsAnybody]),
            ("R dg-user, C { R configured, R dg-otp }", &[W::SkipsCredentials]),
            ("R up", &[not_built("auth-username-password-form")]),
        ],
    );
    check(
        FlowPurpose::ResetCredentials,
        &[
            ("R choose, R mail, R reset-pw, C { R configured, R reset-otp }", &[]),
            ("R choose, R reset-pw", &[nobody(F::NoCredential)]),
            ("R choose, R allow, R reset-pw", &[W::AdmitsAnybody]),
            ("R choose, R otp, R reset-pw", &[W::SkipsEmail, W::SkipsCredentials]),
            ("R up", &[W::SkipsEmail, W::NotOffered]),
        ],
    );
    check(FlowPurpose::Registration, &[("R form", &[]), ("R up", &[W::NotOffered])]);
    check(
        FlowPurpose::Clients,
        &[
            ("A client-secret, A client-x509", &[]),
            ("D client-secret", &[W::NoEnabledStep]),
            ("A acme-proof", &[not_built("acme-proof")]),
            (
                "A client-secret, R client-jwt",
                &[W::RefusesPublicClients, W::IgnoredAlternatives("top".into())],
            ),
        ],
    );
}

#[test]
fn review_finds_misplaced_trusted_device_providers() {
    check(
        FlowPurpose::Browser,
        &[
            ("R up, R trust, C { R !trusted, R otp }", &[W::TrustNeverOffered]),
            ("R up, C { R !trusted, A otp, A trust }", &[W::TrustNeverOffered]),
            ("R up, R otp, R trust", &[W::TrustNeverChecked]),
            ("R up, C { R trusted, R otp }, R trust", &[W::TrustNeverOffered, W::TrustSkipsWrongDevices]),
            ("R user, C { R !trusted, R pw, R otp }, R trust", &[W::SkipsCredentials]),
        ],
    );
    check(
        FlowPurpose::ResetCredentials,
        &[("R choose, R mail, C { R !trusted, R otp }, R trust", &[W::TrustNeverOffered])],
    );
}

#[test]
fn review_says_how_a_login_with_only_a_password_ends() {
    for (tree, expected) in [
        ("A cookie, A { R up, C { R configured, R otp } }", &[Passes][..]),
        ("R up, R otp", &[Enrols]),
        ("R up, R { A otp, A webauthn }", &[IsRefused]),
        ("R up, C { R role, R otp }", &[Passes, Enrols]),
    ] {
        assert_eq!(Vec::from_iter(password_only(&realm(tree), "top")), expected, "{tree}");
    }
}
