//! Error codes are plain strings in the crates that emit them, so these tests read their source.

use std::{collections::BTreeSet, fs, path::Path};

use super::{table::CAUSES, *};
use crate::admin::{
    pages::{clients, settings},
    route_of,
};

/// The folders whose code emits error events or renders error pages.
const EMITTERS: [&str; 10] = [
    "login/src",
    "oidc/src",
    "saml/src",
    "federation/src/saml",
    "account/src",
    "core/src/auth",
    "core/src/broker",
    "core/src/directory",
    "realm/src/error.rs",
    "realm/src/client_policies/violation.rs",
];

/// The words that make a string in snake case an error code.
const ERROR_WORDS: &str = "already denied different disabled error exists expired failed failure insufficient \
    invalid limited missing not rejected required unauthorized unavailable unknown unsupported use";

/// Strings with such a word that are no event's error: parameters, details, and answers of REST APIs.
const OTHER_STRINGS: &str = "authentication_expired backchannel_logout_session_required client_policy_error_detail \
    error_description frontchannel_logout_session_required invalid_saml_document is_consent_required link_error \
    missing_required_destination no_consent_required not_authorised skip_if_exists \
    web_authn_authentication_error web_authn_authentication_error_detail web_authn_registration_error \
    web_authn_registration_error_detail custom_required_action invalid_permissions resource_not_found";

/// The source below a path, without tests.
#[expect(clippy::disallowed_methods, reason = "a test serves no requests")]
fn source(path: &Path) -> String {
    if path.file_stem().is_some_and(|name| name == "tests") {
        return String::new();
    }
    if let Ok(folder) = fs::read_dir(path) {
        return folder.map(|entry| source(&entry.expect("an entry").path())).collect();
    }
    let text = String::from_utf8_lossy(&fs::read(path).expect("a file")).into_owned();
    text.split("mod tests {").next().unwrap_or_default().to_owned()
}

fn emitters() -> String {
    EMITTERS.map(|path| source(&Path::new("..").join(path))).concat()
}

fn refusal(code: &str, detail: (&str, &str)) -> Event {
    let details = [(detail.0.to_owned(), detail.1.to_owned())].into_iter().collect();
    Event { error: Some(code.to_owned()), details, ..Event::default() }
}

fn assert_explained<'a>(codes: impl Iterator<Item = &'a str>, at_least: usize) {
    let mut codes: BTreeSet<_> = codes.collect();
    assert!(codes.len() >= at_least, "the scan found only {codes:?}");
    codes.retain(|code| of(&refusal(code, ("", ""))).signs.is_empty());
    assert!(codes.is_empty(), "add these to the table of causes: {codes:?}");
}

#[test]
fn every_error_code_has_a_cause() {
    let is_in = |list: &str, text: &str| list.split(' ').any(|listed| listed == text);
    let is_code = |text: &&str| {
        text.contains('_')
            && text.bytes().all(|byte| matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'_'))
            && text.split('_').any(|word| is_in(ERROR_WORDS, word))
            && !is_in(OTHER_STRINGS, text)
    };
    assert_explained(emitters().split('"').filter(is_code), 70);
}

#[test]
fn every_message_of_an_error_page_has_a_cause() {
    let source = emitters();
    let calls = ["view::error", "ErrorMessage::", "error_page(", "Refusal::new("];
    let lines =
        calls.iter().flat_map(|call| source.split(call).skip(1)).filter_map(|rest| rest.lines().next());
    let keys = lines.filter_map(|line| line.split('"').nth(1));
    assert_explained(
        keys.filter(|key| !key.is_empty() && key.bytes().all(|byte| byte.is_ascii_alphabetic())),
        20,
    );
}

#[test]
fn every_sign_leads_to_its_own_cause_and_every_reason_is_emitted() {
    let source = emitters();
    for cause in CAUSES {
        for sign in cause.signs {
            let example = match *sign {
                Sign::Code(code) => refusal(code, ("", "")),
                Sign::CodeOfType(code, kind) => Event { kind: kind.to_string(), ..refusal(code, ("", "")) },
                Sign::CodeWithDetail(code, name) => refusal(code, (name, "value")),
                Sign::Reason(start) => {
                    assert!(source.contains(&format!("\"{start}")), "no reason starts with {start:?}");
                    refusal("invalid_request", ("reason", start))
                }
            };
            assert_eq!(of(&example).summary, cause.summary, "{sign:?}");
        }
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
    for fix in CAUSES.iter().map(|cause| cause.fix).filter(|fix| *fix != fixes::NONE) {
        let parameters = route_of(fix.path).map(|route| route.path.matches('{').count());
        assert_eq!(parameters, Some(fix.path.matches('{').count()), "{fix:?}");
        let mut fields = pages.iter().filter(|(path, _)| path == fix.path).flat_map(|(_, fields)| fields);
        assert!(fix.field.is_empty() || fields.any(|field| field.key == fix.field), "{fix:?}");
    }
}

#[test]
fn text_of_the_request_does_not_choose_the_advice() {
    let quoted = refusal("invalid_request", ("reason", "Invalid scopes: Missing parameter: code_challenge"));
    assert_eq!(of(&quoted).fix, fixes::CLIENT_SCOPES);
}
