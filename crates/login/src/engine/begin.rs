//! Starts a login in a new tab, with one of the realm's flows.

use axum::response::Response;
use futures::future::BoxFuture;
use http::StatusCode;
use keyraft_model::EventType;
use keyraft_web::page::redirect;

use crate::{
    auth_session::{self, Door},
    journey::Journey,
    login::{BROWSER, Login},
    protocol::{Browser, LoginRequest},
    view,
};

impl Login {
    /// Starts a login for a request that the protocol has validated. Returns a page or a redirect to the client.
    pub async fn begin(&self, browser: Browser, request: LoginRequest) -> Response {
        self.begin_at(Door::SignIn, browser, request).await
    }

    /// Like [`Self::begin`] for a request that cannot be repeated: redirects to a URL that the browser can reload.
    pub fn begin_once(&self, browser: Browser, request: LoginRequest) -> BoxFuture<'_, Response> {
        Box::pin(Journey::restart(self.clone(), browser, request))
    }

    /// Like [`Self::begin`] with another flow, such as password reset or registration. Shows an error if the realm has
    /// disabled it.
    pub fn begin_at(&self, door: Door, browser: Browser, request: LoginRequest) -> BoxFuture<'_, Response> {
        Box::pin(Journey::begin(self.clone(), browser, request, door))
    }
}

impl Journey {
    /// Starts a login in a new tab.
    pub(crate) async fn begin(login: Login, browser: Browser, request: LoginRequest, door: Door) -> Response {
        match Self::in_new_tab(login, browser, request).await {
            Ok(mut journey) => {
                if door != Door::SignIn {
                    journey.enter(door);
                }
                journey.advance().await
            }
            Err(response) => *response,
        }
    }

    /// Restarts the client's request without any progress, by redirecting to its first step.
    pub(crate) async fn restart(login: Login, browser: Browser, request: LoginRequest) -> Response {
        match Self::in_new_tab(login, browser, request).await {
            Ok(journey) => {
                let url = journey.url("authenticate", None, false);
                journey.with_cookies(redirect(StatusCode::FOUND, &url))
            }
            Err(response) => *response,
        }
    }

    async fn in_new_tab(
        login: Login,
        browser: Browser,
        request: LoginRequest,
    ) -> Result<Self, Box<Response>> {
        let browser_id =
            browser.cookies.get(BROWSER).map_or_else(auth_session::new_browser_id, str::to_owned);
        let made = Self::new(login, browser, request, browser_id, auth_session::new_tab_id()).await;
        let mut journey = made.map_err(|(browser, error)| Box::new(view::unavailable(&browser, &error)))?;
        if !journey.request.silent && !auth_session::fits(&journey.request) {
            journey.event(EventType::LoginError, Some("invalid_request"), &[]);
            return Err(Box::new(view::error(&journey, StatusCode::BAD_REQUEST, "requestTooLargeMessage")));
        }
        journey.keep_browser();
        Ok(journey)
    }
}
