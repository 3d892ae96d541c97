//! The X.509 authenticators, with curl as the client, and `cryptography` and `openssl ocsp` as the CA.

use std::process::Command;

use anyhow::Result;
use keyraft_harness::{Child, Keyraft, find_program, folder, free_port, python_with, skip};
use serde_json::json;

use crate::KEYRAFT;
use crate::script::Script;

#[tokio::test]
async fn curl_signs_in_with_an_x509_certificate_unless_a_check_refuses_it() -> Result<()> {
    if ["python3", "curl", "openssl"].into_iter().any(|name| find_program(name).is_none()) {
        skip("python3, curl or openssl is not installed");
        return Ok(());
    }
    let source = folder().join("clients/python");
    let python = python_with("clients", &source.join("requirements.txt"))?;
    let home = Child::folder("x509")?;
    let mut script =
        Script::start(Command::new(python).arg("-B").arg(source.join("x509_login.py")).arg(&home))?;
    script.hear()?;
    let file = |name: &str| home.join(name).display().to_string();
    let port = free_port()?.to_string();
    let trusted = file("trusted.pem");
    let certificate = file("server.crt");
    let key = file("server.key");
    let keycloak_home = file("");
    let settings = [
        ("KC_HTTPS_PORT", port.as_str()),
        ("KC_HTTPS_CERTIFICATE_FILE", certificate.as_str()),
        ("KC_HTTPS_CERTIFICATE_KEY_FILE", key.as_str()),
        ("KC_HTTPS_CLIENT_AUTH", "request"),
        ("KC_TRUSTSTORE_PATHS", trusted.as_str()),
        ("KEYRAFT_KEYCLOAK_HOME", keycloak_home.as_str()),
    ];
    let keyraft = Keyraft::start_with(KEYRAFT, &["start-dev"], &settings).await?;

    script.say(&json!({
        "url": keyraft.url(), "token": keyraft.token().await?, "https": format!("https://localhost:{port}"),
        "trusted": trusted,
    }))?;
    let failures = script.hear()?;

    assert_eq!(failures, json!([]), "{failures:#}");
    Ok(std::fs::remove_dir_all(home)?)
}
