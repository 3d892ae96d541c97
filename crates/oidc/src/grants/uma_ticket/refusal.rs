//! The errors of the UMA grant.

use std::borrow::Cow;

use http::StatusCode;
use keyraft_authz::evaluation;
use keyraft_model::EventError;

use crate::{dpop::ProofError, grants::GrantError, token::TokenError, uma::protection::UmaError};

/// The reason why a request is refused.
#[derive(Debug)]
pub(super) enum Refusal {
    /// An error that other grants have too.
    Token(Box<TokenError>),
    /// An error of this grant, with the `error` of its event.
    Uma(UmaError, EventError),
}

impl Refusal {
    /// Creates a 400 whose event is an `invalid_request`.
    pub(super) fn bad_request(error: &'static str, description: impl Into<Cow<'static, str>>) -> Self {
        Self::Uma(UmaError::bad_request(error, description), EventError::InvalidRequest)
    }

    /// Creates an `invalid_request`.
    pub(super) fn invalid_request(description: impl Into<Cow<'static, str>>) -> Self {
        Self::bad_request("invalid_request", description)
    }

    /// Creates a 400 for a token that is not valid.
    pub(super) fn invalid_token(error: &'static str, description: &'static str) -> Self {
        Self::Uma(UmaError::bad_request(error, description), EventError::InvalidToken)
    }

    /// Creates a 403 whose event is an `invalid_request`.
    pub(super) fn forbidden(error: &'static str, description: &'static str) -> Self {
        Self::Uma(UmaError::new(StatusCode::FORBIDDEN, error, description), EventError::InvalidRequest)
    }

    /// Creates the 403 for a negative decision.
    pub(super) fn denied(description: &'static str) -> Self {
        Self::Uma(
            UmaError::new(StatusCode::FORBIDDEN, "access_denied", description),
            EventError::AccessDenied,
        )
    }

    /// Wraps the error for a ticket that is not valid.
    pub(super) fn of_ticket(error: UmaError) -> Self {
        Self::Uma(error, EventError::InvalidPermissionTicket)
    }
}

impl From<evaluation::Error> for Refusal {
    fn from(error: evaluation::Error) -> Self {
        let code = match error {
            evaluation::Error::UnknownResource(_) => "invalid_resource",
            evaluation::Error::UnknownScope(_) => "invalid_scope",
            evaluation::Error::OverBudget => "invalid_request",
        };
        Self::bad_request(code, error.to_string())
    }
}

impl From<TokenError> for Refusal {
    fn from(error: TokenError) -> Self {
        Self::Token(Box::new(error))
    }
}

impl From<GrantError> for Refusal {
    fn from(error: GrantError) -> Self {
        TokenError::from(error).into()
    }
}

impl From<ProofError> for Refusal {
    fn from(error: ProofError) -> Self {
        TokenError::from(error).into()
    }
}

impl From<keyraft_core::Error> for Refusal {
    fn from(error: keyraft_core::Error) -> Self {
        TokenError::from(error).into()
    }
}
