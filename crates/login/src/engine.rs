//! Decides what follows a change to a login in progress, and produces the response.
//!
//! Every handler ends in [`Journey::advance`], which alone chooses the next step: the realm's flow, then the required
//! actions that are due, then consent, then the end of the login.

mod answers;
mod begin;
mod finish;

use axum::response::Response;
use http::StatusCode;
use keyraft_core::{Error, flows::providers::Authenticator};
use keyraft_model::EventType;

use crate::{
    actions,
    auth_session::{Door, FollowedLink},
    consent,
    flow::{Refusal, Step},
    invited,
    journey::Journey,
    protocol::Refused,
    view::{self, Notice},
};

impl Journey {
    /// Continues with the next step of the login.
    pub(crate) async fn advance(&mut self) -> Response {
        self.answer(Ok(None)).await
    }

    /// Responds with the handler's page or, if it has none, with the next step.
    pub(crate) async fn answer(&mut self, taken: Result<Option<Response>, Error>) -> Response {
        self.conclude(taken).await.unwrap_or_else(|error| view::unavailable(&self.browser, &error))
    }

    /// Returns the response after a successful attempt has been recorded in the Raft log.
    pub(crate) async fn conclude(
        &mut self,
        taken: Result<Option<Response>, Error>,
    ) -> Result<Response, Error> {
        let answer = match taken.transpose() {
            Some(answer) => answer,
            None => self.next().await,
        };
        self.attempt.settle(&self.login.parts().core.sessions).await.and(answer)
    }

    async fn next(&mut self) -> Result<Response, Error> {
        self.next_saying(Notice::None).await
    }

    /// Continues with the next step, showing `notice` on its page.
    pub(crate) async fn next_saying(&mut self, notice: Notice) -> Result<Response, Error> {
        if !self.is_open() {
            let key = match self.tab.door {
                Door::Registration if self.request.invitation.is_some() => invited::STALE,
                Door::Registration => "registrationNotAllowedMessage",
                Door::ResetCredentials | Door::SignIn | Door::Link => "resetCredentialNotAllowedMessage",
            };
            return Ok(self.with_cookies(view::error(self, StatusCode::BAD_REQUEST, key)));
        }
        match self.step().await? {
            Err(refusal) => Ok(self.refuse(&refusal).await),
            // Identity brokering is not built, and the local login must not stand in for it.
            Ok(Step::Redirect(alias)) => {
                Ok(self.refuse(&Refusal::NotBuilt(format!("identity-provider-redirector ({alias})"))).await)
            }
            Ok(Step::Ask(prompt)) => match prompt.authenticator {
                Authenticator::ChooseUser | Authenticator::ResetEmail if self.has_read_mail() => {
                    let user = self.user.clone();
                    self.prove(&prompt.execution, user.as_ref(), "").await?;
                    Box::pin(self.next()).await
                }
                Authenticator::ResetEmail => Ok(self.refuse(&Refusal::NoWay).await),
                _ if self.request.silent => Ok(self.tell(Refused::LoginRequired).await),
                _ => self.page(&prompt, notice).await,
            },
            // Boxed, so that requests that only show a page do not carry this large future.
            Ok(Step::Done(_)) => Box::pin(self.after_flow()).await,
        }
    }

    /// Whether this tab opened a password reset link that was sent to its user.
    fn has_read_mail(&self) -> bool {
        let (Some(link), Some(user)) = (&self.tab.link, &self.user) else { return false };
        self.tab.door == Door::ResetCredentials
            && self.tab.user.is_some()
            && user.user.email.as_ref() == Some(&link.email)
    }

    async fn after_flow(&mut self) -> Result<Response, Error> {
        let Some(user) = self.user.clone() else {
            return Ok(self.refuse(&Refusal::NoWay).await);
        };
        // The client named a specific user; a code for another one would sign the wrong user in there.
        if self.request.subject.as_deref().is_some_and(|subject| subject != user.user.id.as_str()) {
            return Ok(self.tell(Refused::LoginRequired).await);
        }
        match actions::due(self, &user).await? {
            Err(not_built) => return Ok(self.refuse(&Refusal::NotBuilt(not_built)).await),
            Ok(Some(action)) if self.request.silent => {
                tracing::debug!(?action, "prompt=none failed because a required action is due");
                return Ok(self.tell(Refused::InteractionRequired).await);
            }
            Ok(Some(action)) => return Ok(self.go_to(action.alias())),
            Ok(None) => {}
        }
        if let Some(link) = self.tab.link.clone().filter(|link| link.ends_here) {
            return self.end_here(&link).await;
        }
        if !self.take_link().await? {
            return Ok(self.with_cookies(view::error(self, StatusCode::BAD_REQUEST, "expiredActionMessage")));
        }
        let required = self.required_level();
        let is_too_weak = Some(self.completion.level.unwrap_or(1)) < required;
        if self.tab.door != Door::SignIn && (is_too_weak || self.completion.forces_login) {
            // A reset or registration must not be a way around the step-up of the browser flow.
            self.enter_new_tab(Door::SignIn);
            self.tab.attempted.clone_from(&user.user.username);
            return Box::pin(self.next_saying(Notice::SignInToContinue)).await;
        }
        // A browser flow without levels cannot step up. It ends at level 1, and `acr` says so.
        if self.completion.is_below(required) {
            return Ok(self.refuse(&Refusal::LevelNotReached).await);
        }
        if consent::is_due(self, &user).await? {
            if self.request.silent {
                return Ok(self.tell(Refused::InteractionRequired).await);
            }
            return Ok(self.go_to(consent::EXECUTION));
        }
        self.finish(user).await
    }

    /// Ends a login without a session, after the actions of a link that another browser requested.
    async fn end_here(&mut self, link: &FollowedLink) -> Result<Response, Error> {
        self.take_link().await?;
        self.event(EventType::ExecuteActions, None, &[]);
        self.forget_tab();
        let response = view::account_updated(self, link.redirect_uri.as_deref());
        Ok(self.with_cookies(response))
    }
}
