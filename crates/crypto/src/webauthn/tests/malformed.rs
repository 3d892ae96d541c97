//! Malformed and mutated responses are refused without a panic.

use proptest::collection::vec;
use proptest::prelude::*;
use proptest::sample::{Index, select};
use proptest::test_runner::RngSeed;

use super::*;

/// Bytes that start containers, tags and long or indefinite strings.
const HEADS: &[u8] = b"\x00\x5b\x5f\x7b\x7f\x81\x9b\x9f\xa1\xbb\xbf\xc2\xd8\xf9\xff";

#[test]
fn cbor_beyond_the_limits_is_refused() {
    let nested = |head: &[u8]| [b"\xa1\x00", &head.repeat(5_000)[..], b"\x00"].concat();
    let huge = |head: u8| [&[0xa1, 0, head, 0x7f][..], &[0xff; 7]].concat();
    let wide = [0xb8, 33].into_iter().chain((0..33).flat_map(|key| [0x18, key, 0])).collect();
    let too_deep = Error::Malformed("CBOR is nested too deeply");
    let invalid = Error::Malformed("invalid CBOR");
    let client = bytes(&vector("registrations", "plain")["clientDataJSON"]);
    for (object, error) in [
        (nested(b"\x81"), too_deep),
        (nested(b"\x9f"), too_deep),
        (nested(b"\xa1\x00"), too_deep),
        (nested(b"\xc6"), too_deep),
        (nested(b"\x5f"), invalid),
        (huge(0x5b), invalid),
        (huge(0x7b), invalid),
        (huge(0x9b), invalid),
        (huge(0xbb), invalid),
        (Vec::new(), invalid),
        (wide, Error::TooLarge("a CBOR map")),
        (vec![0; MAX_OBJECT + 1], Error::TooLarge("attestation object")),
        (b"\xa1\x00\xc6\x00".to_vec(), Error::Malformed("CBOR tag")),
        (b"\xa1\x00\xa2\x01\x00\x18\x01\x00".to_vec(), Error::Malformed("duplicate CBOR key")),
        (b"\xa1\x80\x00".to_vec(), Error::Malformed("CBOR key is neither an integer nor a string")),
        (b"\xa0\x00".to_vec(), Error::Malformed("trailing bytes")),
        (b"\x80".to_vec(), Error::Malformed("not a CBOR map")),
        (b"\xa0".to_vec(), Error::Malformed("incomplete attestation object")),
    ] {
        let outcome = verify_registration(&expecting(direct()), &client, &object);
        assert_eq!(outcome.err(), Some(error), "{:x?}", &object[..object.len().min(12)]);
    }
}

#[test]
fn malformed_client_data_is_refused() {
    for more in [
        r#""challenge":"AQ","origin":"b""#,
        r#""challenge":"A Q""#,
        r#""challenge":"AQ","crossOrigin":"no""#,
        r#""a":1"#,
    ] {
        let json = format!(r#"{{"type":"t","origin":"a",{more}}}"#);
        assert_eq!(
            ClientData::parse(json.as_bytes()),
            Err(Error::Malformed("invalid client data")),
            "{json}"
        );
    }
    assert_eq!(ClientData::parse(&[b' '; MAX_CLIENT_DATA + 1]), Err(Error::TooLarge("client data")));
}

#[test]
fn invalid_public_keys_are_refused() {
    let key = bytes(&vector("assertions", "ES256")["publicKey"]);
    assert!(cose::CoseKey::from_stored(&key).is_ok());
    // An RSA key type, the algorithm EdDSA, the curve P-384, and a point that is not on the curve.
    for (index, byte) in [(2, 3), (4, 0x27), (6, 2), (76, !key[76])] {
        let mut key = key.clone();
        key[index] = byte;
        assert!(matches!(cose::CoseKey::from_stored(&key), Err(Error::KeyUnusable(_))), "byte {index}");
    }
}

/// Replaces, inserts or removes bytes, or truncates.
pub(super) fn mutated(mut bytes: Vec<u8>, edits: &[(u8, Index, u8)]) -> Vec<u8> {
    for (kind, index, byte) in edits {
        let at = index.index(bytes.len());
        match kind {
            0..=3 => bytes[at] = *byte,
            4 => bytes.insert(at, *byte),
            5 if bytes.len() > 1 => drop(bytes.remove(at)),
            _ => bytes.truncate(at + 1),
        }
    }
    bytes
}

pub(super) fn edits() -> impl Strategy<Value = Vec<(u8, Index, u8)>> {
    vec((0..7_u8, any::<Index>(), prop_oneof![any::<u8>(), select(HEADS)]), 1..4)
}

proptest! {
    #![proptest_config(ProptestConfig {
        cases: 4_000,
        rng_seed: RngSeed::Fixed(1),
        failure_persistence: None,
        ..ProptestConfig::default()
    })]

    #[test]
    fn mutated_attestation_never_yields_another_trusted_credential(
        name in select(&["packed", "packed, RSA", "packed, intermediate"]),
        edits in edits(),
    ) {
        let vector = vector("registrations", name);
        let expected = expecting(direct());
        let object = mutated(bytes(&vector["attestationObject"]), &edits);
        // An edit can leave the meaning unchanged, for example by writing a length in more bytes.
        if let Ok(accepted) = verify_registration(&expected, &bytes(&vector["clientDataJSON"]), &object) {
            prop_assert_eq!(accepted.credential, register(&expected, vector).unwrap().credential);
        }
    }

    #[test]
    fn mutated_unattested_registration_is_refused_or_can_be_stored(edits in edits()) {
        let vector = vector("registrations", "extensions");
        let expected = expecting(AttestationPolicy::default());
        let object = mutated(bytes(&vector["attestationObject"]), &edits);
        if let Ok(accepted) = verify_registration(&expected, &bytes(&vector["clientDataJSON"]), &object) {
            prop_assert!(StoredCredential::parse(&accepted.credential.to_json()).unwrap().key().is_ok());
        }
    }

    #[test]
    fn mutated_assertion_is_refused(
        name in select(&["extensions", "RS256", "Ed25519"]),
        part in select(&["clientDataJSON", "authenticatorData", "signature"]),
        edits in edits(),
    ) {
        let original = vector("assertions", name);
        let mut response = original.clone();
        response[part] = encoding::base64url(&mutated(bytes(&original[part]), &edits)).into();
        let outcome = authenticate(&ceremony(), &stored(original, 0), &response);
        prop_assert_eq!(outcome.is_ok(), response == *original);
    }
}
