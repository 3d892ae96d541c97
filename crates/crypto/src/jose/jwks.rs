//! Parses the JWK Sets of other parties.

use serde_json::{Map, Value};

use super::json;
use crate::Error;
use crate::keys::VerifyingKey;

/// The maximum number of keys read from one set; further keys are ignored.
const MAX_KEYS: usize = 256;

/// Parses the signature keys of a JWK Set (RFC 7517 §5). Skips entries with an unknown type, use or algorithm, as the
/// RFC requires, and entries with private parameters.
///
/// # Errors
/// `JwksMalformed` when the text is not a JSON object with an array `keys`.
pub fn parse_jwks(text: &str) -> Result<Vec<VerifyingKey>, Error> {
    parse_with(text, |jwk| VerifyingKey::from_jwk(jwk).ok())
}

/// Parses the entries of a JWK Set that `read` accepts.
pub(super) fn parse_with<T>(
    text: &str,
    read: impl Fn(&Map<String, Value>) -> Option<T>,
) -> Result<Vec<T>, Error> {
    let set = json::parse_object(text.as_bytes()).ok_or(Error::JwksMalformed)?;
    let entries = set.get("keys").and_then(Value::as_array).ok_or(Error::JwksMalformed)?;
    Ok(entries.iter().filter_map(Value::as_object).filter_map(read).take(MAX_KEYS).collect())
}
