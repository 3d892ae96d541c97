//! The routes below `/realms/{realm}/protocol/saml`.
#![allow(unused, clippy::pedantic, clippy::todo, reason = "SEAM")]

use axum::Router;
use keyraft_core::Core;
use keyraft_login::Login;

/// Returns the routes of the identity provider. `login` must know [`crate::SamlProtocol`].
pub fn router(core: Core, login: Login) -> Router {
    todo!()
}
