//! The steps of a first broker login flow.

use super::{
    review::{FlowPurpose, FlowWarning, review},
    *,
};
use crate::flow::first_login::{EmailProof, Existing, FirstLoginFacts, NoAccount, Profile};

const DEFAULT: &str = "R idp-review-profile, R { A idp-create-user-if-unique, A { R idp-confirm-link, \
    R { A idp-email-verification, A { R idp-username-password-form, C { R configured, A otp } } } } }, \
    C { R configured, R idp-add-organization-member }";
const AUTO_LINK: &str = "A idp-create-user-if-unique, A idp-auto-link";

/// Runs a flow for a user with a password and an OTP, who answers the executions in `passed`.
fn run(tree: &str, first: FirstLoginFacts, passed: &[&str]) -> Result<NextStep, FlowFailure> {
    let realm = realm(tree);
    let user = UserRecord::default();
    let is_stored = first.existing.is_some() || first.names_other_user;
    let facts = FlowFacts {
        user: Some(&user),
        credentials: if is_stored { &["password", "otp"] } else { &[] },
        first_login: Some(first),
        ..FlowFacts::anonymous(&realm)
    };
    let passed = passed.iter().map(|id| (FlowId::from(*id), String::new())).collect();
    next("top", &FlowProgress { passed, ..FlowProgress::default() }, &facts)
}

fn asked(step: Result<NextStep, FlowFailure>) -> Option<Authenticator> {
    match step.unwrap() {
        NextStep::Ask(prompt) => Some(prompt.authenticator),
        NextStep::Redirect(_) | NextStep::Done(_) => None,
    }
}

fn completion(step: Result<NextStep, FlowFailure>) -> FlowCompletion {
    match step {
        Ok(NextStep::Done(completion)) => completion,
        other => panic!("{other:?}"),
    }
}

fn with(existing: Existing) -> FirstLoginFacts {
    FirstLoginFacts { existing: Some(existing), ..FirstLoginFacts::default() }
}

#[test]
fn first_login_review_follows_its_mode() {
    use Profile::{Invalid, Nameless, Reopened, Reviewed, Valid};
    for (mode, expected) in [
        ("on", [true, true, true, true, false]),
        ("missing", [false, true, true, true, false]),
        ("off", [false, false, true, true, false]),
    ] {
        let tree = format!(
            "R idp-review-profile(update.profile.on.first.login={mode}), R idp-create-user-if-unique"
        );
        let asks = [Valid, Invalid, Nameless, Reopened, Reviewed].map(|profile| {
            asked(run(&tree, FirstLoginFacts { profile, ..FirstLoginFacts::default() }, &[])).is_some()
        });
        assert_eq!(asks, expected, "{mode}");
    }
}

#[test]
fn first_login_default_flow_creates_a_user_or_asks_for_proof() {
    for has_organization in [false, true] {
        let first = FirstLoginFacts { has_organization, ..FirstLoginFacts::default() };
        let result = completion(run(DEFAULT, first, &[])).first_login;
        assert_eq!((result.creates_user, result.joins_organization), (true, has_organization));
    }
    let confirmed = |email| with(Existing { is_confirmed: true, email, ..Existing::default() });
    let by_password = confirmed(EmailProof::Unavailable);
    let by_email = confirmed(EmailProof::Pending);

    assert_eq!(asked(run(DEFAULT, with(Existing::default()), &[])), Some(Authenticator::IdpConfirmLink));
    assert_eq!(asked(run(DEFAULT, by_email, &[])), Some(Authenticator::IdpEmailVerification));
    assert_eq!(asked(run(DEFAULT, by_password, &[])), Some(Authenticator::IdpUsernamePasswordForm));
    assert_eq!(asked(run(DEFAULT, by_password, &["8"])), Some(Authenticator::OtpForm));
    assert!(!completion(run(DEFAULT, by_password, &["8", "11"])).first_login.creates_user);
    assert!(!completion(run(DEFAULT, confirmed(EmailProof::Opened), &[])).first_login.creates_user);
}

#[test]
fn first_login_links_no_account_without_proof() {
    let proven =
        Existing { is_confirmed: true, is_vouched_for: true, email: EmailProof::Opened, ineligible: None };
    let typed = |first| FirstLoginFacts { names_other_user: true, ..first };
    let unproven = with(Existing { is_confirmed: true, ..Existing::default() });
    for (tree, first) in [
        ("R idp-detect-existing-broker-user", with(proven)),
        ("R idp-detect-existing-broker-user, R idp-confirm-link, R allow", with(proven)),
        ("R idp-auto-link", with(proven)),
        ("R user, R allow", typed(unproven)),
        ("R user, R idp-create-user-if-unique", typed(FirstLoginFacts::default())),
        ("R user, R idp-detect-existing-broker-user, R idp-auto-link", typed(with(proven))),
        ("R user, R idp-detect-existing-broker-user, R idp-email-verification", typed(with(proven))),
        ("R idp-create-user-if-unique, R up", FirstLoginFacts::default()),
    ] {
        let step = run(tree, first, if tree.starts_with("R user") { &["0"] } else { &[] });
        assert!(step.is_err(), "{tree}: {step:?}");
    }
    assert_eq!(run(AUTO_LINK, unproven, &[]), Err(FlowFailure::NoAccount(NoAccount::NotVouchedFor)));
    assert!(!completion(run(AUTO_LINK, with(proven), &[])).first_login.creates_user);
    let with_fallback = format!("{AUTO_LINK}, A idp-username-password-form");
    assert_eq!(asked(run(&with_fallback, unproven, &[])), Some(Authenticator::IdpUsernamePasswordForm));
}

#[test]
fn first_login_steps_pass_no_other_flow() {
    let realm = realm("A idp-create-user-if-unique, A idp-username-password-form, A up");
    assert_eq!(asked(Login::new(&realm, "plain").step()), Some(Authenticator::UsernamePasswordForm));

    let realm = super::realm("R idp-create-user-if-unique");
    let refusal = FlowFailure::NotBuilt("idp-create-user-if-unique".into());
    assert_eq!(Login::new(&realm, "plain").step(), Err(refusal));
}

#[test]
fn review_runs_first_login_flows_for_new_and_existing_users() {
    let warnings = |tree| review(&realm(tree), "top", FlowPurpose::FirstBrokerLogin);

    for tree in [
        DEFAULT,
        AUTO_LINK,
        "R idp-detect-existing-broker-user, R idp-auto-link",
        "R idp-username-password-form",
    ] {
        assert_eq!(warnings(tree), [], "{tree}");
    }
    assert_eq!(warnings("R user, R allow"), [FlowWarning::AdmitsNobody(FlowFailure::NoCredential)]);
    assert_eq!(warnings("R idp-auto-link"), [FlowWarning::AdmitsNobody(FlowFailure::NoAlternativeSucceeded)]);
}
