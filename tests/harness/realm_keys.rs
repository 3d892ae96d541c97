//! RSA keys for test realms, generated once per process: generating them is most of the cost of creating a realm.

use std::sync::{Mutex, PoisonError};

use anyhow::Result;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use rcgen::{CertificateParams, KeyPair, PKCS_RSA_SHA256};
use serde_json::{Value, json};

static GENERATED: Mutex<Vec<Value>> = Mutex::new(Vec::new());

/// The `components` of a realm with Keycloak's four default key providers.
///
/// Each `index` has RSA keys of its own, so the realms of one test never share a key. The server generates the secrets.
pub(crate) fn components(index: usize) -> Result<Value> {
    let mut generated = GENERATED.lock().unwrap_or_else(PoisonError::into_inner);
    while generated.len() <= index {
        let signing = rsa(json!({ "priority": ["100"], "keyUse": ["SIG"] }))?;
        let encryption = rsa(json!({ "priority": ["100"], "keyUse": ["ENC"], "algorithm": ["RSA-OAEP"] }))?;
        let hmac = json!({ "priority": ["100"], "algorithm": ["HS512"] });
        generated.push(json!({ "org.keycloak.keys.KeyProvider": [
            { "name": "rsa-generated", "providerId": "rsa-generated", "config": signing },
            { "name": "rsa-enc-generated", "providerId": "rsa-enc-generated", "config": encryption },
            { "name": "hmac-generated-hs512", "providerId": "hmac-generated", "config": hmac },
            { "name": "aes-generated", "providerId": "aes-generated", "config": { "priority": ["100"] } },
        ] }));
    }
    Ok(generated[index].clone())
}

/// Adds a new 2048-bit key and its certificate to a provider's configuration.
fn rsa(mut config: Value) -> Result<Value> {
    let key = KeyPair::generate_for(&PKCS_RSA_SHA256)?;
    let certificate = CertificateParams::default().self_signed(&key)?;
    config["privateKey"] = json!([STANDARD.encode(key.serialized_der())]);
    config["certificate"] = json!([STANDARD.encode(certificate.der())]);
    Ok(config)
}
