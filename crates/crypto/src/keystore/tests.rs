//! Checks that OpenSSL and Java's `keytool`, if installed, can read the keystores.

#![expect(clippy::disallowed_methods, reason = "tests may block their threads")]

use std::{path::Path, process::Command};

use super::*;
use crate::keys::{KeyMaterial, RsaBits};

fn run(program: &str, arguments: &[&str]) -> Option<String> {
    let output = Command::new(program).args(arguments).output().ok()?;
    let text = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
    // Without Java, macOS still has a `keytool`, which only says so.
    (!text.contains("Unable to locate a Java Runtime")).then_some(text)
}

fn file(name: &str, bytes: &[u8]) -> String {
    let path = std::env::temp_dir().join(format!("keyraft-{}-{name}", crate::random::uuid()));
    std::fs::write(&path, bytes).expect("writes");
    path.display().to_string()
}

#[test]
fn keystores_are_readable_by_openssl_and_keytool() {
    let made = KeyMaterial::generate_rsa(RsaBits::B2048, "shop", 1_800_000_000).expect("makes");
    let pkcs1 = made.private_der().expect("a key");
    let certificate = made.certificate().expect("one");
    let key_password = Secret::new("key password");
    let password = Secret::new("store password");
    let own = OwnKey { alias: "Shop", pkcs1, certificate, password: &key_password };
    let store = Keystore {
        own: Some(own),
        trusted: vec![("realm", certificate)],
        password: &password,
        now_ms: 1_800_000_000_000,
    };
    let whole = Keystore {
        own: Some(OwnKey { alias: "shop", pkcs1, certificate, password: &password }),
        trusted: vec![("realm", certificate)],
        password: &password,
        now_ms: 1_800_000_000_000,
    };
    let jks = file("a.jks", &store.to_jks());
    let p12 = file("a.p12", &whole.to_pkcs12().expect("writes"));

    if let Some(said) = run("openssl", &["pkcs12", "-in", &p12, "-passin", "pass:store password", "-nodes"]) {
        assert!(said.contains("PRIVATE KEY") && said.matches("BEGIN CERTIFICATE").count() == 2, "{said}");
    }
    for (path, kind) in [(&jks, "JKS"), (&p12, "PKCS12")] {
        let listed =
            run("keytool", &["-list", "-keystore", path, "-storetype", kind, "-storepass", "store password"]);
        if let Some(said) = listed {
            assert!(said.contains("PrivateKeyEntry") && said.contains("trustedCertEntry"), "{kind}: {said}");
        }
    }
    // A key can be read only with its own password.
    let request = |password| {
        let arguments = ["-certreq", "-alias", "shop", "-keystore", &jks, "-storetype", "JKS", "-storepass"];
        run("keytool", &[&arguments[..], &["store password", "-keypass", password]].concat())
    };
    if let Some(said) = request("key password") {
        assert!(said.contains("BEGIN NEW CERTIFICATE REQUEST"), "{said}");
        assert!(!request("another password").unwrap_or_default().contains("BEGIN"));
    }
    for path in [jks, p12] {
        assert!(Path::new(&path).exists() && std::fs::remove_file(path).is_ok());
    }
}

#[test]
fn keystore_does_not_expose_the_key() {
    let password = Secret::new("store password");
    let own = OwnKey { alias: "shop", pkcs1: b"secret", certificate: b"", password: &password };

    assert_eq!(format!("{own:?}"), "OwnKey(\"shop\", …)");
}
