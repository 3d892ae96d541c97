//! The client of upstream OpenID Connect and OAuth 2 providers.

mod kinds;
mod logout;

pub use self::{
    kinds::{default_display_name, signs_in},
    logout::{LogoutRequest, logout_url},
};

/// The values of one authorization request that its answer is checked against.
#[derive(Clone, Copy)]
pub struct Exchange<'a> {
    /// The broker endpoint of the provider.
    pub redirect_uri: &'a str,
    /// The nonce. It is sent only to providers that return it.
    pub nonce: &'a str,
    /// The PKCE code verifier: 43 unreserved characters. It is used only if the provider has PKCE enabled.
    pub code_verifier: &'a str,
}

/// A request to authenticate a user.
#[derive(Clone, Copy)]
pub struct AuthorizationRequest<'a> {
    /// The values that the answer is checked against.
    pub exchange: Exchange<'a>,
    /// The `state`.
    pub state: &'a str,
    /// The parameters of the client's request, such as `prompt`, `login_hint`, `max_age` and `acr_values`. The provider's
    /// settings decide which of them are forwarded.
    pub parameters: &'a [(String, String)],
    /// The locale of the login pages.
    pub locale: &'a str,
}

/// A successful authorization response whose `state` the caller has checked.
#[derive(Clone, Copy)]
pub struct Callback<'a> {
    /// The values of the request.
    pub exchange: Exchange<'a>,
    /// The parameters of the client's request, as in [`AuthorizationRequest::parameters`].
    pub parameters: &'a [(String, String)],
    /// The parameters of the response: `code`, and possibly `iss` (RFC 9207) and Apple's `user`.
    pub response: &'a [(String, String)],
}

/// A verified back-channel logout token. It names a subject, a session or both.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LogoutToken {
    /// The `sub` claim.
    pub subject: Option<String>,
    /// The `sid` claim.
    pub session_id: Option<String>,
    /// The `jti` claim, which the caller accepts once.
    pub id: String,
    /// The Unix time in seconds after which the token is refused.
    pub expires: i64,
    /// Whether the provider asks to end offline sessions too.
    pub revokes_offline: bool,
}

/// The reason why a provider did not identify the user. The texts contain no secret.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum UpstreamError {
    /// The provider's settings are incomplete, or ask for something that this release does not run.
    #[error("the identity provider is misconfigured: {0}")]
    Misconfigured(String),
    /// The provider did not answer in time.
    #[error("the identity provider is unreachable: {0}")]
    Unreachable(String),
    /// The provider answered with an error, or its answer failed a check.
    #[error("the identity provider's answer was refused: {0}")]
    Invalid(String),
    /// The ID token has another request's nonce.
    #[error("the ID token has a wrong nonce")]
    WrongNonce,
    /// The user fails a restriction in the provider's settings, such as an essential claim or a hosted domain.
    #[error("the identity provider's user is not admitted: {0}")]
    NotAdmitted(String),
}
