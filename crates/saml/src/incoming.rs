//! The checks that every message from a client passes: its client, signature, destination and age.
#![allow(unused, clippy::pedantic, clippy::todo, reason = "SEAM")]

use std::sync::Arc;

use axum::response::Response;
use keyraft_core::{ClientView, Core, RealmView};
use keyraft_login::realm_request::RealmRequest;
use keyraft_model::{EventType, UnixMs};
use keyraft_wire::saml::{
    Trusted,
    binding::{Binding, Received},
};

/// A message from an enabled SAML client that has passed the common checks.
#[derive(Clone, Debug)]
pub(crate) struct Accepted {
    /// The sender.
    pub(crate) client: Arc<ClientView>,
    /// The message.
    pub(crate) message: Trusted,
    /// The binding by which it came.
    pub(crate) binding: Binding,
    /// `RelayState`.
    pub(crate) relay_state: Option<String>,
    /// The cluster's time.
    pub(crate) now: UnixMs,
}

/// The reason for refusing a message.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Refusal {
    /// The key of the message on the error page.
    pub message_key: &'static str,
    /// The `error` of the event.
    pub error: &'static str,
    /// The explanation for administrators, which is the event's `reason`.
    pub reason: String,
    /// The client, if the message names one.
    pub client_id: Option<String>,
}

impl Refusal {
    /// Emits an error event and renders the error page with status 400.
    pub(crate) fn into_page(self, core: &Core, req: &RealmRequest, event: EventType) -> Response {
        todo!()
    }
}

/// A refusal or a failure of this server.
#[derive(Debug)]
pub enum Failure {
    /// The message is at fault.
    Refused(Refusal),
    /// The server is.
    Server(keyraft_core::Error),
}

impl Failure {
    /// Renders the error page, and emits an error event for a refusal.
    pub(crate) fn into_page(self, core: &Core, req: &RealmRequest, event: EventType) -> Response {
        todo!()
    }
}

impl From<Refusal> for Failure {
    fn from(refusal: Refusal) -> Self {
        Self::Refused(refusal)
    }
}

impl From<keyraft_core::Error> for Failure {
    fn from(error: keyraft_core::Error) -> Self {
        Self::Server(error)
    }
}

/// Runs the checks of the endpoint on a message, without consuming it or emitting an event. Returns its client's id.
///
/// # Errors
/// The reason for which the endpoint would refuse the message.
pub async fn examine(
    core: &Core,
    (realm, issuer): (&RealmView, &str),
    received: &Received,
) -> Result<String, Failure> {
    todo!()
}
