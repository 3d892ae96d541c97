//! Fuzzes JWE and JWS tokens and JWK Sets.

#![no_main]

use std::sync::LazyLock;

use keyraft_crypto::{
    encoding::base64url,
    jose::{self, jwe, lenient},
    keys::{Algorithm, KeyMaterial, VerifyingKey},
};
use libfuzzer_sys::fuzz_target;
use serde_json::Value;

const FIXTURE: &str = include_str!("../../crates/crypto/src/jose/jwe/jwcrypto.json");

static PRIVATE_KEYS: LazyLock<Vec<KeyMaterial>> = LazyLock::new(|| {
    let fixture: Value = serde_json::from_str(FIXTURE).unwrap();
    let configs = fixture["keys"].as_object().unwrap().values();
    configs
        .map(|config| KeyMaterial::from_component(|name| config[name].as_str()).unwrap().unwrap())
        .collect()
});
static SECRET: LazyLock<VerifyingKey> =
    LazyLock::new(|| VerifyingKey::hmac(&[1; 64], None, Algorithm::HS256).unwrap());

fuzz_target!(|data: &[u8]| {
    if let Some(object) = jose::parse_object(data) {
        assert_eq!(lenient::parse_object(data), Some(object));
    }
    let Ok(text) = str::from_utf8(data) else { return };
    let _ = (jose::parse_jwks(text), jwe::parse_encryption_keys(text));
    // A first line is the header as plain JSON, which mutates better than base64url.
    match text.split_once('\n') {
        Some((header, rest)) => read(&format!("{}.{rest}", base64url(header.as_bytes()))),
        None => read(text),
    }
});

fn read(token: &str) {
    let _ = jwe::EncryptedToken::parse(token).map(|encrypted| encrypted.decrypt(PRIVATE_KEYS.iter()));
    let _ = jwe::decrypt_direct(token, &[1; 16], &[1; 16]);
    let _ = lenient::decode_unverified(token);
    let _ = jose::verify([&*SECRET], &Algorithm::ALL, token);
    let _ = jose::verify_inbound([&*SECRET], &Algorithm::ALL, token);
}
