//! Reads `exp`, `nbf` and `iat` of the JWTs that clients sign: assertions and request objects.

use keyraft_crypto::jose::numeric_date;
use serde_json::{Map, Value};

/// The times of a JWT in whole Unix seconds; `None` for a claim that is absent or `null`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Times {
    pub(crate) exp: Option<i64>,
    pub(crate) nbf: Option<i64>,
    pub(crate) iat: Option<i64>,
}

impl Times {
    /// Returns `None` if a claim is not a time: to ignore it would accept an expired JWT.
    pub(crate) fn of(claims: &Map<String, Value>) -> Option<Self> {
        let time = |name: &str| match claims.get(name) {
            None | Some(Value::Null) => Some(None),
            Some(other) => numeric_date(other).map(Some),
        };
        Some(Self { exp: time("exp")?, nbf: time("nbf")?, iat: time("iat")? })
    }
}
