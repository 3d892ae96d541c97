//! The options that name keystores, with files from `keytool` and OpenSSL.

use keyraft_store::KeystoreDecoder as _;

use super::{
    keystore::{DatabaseKeystores, read_file},
    *,
};
use crate::config::{Config, Loaded, Mode, Sources, reference};

const FIXTURES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../crypto/testdata/keystores/");

fn fixture(name: &str) -> Vec<u8> {
    read_file(&Path::new(FIXTURES).join(name)).expect(name)
}

/// Reads variables in whose values `@` stands for the folder of the fixtures.
fn read(variables: &[(&str, &str)]) -> Loaded {
    let environment =
        variables.iter().map(|(name, text)| ((*name).to_owned(), text.replace('@', FIXTURES))).collect();
    Config::read(Mode::Dev, &Sources { environment, ..Sources::default() })
}

fn assert_says(loaded: &Loaded, problem: Option<&str>, warning: Option<&str>) {
    let problems = loaded.problems.iter().map(|problem| problem.message.as_str());
    let warnings = loaded.warnings.iter().map(String::as_str).filter(|text| text.starts_with("ignored"));
    for (said, expected) in [(problems.collect::<String>(), problem), (warnings.collect(), warning)] {
        assert!(expected.map_or(said.is_empty(), |part| said.contains(part)), "{expected:?}: {said}");
    }
}

#[test]
fn an_https_keystore_is_opened_when_the_configuration_is_checked() {
    for (file, password, problem) in [
        ("@keytool.jks", "", None),
        ("@openssl-empty.p12", "", None),
        ("@EC.p12", "changeit", None),
        ("@Ed25519.p12", "changeit", None),
        ("@EC.p12", "", Some("password is wrong")),
        ("@keytool.jks", "wrong", Some("password is wrong")),
        ("@key-password.jks", "", Some("the key \"server\" cannot be decrypted")),
        ("@trust.jks", "changeit", Some("no private key")),
        ("@trust.bcfks", "changeit", Some("keytool -importkeystore")),
        ("@missing", "", Some("cannot be read")),
    ] {
        for option in ["KC_HTTPS_KEY_STORE_FILE", "KC_HTTPS_MANAGEMENT_KEY_STORE_FILE"] {
            assert_says(&read(&[(option, file), ("KC_HTTPS_KEY_STORE_PASSWORD", password)]), problem, None);
        }
    }
}

#[test]
fn pem_files_override_a_keystore_of_the_same_port_only() {
    let loaded = read(&[
        ("KC_HTTPS_CERTIFICATE_FILE", "@leaf.der"),
        ("KC_HTTPS_CERTIFICATE_KEY_FILE", "@leaf.pk8"),
        ("KC_HTTPS_KEY_STORE_FILE", "@missing"),
        ("KC_HTTPS_MANAGEMENT_KEY_STORE_FILE", "@keytool.jks"),
    ]);

    assert_says(&loaded, None, None);
    assert!(matches!(loaded.config.management_tls().unwrap().files, KeyFiles::Keystore { .. }));
    assert!(!loaded.config.management.allows_plain());
}

#[tokio::test]
async fn the_default_keystore_is_served_and_reloaded_unless_it_is_unreadable() {
    let home = std::env::temp_dir().join(format!("keyraft-{}", keyraft_crypto::random::uuid()));
    std::fs::create_dir_all(home.join("conf")).unwrap();
    let install = |name: &str| {
        std::fs::copy(Path::new(FIXTURES).join(name), home.join("conf/server.keystore")).unwrap()
    };
    let variables =
        [("KEYRAFT_KEYCLOAK_HOME", home.to_str().unwrap()), ("KC_HTTPS_KEY_STORE_PASSWORD", "changeit")];
    install("EC.p12");
    let (certificate, _) = Certificate::open(read(&variables).config.https.tls().unwrap(), None).unwrap();
    let algorithm = || certificate.current.borrow().key.algorithm();

    install("keytool.jks");
    assert!(certificate.reload([None; 2]).await.is_err());
    assert_eq!(algorithm(), rustls::SignatureAlgorithm::ECDSA);
    assert_says(&read(&variables), None, Some("server.keystore cannot be read"));

    install("Ed25519.p12");
    certificate.reload([None; 2]).await.unwrap();
    assert_eq!(algorithm(), rustls::SignatureAlgorithm::ED25519);
    std::fs::remove_dir_all(&home).unwrap();
}

#[test]
fn keystores_are_trusted_for_servers_or_clients_by_their_option() {
    let paths = "KC_TRUSTSTORE_PATHS";
    let clients = "KC_HTTPS_TRUST_STORE_FILE";
    for (option, file, counts, problem, warning) in [
        (paths, "@openssl-trust.p12", (1, 1), None, None),
        (paths, "@cacerts", (1, 0), None, None),
        (paths, "@trust.jks", (1, 0), None, None),
        (paths, "@trust.p12", (0, 0), None, Some("truststore.password")),
        (paths, "@keytool.jks", (0, 0), None, Some("no certificate to trust")),
        ("KC_SPI_TRUSTSTORE_FILE_FILE", "@trust.p12", (1, 0), None, None),
        (
            "JAVA_OPTS_APPEND",
            "-Djavax.net.ssl.trustStore=../crypto/testdata/keystores/trust.p12",
            (1, 0),
            None,
            None,
        ),
        ("KC_SPI_TRUSTSTORE_FILE_FILE", "@trust.jceks", (0, 0), None, Some("-srcstoretype JCEKS")),
        (clients, "@trust.p12", (0, 1), None, None),
        (clients, "@EC.p12", (0, 1), None, None),
        (clients, "@keytool.jks", (0, 0), Some("password is wrong"), None),
    ] {
        let loaded = read(&[
            (option, file),
            ("KC_HTTPS_KEY_STORE_FILE", "@keytool.jks"),
            ("KC_HTTPS_CLIENT_AUTH", "request"),
            ("KC_TRUSTSTORE_KUBERNETES_ENABLED", "false"),
            ("KC_HTTPS_TRUST_STORE_PASSWORD", "changeit"),
            ("KC_SPI_TRUSTSTORE_FILE_PASSWORD", "changeit"),
        ]);
        assert_says(&loaded, problem, warning.or((option == "JAVA_OPTS_APPEND").then_some(option)));
        let config = loaded.config;
        assert_eq!((config.roots.len(), config.client_trust.certificates().len()), counts, "{option}={file}");
    }
}

#[test]
fn a_java_trust_store_in_a_listed_folder_vouches_for_no_client_or_authenticator() {
    let folder = std::env::temp_dir().join(format!("keyraft-{}", keyraft_crypto::random::uuid()));
    std::fs::create_dir(&folder).unwrap();
    for (from, to) in
        [("cacerts", "cacerts"), ("cacerts", "named.p12"), ("trust.jks", "a.jks"), ("intermediate.der", "ca")]
    {
        std::fs::copy(Path::new(FIXTURES).join(from), folder.join(to)).unwrap();
    }
    let config = read(&[
        ("KC_TRUSTSTORE_PATHS", folder.to_str().unwrap()),
        ("KC_SPI_TRUSTSTORE_FILE_FILE", folder.join("named.p12").to_str().unwrap()),
        ("KC_TRUSTSTORE_KUBERNETES_ENABLED", "false"),
        ("KC_HTTPS_CLIENT_AUTH", "request"),
    ])
    .config;

    assert_eq!((config.roots.len(), config.client_trust.certificates().len()), (2, 1));
    assert_eq!(
        config.egress().unwrap().attestation_roots,
        [CertificateDer::from(fixture("intermediate.der"))]
    );
    std::fs::remove_dir_all(&folder).unwrap();
}

#[test]
fn a_renewed_database_keystore_is_decoded_again() {
    let decoder = DatabaseKeystores::new(Some("password".into()), Some("changeit".into()));
    let key = |name: &str| decoder.client_key(&fixture(name), None).unwrap().unwrap().pkcs8;

    assert_ne!(key("EC.p12"), key("Ed25519.p12"));
    assert_eq!(decoder.roots(&fixture("keytool.jks")), Ok(Some(vec![fixture("leaf.der")])));
}

#[test]
fn the_config_keystore_has_the_lowest_precedence_and_its_values_are_hidden() {
    let file = ("KC_CONFIG_KEYSTORE", "@secrets.p12");
    let password = ("KC_CONFIG_KEYSTORE_PASSWORD", "changeit");
    let loaded = read(&[file, password, ("KC_DB_SCHEMA", "${my.schema}"), ("KC_DB_PASSWORD", "own")]);

    assert_says(&loaded, None, None);
    let shown = reference::show(&loaded);
    assert!(shown.contains("kc.db-username in config_keystore") && !shown.contains("stored-user"), "{shown}");
    let database = loaded.config.database;
    assert_eq!(
        (database.username.as_deref(), database.schema.as_deref()),
        (Some("stored-user"), Some("sso"))
    );
    assert!(database.password.unwrap().matches("own"));
    assert_says(&read(&[file]), Some("password is wrong"), None);
}

#[test]
#[expect(clippy::disallowed_methods, reason = "the test writes files of its own")]
fn encrypted_pem_key_needs_its_password() {
    let folder = std::env::temp_dir().join(format!("keyraft-pem-{}", keyraft_crypto::random::uuid()));
    std::fs::create_dir(&folder).expect("is created");
    let write = |name: &str, label: &str| {
        let text = keyraft_crypto::encoding::base64(&fixture(name));
        let path = folder.join(name);
        std::fs::write(&path, format!("-----BEGIN {label}-----\n{text}\n-----END {label}-----\n"))
            .expect(name);
        path
    };
    let certificate = write("leaf.der", "CERTIFICATE");
    let key = write("des3.pk8", "ENCRYPTED PRIVATE KEY");
    let error = |password: Option<&str>| {
        read_pem(&certificate, &key, password.map(Secret::new).as_ref())
            .err()
            .map(|error| format!("{error:#}"))
    };

    assert_eq!(error(Some("password")), None);
    assert!(error(Some("wrong")).is_some_and(|error| error.contains("cannot be decrypted")));
    assert!(error(None).is_some_and(|error| error.contains("certificate_key_file_password")));
    std::fs::remove_dir_all(folder).expect("is removed");
}
