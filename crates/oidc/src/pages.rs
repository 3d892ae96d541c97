//! The error pages for requests that must not be redirected.

use axum::response::Response;
use http::StatusCode;
use keyraft_web::pages::{ErrorPage, advice, log_refusal};
use keyraft_web::{Fields, Frame, Locales, Messages, RequestId};

use crate::asked::Asked;

/// The message of an error page.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Sentence {
    /// The HTTP status.
    pub status: StatusCode,
    /// The message key.
    pub key: &'static str,
    /// The message's argument.
    pub argument: &'static str,
}

impl Sentence {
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
pub(crate) fn texts(asked: &Asked, query: &Fields) -> Messages {
    Messages::for_locale(&asked.realm.realm, &Locales::read(&asked.headers, query))
}

/// Renders the error page, or JSON if the caller prefers it.
pub(crate) fn error(asked: &Asked, query: &Fields, sentence: Sentence) -> Response {
    error_with_way_back(asked, query, sentence, None)
}

/// Renders the error page with a link to the client. `back` comes from the client's settings, never from the request.
pub(crate) fn error_with_way_back(
    asked: &Asked,
    query: &Fields,
    sentence: Sentence,
    back: Option<&str>,
) -> Response {
    let t = texts(asked, query);
    let frame = Frame::new(&t, asked.realm.realm.title(), &asked.origin.root);
    let text = t.with(sentence.key, &[sentence.argument]);
    let advice = advice(&t, sentence.key, sentence.argument);
    log_refusal(sentence.status, sentence.key, sentence.argument);
    let page = ErrorPage {
        t: &t,
        frame: &frame,
        sentence: &text,
        advice: advice.as_deref(),
        id: asked.id.unwrap_or_else(RequestId::current),
        at: asked.origin.at,
        back,
        restart: None,
    };
    page.respond(&asked.headers, sentence.status)
}

/// A 400 page with an error description that has no message key.
pub(crate) fn description(asked: &Asked, query: &Fields, text: &str) -> Response {
    let t = texts(asked, query);
    let frame = Frame::new(&t, asked.realm.realm.title(), &asked.origin.root);
    log_refusal(StatusCode::BAD_REQUEST, text, "");
    let page = ErrorPage {
        t: &t,
        frame: &frame,
        sentence: text,
        advice: None,
        id: asked.id.unwrap_or_else(RequestId::current),
        at: asked.origin.at,
        back: None,
        restart: None,
    };
    page.respond(&asked.headers, StatusCode::BAD_REQUEST)
}

/// Renders the page for an internal error and logs the cause.
pub(crate) fn failure(asked: &Asked, query: &Fields, error_: &keyraft_core::Error) -> Response {
    let refusal = crate::refusal::Refusal::failure(error_);
    let key = if refusal.status == StatusCode::SERVICE_UNAVAILABLE {
        "tryAgainLater"
    } else {
        "internalServerError"
    };
    let sentence = Sentence { status: refusal.status, key, argument: "" };
    error(asked, query, sentence)
}
