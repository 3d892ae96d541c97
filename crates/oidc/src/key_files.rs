//! Parses uploaded key files: PEM certificates, PEM public keys and JWK Sets.

use keyraft_core::admin::clients::ClientKeys;
use keyraft_crypto::{
    encoding,
    keys::{PublicKey, VerifyingKey},
};
use serde_json::{Map, Value, json};

/// Keycloak's names of the formats that can be read.
pub const FORMATS: [&str; 3] = ["Certificate PEM", "Public Key PEM", "JSON Web Key Set"];

/// The reason why a key file cannot be read.
#[derive(Clone, Copy, Debug, thiserror::Error)]
pub enum KeyFileError {
    /// It does not have the stated format.
    #[error("it does not have the stated format")]
    Malformed,
    /// It is a JWK Set without keys.
    #[error("it holds no key")]
    NoKey,
    /// It is a Java keystore.
    #[error("keystores are not supported")]
    Keystore,
}

/// The contents of a key file.
#[derive(Debug, Default)]
pub struct KeyFile {
    /// A certificate, as base64-encoded DER.
    pub certificate: Option<String>,
    /// The certificate's public key as base64-encoded DER, or an uploaded PEM key unchanged.
    pub public_key: Option<String>,
    /// An uploaded JWK Set, unchanged.
    pub jwks: Option<String>,
}

impl KeyFile {
    /// Converts to the keys that a client stores. A certificate replaces its own public key.
    pub fn into_client_keys(self) -> ClientKeys {
        let Self { certificate, public_key, jwks } = self;
        let public_key = public_key.filter(|_| certificate.is_none());
        ClientKeys { public_key, certificate, jwks, ..ClientKeys::default() }
    }

    /// Converts to Keycloak's `CertificateRepresentation`.
    pub fn into_representation(self) -> Map<String, Value> {
        let mut shown = Map::new();
        for (name, value) in
            [("publicKey", self.public_key), ("certificate", self.certificate), ("jwks", self.jwks)]
        {
            shown.extend(value.map(|value| (name.to_owned(), json!(value))));
        }
        shown
    }
}

/// Parses a file in one of the [`FORMATS`].
///
/// # Errors
/// See [`KeyFileError`].
pub fn parse(format: &str, file: &[u8]) -> Result<KeyFile, KeyFileError> {
    let text = || std::str::from_utf8(file).map(str::trim).map_err(|_| KeyFileError::Malformed);
    match format {
        "Certificate PEM" => certificate(text()?),
        "Public Key PEM" => {
            VerifyingKey::from_public_key(text()?, None).map_err(|_| KeyFileError::Malformed)?;
            Ok(KeyFile { public_key: Some(text()?.to_owned()), ..KeyFile::default() })
        }
        "JSON Web Key Set" => jwks(text()?),
        "JKS" | "PKCS12" | "BCFKS" => Err(KeyFileError::Keystore),
        _ => Err(KeyFileError::Malformed),
    }
}

fn certificate(text: &str) -> Result<KeyFile, KeyFileError> {
    let body: String = text.lines().filter(|line| !line.starts_with("-----")).map(str::trim).collect();
    let der = encoding::from_base64(&body).ok_or(KeyFileError::Malformed)?;
    let key = PublicKey::from_certificate(&der).map_err(|_| KeyFileError::Malformed)?;
    Ok(KeyFile {
        certificate: Some(encoding::base64(&der)),
        public_key: Some(encoding::base64(&key.to_spki())),
        jwks: None,
    })
}

fn jwks(text: &str) -> Result<KeyFile, KeyFileError> {
    let set: Value = serde_json::from_str(text).map_err(|_| KeyFileError::Malformed)?;
    let keys = set["keys"].as_array().map(Vec::as_slice).unwrap_or_default();
    if keys.is_empty() {
        return Err(KeyFileError::NoKey);
    }
    let reads = |key: &Value| key.as_object().is_some_and(|key| VerifyingKey::from_jwk(key).is_ok());
    if !keys.iter().all(reads) {
        return Err(KeyFileError::Malformed);
    }
    Ok(KeyFile { jwks: Some(text.to_owned()), ..KeyFile::default() })
}
