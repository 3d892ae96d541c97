//! The error with which a client policy refuses a request.

use keyraft_model::{EventError, RefusalReason};

/// The result of a check by an executor.
pub(super) type Verdict = Result<(), PolicyViolation>;

/// A request that a client policy refuses. Each endpoint chooses the status and the form of its response.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{description}")]
pub struct PolicyViolation {
    /// Keycloak's error code.
    pub error: EventError,
    /// Keycloak's error description.
    pub description: String,
}

impl PolicyViolation {
    /// A violation with this error code.
    pub fn new(error: EventError, description: impl Into<String>) -> Self {
        Self { error, description: description.into() }
    }

    /// A violation with the error `invalid_request`.
    pub fn request(description: impl Into<String>) -> Self {
        Self::new(EventError::InvalidRequest, description)
    }

    pub(super) fn metadata(description: impl Into<String>) -> Self {
        Self::new(EventError::InvalidClientMetadata, description)
    }

    /// The details of the error event.
    pub fn details(&self) -> impl Iterator<Item = (String, String)> {
        [
            ("reason", RefusalReason::ClientPolicy.as_str()),
            ("client_policy_error", self.error.as_str()),
            ("client_policy_error_detail", self.description.as_str()),
        ]
        .into_iter()
        .map(|(name, value)| (name.to_owned(), value.to_owned()))
    }
}

/// Passes if `holds`; otherwise refuses with this error code and description.
pub fn require(holds: bool, error: EventError, description: &str) -> Verdict {
    if holds { Ok(()) } else { Err(PolicyViolation::new(error, description)) }
}
