//! How a login begins: in a new tab, at one of the realm's doors.

use axum::response::Response;
use http::StatusCode;
use keyraft_core::flows::providers::Authenticator;
use keyraft_web::page::redirect;

use super::Journey;
use crate::{
    auth_session::{self, Door, Tab},
    flow::{self, Facts, Progress, Step},
    login::{BROWSER, Login},
    protocol::{Browser, LoginRequest},
    view,
};

impl Journey {
    /// A login that begins now, in a new tab.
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

    /// The same client's request once more, with nothing proven: the browser is sent to where it begins.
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
            journey.event("LOGIN_ERROR", Some("invalid_request"), &[]);
            return Err(Box::new(view::error(&journey, StatusCode::BAD_REQUEST, "requestTooLargeMessage")));
        }
        journey.keep_browser();
        Ok(journey)
    }

    /// Begins another of the realm's flows in this tab: with nothing proven, whoever is signed in.
    pub(crate) fn enter(&mut self, door: Door) {
        self.tab = Tab { door, ..Tab::default() };
        self.user = None;
        self.credentials = None;
    }

    /// Goes on in a tab of its own: forms of this one are of the past.
    pub(crate) fn enter_new_tab(&mut self, door: Door) {
        self.forget_tab();
        self.tab_id = auth_session::new_tab_id();
        self.enter(door);
    }

    /// Whether the realm keeps this door open; whoever came in may go on.
    pub(crate) fn is_open(&self) -> bool {
        let realm = &self.browser.realm.realm;
        match self.tab.door {
            Door::SignIn | Door::Link => true,
            Door::ResetCredentials => realm.reset_password_allowed || !self.tab.proven.is_empty(),
            // Whoever comes by an invitation makes an account to accept it, or none.
            Door::Registration if self.request.invitation.is_some() => {
                self.invited.is_some() || !self.tab.proven.is_empty()
            }
            Door::Registration => realm.registration_allowed || !self.tab.proven.is_empty(),
        }
    }

    /// Whether a link to another door leads anywhere: the realm opens it, and its flow can be begun here.
    pub(crate) fn offers(&self, door: Door) -> bool {
        let realm = &self.browser.realm;
        let (is_open, alias, first) = match door {
            Door::ResetCredentials => (
                realm.realm.reset_password_allowed,
                &realm.realm.reset_credentials_flow,
                Authenticator::ChooseUser,
            ),
            Door::Registration => (
                realm.realm.registration_allowed || self.invited.is_some(),
                &realm.realm.registration_flow,
                Authenticator::RegistrationForm,
            ),
            Door::SignIn | Door::Link => return false,
        };
        let step = || flow::next(alias, &Progress::default(), &Facts::anonymous(realm));
        is_open && matches!(step(), Ok(Step::Ask(prompt)) if prompt.authenticator == first)
    }
}
