use super::*;
use crate::admin::{
    pages::{clients, settings},
    route_of,
};

fn refusal(code: &str, detail: &str, value: &str) -> Event {
    let details = [(detail.to_owned(), value.to_owned())].into_iter().collect();
    Event { error: Some(code.to_owned()), details, ..Event::default() }
}

#[test]
fn a_stored_refusal_gets_its_most_specific_cause() {
    for (error, reason, expected) in [
        ("user_disabled", "", Cause::UserDisabled),
        ("user_disabled", "the user is locked out", Cause::LockedOut),
        ("hook_failed", "the legacy user store failed: timeout", Cause::HookFailed),
        ("invalid_request_uri", "client_policy_error", Cause::ClientPolicy),
        ("client must use client_secret_basic", "", Cause::ClientAuthentication),
        ("pageNotFound", "", Cause::PageNotFound),
        ("pageNotFound", "Realm does not exist", Cause::RealmNotFound),
        ("code_of_another_release", "Invalid scopes: x", Cause::InvalidScopes),
        ("code_of_another_release", "its reason", Cause::Unknown),
    ] {
        assert_eq!(cause(&refusal(error, "reason", reason)), expected, "{error}: {reason}");
    }
}

#[test]
fn the_type_or_a_detail_tells_apart_the_causes_of_one_code() {
    for (error, kind, detail, expected) in [
        ("invalid_redirect_uri", "LOGOUT_ERROR", "", Cause::InvalidLogoutUri),
        ("invalid_code", "CODE_TO_TOKEN_ERROR", "", Cause::InvalidAuthorizationCode),
        ("invalid_token", "REFRESH_TOKEN_ERROR", "", Cause::InvalidRefreshToken),
        ("access_denied", "PERMISSION_TOKEN_ERROR", "", Cause::NoPermissionGranted),
        ("not_allowed", "EXECUTE_ACTION_TOKEN_ERROR", "", Cause::ResetCredentialNotAllowed),
        ("user_not_found", "", "user_federation", Cause::DirectoryImportFailed),
        ("invalid_signature", "", "identity_provider", Cause::ProviderSignature),
        ("not_allowed", "", "identity_provider", Cause::ProviderNotAllowed),
    ] {
        let event = Event {
            kind: keyraft_model::RecordedEventType::from_name(kind),
            ..refusal(error, detail, "value")
        };
        assert_eq!(cause(&event), expected);
        assert_ne!(cause(&refusal(error, "", "")), expected);
    }
}

#[test]
fn every_fix_leads_to_an_existing_page_and_field() {
    let of_client = clients::settings_index()
        .into_iter()
        .map(|(rest, fields)| (format!("clients/{{client}}{rest}"), fields));
    let pages: Vec<_> = settings::index()
        .into_iter()
        .map(|(path, fields)| (path.to_owned(), fields))
        .chain(of_client)
        .collect();
    for fix in Cause::ALL.iter().map(|cause| cause.explanation().fix).filter(|fix| *fix != fixes::NONE) {
        let parameters = route_of(fix.path).map(|route| route.path.matches('{').count());
        assert_eq!(parameters, Some(fix.path.matches('{').count()), "{fix:?}");
        let mut fields = pages.iter().filter(|(path, _)| path == fix.path).flat_map(|(_, fields)| fields);
        assert!(fix.field.is_empty() || fields.any(|field| field.key == fix.field), "{fix:?}");
    }
}

#[test]
fn text_of_the_request_does_not_choose_the_advice() {
    let quoted = refusal("invalid_request", "reason", "Invalid scopes: Missing parameter: code_challenge");
    assert_eq!(of(&quoted).fix, fixes::CLIENT_SCOPES);
}
