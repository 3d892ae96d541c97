//! The error pages for requests that must not be redirected.

use axum::response::Response;
use http::StatusCode;
use keyraft_web::pages::{ErrorPage, advice, log_error_page};
use keyraft_web::{Fields, Frame, Locales, Messages, RequestId};

use crate::realm_request::RealmRequest;

/// The message of an error page.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ErrorMessage {
    /// The HTTP status.
    pub status: StatusCode,
    /// The message key.
    pub key: &'static str,
    /// The message's argument.
    pub argument: &'static str,
}

impl ErrorMessage {
    /// Creates a 400 with a message.
    pub const fn bad_request(key: &'static str) -> Self {
        Self { status: StatusCode::BAD_REQUEST, key, argument: "" }
    }

    /// Creates a 400 with a message and its argument.
    pub const fn about(key: &'static str, argument: &'static str) -> Self {
        Self { status: StatusCode::BAD_REQUEST, key, argument }
    }
}

/// Returns the messages in the caller's language; `query` may name locales.
pub(crate) fn texts(req: &RealmRequest, query: &Fields) -> Messages {
    Messages::for_locale(&req.realm.settings, &Locales::read(&req.headers, query))
}

/// Like [`texts`], with the theme and branding of the client that the page is about.
pub(crate) fn texts_of_client(
    req: &RealmRequest,
    query: &Fields,
    client: Option<&keyraft_core::ClientView>,
) -> Messages {
    client.iter().fold(texts(req, query), |t, client| t.for_client(&client.client))
}

/// Renders the error page, or JSON if the caller prefers it.
pub(crate) fn error(req: &RealmRequest, query: &Fields, sentence: ErrorMessage) -> Response {
    error_with_back_link(req, query, sentence, None)
}

/// Renders the error page with a link to the client. `back` comes from the client's settings, never from the request.
pub(crate) fn error_with_back_link(
    req: &RealmRequest,
    query: &Fields,
    sentence: ErrorMessage,
    back: Option<&str>,
) -> Response {
    let t = texts(req, query);
    let frame = Frame::new(&t, req.realm.title(), &req.origin.root);
    let text = t.with(sentence.key, &[sentence.argument]);
    let advice = advice(&t, sentence.key, sentence.argument);
    log_error_page(sentence.status, sentence.key, sentence.argument);
    let page = ErrorPage {
        t: &t,
        frame: &frame,
        sentence: &text,
        advice: advice.as_deref(),
        id: req.id.unwrap_or_else(RequestId::current),
        at: req.origin.at,
        back,
        restart: None,
    };
    page.respond(&req.headers, sentence.status)
}

/// A 400 page with an error description that has no message key.
pub(crate) fn description(req: &RealmRequest, query: &Fields, text: &str) -> Response {
    let t = texts(req, query);
    let frame = Frame::new(&t, req.realm.title(), &req.origin.root);
    log_error_page(StatusCode::BAD_REQUEST, text, "");
    let page = ErrorPage {
        t: &t,
        frame: &frame,
        sentence: text,
        advice: None,
        id: req.id.unwrap_or_else(RequestId::current),
        at: req.origin.at,
        back: None,
        restart: None,
    };
    page.respond(&req.headers, StatusCode::BAD_REQUEST)
}

/// Renders the page for an internal error and logs the cause.
pub(crate) fn failure(req: &RealmRequest, query: &Fields, error_: &keyraft_core::Error) -> Response {
    let response = crate::error_response::ErrorResponse::failure(error_);
    let key = if response.status == StatusCode::SERVICE_UNAVAILABLE {
        "tryAgainLater"
    } else {
        "internalServerError"
    };
    let sentence = ErrorMessage { status: response.status, key, argument: "" };
    error(req, query, sentence)
}
