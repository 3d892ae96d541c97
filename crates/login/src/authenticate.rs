//! `/login-actions/authenticate`: shows and handles the form of the flow's current step.

use axum::response::Response;
use http::StatusCode;
use keyraft_core::{Error, abuse_limits, flows::providers::Authenticator};
use keyraft_model::EventType;
use keyraft_web::{Fields, page::redirect};

use crate::{
    auth_session::Door,
    authenticators,
    extract::{Arrived, Submitted},
    flow::{Prompt, Step},
    journey::Journey,
    protocol::Refused,
    view::{self, Notice},
};

/// `GET`: shows the current step. The `execution` parameter is present after an expired form.
pub(crate) async fn show(mut arrived: Arrived) -> Response {
    let result = show_step(&mut arrived.journey, &arrived.query).await;
    arrived.answer(result).await
}

async fn show_step(journey: &mut Journey, query: &Fields) -> Result<Option<Response>, Error> {
    // A form's action URL was opened instead of posted, as on a reload: redirect to the page's plain URL.
    if let Some(execution) = query.filled("session_code").and(query.filled("execution")) {
        let url = journey.url("authenticate", Some(execution), false);
        return Ok(Some(redirect(StatusCode::FOUND, &url)));
    }
    match journey.step().await? {
        Ok(Step::Ask(prompt)) if query.has("execution") => {
            journey.page(&prompt, Notice::Expired).await.map(Some)
        }
        _ => Ok(None),
    }
}

/// `POST`: handles the form of the current step.
pub(crate) async fn submit(Submitted { mut arrived, form }: Submitted) -> Response {
    let taken = handle_form(&mut arrived.journey, &arrived.query, &form).await;
    arrived.answer(taken).await
}

/// Handles a form. `None` means that the flow continues.
async fn handle_form(
    journey: &mut Journey,
    query: &Fields,
    form: &Fields,
) -> Result<Option<Response>, Error> {
    if is_finished(journey).await? {
        return Ok(Some(journey.tell(Refused::Expired).await));
    }
    // Without a session code there is nothing to handle: show the current step without a message.
    if query.filled("session_code").is_none() {
        return Ok(None);
    }
    let execution = query.filled("execution").unwrap_or_default();
    if !journey.is_session_code(query.filled("session_code")) {
        let plain = journey.tab.user.is_none() && query.filled("execution").is_none();
        let url = journey.url("authenticate", (!plain).then_some(execution), false);
        return Ok(Some(redirect(StatusCode::FOUND, &url)));
    }
    match journey.step().await? {
        Ok(Step::Ask(prompt)) if prompt.execution.as_str() == execution => {
            answer(journey, prompt, form).await
        }
        Ok(Step::Ask(prompt)) => Ok(Some(view::page_expired(journey, prompt.execution.as_str()))),
        // The user signed in from another tab. Continue with that session, unless the form names another user.
        Ok(Step::Done(_)) => other_person(journey, form).await,
        Ok(Step::Redirect(_)) | Err(_) => Ok(None),
    }
}

/// `POST` of the first form of the reset or registration flow, which have endpoints of their own.
pub(crate) async fn submit_first(door: Door, Submitted { mut arrived, form }: Submitted) -> Response {
    let taken = take_first(&mut arrived.journey, door, &arrived.query, &form).await;
    arrived.answer(taken).await
}

async fn take_first(
    journey: &mut Journey,
    door: Door,
    query: &Fields,
    form: &Fields,
) -> Result<Option<Response>, Error> {
    // A choice only selects among the options that the flow offers, so it is safe to keep.
    let chosen = std::mem::take(&mut journey.tab.extension.chosen);
    journey.enter(door);
    journey.tab.extension.chosen = chosen;
    if !journey.is_open() {
        return Ok(None);
    }
    if !journey.is_session_code(query.filled("session_code")) {
        let url = journey.url(journey.endpoint(), None, false);
        return Ok(Some(redirect(StatusCode::FOUND, &url)));
    }
    match journey.step().await? {
        Ok(Step::Ask(prompt)) => answer(journey, prompt, form).await,
        _ => Ok(None),
    }
}

/// Handles the form of the current step: "try another way", a cancellation or a credential.
async fn answer(journey: &mut Journey, prompt: Prompt, form: &Fields) -> Result<Option<Response>, Error> {
    if form.has("tryAnotherWay") {
        return Ok(Some(view::select_authenticator(journey, &prompt)));
    }
    if let Some(picked) = form.filled("authenticationExecution") {
        let Some((id, _)) = prompt.alternatives.into_iter().find(|(id, _)| id.as_str() == picked) else {
            return Ok(Some(view::error(journey, StatusCode::BAD_REQUEST, "invalidRequestMessage")));
        };
        journey.tab.extension.chosen.insert(prompt.origin, id);
        return Ok(None);
    }
    let cancellable =
        [Authenticator::UsernamePasswordForm, Authenticator::UsernameForm, Authenticator::PasswordForm];
    if form.has("cancel") && cancellable.contains(&prompt.authenticator) {
        return Ok(Some(journey.tell(Refused::AccessDenied).await));
    }
    let verified = authenticators::verify(journey, &prompt, form).await;
    if matches!(verified, Err(Error::RateLimited)) && prompt.authenticator != Authenticator::RegistrationForm
    {
        journey.event(EventType::LoginError, Some(abuse_limits::EVENT_ERROR), &[]);
    }
    verified
}

/// Whether this login has already finished, so that its form is stale.
async fn is_finished(journey: &Journey) -> Result<bool, Error> {
    let Some(identity) = &journey.identity else { return Ok(false) };
    let (realm, user) = (&identity.session.realm, &identity.session.user);
    Ok(journey.core().sessions.view().await?.is_login_taken(realm, user, &journey.login_id()))
}

async fn other_person(journey: &mut Journey, form: &Fields) -> Result<Option<Response>, Error> {
    let Some(name) = form.filled("username") else { return Ok(None) };
    let named = journey.core().find_user(&journey.browser.realm, name.trim()).await?;
    let signed_in = journey.identity.as_ref().map(|identity| identity.session.user.clone());
    if named.map(|user| user.user.id.clone()) == signed_in {
        return Ok(None);
    }
    let name = journey.signed_in_name().await?;
    Ok(Some(view::other_user(journey, &name)))
}
