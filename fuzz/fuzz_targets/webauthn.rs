//! Fuzzes WebAuthn's attestation objects, authenticator data, client data and stored credentials.

#![no_main]

use std::sync::LazyLock;

use keyraft_crypto::{
    encoding::from_base64url,
    webauthn::{
        AttestationPolicy, CeremonyExpectations, ClientData, CoseAlgorithm, ExpectedRegistration,
        StoredCredential, verify_assertion, verify_registration,
    },
};
use libfuzzer_sys::fuzz_target;
use rustls_pki_types::CertificateDer;
use serde_json::Value;

/// The client data that the seeds' statements sign.
const CREATE: &[u8] =
    br#"{"type": "webauthn.create", "challenge": "MDEyMzQ1Njc4OWFiY2RlZg", "origin": "https://id.example.com"}"#;
const GET: &[u8] = br#"{"type": "webauthn.get", "challenge": "AA", "origin": "https://id.example.com"}"#;
const VECTORS: [&str; 2] = [
    include_str!("../../crates/crypto/testdata/webauthn-fido2.json"),
    include_str!("../../crates/crypto/testdata/webauthn-platforms.json"),
];

static ROOTS: LazyLock<[CertificateDer<'static>; 2]> = LazyLock::new(|| {
    VECTORS.map(|text| {
        let vectors: Value = serde_json::from_str(text).unwrap();
        CertificateDer::from(from_base64url(vectors["root"].as_str().unwrap()).unwrap())
    })
});
static STORED: LazyLock<StoredCredential> =
    LazyLock::new(|| StoredCredential::parse(include_str!("../seeds/webauthn/stored")).unwrap());

fuzz_target!(|data: &[u8]| {
    let origins = ["https://id.example.com".to_owned()];
    let ceremony =
        CeremonyExpectations { rp_id: "example.com", origins: &origins, requires_user_verification: false };
    let attestation = AttestationPolicy {
        conveyance: "none",
        acceptable_aaguids: &[],
        trust_anchors: &*ROOTS,
        now: 1_800_000_000,
    };
    let expected = ExpectedRegistration { ceremony, algorithms: &CoseAlgorithm::ALL, attestation };
    if let Ok(registration) = verify_registration(&expected, CREATE, data) {
        assert_eq!(StoredCredential::parse(&registration.credential.to_json()), Ok(registration.credential));
    }
    assert!(verify_assertion(&ceremony, &STORED, GET, data, &[]).is_err());
    let _ = ClientData::parse(data);
    if let Ok(stored) = StoredCredential::parse(&String::from_utf8_lossy(data)) {
        let _ = verify_assertion(
            &ceremony,
            &stored,
            GET,
            include_bytes!("../seeds/webauthn/authenticator-data"),
            &[],
        );
    }
});
