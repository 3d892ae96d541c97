//! `/login-actions/authenticate`: the form of the flow's present step, shown again and submitted.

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

/// `GET`: the page of the present step. With `execution` it follows a form that was too old.
pub(crate) async fn show(mut arrived: Arrived) -> Response {
    let shown = show_step(&mut arrived.journey, &arrived.query).await;
    arrived.answer(shown).await
}

async fn show_step(journey: &mut Journey, query: &Fields) -> Result<Option<Response>, Error> {
    // A form's own address, opened instead of posted (a reload): the same page by its plain address.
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

/// `POST`: the form of the present step.
pub(crate) async fn submit(Submitted { mut arrived, form }: Submitted) -> Response {
    let taken = take(&mut arrived.journey, &arrived.query, &form).await;
    arrived.answer(taken).await
}

/// Takes a form. `None`: something was proven, go on.
async fn take(journey: &mut Journey, query: &Fields, form: &Fields) -> Result<Option<Response>, Error> {
    if is_finished(journey).await? {
        return Ok(Some(journey.tell(Refused::Expired).await));
    }
    // Nothing was sent that could be taken: the page of the present step, and no word about it.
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
        // Signed in meanwhile, in another tab: this one goes on with that session, unless it names someone else.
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

/// Takes the form of the current step: a choice of another way, a cancellation or an answer.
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

/// Whether this very login was finished before: its form is of the past.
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
