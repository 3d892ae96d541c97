//! The SAML 2.0 identity provider, on Keycloak's paths and client attributes.
//!
//! `wire` parses and verifies messages, and `login` authenticates the user. This crate decides whether a message is
//! acceptable, and builds the answer.
#![allow(unused, clippy::pedantic, clippy::todo, reason = "SEAM")]

pub mod assertions;
pub mod client;
mod delivery;
pub mod example;
pub mod incoming;
mod logout;
mod protocol;
mod router;

use keyraft_core::Core;
use keyraft_login::Login;

pub use self::{protocol::SamlProtocol, router::router};

/// The state that the endpoints share: one per server, and cheap to clone.
#[derive(Clone)]
struct Saml {
    core: Core,
    login: Login,
}

impl AsRef<Core> for Saml {
    fn as_ref(&self) -> &Core {
        &self.core
    }
}
