//! Tests the verifier with the vectors that the scripts in `tests/webauthn` write.

mod malformed;
mod platforms;

use std::sync::LazyLock;

use rustls_pki_types::CertificateDer;
use serde_json::{Value, json};

use super::*;
use crate::encoding;

static FIDO2: LazyLock<Value> =
    LazyLock::new(|| serde_json::from_str(include_str!("../../testdata/webauthn-fido2.json")).unwrap());
static KEYCLOAK: LazyLock<Vec<Value>> =
    LazyLock::new(|| serde_json::from_str(include_str!("../../testdata/webauthn-keycloak.json")).unwrap());
static ORIGINS: LazyLock<[String; 2]> =
    LazyLock::new(|| ["https://app.example.com".to_owned(), "https://id.example.com".to_owned()]);
static ROOTS: LazyLock<[CertificateDer<'static>; 1]> = LazyLock::new(|| [bytes(&FIDO2["root"]).into()]);

const AAGUID: &str = "01234567-89ab-cdef-0123-456789abcdef";
/// A time in 2027.
const NOW: i64 = 1_800_000_000;

fn text(value: &Value) -> &str {
    value.as_str().unwrap()
}

fn bytes(value: &Value) -> Vec<u8> {
    encoding::from_base64url(text(value)).unwrap()
}

fn vectors(kind: &str) -> &'static [Value] {
    FIDO2[kind].as_array().unwrap()
}

fn vector(kind: &str, name: &str) -> &'static Value {
    vectors(kind).iter().find(|vector| vector["name"] == name).unwrap()
}

fn ceremony() -> CeremonyExpectations<'static> {
    CeremonyExpectations { rp_id: "example.com", origins: &*ORIGINS, requires_user_verification: true }
}

fn expecting(attestation: AttestationPolicy<'_>) -> ExpectedRegistration<'_> {
    ExpectedRegistration { ceremony: ceremony(), algorithms: &CoseAlgorithm::ALL, attestation }
}

fn direct() -> AttestationPolicy<'static> {
    AttestationPolicy { conveyance: "direct", acceptable_aaguids: &[], trust_anchors: &*ROOTS, now: NOW }
}

fn register(expected: &ExpectedRegistration<'_>, response: &Value) -> Result<Registration, Error> {
    verify_registration(expected, &bytes(&response["clientDataJSON"]), &bytes(&response["attestationObject"]))
}

fn attest(policy: AttestationPolicy<'_>, name: &str) -> Result<Attestation, Error> {
    register(&expecting(policy), vector("registrations", name)).map(|registration| registration.attestation)
}

fn stored(vector: &Value, counter: u32) -> StoredCredential {
    let data =
        json!({"credentialId": "AQ==", "counter": counter, "credentialPublicKey": vector["publicKey"]});
    StoredCredential::parse(&data.to_string()).unwrap()
}

fn authenticate(
    expected: &CeremonyExpectations<'_>,
    stored: &StoredCredential,
    response: &Value,
) -> Result<u32, Error> {
    let [client, data, signature] =
        ["clientDataJSON", "authenticatorData", "signature"].map(|name| bytes(&response[name]));
    verify_assertion(expected, stored, &client, &data, &signature).map(|assertion| assertion.counter)
}

/// Compares an outcome with the one that the vector states, and with the verdict of `library`.
fn compare(vector: &Value, library: &str, outcome: &Result<impl std::fmt::Debug, Error>) {
    let described = outcome.as_ref().map_or_else(|error| format!("{error:?}"), |value| format!("{value:?}"));
    assert_eq!(described, text(&vector["keyraft"]), "{}", vector["name"]);
    let agrees = outcome.is_ok() == (vector[library] == "accepted");
    assert_eq!(agrees, vector["differs"].is_null(), "{}", vector["name"]);
}

#[test]
fn registrations_get_the_verdict_of_fido2() {
    assert_eq!(vectors("registrations").len(), 45);
    for vector in vectors("registrations") {
        let algorithms: Vec<_> =
            text(&vector["algorithms"]).split(',').filter_map(CoseAlgorithm::from_name).collect();
        let mut expected =
            expecting(AttestationPolicy { conveyance: text(&vector["conveyance"]), ..direct() });
        expected.algorithms = &algorithms;
        expected.ceremony.requires_user_verification = vector["requiresVerification"] == true;
        compare(vector, "fido2", &register(&expected, vector).map(|registration| registration.attestation));
    }
}

#[test]
fn assertions_get_the_verdict_of_fido2() {
    assert_eq!(vectors("assertions").len(), 39);
    for vector in vectors("assertions") {
        let expected = CeremonyExpectations {
            requires_user_verification: vector["requiresVerification"] == true,
            ..ceremony()
        };
        compare(vector, "fido2", &authenticate(&expected, &stored(vector, 0), vector));
    }
}

#[test]
fn credentials_are_read_and_written_byte_for_byte_as_in_keycloak() {
    assert_eq!(KEYCLOAK.len(), 8);
    for vector in KEYCLOAK.iter() {
        let origins = [text(&vector["origin"]).to_owned()];
        let ceremony = CeremonyExpectations { rp_id: text(&vector["rpId"]), origins: &origins, ..ceremony() };
        let expected = ExpectedRegistration { ceremony, ..expecting(AttestationPolicy::default()) };
        let mut ours = register(&expected, &vector["registration"]).unwrap().credential;
        ours.set_transports(["usb", "<b>", "usb"]);
        assert_eq!(ours.to_json(), text(&vector["registered"]));

        let mut theirs = StoredCredential::parse(text(&vector["registered"])).unwrap();
        assert_eq!((theirs.id(), theirs.aaguid()), (ours.id(), AAGUID));
        assert!(theirs.transports().eq(["usb"]));
        theirs.set_counter(authenticate(&ceremony, &theirs, &vector["assertion"]).unwrap());
        assert_eq!(theirs.to_json(), text(&vector["used"]));
    }
}

#[test]
fn stored_credential_keeps_unknown_fields_and_refuses_invalid_ones() {
    let mut credential = StoredCredential::parse(r#"{"later":[1],"credentialId":"-_8"}"#).unwrap();
    credential.set_counter(2);
    assert_eq!(credential.id(), [0xfb, 0xff]);
    assert_eq!(credential.to_json(), r#"{"later":[1],"credentialId":"-_8","counter":2}"#);
    assert_eq!(credential.key().err(), Some(Error::StoredMalformed("credentialPublicKey")));
    for (data, field) in [
        ("[]", "credentialData"),
        (r#"{"credentialId":""}"#, "credentialId"),
        (r#"{"credentialId":"AQ","counter":-1}"#, "counter"),
        (r#"{"credentialId":"AQ","counter":4294967296}"#, "counter"),
    ] {
        assert_eq!(StoredCredential::parse(data), Err(Error::StoredMalformed(field)));
    }
}

#[test]
fn stored_key_may_have_string_labels_in_a_map_of_indefinite_length() {
    let mut vector = vector("assertions", "Ed25519").clone();
    let point = bytes(&vector["publicKey"]).split_off(10);
    let key = [&b"\xbf\x611\x01\x613\x27\x62-1\x06\x62-2\x58\x20"[..], &point, b"\xff"].concat();
    vector["publicKey"] = encoding::base64url(&key).into();
    assert_eq!(authenticate(&ceremony(), &stored(&vector, 0), &vector), Ok(7));
}

#[test]
fn counter_must_grow_once_it_is_in_use() {
    for (name, received, accepted, refused) in
        [("plain", 7, [0, 6], [7, 8]), ("no counter", 0, [0, 0], [1, 7])]
    {
        let vector = vector("assertions", name);
        let outcome = |counter| authenticate(&ceremony(), &stored(vector, counter), vector);
        assert_eq!(accepted.map(outcome), [Ok(received); 2]);
        assert_eq!(
            refused.map(outcome),
            refused.map(|stored| Err(Error::CounterNotIncreased { stored, received }))
        );
    }
}

#[test]
fn aaguid_list_needs_a_trusted_certificate_under_every_conveyance() {
    let listed = [AAGUID.to_uppercase()];
    let other = [AAGUID.replace('0', "1")];
    for conveyance in ["not specified", "none", "direct"] {
        let policy = AttestationPolicy { conveyance, acceptable_aaguids: &listed, ..direct() };
        assert_eq!(attest(policy, "packed"), Ok(Attestation::Trusted));
        for (policy, name, error) in [
            (policy, "none", Error::AttestationRequired),
            (policy, "self", Error::AttestationRequired),
            (policy, "unknown format", Error::AttestationFormatUnsupported),
            (policy, "packed, forged issuer", Error::AttestationUntrusted),
            (policy, "u2f", Error::AaguidNotAcceptable),
            (AttestationPolicy { trust_anchors: &[], ..policy }, "packed", Error::AttestationUntrusted),
            (
                AttestationPolicy { acceptable_aaguids: &other, ..policy },
                "packed",
                Error::AaguidNotAcceptable,
            ),
        ] {
            assert_eq!(attest(policy, name), Err(error), "{conveyance}, {name}");
        }
    }
}

#[test]
fn attestation_certificate_can_be_its_own_trust_anchor_until_it_expires() {
    let name = "packed, forged issuer";
    let object = cbor::Map::parse(&bytes(&vector("registrations", name)["attestationObject"])).unwrap();
    let statement = cbor::Map(object.get("attStmt").unwrap().as_map().unwrap().clone());
    let leaf = [statement.get("x5c").unwrap().as_array().unwrap()[0].as_bytes().unwrap().clone().into()];
    let policy = AttestationPolicy { trust_anchors: &leaf, ..direct() };
    assert_eq!(attest(policy, name), Ok(Attestation::Trusted));
    assert_eq!(attest(AttestationPolicy { now: 2 * NOW, ..policy }, name), Err(Error::AttestationUntrusted));
}

#[test]
fn unverified_attestation_is_stored_as_none() {
    for name in ["tpm, not required", "unknown CA, not required"] {
        let registered = register(&expecting(AttestationPolicy::default()), vector("registrations", name));
        assert!(registered.unwrap().credential.to_json().contains(r#""attestationStatementFormat":"none""#));
    }
}

#[test]
fn configured_origins_are_compared_as_browsers_write_them() {
    for (configured, sent, is_allowed) in [
        ("HTTPS://ID.example.com:443/auth/", "https://id.example.com", true),
        ("http://localhost:80", "http://localhost", true),
        ("http://localhost:8080", "http://localhost", false),
        ("https://id.example.com:80", "https://id.example.com", false),
        ("android:apk-key-hash:aB", "android:apk-key-hash:aB", true),
        ("android:apk-key-hash:aB", "android:apk-key-hash:ab", false),
        ("", "", false),
    ] {
        let data = json!({"type": "webauthn.get", "challenge": "AQI", "origin": sent}).to_string();
        let data = ClientData::parse(data.as_bytes()).unwrap();
        assert_eq!(data.challenge, [1, 2]);
        assert_eq!(data.check("webauthn.get", &[configured.to_owned()]).is_ok(), is_allowed, "{configured}");
    }
}
