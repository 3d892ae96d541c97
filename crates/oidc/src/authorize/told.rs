//! The error events of authorization requests that start no login.

use keyraft_login::Door;
use keyraft_model::EventType;
use keyraft_wire::oauth::authorization_request::Unreadable;
use keyraft_wire::oauth::{ErrorCode, Params, ResponseMode, ResponseType};

use super::gates::AuthorizeError;
use crate::Oidc;
use crate::asked::Asked;
use crate::told::{details, event};

/// Emits the error event. A disabled flow has no event, and internal errors are only logged.
pub(super) fn refused(oidc: &Oidc, asked: &Asked, params: &Params, door: Door, error: &AuthorizeError) {
    let Some(word) = word(error) else { return };
    let kind = match door {
        Door::SignIn | Door::Link => EventType::LoginError,
        Door::Registration => EventType::RegisterError,
        Door::ResetCredentials => EventType::ResetPasswordError,
    };
    let is_named =
        !matches!(error, AuthorizeError::Unreadable(Unreadable::ClientId) | AuthorizeError::RealmDisabled);
    let mut event = event(asked, kind, params.standard("client_id").filter(|_| is_named));
    event.details = details(wishes(params, error));
    event.details.extend(reason(error).map(|reason| ("reason".to_owned(), reason)));
    if let AuthorizeError::Policy(_, violation) = error {
        event.details.extend(violation.details());
    }
    event.error = Some(word.to_owned());
    oidc.core.events.emit(&event);
}

const fn word(error: &AuthorizeError) -> Option<&'static str> {
    Some(match error {
        AuthorizeError::Policy(_, violation) => violation.error,
        AuthorizeError::Plain => "ssl_required",
        AuthorizeError::RealmDisabled => "realm_disabled",
        AuthorizeError::ClientUnknown => "client_not_found",
        AuthorizeError::ClientDisabled => "client_disabled",
        AuthorizeError::Protocol => "invalid_client",
        AuthorizeError::RedirectUri => "invalid_redirect_uri",
        AuthorizeError::BearerOnly
        | AuthorizeError::Unprotected(..)
        | AuthorizeError::Told(_, ErrorCode::UnauthorizedClient, _) => "not_allowed",
        AuthorizeError::Unreadable(_)
        | AuthorizeError::RequestObject(_)
        | AuthorizeError::PushedGone
        | AuthorizeError::Claims
        | AuthorizeError::Told(..) => "invalid_request",
        AuthorizeError::RegistrationOff | AuthorizeError::ResetOff | AuthorizeError::Failure(_) => {
            return None;
        }
    })
}

fn reason(error: &AuthorizeError) -> Option<String> {
    match error {
        AuthorizeError::Unreadable(Unreadable::ClientId) => {
            let text =
                "Parameter 'client_id' not present or present multiple times in the HTTP request parameters";
            Some(text.to_owned())
        }
        AuthorizeError::Protocol => Some("Wrong client protocol.".to_owned()),
        AuthorizeError::Told(_, ErrorCode::UnsupportedResponseType, None) => {
            Some("Unsupported response_type".to_owned())
        }
        AuthorizeError::Told(_, _, text) | AuthorizeError::Unprotected(_, text) => {
            text.as_deref().filter(|text| *text != "duplicated parameter").map(str::to_owned)
        }
        AuthorizeError::Unreadable(Unreadable::MaxAge)
        | AuthorizeError::RequestObject(_)
        | AuthorizeError::PushedGone
        | AuthorizeError::Claims => Some(error.to_string()),
        _ => None,
    }
}

/// Returns the request's parameters for the event, as far as they were validated.
fn wishes<'a>(params: &'a Params, error: &AuthorizeError) -> Vec<(&'static str, &'a str)> {
    let code = match error {
        AuthorizeError::RedirectUri => {
            return params.standard("redirect_uri").map(|uri| ("redirect_uri", uri)).into_iter().collect();
        }
        AuthorizeError::Told(_, code, _) => *code,
        AuthorizeError::Unprotected(..) | AuthorizeError::Policy(Some(_), _) => ErrorCode::InvalidRequest,
        _ => return Vec::new(),
    };
    let sent = params.standard("response_type");
    let mode = sent
        .and_then(ResponseType::parse)
        .and_then(|kind| ResponseMode::parse(params.standard("response_mode"), kind));
    let uri = params.standard("redirect_uri").filter(|_| code == ErrorCode::UnauthorizedClient);
    let wishes =
        [sent.map(|sent| ("response_type", sent)), mode.map(|mode| ("response_mode", mode.event_word()))];
    wishes.into_iter().flatten().chain(uri.map(|uri| ("redirect_uri", uri))).collect()
}
