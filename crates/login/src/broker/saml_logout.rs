//! `/broker/{alias}/endpoint`: receives a SAML provider's `LogoutRequest` or `LogoutResponse`.
#![allow(unused, clippy::pedantic, clippy::todo, reason = "SEAM")]

use axum::response::Response;
use keyraft_model::IdentityProvider;
use keyraft_wire::saml::binding::Received;

use crate::{browser_request::BrowserRequest, login::Login};

/// Handles a logout message that arrived at `endpoint` and is not verified yet.
///
/// `Core::verify_saml_provider_message` verifies it, and [`super::saml::refuse`] answers a refusal. A browser's POST
/// that came without cookies has already been repeated from this server's origin.
pub(super) async fn receive(
    login: &Login,
    req: BrowserRequest,
    provider: &IdentityProvider,
    received: Received,
    endpoint: &str,
) -> Response {
    todo!()
}
