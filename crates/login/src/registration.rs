//! `/login-actions/registration`: the entry to the registration flow.

use axum::{extract::State, response::Response};

use crate::{arrival::Arrival, auth_session::Door, authenticate, extract::Submitted, login::Login, view};

/// `GET`: the first page of the flow.
pub(crate) async fn show(State(login): State<Login>, arrival: Arrival) -> Response {
    match arrival.asked(&login).await {
        Ok(Some((client, request))) => {
            login.begin_at(Door::Registration, arrival.browser(client), request).await
        }
        Ok(None) => view::cookies_missing(&arrival, &login).await,
        Err(response) => *response,
    }
}

/// `POST`: the form of that page.
pub(crate) async fn submit(submitted: Submitted) -> Response {
    Box::pin(authenticate::submit_first(Door::Registration, submitted)).await
}
