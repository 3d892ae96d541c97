//! `openid-client` with its FAPI options, under the global client profiles.

use anyhow::Result;
use keyraft_harness::{Child, Keyraft, free_port};
use serde_json::{Value, json};

use crate::KEYRAFT;
use crate::openid_client::program;

/// A self-signed certificate for `localhost` and its key, as PEM.
fn identity() -> Result<Value> {
    let made = rcgen::generate_simple_self_signed(["localhost".to_owned()])?;
    Ok(json!({ "cert": made.cert.pem(), "key": made.signing_key.serialize_pem() }))
}

#[tokio::test]
async fn openid_client_conforms_to_each_global_profile() -> Result<()> {
    let Some(mut application) = program("openid_client_fapi.js")? else { return Ok(()) };
    let folder = Child::folder("fapi")?;
    let port = free_port()?.to_string();
    let server = identity()?;
    let own = identity()?;
    let foreign = identity()?;
    let write = |name: &str, parts: [&Value; 2]| -> Result<String> {
        let path = folder.join(name);
        std::fs::write(&path, parts.map(|part| part.as_str().unwrap_or_default()).concat())?;
        Ok(path.display().to_string())
    };
    let pair = write("server.pem", [&server["cert"], &server["key"]])?;
    let trusted = write("trusted.pem", [&own["cert"], &foreign["cert"]])?;
    let settings = [
        ("KC_HTTPS_PORT", port.as_str()),
        ("KC_HTTPS_CERTIFICATE_FILE", pair.as_str()),
        ("KC_HTTPS_CERTIFICATE_KEY_FILE", pair.as_str()),
        ("KC_HTTPS_TRUST_STORE_FILE", trusted.as_str()),
        ("KC_HTTPS_CLIENT_AUTH", "request"),
    ];
    let keyraft = Keyraft::start_with(KEYRAFT, &["start-dev"], &settings).await?;
    let administrator = keyraft.administrator();

    application.say(&json!({
        "url": format!("https://localhost:{port}"), "ca": server["cert"], "own": own, "foreign": foreign,
        "administrator": { "username": administrator.name, "password": administrator.password },
    }))?;

    assert_eq!(application.hear()?, json!({ "profiles": 8 }));
    Ok(())
}
