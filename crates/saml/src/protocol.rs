//! SAML as a protocol of the login.
#![allow(unused, clippy::pedantic, clippy::todo, reason = "SEAM")]

use axum::response::Response;
use futures::future::BoxFuture;
use keyraft_cluster::command::LogoutNotification;
use keyraft_core::{ClientView, Core, Error, RealmView};
use keyraft_login::protocol::{
    AbortReason, AssertionRequest, Browser, EventDetails, Exchanged, Finished, Grant, Granted, LoginRequest,
    Protocol,
};
use keyraft_model::UnixMs;

/// The protocol of SAML clients.
#[derive(Clone)]
pub struct SamlProtocol {
    core: Core,
}

impl SamlProtocol {
    /// Creates the protocol.
    pub fn new(core: Core) -> Self {
        Self { core }
    }
}

impl Protocol for SamlProtocol {
    fn id(&self) -> &'static str {
        "saml"
    }
    fn grant(
        &self,
        browser: &Browser,
        request: &LoginRequest,
        finished: &Finished,
        sid: &str,
    ) -> Result<Grant, AbortReason> {
        todo!()
    }
    fn browser_flow(&self, request: &LoginRequest) -> Option<String> {
        todo!()
    }
    fn default_request(&self, browser: &Browser, page: Option<&str>) -> LoginRequest {
        todo!()
    }
    fn minimum_level(&self, browser: &Browser) -> Option<i64> {
        todo!()
    }
    fn organizations(&self, browser: &Browser, request: &LoginRequest) -> Vec<String> {
        todo!()
    }
    fn event_details(&self, request: &LoginRequest) -> EventDetails {
        todo!()
    }
    fn respond<'a>(
        &'a self,
        browser: &'a Browser,
        request: &'a LoginRequest,
        finished: &'a Finished,
        granted: Granted<'a>,
    ) -> BoxFuture<'a, (Response, EventDetails)> {
        todo!()
    }
    fn refuse<'a>(
        &'a self,
        browser: &'a Browser,
        request: &'a LoginRequest,
        why: AbortReason,
    ) -> BoxFuture<'a, Response> {
        todo!()
    }

    fn exchange_assertion<'a>(
        &'a self,
        request: AssertionRequest<'a>,
    ) -> BoxFuture<'a, Result<Exchanged, Error>> {
        Box::pin(crate::assertions::exchange::assertion(&self.core, request))
    }

    fn notify_logout<'a>(
        &'a self,
        realm: &'a RealmView,
        client: &'a ClientView,
        notification: &'a LogoutNotification,
        now: UnixMs,
    ) -> BoxFuture<'a, Result<(), Error>> {
        Box::pin(crate::logout::notify(&self.core, realm, client, notification, now))
    }
}
