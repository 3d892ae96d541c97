//! Single logout.
#![allow(unused, clippy::pedantic, clippy::todo, reason = "SEAM")]

use axum::response::Response;
use keyraft_cluster::command::LogoutNotification;
use keyraft_core::{ClientView, Core, Error, RealmView};
use keyraft_login::realm_request::RealmRequest;
use keyraft_model::UnixMs;
use keyraft_wire::saml::xml::Element;

use crate::{
    Saml,
    incoming::{Accepted, Failure},
};

/// Handles a `LogoutRequest` that came through the browser.
pub(crate) async fn request(
    saml: &Saml,
    req: &RealmRequest,
    accepted: Accepted,
) -> Result<Response, Failure> {
    todo!()
}

/// Handles a `LogoutResponse` that came through the browser.
pub(crate) async fn response(
    saml: &Saml,
    req: &RealmRequest,
    accepted: Accepted,
) -> Result<Response, Failure> {
    todo!()
}

/// Handles a `LogoutRequest` that came by SOAP, and returns the unsigned `LogoutResponse`.
pub(crate) async fn soap_request(
    saml: &Saml,
    req: &RealmRequest,
    accepted: &Accepted,
) -> Result<Element, Failure> {
    todo!()
}

/// Sends a client a `LogoutRequest` by the back channel.
pub(crate) async fn notify(
    core: &Core,
    realm: &RealmView,
    client: &ClientView,
    notification: &LogoutNotification,
    now: UnixMs,
) -> Result<(), Error> {
    todo!()
}
