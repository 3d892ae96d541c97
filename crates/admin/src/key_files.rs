//! Parses uploaded key files: PEM certificates, PEM public keys and JWK Sets.

use http::StatusCode;
use keyraft_crypto::{
    encoding,
    keys::{PublicKey, VerifyingKey},
};
use serde_json::{Map, Value, json};

use crate::{context::Context, error::Error, form::Form};

/// The contents of a key file.
#[derive(Debug, Default)]
pub(crate) struct KeyFile {
    /// A certificate, as base64-encoded DER.
    pub(crate) certificate: Option<String>,
    /// The certificate's public key as base64-encoded DER, or an uploaded PEM key unchanged.
    pub(crate) public_key: Option<String>,
    /// An uploaded JWK Set, unchanged.
    pub(crate) jwks: Option<String>,
}

impl KeyFile {
    /// Converts to Keycloak's `CertificateRepresentation`.
    pub(crate) fn into_representation(self) -> Map<String, Value> {
        let mut shown = Map::new();
        for (name, value) in
            [("publicKey", self.public_key), ("certificate", self.certificate), ("jwks", self.jwks)]
        {
            shown.extend(value.map(|value| (name.to_owned(), json!(value))));
        }
        shown
    }
}

/// Parses the file in a form with `keystoreFormat` and `file`.
///
/// # Errors
/// Keycloak's errors; 501 for keystores, which cannot be read.
pub(crate) fn uploaded(cx: &Context) -> Result<KeyFile, Error> {
    let form = Form::of(cx);
    let field = |name: &str| form.as_ref().and_then(|form| form.get(name));
    let format = form.as_ref().and_then(|form| form.text("keystoreFormat"));
    let format = format.ok_or_else(|| Error::plain("keystoreFormat cannot be null"))?;
    let file = field("file").ok_or_else(|| Error::plain("file cannot be empty"))?;
    let text = || std::str::from_utf8(file).map(str::trim).map_err(|_| Error::malformed());
    match format {
        "Certificate PEM" => certificate(text()?),
        "Public Key PEM" => {
            VerifyingKey::from_public_key(text()?, None).map_err(|_| Error::malformed())?;
            Ok(KeyFile { public_key: Some(text()?.to_owned()), ..KeyFile::default() })
        }
        "JSON Web Key Set" => jwks(text()?),
        "JKS" | "PKCS12" | "BCFKS" => {
            let what = format!(
                "Reading {format} keystores is not part of this release: send the certificate as PEM"
            );
            Err(Error::Described(StatusCode::NOT_IMPLEMENTED, "Not implemented", what))
        }
        _ => Err(Error::malformed()),
    }
}

fn certificate(text: &str) -> Result<KeyFile, Error> {
    let body: String = text.lines().filter(|line| !line.starts_with("-----")).map(str::trim).collect();
    let der = encoding::from_base64(&body).ok_or_else(Error::malformed)?;
    let key = PublicKey::from_certificate(&der).map_err(|_| Error::malformed())?;
    Ok(KeyFile {
        certificate: Some(encoding::base64(&der)),
        public_key: Some(encoding::base64(&key.to_spki())),
        jwks: None,
    })
}

fn jwks(text: &str) -> Result<KeyFile, Error> {
    let set: Value = serde_json::from_str(text).map_err(|_| Error::malformed())?;
    let keys = set["keys"].as_array().map(Vec::as_slice).unwrap_or_default();
    if keys.is_empty() {
        let what = "Certificate or key error loding from uploaded file".to_owned();
        return Err(Error::Described(StatusCode::BAD_REQUEST, "certificate-not-found", what));
    }
    let reads = |key: &Value| key.as_object().is_some_and(|key| VerifyingKey::from_jwk(key).is_ok());
    if !keys.iter().all(reads) {
        return Err(Error::malformed());
    }
    Ok(KeyFile { jwks: Some(text.to_owned()), ..KeyFile::default() })
}
