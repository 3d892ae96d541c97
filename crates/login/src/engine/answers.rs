//! The responses of a login: pages, error redirects to the client, and their events.

use axum::response::Response;
use http::StatusCode;
use keyraft_core::{Error, required_actions::Action};
use keyraft_model::EventType;
use keyraft_web::page::redirect;

use crate::{
    actions, authenticators,
    flow::{Prompt, Refusal},
    journey::Journey,
    protocol::Refused,
    view::{self, Notice},
};

impl Journey {
    /// Redirects to the page of a required action or to the consent page.
    pub(super) fn go_to(&mut self, execution: &str) -> Response {
        self.keep_tab();
        let url = self.url("required-action", Some(execution), false);
        self.with_cookies(redirect(StatusCode::FOUND, &url))
    }

    /// Shows the page of an execution that prompts the user.
    pub(crate) async fn page(&mut self, prompt: &Prompt, notice: Notice) -> Result<Response, Error> {
        self.load_credentials().await?;
        self.keep_tab();
        let response = authenticators::challenge(self, prompt, &notice);
        Ok(self.with_cookies(response))
    }

    /// Shows the page of a due required action.
    pub(crate) fn action_page(&mut self, action: Action, notice: &Notice) -> Response {
        // A verification email has its own lifespan.
        self.tab.shown = (action != Action::VerifyEmail).then_some(self.now);
        if self.request.action.is_some() && !self.needs_fresh_proof() {
            self.tab.recent = self.continued().map(|identity| identity.session.sid.clone());
        }
        self.keep_tab();
        self.with_cookies(actions::page(self, action, notice))
    }

    /// Ends the login and reports the reason to the client.
    pub(crate) async fn tell(&self, why: Refused) -> Response {
        let error = match why {
            // No event: clients try `prompt=none` whenever they open, and the terms action has emitted its own.
            Refused::LoginRequired | Refused::TermsDeclined => None,
            Refused::InteractionRequired => Some("interaction_required"),
            Refused::AccessDenied => Some("rejected_by_user"),
            Refused::Expired => Some("expired_code"),
            Refused::NotAllowed => Some("not_allowed"),
        };
        if error.is_some() {
            self.event(EventType::LoginError, error, &[]);
        }
        let response = self.protocol().refuse(&self.browser, &self.request, why).await;
        self.with_cookies(response)
    }

    /// Handles a failed flow: shows an error page and emits an event that names the cause.
    pub(crate) async fn refuse(&self, refusal: &Refusal) -> Response {
        if self.request.silent && !matches!(refusal, Refusal::Broken(_)) {
            return self.tell(Refused::LoginRequired).await;
        }
        let error = match refusal {
            Refusal::NotBuilt(_) => "authenticator_not_supported",
            Refusal::Denied(_) => "access_denied",
            Refusal::Ineligible(_) => "user_disabled",
            Refusal::LevelNotReached | Refusal::NotMember(_) | Refusal::TooManySessions(_) => {
                "generic_authentication_error"
            }
            Refusal::NotConfigured(_) => "credential_setup_required",
            Refusal::NoWay | Refusal::NoCredential => "invalid_user_credentials",
            Refusal::Broken(_) => "invalid_flow",
        };
        self.event(EventType::LoginError, Some(error), &[("reason", &refusal.to_string())]);
        let page = |status, key: &str| view::error(self, status, key);
        self.with_cookies(match refusal {
            // Setting up the credential would be a separate step, which is not available either.
            Refusal::NotBuilt(name) | Refusal::NotConfigured(name) => view::step_not_available(self, name),
            Refusal::Denied(message) => {
                page(StatusCode::UNAUTHORIZED, message.as_deref().unwrap_or("accessDenied"))
            }
            Refusal::Ineligible(_) => page(StatusCode::BAD_REQUEST, "accountDisabledMessage"),
            Refusal::LevelNotReached => page(StatusCode::BAD_REQUEST, "acrNotFulfilled"),
            Refusal::NotMember(organization) => view::not_member(self, organization.as_deref()),
            Refusal::TooManySessions(message) => {
                page(StatusCode::FORBIDDEN, message.as_deref().unwrap_or("sessionLimitExceeded"))
            }
            Refusal::NoWay | Refusal::NoCredential => page(StatusCode::BAD_REQUEST, "invalidUserMessage"),
            Refusal::Broken(_) => page(StatusCode::BAD_REQUEST, "internalServerError"),
        })
    }
}
