//! Tables of responses and the checks that they fail.

use keyraft_model::{IdentityProvider, UnixMs};
use keyraft_wire::saml::{
    assertion::{Assertion, Attribute, Conditions, NameId, SubjectConfirmation},
    message::{MessageHeader, SamlStatus, StatusResponse},
    uri,
};
use serde_json::{Value, json};

use super::*;
use crate::identity::BrokeredIdentity;

const ENDPOINT: &str = "https://id.test/realms/r/broker/up/endpoint";
const ISSUED: i64 = 1_800_000_000;
const EXPECTED: ResponseExpectations<'static> =
    ResponseExpectations { entity_id: "us", endpoint: ENDPOINT, request_id: Some("asked"), now: at(10) };

const fn at(secs: i64) -> UnixMs {
    UnixMs::from_secs(ISSUED + secs)
}

fn provider(config: &Value) -> IdentityProvider {
    serde_json::from_value(json!({ "alias": "up", "providerId": "saml", "config": config })).unwrap()
}

fn response() -> ProviderResponse {
    let bearer = SubjectConfirmation {
        method: uri::CONFIRMATION_BEARER.into(),
        in_response_to: Some("asked".into()),
        not_before: None,
        not_on_or_after: Some(at(300)),
        recipient: Some(ENDPOINT.into()),
    };
    let conditions = Conditions {
        not_before: Some(at(0)),
        not_on_or_after: Some(at(60)),
        audience_restrictions: vec![vec!["other".into(), "us".into()]],
        ..Conditions::default()
    };
    let assertion = Assertion {
        issue_instant: at(0),
        issuer: "idp".into(),
        name_id: Some(NameId { value: "Ann".into(), ..NameId::default() }),
        confirmations: vec![bearer],
        conditions: Some(conditions),
        ..Assertion::default()
    };
    let header = MessageHeader {
        issuer: Some("idp".into()),
        destination: Some(ENDPOINT.into()),
        ..MessageHeader::default()
    };
    ProviderResponse {
        envelope: StatusResponse {
            header,
            in_response_to: Some("asked".into()),
            status: SamlStatus::success(),
        },
        assertion: Some(assertion),
        shows_signature: true,
        has_loose_envelope: false,
    }
}

fn assertion(response: &mut ProviderResponse) -> &mut Assertion {
    response.assertion.as_mut().unwrap()
}

fn bearer(response: &mut ProviderResponse) -> &mut SubjectConfirmation {
    &mut assertion(response).confirmations[0]
}

fn conditions(response: &mut ProviderResponse) -> &mut Conditions {
    assertion(response).conditions.as_mut().unwrap()
}

fn failed(response: &ProviderResponse, expected: ResponseExpectations<'_>) -> Vec<SamlCheck> {
    let provider = provider(&json!({ "idpEntityId": "idp", "allowedClockSkew": "5" }));
    response
        .refusals(SamlProviderSettings(&provider), expected)
        .into_iter()
        .map(|refusal| refusal.check)
        .collect()
}

#[test]
fn saml_response_fails_exactly_the_check_of_its_fault() {
    type Case = (fn(&mut ProviderResponse), Option<SamlCheck>);
    let cases: [Case; _] = [
        (|_| {}, None),
        (|r| r.envelope.header.destination = Some(ENDPOINT.replace("id.test", "ID.test:443")), None),
        (|r| r.envelope.header.destination = Some(format!("{ENDPOINT}/")), Some(SamlCheck::Destination)),
        (|r| r.envelope.header.destination = None, Some(SamlCheck::MissingDestination)),
        (|r| r.envelope.header.issuer = None, Some(SamlCheck::Issuer)),
        (|r| assertion(r).issuer = "other".into(), Some(SamlCheck::Issuer)),
        (|r| r.envelope.status = SamlStatus::responder(uri::STATUS_AUTHN_FAILED), Some(SamlCheck::Status)),
        (|r| r.assertion = None, Some(SamlCheck::Status)),
        (|r| r.envelope.in_response_to = None, Some(SamlCheck::Confirmation)),
        (|r| bearer(r).in_response_to = Some("other".into()), Some(SamlCheck::Confirmation)),
        (|r| bearer(r).in_response_to = None, None),
        (|r| bearer(r).method = "holder-of-key".into(), Some(SamlCheck::Confirmation)),
        (|r| bearer(r).recipient = None, Some(SamlCheck::Confirmation)),
        (|r| bearer(r).not_on_or_after = None, Some(SamlCheck::Confirmation)),
        (|r| bearer(r).not_on_or_after = Some(at(5)), Some(SamlCheck::Confirmation)),
        (|r| assertion(r).confirmations.insert(0, SubjectConfirmation::default()), None),
        (|r| conditions(r).not_before = Some(at(15)), None),
        (|r| conditions(r).not_before = Some(at(16)), Some(SamlCheck::Conditions)),
        (|r| conditions(r).not_on_or_after = Some(at(6)), None),
        (|r| conditions(r).not_on_or_after = Some(at(5)), Some(SamlCheck::Conditions)),
        (|r| assertion(r).issue_instant = at(-3600), Some(SamlCheck::Conditions)),
        (|r| assertion(r).issue_instant = at(600), Some(SamlCheck::Conditions)),
        (|r| conditions(r).audience_restrictions.push(vec![ENDPOINT.into()]), None),
        (|r| conditions(r).audience_restrictions.push(vec!["other".into()]), Some(SamlCheck::Conditions)),
        (|r| assertion(r).conditions = None, Some(SamlCheck::Conditions)),
        (|r| conditions(r).others.push("ProxyRestriction".into()), Some(SamlCheck::Conditions)),
        (|r| conditions(r).others.push("Condition".into()), Some(SamlCheck::Conditions)),
    ];
    for (number, (change, check)) in cases.into_iter().enumerate() {
        let mut response = response();
        change(&mut response);
        assert_eq!(failed(&response, EXPECTED), Vec::from_iter(check), "case {number}");
    }
}

#[test]
fn unsigned_envelope_cannot_change_the_request_that_an_assertion_answers() {
    let unsolicited = ResponseExpectations { request_id: None, ..EXPECTED };
    let mut response = ProviderResponse { has_loose_envelope: true, ..response() };
    assert_eq!(failed(&response, EXPECTED), []);

    response.envelope.in_response_to = None;
    assert_eq!(failed(&response, unsolicited), [SamlCheck::Confirmation]);

    bearer(&mut response).in_response_to = None;
    assert_eq!(failed(&response, unsolicited), []);

    response.envelope.in_response_to = Some("asked".into());
    assert_eq!(failed(&response, EXPECTED), [SamlCheck::Confirmation]);
}

#[test]
fn assertion_is_remembered_until_it_is_refused_and_for_a_bounded_time() {
    let provider = provider(&json!({ "allowedClockSkew": "5" }));
    let mut response = response();
    for (stated, end) in [(60, 65), (1_000_000, 3605)] {
        conditions(&mut response).not_on_or_after = Some(at(stated));
        bearer(&mut response).not_on_or_after = Some(at(stated));

        assert_eq!(validity(SamlProviderSettings(&provider), assertion(&mut response)), at(0)..at(end));
        assert_eq!(failed(&response, ResponseExpectations { now: at(end - 1), ..EXPECTED }), []);
        assert_ne!(failed(&response, ResponseExpectations { now: at(end), ..EXPECTED }), []);
    }
}

#[test]
fn principal_is_the_id_and_in_lower_case_the_username() {
    let mut assertion = response().assertion.unwrap();
    let attribute = |name: &str, friendly_name: &str, value: &str| Attribute {
        name: name.into(),
        friendly_name: Some(friendly_name.into()),
        name_format: None,
        values: vec![value.into(), "second".into()],
    };
    assertion.attributes = vec![attribute("urn:uid", "uid", "U1"), attribute("urn:blank", "email", " ")];
    let named = |kind: &str, name: &str| {
        let provider = provider(&json!({ "principalType": kind, "principalAttribute": name }));
        let identity = identity_of(SamlProviderSettings(&provider), &assertion).ok()?;
        Some(format!("{} {} {:?}", identity.subject, identity.username, identity.email))
    };

    assert_eq!(named("SUBJECT", "uid").unwrap(), "Ann ann None");
    assert_eq!(named("ATTRIBUTE", "urn:uid").unwrap(), "U1 u1 None");
    assert_eq!(named("FRIENDLY_ATTRIBUTE", "uid").unwrap(), "U1 u1 None");
    assert_eq!((named("ATTRIBUTE", "uid"), named("ATTRIBUTE", "urn:blank")), (None, None));
}

#[test]
fn request_for_a_transient_name_has_no_allow_create() {
    let login = LoginParameters { endpoint: ENDPOINT, is_forced: false, hint: None };
    for (format, allow_create) in [(uri::NAME_ID_PERSISTENT, Some(true)), (uri::NAME_ID_TRANSIENT, None)] {
        let provider = provider(&json!({ "nameIDPolicyFormat": format }));
        let request = authn_request(SamlProviderSettings(&provider), MessageHeader::default(), login);

        assert_eq!(request.name_id_policy.unwrap().allow_create, allow_create);
    }
}

#[test]
fn stored_saml_identity_of_the_first_release_stays_readable() {
    let stored = r#"{"subject":"Ann","session_id":"s","claims":{"saml":{"name_id":{"value":"Ann","format":"f"},
        "attributes":[{"name":"n","friendly_name":"g","values":["v"]}]}},"tokens":{"saml_response":"S0xKBgA="}}"#;
    let identity: BrokeredIdentity = serde_json::from_str(stored).unwrap();
    let statements = identity.claims.saml.clone().unwrap();

    assert_eq!(statements.attributes[0].friendly_name.as_deref(), Some("g"));
    assert_eq!(name_id_from_note(&session_notes(&identity)[0].1), statements.name_id);
    assert_eq!(response_in(&identity.tokens).as_deref(), Some("abc"));
    assert_eq!(response_in(&tokens_of("PHI+")).as_deref(), Some("PHI+"));
}
