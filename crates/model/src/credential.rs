//! A credential: the stored secret or key that an authenticator checks.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::{CredentialId, JsonObject, Secrets};

/// A stored credential, as Keycloak's `CredentialRepresentation`.
///
/// `secret_data` and `credential_data` are JSON strings in Keycloak's format, stored verbatim.
#[derive(Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Credential {
    /// Its id.
    pub id: CredentialId,
    /// `password`, `otp`, `webauthn`, …
    #[serde(rename = "type")]
    pub kind: String,
    /// The name that the user gave it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub user_label: Option<String>,
    /// The creation time in Unix milliseconds.
    pub created_date: i64,
    /// The secret part: hash and salt, OTP secret or key.
    pub secret_data: String,
    /// The parameters for verification: algorithm, cost and counters.
    pub credential_data: String,
    /// Its order among credentials of the same type; lower comes first.
    pub priority: i64,
    /// Unknown fields, kept for export.
    #[serde(flatten)]
    pub extra: JsonObject,
}

/// The fields of a [`Credential`] that decide which steps a login needs. It holds nothing that could check or guess one.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct CredentialSummary {
    /// The credential's id.
    pub id: CredentialId,
    /// `password`, `otp`, `webauthn`, …
    #[serde(rename = "type")]
    pub kind: String,
    /// The name that the user gave it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub user_label: Option<String>,
    /// The creation time in Unix milliseconds.
    pub created_date: i64,
}

impl From<Credential> for CredentialSummary {
    fn from(Credential { id, kind, user_label, created_date, .. }: Credential) -> Self {
        Self { id, kind, user_label, created_date }
    }
}

impl fmt::Debug for Credential {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Credential").field("id", &self.id).field("kind", &self.kind).finish_non_exhaustive()
    }
}

impl Secrets for Credential {
    fn visit_secrets(&mut self, visit: &mut dyn FnMut(&str, &mut String)) {
        visit("secretData", &mut self.secret_data);
    }
}
