//! Error codes (RFC 6749 sections 4.1.2.1 and 5.2, RFC 6750, RFC 7009, OpenID Connect Core 3.1.2.6) and their body.

use serde::Serialize;

/// The `error` of a protocol response.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[expect(missing_docs, reason = "the variants are the codes of the RFCs by name")]
pub enum ErrorCode {
    AccessDenied,
    AuthorizationPending,
    ConsentRequired,
    ExpiredToken,
    InsufficientScope,
    InteractionRequired,
    InvalidBindingMessage,
    InvalidClient,
    InvalidDpopProof,
    InvalidGrant,
    InvalidIssuer,
    InvalidRegistration,
    InvalidRequest,
    InvalidScope,
    InvalidTarget,
    InvalidToken,
    LoginRequired,
    NotAllowed,
    NotLinked,
    InvalidRequestObject,
    InvalidRequestUri,
    ServerError,
    SlowDown,
    TemporarilyUnavailable,
    TokenExpired,
    UnauthorizedClient,
    UnsupportedGrantType,
    UnsupportedResponseType,
    UnsupportedTokenType,
}

impl ErrorCode {
    /// Returns the code as it is sent.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::AccessDenied => "access_denied",
            Self::AuthorizationPending => "authorization_pending",
            Self::ConsentRequired => "consent_required",
            Self::ExpiredToken => "expired_token",
            Self::InsufficientScope => "insufficient_scope",
            Self::InteractionRequired => "interaction_required",
            Self::InvalidBindingMessage => "invalid_binding_message",
            Self::InvalidClient => "invalid_client",
            Self::InvalidDpopProof => "invalid_dpop_proof",
            Self::InvalidGrant => "invalid_grant",
            Self::InvalidIssuer => "invalid_issuer",
            Self::InvalidRegistration => "invalid_registration",
            Self::InvalidRequest => "invalid_request",
            Self::InvalidScope => "invalid_scope",
            Self::InvalidTarget => "invalid_target",
            Self::InvalidToken => "invalid_token",
            Self::LoginRequired => "login_required",
            Self::NotAllowed => "not_allowed",
            Self::NotLinked => "not_linked",
            Self::InvalidRequestObject => "invalid_request_object",
            Self::InvalidRequestUri => "invalid_request_uri",
            Self::ServerError => "server_error",
            Self::SlowDown => "slow_down",
            Self::TemporarilyUnavailable => "temporarily_unavailable",
            Self::TokenExpired => "token_expired",
            Self::UnauthorizedClient => "unauthorized_client",
            Self::UnsupportedGrantType => "unsupported_grant_type",
            Self::UnsupportedResponseType => "unsupported_response_type",
            Self::UnsupportedTokenType => "unsupported_token_type",
        }
    }
}

/// The JSON body of an error: `{"error":…,"error_description":…}`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct ErrorBody<'a> {
    /// The error code, or a message where Keycloak sends one.
    pub error: &'a str,
    /// A description for the client's developer.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub error_description: Option<&'a str>,
}

impl<'a> ErrorBody<'a> {
    /// Creates a body with a description.
    pub fn new(code: ErrorCode, description: &'a str) -> Self {
        Self { error: code.as_str(), error_description: Some(description) }
    }

    /// The body as JSON text.
    ///
    /// # Panics
    ///
    /// Never: two strings always serialise.
    pub fn to_json(&self) -> String {
        serde_json::to_string(self).expect("two strings always serialise")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_body_has_the_description_only_if_there_is_one() {
        assert_eq!(
            ErrorBody::new(ErrorCode::InvalidGrant, "Code not valid").to_json(),
            r#"{"error":"invalid_grant","error_description":"Code not valid"}"#
        );
        let bare = ErrorBody { error: "Invalid origin", error_description: None };
        assert_eq!(bare.to_json(), r#"{"error":"Invalid origin"}"#);
    }
}
