//! Tests against tokens that jwcrypto 1.6.4 made, and against modified tokens.

use serde_json::{Value, json};

use super::{
    ContentEncryption, EncryptedToken, JweRecipient, KeyManagement, agreement, parse_encryption_keys,
};
use crate::{
    Error, cipher, encoding,
    keys::{KeyMaterial, PublicKey},
};

const PLAINTEXT: &[u8] = b"Live long and prosper.";

/// Returns the private keys and the tokens of the fixture.
fn fixture() -> (Vec<KeyMaterial>, Vec<String>) {
    let fixture: Value = serde_json::from_str(include_str!("jwcrypto.json")).unwrap();
    let configs = fixture["keys"].as_object().unwrap().values();
    let keys =
        configs.map(|config| KeyMaterial::from_component(|name| config[name].as_str()).unwrap().unwrap());
    (keys.collect(), serde_json::from_value(fixture["tokens"].clone()).unwrap())
}

fn decrypt(token: &str, keys: &[KeyMaterial]) -> Option<Vec<u8>> {
    EncryptedToken::parse(token).ok()?.decrypt(keys)
}

fn select(
    entries: &[Value],
    algorithm: KeyManagement,
    encryption: ContentEncryption,
) -> Option<JweRecipient> {
    let keys = parse_encryption_keys(&json!({ "keys": entries }).to_string()).unwrap();
    JweRecipient::select(&keys, algorithm, encryption)
}

#[test]
fn jwe_of_jwcrypto_decrypts_unless_a_part_is_changed() {
    let (keys, tokens) = fixture();
    assert_eq!(tokens.len(), 6);
    for token in &tokens {
        assert_eq!(decrypt(token, &keys).as_deref(), Some(PLAINTEXT), "{token}");
        for index in 0..5 {
            let mut parts: Vec<String> = token.split('.').map(str::to_owned).collect();
            let mut longer = encoding::from_base64url(&parts[index]).unwrap();
            let mut flipped = longer.clone();
            let shorter = longer[..longer.len() / 2].to_vec();
            longer.push(b' ');
            let Some(last) = flipped.last_mut() else { continue };
            *last ^= 1;
            for changed in [longer, flipped, shorter] {
                parts[index] = encoding::base64url(&changed);
                assert_eq!(decrypt(&parts.join("."), &keys), None, "part {index} of {token}");
            }
        }
    }
}

#[test]
fn jwe_round_trips_with_every_algorithm_and_key() {
    let (keys, _) = fixture();
    for key in &keys {
        for algorithm in KeyManagement::ALL {
            let jwk = json!(key.encryption_jwk(algorithm.as_str()).unwrap());
            for encryption in ContentEncryption::ALL {
                let recipient = select(std::slice::from_ref(&jwk), algorithm, encryption);
                assert_eq!(recipient.is_some(), key.is_rsa() == algorithm.is_rsa());
                let Some(recipient) = recipient else { continue };
                let token = recipient.encrypt(Some("JWT"), PLAINTEXT).unwrap();
                assert_eq!(decrypt(&token, &keys).as_deref(), Some(PLAINTEXT), "{token}");
            }
        }
    }
}

#[test]
fn jwe_header_with_rsa1_5_zip_or_crit_is_rejected() {
    let parse = |header: Value| {
        EncryptedToken::parse(&format!("{}....", encoding::base64url(header.to_string().as_bytes()))).err()
    };

    assert!(parse(json!({"alg": "RSA-OAEP", "enc": "A128GCM"})).is_none());
    let legacy = parse(json!({"alg": "RSA1_5", "enc": "A128GCM"}));
    assert!(matches!(legacy, Some(Error::AlgorithmUnknown(name)) if name == "RSA1_5"));
    let zipped = parse(json!({"alg": "RSA-OAEP", "enc": "A128GCM", "zip": "DEF"}));
    assert!(matches!(zipped, Some(Error::TokenMalformed(_))));
    let critical = parse(json!({"alg": "RSA-OAEP", "enc": "A128GCM", "crit": ["exp"]}));
    assert!(matches!(critical, Some(Error::CriticalExtension)));
    assert!(matches!(parse(json!({"a": "a".repeat(70_000)})), Some(Error::TokenTooLarge { .. })));
}

#[test]
fn jwe_uses_no_signature_key_private_key_or_point_outside_its_curve() {
    let key = fixture().0.into_iter().find(|key| !key.is_rsa()).unwrap();
    let jwk = json!(key.encryption_jwk("ECDH-ES").unwrap());
    let with = |name: &str, value: &Value| {
        let mut changed = jwk.clone();
        changed[name] = value.clone();
        changed
    };
    let is_selected =
        |jwk: Value| select(&[jwk], KeyManagement::EcdhEs, ContentEncryption::A128Gcm).is_some();

    assert!(is_selected(jwk.clone()));
    for (name, value) in [("use", "sig"), ("alg", "ES256"), ("alg", "ECDH-ES+A128KW"), ("d", "AA")] {
        assert!(!is_selected(with(name, &json!(value))), "{name}");
    }
    let outside = with("y", &jwk["x"]);
    assert!(PublicKey::from_jwk(outside.as_object().unwrap()).is_ok());
    for (epk, is_valid) in [(&jwk, true), (&outside, false)] {
        let header = json!({ "epk": epk });
        assert_eq!(agreement::receive(&key, header.as_object().unwrap(), "A128GCM", 16).is_some(), is_valid);
    }
    assert!(!is_selected(outside));
}

#[test]
fn key_wrap_matches_rfc_3394_section_4_2() {
    let wrapping_key: Vec<u8> = (0..24).collect();
    let key = encoding::from_hex("00112233445566778899aabbccddeeff").unwrap();

    let mut wrapped = cipher::wrap_key(&wrapping_key, &key).unwrap();

    assert_eq!(encoding::hex(&wrapped), "96778b25ae6ca435f92b5b97c050aed2468ab8a17ad84e5d");
    assert_eq!(*cipher::unwrap_key(&wrapping_key, &wrapped).unwrap(), key);
    wrapped[0] ^= 1;
    assert!(cipher::unwrap_key(&wrapping_key, &wrapped).is_none());
}

/// Python's `cryptography` made the tokens.
#[test]
fn direct_encryption_needs_its_keys_and_takes_a_mac_key_of_any_length() {
    let gcm = "eyJhbGciOiJkaXIiLCJlbmMiOiJBMTI4R0NNIn0..YfH59bI8JcGhBATA.\
               d2H6_3erdXJ8MknZm6pzLdYn9KtIEw.vpsa1fGaRKHKm5-dunazvA";
    let cbc = "eyJhbGciOiJkaXIiLCJlbmMiOiJBMTI4Q0JDLUhTMjU2In0..T6q2fjLSmpsY9IoEtuUJow.\
               JLmd6_OQ4AL_mcRPM9xrd9B_za2g7bK2au8ODmgKWtc.fsd33Qk8G8l1uxLtV_OAtQ";
    let aes = [1; 16];
    let mac = [2; 128];
    for token in [gcm, cbc] {
        assert_eq!(super::decrypt_direct(token, &aes, &mac).as_deref(), Some(PLAINTEXT));
        assert_eq!(super::decrypt_direct(token, &[3; 16], &[3; 128]), None);
        assert_eq!(super::decrypt_direct(&token.replace("..", ".AAAA."), &aes, &mac), None);
        assert_eq!(super::decrypt_direct(&token[..token.len() - 22], &aes, &mac), None);
    }
    assert_eq!(super::decrypt_direct(cbc, &aes, &[]), None);
}
