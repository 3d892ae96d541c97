//! The SAML 2.0 identity provider, on Keycloak's paths and client attributes.
//!
//! `wire` parses and verifies messages, and `login` authenticates the user. This crate decides whether a message is
//! acceptable, and builds the answer.

mod artifacts;
pub mod assertions;
pub mod broker_descriptor;
mod browser;
pub mod built_in_mappers;
pub mod client;
pub mod client_description;
mod consumer;
mod consumer_services;
mod continuation;
mod delivery;
pub mod descriptor;
pub mod example;
pub mod incoming;
pub mod installation;
mod levels;
mod logout;
mod protocol;
pub mod rehearsal;
mod router;
mod service_provider;
mod sign_on;
mod soap;

use keyraft_core::Core;
use keyraft_login::Login;

pub use self::{protocol::SamlProtocol, router::router};

/// Separates the values of a client attribute that has several.
const SEPARATOR: &str = "##";

/// The state that the endpoints share: one per server, and cheap to clone.
#[derive(Clone)]
struct Saml {
    core: Core,
    login: Login,
}

impl AsRef<Login> for Saml {
    fn as_ref(&self) -> &Login {
        &self.login
    }
}
