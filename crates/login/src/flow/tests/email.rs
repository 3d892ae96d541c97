//! Flows with an emailed code or link.

use std::sync::Arc;

use super::{
    FlowFailure, realm,
    review::{FlowPurpose, FlowWarning, review},
};

fn warnings(tree: &str, has_server: bool, may_reset: bool) -> Vec<FlowWarning> {
    let mut realm = realm(tree);
    let settings = Arc::make_mut(&mut realm.settings);
    settings.reset_password_allowed = may_reset;
    settings.smtp_server.extend(has_server.then(|| ("from".to_owned(), "id@example.com".to_owned())));
    review(&realm, "top", FlowPurpose::Browser)
}

#[test]
fn review_finds_email_steps_without_a_server_or_beside_a_reset_by_email() {
    assert_eq!(warnings("R user, R keyraft-email-link", false, false), [FlowWarning::NoMailServer]);
    assert_eq!(warnings("R up, R keyraft-email-code", true, true), [FlowWarning::EmailIsOnlyFactor]);
    assert_eq!(warnings("R up, R keyraft-email-code", true, false), []);
    assert_eq!(warnings("R user, R { A pw, A keyraft-email-code }", true, true), []);
}

#[test]
fn conditional_credential_sees_an_email_step() {
    let denies_email = "R up, R keyraft-email-link, \
        C { R conditional-credential(credentials=keyraft-email;included=true), R deny }";

    assert_eq!(warnings(denies_email, true, false), [FlowWarning::AdmitsNobody(FlowFailure::Denied(None))]);
}
