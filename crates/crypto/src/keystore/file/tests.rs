//! Reads the files of `keytool`, OpenSSL and Bouncy Castle in `testdata/keystores`, and damaged ones.

#![expect(clippy::disallowed_methods, reason = "tests may block their threads")]

use proptest::prelude::*;

use super::*;
use crate::{
    der::{self, OCTET_STRING},
    keystore::{Keystore, OwnKey, ber::TOO_DEEP, pbe::TOO_MUCH_WORK},
};

fn fixture(name: &str) -> Vec<u8> {
    std::fs::read(format!("{}/testdata/keystores/{name}", env!("CARGO_MANIFEST_DIR"))).expect(name)
}

fn open(name: &str, password: Option<&str>) -> Result<KeystoreFile> {
    KeystoreFile::open(&fixture(name), password.map(Secret::new).as_ref())
}

#[test]
fn every_tool_yields_the_same_key_and_ordered_chain() {
    let chain = ["leaf.der", "intermediate.der", "root.der"].map(fixture);
    for (name, alias, password) in [
        ("openssl.p12", "server", "password"),
        ("openssl-unicode.p12", "1", "pä€🔑"),
        ("openssl-legacy.p12", "1", "pä€🔑"),
        ("openssl-empty.p12", "1", ""),
        ("openssl-empty-legacy.p12", "1", ""),
        ("openssl-nomac.p12", "1", "password"),
        ("openssl-plain.p12", "1", ""),
        ("openssl-pbmac1.p12", "1", "password"),
        ("keytool.p12", "server", "password"),
        ("keytool-legacy.p12", "server", "password"),
        ("keytool.jks", "server", "password"),
        ("bouncy-castle.p12", "server", "password"),
    ] {
        let store = open(name, Some(password)).expect(name);
        assert_eq!(store.aliases().collect::<Vec<_>>(), [alias], "{name}");
        assert_eq!(store.chain(&alias.to_uppercase()), chain, "{name}");
        assert_eq!(*store.private_key(alias, &password.into()).expect(name), fixture("leaf.pk8"), "{name}");
        assert_eq!(store.trusted_certificates().count(), 0, "{name}");
        let refusal = (name != "openssl-plain.p12").then_some(KeystoreError::WrongPassword);
        assert_eq!(store.private_key(alias, &"wrong".into()).err(), refusal, "{name}");
        assert_eq!(
            open(name, Some("wrong")).err(),
            refusal.filter(|_| name != "openssl-nomac.p12"),
            "{name}"
        );
    }
    assert!(fixture("bouncy-castle.p12").starts_with(&[SEQUENCE, 0x80]), "an indefinite length");
    for name in ["md5-des.pk8", "des3.pk8"] {
        assert_eq!(*decrypt_pkcs8(&fixture(name), &"password".into()).expect(name), fixture("leaf.pk8"));
    }
}

#[test]
fn a_key_may_have_its_own_password_and_written_files_are_read_back() {
    let key = fixture("leaf.pk8");
    let leaf = fixture("leaf.der");
    let root = fixture("root.der");
    let password = Secret::new("password");
    let another = Secret::new("another");
    let own = OwnKey {
        alias: "Server",
        pkcs1: der::inside_pkcs8(&key).unwrap(),
        certificate: &leaf,
        password: &another,
    };
    let written =
        Keystore { own: Some(own), trusted: vec![("Ä", root.as_slice())], password: &password, now_ms: 0 };
    for (bytes, format, trusted) in [
        (written.to_pkcs12().unwrap(), KeystoreFormat::Pkcs12, vec![root.as_slice()]),
        (written.to_jks(), KeystoreFormat::Jks, vec![root.as_slice()]),
        (fixture("key-password.jks"), KeystoreFormat::Jks, vec![]),
    ] {
        let store = KeystoreFile::open(&bytes, Some(&password)).unwrap();
        assert_eq!((KeystoreFormat::of(&bytes), store.chain("ä")), (Some(format), trusted));
        assert_eq!(*store.private_key("server", &another).unwrap(), key);
        assert_eq!(store.private_key("server", &password).err(), Some(KeystoreError::WrongPassword));
        assert_eq!(store.private_key("ä", &another).err(), Some(KeystoreError::NoSuchEntry));
    }
}

#[test]
fn trust_stores_need_a_password_only_if_they_are_encrypted() {
    for (name, password) in [
        ("trust.p12", Some("changeit")),
        ("trust.jks", Some("changeit")),
        ("trust.jks", None),
        ("cacerts", None),
        ("cacerts", Some("any")),
        ("openssl-trust.p12", None),
    ] {
        let store = open(name, password).expect(name);
        assert_eq!(store.trusted_certificates().collect::<Vec<_>>(), [fixture("root.der")], "{name}");
    }
    assert_eq!(open("trust.p12", None).err(), Some(KeystoreError::PasswordRequired));
}

#[test]
fn secret_bags_yield_stored_passwords_and_generated_keys() {
    let store = open("secrets.p12", Some("changeit")).unwrap();
    let secret = |alias: &str| store.secret_key(alias, &"changeit".into()).map(|bytes| bytes.to_vec());

    assert_eq!((store.secret_aliases().count(), store.key_aliases().count()), (4, 0));
    assert_eq!(secret("KC.db-password").unwrap(), b"hunter2");
    assert_eq!(secret("kc.db-username").unwrap(), b"stored-user");
    assert_eq!(secret("aes").unwrap().len(), 32);
    assert_eq!(secret("other"), Err(KeystoreError::NoSuchEntry));
}

#[test]
fn other_formats_and_excessive_files_are_refused_with_their_reason() {
    let root = fixture("root.der");
    let password = Secret::default();
    let crowded = Keystore {
        own: None,
        trusted: vec![("a", &[][..]); MAX_ENTRIES + 1],
        password: &password,
        now_ms: 0,
    };
    for (bytes, error) in [
        (fixture("trust.jceks"), KeystoreError::Jceks),
        (fixture("trust.bcfks"), KeystoreError::Bcfks),
        (root, KeystoreError::UnknownFormat),
        (fixture("des3.pk8"), KeystoreError::UnknownFormat),
        (Vec::new(), KeystoreError::UnknownFormat),
        (fixture("openssl-camellia.p12"), KeystoreError::UnsupportedAlgorithm),
        (fixture("openssl.p12")[..900].to_vec(), KeystoreError::Malformed),
        (fixture("keytool.jks")[..900].to_vec(), KeystoreError::Malformed),
        (fixture("openssl-slow.p12"), TOO_MUCH_WORK),
        (crowded.to_jks(), TOO_MANY_ENTRIES),
        (crowded.to_pkcs12().unwrap(), TOO_MANY_ENTRIES),
        ([vec![SEQUENCE, 0x80, INTEGER, 1, 3], [SEQUENCE, 0x80].repeat(100_000)].concat(), TOO_DEEP),
        ([fixture("cacerts"), vec![0; MAX_BYTES]].concat(), KeystoreError::Limit("4 MiB")),
    ] {
        assert_eq!(KeystoreFile::open(&bytes, Some(&password)).err(), Some(error));
    }
    assert!(matches!(open("cacerts", Some(&"a".repeat(1025))), Err(KeystoreError::Limit(_))));
    let nested = (0..100).fold(vec![OCTET_STRING, 0], |inner, _| der::element(0x24, &[&inner]));
    assert_eq!(Ber(&nested).octets().err(), Some(TOO_DEEP));
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: prop::test_runner::RngSeed::Fixed(1), ..ProptestConfig::default() })]

    #[test]
    fn damage_never_panics_or_changes_what_a_password_protects(
        edits in prop::collection::vec(any::<(prop::sample::Index, u8)>(), 1..4),
    ) {
        let damaged = |name: &str| {
            let mut bytes = fixture(name);
            for (at, byte) in &edits {
                *at.get_mut(&mut bytes) = *byte;
            }
            bytes
        };
        for name in ["openssl-plain.p12", "cacerts", "secrets.p12", "keytool.jks"] {
            let Ok(store) = KeystoreFile::open(&damaged(name), None) else { continue };
            for alias in store.key_aliases() {
                let _ = (store.chain(alias), store.private_key(alias, &"password".into()));
            }
        }
        let _ = Ber(&damaged("bouncy-castle.p12")).take(SEQUENCE);
        for (name, password) in [("openssl-trust.p12", ""), ("trust.jks", "changeit")] {
            let Ok(store) = KeystoreFile::open(&damaged(name), Some(&password.into())) else { continue };
            prop_assert_eq!(store.trusted_certificates().collect::<Vec<_>>(), [fixture("root.der")]);
        }
    }
}
