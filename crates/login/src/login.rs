//! The handle of this room: what a protocol calls, and what the router serves.

use std::{fmt, sync::Arc};

use axum::response::Response;
use futures::future::BoxFuture;
use http::HeaderMap;
use keyraft_core::{Core, RealmView};
use keyraft_web::{
    Fields, RequestOrigin,
    cookies::{Cookie, SameSite},
};

use crate::{
    arrival::Arrival,
    auth_session::{Door, Sealing},
    invitation,
    journey::Journey,
    protocol::{Browser, LoginRequest, Protocol},
};

/// The browser's random cookie, to which everything of a login in progress is bound.
pub(crate) const BROWSER: Cookie =
    Cookie { name: "keyraft-browser", scripts: false, same_site: SameSite::None, keycloak: false };

/// What a tab has proven.
pub(crate) const TAB: Cookie =
    Cookie { name: "keyraft-login", scripts: false, same_site: SameSite::None, keycloak: false };

/// Login: one for the whole server, cheap to clone.
#[derive(Clone)]
pub struct Login(Arc<Parts>);

/// What every step of a login needs.
pub(crate) struct Parts {
    pub(crate) core: Core,
    pub(crate) protocol: Arc<dyn Protocol>,
    pub(crate) sealing: Sealing,
}

impl Login {
    /// Login over `core`, answering for `protocol`.
    pub fn new(core: Core, protocol: Arc<dyn Protocol>) -> Self {
        let sealing = Sealing::new(&core.keys);
        Self(Arc::new(Parts { core, protocol, sealing }))
    }

    /// Begins a login for a request that the protocol has found to be in order, and gives the answer to it:
    /// a page, or the way back to the client.
    pub async fn begin(&self, browser: Browser, request: LoginRequest) -> Response {
        self.begin_at(Door::SignIn, browser, request).await
    }

    /// The same by way of an address that the browser may ask again: what it asked now cannot be asked twice.
    pub fn begin_once(&self, browser: Browser, request: LoginRequest) -> BoxFuture<'_, Response> {
        Box::pin(Journey::restart(self.clone(), browser, request))
    }

    /// The same at another door: with a forgotten password, or for a new account. Where the realm keeps it shut the
    /// answer says so.
    pub fn begin_at(&self, door: Door, browser: Browser, request: LoginRequest) -> BoxFuture<'_, Response> {
        Box::pin(Journey::begin(self.clone(), browser, request, door))
    }

    /// Begins with the mail that invites somebody to an organization who has no account yet. Its `token` opens the door to a
    /// new one, where the realm keeps that shut as well.
    pub fn begin_invited(
        &self,
        realm: Arc<RealmView>,
        origin: RequestOrigin,
        headers: HeaderMap,
        query: Fields,
    ) -> BoxFuture<'_, Response> {
        Box::pin(async move { invitation::register(self, &Arrival { realm, query, headers, origin }).await })
    }

    pub(crate) fn parts(&self) -> &Parts {
        &self.0
    }
}

impl fmt::Debug for Login {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Login")
    }
}
