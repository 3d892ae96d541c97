//! `/login-actions/required-action`: shows and handles the form of the due action.

use axum::response::Response;
use http::StatusCode;
use keyraft_core::Error;
use keyraft_model::DurationMs;
use keyraft_web::Fields;

use crate::{
    actions::{self, Done, Prepared},
    auth_session::Door,
    consent,
    extract::{Arrived, Submitted},
    journey::Journey,
    view::{self, Notice},
};

/// `GET`: shows the due action.
pub(crate) async fn show(mut arrived: Arrived) -> Response {
    let page = page(&mut arrived.journey).await;
    arrived.answer(page).await
}

/// Shows the action that is due now, which may have changed since the URL was built.
async fn page(journey: &mut Journey) -> Result<Option<Response>, Error> {
    if is_late(journey) {
        return begin_anew(journey).await;
    }
    if !journey.is_done().await? {
        return Ok(None);
    }
    let Some(user) = journey.user.clone() else { return Ok(None) };
    match actions::due(journey, &user).await? {
        Ok(Some(action)) => match actions::prepare(journey, action, &user).await? {
            Prepared::Show => Ok(Some(journey.action_page(action, &Notice::Due))),
            Prepared::NotNeeded => Ok(None),
            Prepared::Answered(response) => Ok(Some(*response)),
        },
        Ok(None) if consent::is_due(journey, &user).await? => Ok(Some(consent::page(journey, &user))),
        _ => Ok(None),
    }
}

/// `POST`: handles the form of the due action.
pub(crate) async fn submit(Submitted { mut arrived, form }: Submitted) -> Response {
    let taken = handle_form(&mut arrived.journey, &arrived.query, &form).await;
    arrived.answer(taken).await
}

async fn handle_form(
    journey: &mut Journey,
    query: &Fields,
    form: &Fields,
) -> Result<Option<Response>, Error> {
    if is_late(journey) {
        return begin_anew(journey).await;
    }
    let is_ours = journey.is_session_code(query.filled("session_code"));
    if !is_ours || !journey.is_done().await? {
        return Ok(None);
    }
    let Some(user) = journey.user.clone() else { return Ok(None) };
    let Ok(Some(action)) = actions::due(journey, &user).await? else { return Ok(None) };
    if query.filled("execution") != Some(action.alias()) {
        return Ok(None);
    }
    match actions::submit(journey, action, &user, form).await? {
        Done::Yes => Ok(None),
        Done::Again(notice) => Ok(Some(journey.action_page(action, &notice))),
        Done::Stale => Ok(Some(view::error(journey, StatusCode::BAD_REQUEST, "expiredActionMessage"))),
        Done::Answered(response) => Ok(Some(*response)),
    }
}

/// Whether the page was open for longer than `accessCodeLifespanUserAction`, so that someone else may be at the
/// browser.
pub(crate) fn is_late(journey: &Journey) -> bool {
    let lifespan = DurationMs::from_secs(journey.browser.realm.realm.access_code_lifespan_user_action.max(1));
    journey.tab.shown.is_some_and(|shown| journey.now.since(shown) > lifespan)
}

pub(crate) async fn begin_anew(journey: &mut Journey) -> Result<Option<Response>, Error> {
    journey.enter_new_tab(Door::SignIn);
    Box::pin(journey.next_saying(Notice::Expired)).await.map(Some)
}
