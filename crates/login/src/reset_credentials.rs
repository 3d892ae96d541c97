//! `/login-actions/reset-credentials`: the entry to the reset credentials flow.

use axum::{extract::State, response::Response};
use http::StatusCode;
use keyraft_model::PageError;

use crate::{
    auth_session::FlowBinding, authenticate, browser_request::BrowserRequest, extractors::FormSubmission,
    login::Login, view,
};

/// `GET`: prompts for the username, starting a login if none is in progress.
pub(crate) async fn show(State(login): State<Login>, req: BrowserRequest) -> Response {
    match req.login_request(&login).await {
        Ok(Some((client, request))) => {
            login.begin_at(FlowBinding::ResetCredentials, req.browser(client), request).await
        }
        Ok(None) => match req.account(&login).await {
            Ok(Some(browser)) => {
                let request = login.protocol_of(&browser).default_request(&browser, None);
                login.begin_at(FlowBinding::ResetCredentials, browser, request).await
            }
            Ok(None) => view::error_at(&req, StatusCode::BAD_REQUEST, PageError::InvalidRequest),
            Err(response) => *response,
        },
        Err(response) => *response,
    }
}

/// `POST`: the form of that page.
pub(crate) async fn submit(submitted: FormSubmission) -> Response {
    Box::pin(authenticate::submit_first(FlowBinding::ResetCredentials, submitted)).await
}
