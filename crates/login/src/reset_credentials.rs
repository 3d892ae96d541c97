//! `/login-actions/reset-credentials`: the entry to the reset credentials flow.

use axum::{extract::State, response::Response};
use http::StatusCode;

use crate::{arrival::Arrival, auth_session::Door, authenticate, extract::Submitted, login::Login, view};

/// `GET`: prompts for the username, starting a login if none is in progress.
pub(crate) async fn show(State(login): State<Login>, arrival: Arrival) -> Response {
    match arrival.asked(&login).await {
        Ok(Some((client, request))) => {
            login.begin_at(Door::ResetCredentials, arrival.browser(client), request).await
        }
        Ok(None) => match arrival.account(&login).await {
            Ok(Some(browser)) => {
                let request = login.protocol_of(&browser).unasked(&browser, None);
                login.begin_at(Door::ResetCredentials, browser, request).await
            }
            Ok(None) => view::error_at(&arrival, StatusCode::BAD_REQUEST, "invalidRequestMessage"),
            Err(response) => *response,
        },
        Err(response) => *response,
    }
}

/// `POST`: the form of that page.
pub(crate) async fn submit(submitted: Submitted) -> Response {
    Box::pin(authenticate::submit_first(Door::ResetCredentials, submitted)).await
}
