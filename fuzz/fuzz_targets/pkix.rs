//! Fuzzes X.509 certificates and names, public keys, CRLs and OCSP responses.

#![no_main]

use std::sync::{Arc, LazyLock};

use keyraft_crypto::{
    client_certificate::{self, CertificateSource, ClientCertificate, DistinguishedName},
    der::{self, BIT_STRING, ENUMERATED, OCTET_STRING, OID, SEQUENCE, element},
    keys::{Algorithm, KeyMaterial, PublicKey, SigningKey},
    pkix::{
        certificate::Certificate,
        crl::{self, Crl},
        ocsp::OcspQuery,
    },
    x509,
};
use libfuzzer_sys::fuzz_target;

const LEAF: &[u8] = include_bytes!("../../crates/crypto/testdata/keystores/leaf.der");
const LEAF_KEY: &[u8] = include_bytes!("../../crates/crypto/testdata/keystores/leaf.pk8");
const INTERMEDIATE: &[u8] = include_bytes!("../../crates/crypto/testdata/keystores/intermediate.der");
/// 2030-01-01.
const NOW: i64 = 1_893_456_000;

static RESPONDER: LazyLock<SigningKey> = LazyLock::new(|| {
    KeyMaterial::from_key_entry(LEAF_KEY, LEAF, false).unwrap().signing_key(Algorithm::RS256).unwrap()
});

fuzz_target!(|data: &[u8]| {
    certificate(data);
    let _ = (client_certificate::split(data), PublicKey::from_spki(data));
    if let Ok(text) = str::from_utf8(data) {
        let _ = x509::Certificate::parse(text);
        let _ = DistinguishedName::parse(text).map(|name| (name.to_java(), name.to_bouncy_castle()));
    }
    if let Ok(list) = Crl::parse(data.to_vec()) {
        let path = [Certificate::read(LEAF).unwrap(), Certificate::read(INTERMEDIATE).unwrap()];
        let _ = crl::check(&path, &[Arc::new(list)], true, NOW);
    }
    ocsp(data);
});

fn certificate(data: &[u8]) {
    let _ = x509::Certificate::from_der(data);
    if let Ok(client) = ClientCertificate::new(vec![data.to_vec()], CertificateSource::Proxy, Arc::default())
    {
        let _ = (client.subject().to_java(), client.issuer().to_bouncy_castle(), client.is_verified(NOW));
    }
    let Some(read) = Certificate::read(data) else { return };
    let subject = read.subject();
    let _ = (subject.text(), subject.canonical(), subject.common_name(), subject.email());
    let _ = (read.decimal_serial(), read.has_key_usage(0), read.extended_key_usages(), read.policies());
    let _ = (read.alternative_email(), read.other_name(), read.crl_urls(), read.ocsp_urls());
}

fn ocsp(data: &[u8]) {
    let leaf = Certificate::read(LEAF).unwrap();
    let query =
        OcspQuery { certificate: &leaf, issuer: &leaf, responder: None, nonce: [0; 16], now_secs: NOW };
    let _ = query.status(data);
    // `ResponseData` is read only behind a valid signature, so an input that starts like one gets signed.
    if matches!(der::split(data), Some((SEQUENCE, [0xa0..=0xa2, ..], []))) {
        let _ = query.status(&signed_response(data));
    }
}

fn signed_response(data: &[u8]) -> Vec<u8> {
    const SHA256_WITH_RSA: &[u8] = b"\x30\x0d\x06\x09\x2a\x86\x48\x86\xf7\x0d\x01\x01\x0b\x05\x00";
    const BASIC_RESPONSE: &[u8] = &[0x2b, 6, 1, 5, 5, 7, 0x30, 1, 1];
    let signature = element(BIT_STRING, &[&[0], &RESPONDER.sign(data).unwrap()]);
    let basic = element(SEQUENCE, &[data, SHA256_WITH_RSA, &signature]);
    let typed = element(SEQUENCE, &[&element(OID, &[BASIC_RESPONSE]), &element(OCTET_STRING, &[&basic])]);
    element(SEQUENCE, &[&[ENUMERATED, 1, 0], &element(0xa0, &[&typed])])
}
