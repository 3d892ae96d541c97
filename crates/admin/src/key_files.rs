//! Reads uploaded key files.

use http::StatusCode;
use keyraft_oidc::key_files::{self, KeyFile, KeyFileError};

use crate::{context::Context, error::Error, form::Form};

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
    key_files::parse(format, file).map_err(|error| match error {
        KeyFileError::Malformed => Error::malformed(),
        KeyFileError::NoKey => {
            let what = "Certificate or key error loding from uploaded file".to_owned();
            Error::Described(StatusCode::BAD_REQUEST, "certificate-not-found", what)
        }
        KeyFileError::Keystore => {
            let what = format!(
                "Reading {format} keystores is not part of this release: send the certificate as PEM"
            );
            Error::Described(StatusCode::NOT_IMPLEMENTED, "Not implemented", what)
        }
    })
}
