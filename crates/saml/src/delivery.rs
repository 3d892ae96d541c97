//! Sends a message to a client through the browser.
#![allow(unused, clippy::pedantic, clippy::todo, reason = "SEAM")]

use axum::response::Response;
use keyraft_core::{Core, Error, RealmView};
use keyraft_model::Client;
use keyraft_web::RequestOrigin;
use keyraft_wire::saml::{
    binding::{Binding, Parameter},
    xml::Element,
};

/// The receiver of a message, and the way to it.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Delivery<'a> {
    pub(crate) realm: &'a RealmView,
    pub(crate) origin: &'a RequestOrigin,
    pub(crate) client: &'a Client,
    /// Redirect, POST or artifact.
    pub(crate) binding: Binding,
    /// A URL that is registered for the client.
    pub(crate) url: &'a str,
    pub(crate) relay_state: Option<&'a str>,
}

impl Delivery<'_> {
    /// Signs a message if the client wants documents signed, and returns the redirect or the form that carries it.
    pub(crate) async fn send(
        self,
        core: &Core,
        parameter: Parameter,
        message: Element,
    ) -> Result<Response, Error> {
        todo!()
    }
}
