//! `tpm` and `android-key` statements, of real devices and with one fault each, and what may be a trust anchor.

use proptest::prelude::*;
use proptest::test_runner::RngSeed;

use super::malformed::{edits, mutated};
use super::*;

static DEVICES: LazyLock<Value> = LazyLock::new(|| {
    serde_json::from_str(include_str!("../../../testdata/py_webauthn/devices.json")).unwrap()
});
static PLATFORMS: LazyLock<Value> = LazyLock::new(|| {
    serde_json::from_str(include_str!("../../../testdata/webauthn-platforms.json")).unwrap()
});

fn devices() -> &'static [Value] {
    DEVICES["registrations"].as_array().unwrap()
}

fn statement(vector: &Value) -> cbor::Map {
    let object = cbor::Map::parse(&bytes(&vector["attestationObject"])).unwrap();
    cbor::Map(object.get("attStmt").unwrap().as_map().unwrap().clone())
}

fn x5c(vector: &Value, index: usize) -> CertificateDer<'static> {
    statement(vector).get("x5c").unwrap().as_array().unwrap()[index].as_bytes().unwrap().clone().into()
}

/// Registers a device with the root of a format, under the algorithms of a new realm, which do not include RS1.
fn register_device(device: &Value, root: &str, now: i64) -> Result<Registration, Error> {
    let origins = [text(&device["origin"]).to_owned()];
    let roots = [CertificateDer::from(bytes(&DEVICES["roots"][root]))];
    let expected = ExpectedRegistration {
        ceremony: CeremonyExpectations { rp_id: text(&device["rpId"]), origins: &origins, ..ceremony() },
        algorithms: &[CoseAlgorithm::ES256, CoseAlgorithm::RS256],
        attestation: AttestationPolicy { trust_anchors: &roots, now, ..direct() },
    };
    register(&expected, device)
}

/// 8 January 2025, when the certificates of all devices were valid.
const RECORDED: i64 = 1_736_294_400;

#[test]
fn windows_hello_and_android_attest_under_their_makers_roots_until_they_expire() {
    assert_eq!(devices().len(), 5);
    for device in devices() {
        let name = text(&device["name"]);
        let format = text(&device["format"]);
        let registered = register_device(device, format, RECORDED).expect(name);
        assert_eq!(registered.attestation, Attestation::Trusted, "{name}");
        let stored: Value = serde_json::from_str(&registered.credential.to_json()).unwrap();
        assert_eq!(stored["attestationStatementFormat"], format);

        let other = if format == "tpm" { "android-key" } else { "tpm" };
        for (root, now) in [(other, RECORDED), (format, 1_900_000_000)] {
            assert_eq!(register_device(device, root, now).err(), Some(Error::AttestationUntrusted), "{name}");
        }
    }
}

#[test]
fn tpm_and_android_key_statements_get_the_verdict_of_py_webauthn() {
    let roots = [CertificateDer::from(bytes(&PLATFORMS["root"]))];
    let vectors = PLATFORMS["registrations"].as_array().unwrap();
    assert_eq!(vectors.len(), 50);
    for vector in vectors {
        let under = |conveyance| {
            let policy = AttestationPolicy { conveyance, trust_anchors: &roots, ..direct() };
            register(&expecting(policy), vector).map(|registration| registration.attestation)
        };
        compare(vector, "py_webauthn", &under("direct"));
        assert_eq!(under("none"), Ok(under("direct").unwrap_or(Attestation::None)), "{}", vector["name"]);
    }
}

#[test]
fn listed_certificate_vouches_for_others_only_as_a_ca_and_never_attests_if_it_is_for_tls() {
    for (name, index, outcome) in [
        ("packed, intermediate", 1, Ok(Attestation::Trusted)),
        ("packed, intermediate is no CA", 1, Err(Error::AttestationUntrusted)),
        ("packed, TLS certificate", 0, Err(Error::AttestationUntrusted)),
    ] {
        let listed = [x5c(vector("registrations", name), index)];
        assert_eq!(attest(AttestationPolicy { trust_anchors: &listed, ..direct() }, name), outcome, "{name}");
    }
}

proptest! {
    #![proptest_config(ProptestConfig {
        cases: 1_000,
        rng_seed: RngSeed::Fixed(1),
        failure_persistence: None,
        ..ProptestConfig::default()
    })]

    #[test]
    fn mutated_device_statement_never_yields_another_credential(index in 0..5_usize, edits in edits()) {
        let original = &devices()[index];
        let mut device = original.clone();
        let format = text(&original["format"]);
        let object = mutated(bytes(&original["attestationObject"]), &edits);
        device["attestationObject"] = encoding::base64url(&object).into();
        if let Ok(accepted) = register_device(&device, format, RECORDED) {
            prop_assert_eq!(accepted.credential, register_device(original, format, RECORDED).unwrap().credential);
            prop_assert_eq!(x5c(&device, 0), x5c(original, 0));
        }
    }

    #[test]
    fn mutated_tpm_and_android_structures_parse_only_at_their_exact_length(index in 0..4_usize, edits in edits()) {
        let windows = statement(&devices()[index]);
        let android = statement(&devices()[4]);
        let chain = certificate::Chain::from_x5c(android.get("x5c").unwrap()).unwrap();
        let check = |original: Option<&[u8]>, parses: fn(&[u8]) -> bool| {
            let changed = mutated(original.unwrap().to_vec(), &edits);
            let shorter = &changed[..changed.len() - 1];
            let longer = [&changed[..], &[0]].concat();
            assert!(parses(original.unwrap()));
            assert!(!(parses(&changed) && (parses(shorter) || parses(&longer))));
        };
        check(windows.bytes("pubArea"), |it| tpm::PublicArea::parse(it).is_some());
        check(windows.bytes("certInfo"), |it| tpm::CertifyInfo::parse(it).is_some());
        check(chain.extension(android_key::EXTENSION), |it| android_key::KeyDescription::parse(it).is_some());
    }
}
