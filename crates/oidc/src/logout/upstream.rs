//! Logout with identity providers: the browser's way there and back, and their back-channel logout tokens.

use axum::{
    extract::State,
    response::{IntoResponse as _, Response},
};
use http::{StatusCode, header};
use keyraft_cluster::session::UserSession;
use keyraft_core::{Error, broker::UpstreamLogoutError};
use keyraft_model::{DurationMs, EventType, UnixMs};
use keyraft_web::{Fields, Form, Query};
use keyraft_wire::oauth::ErrorCode;
use serde::{Deserialize, Serialize};

use super::{LogoutContext, LogoutRequest, uncached};
use crate::{
    Oidc,
    error_response::{ErrorResponse, no_store},
    events::{details, event},
    pages::{self, ErrorMessage},
    realm_request::RealmRequest,
};

/// The purpose of the key that seals the `state`.
const PURPOSE: &str = "upstream sign-out";
/// The time within which the browser must return from the provider.
const RETURN_LIFESPAN: DurationMs = DurationMs::from_secs(1800);

/// The rest of a logout whose session has ended. It travels sealed in the provider's `state`.
#[derive(Debug, Serialize, Deserialize)]
struct Remainder {
    client_id: Option<String>,
    /// The validated post-logout redirect URI, with the client's `state`.
    next: Option<String>,
    expires: UnixMs,
}

impl LogoutContext<'_> {
    /// Passes the logout on to the session's provider, and returns the URL at which the browser continues it, if any.
    pub(super) async fn upstream_url(
        &self,
        ended: &[UserSession],
        request: &LogoutRequest,
        next: Option<&str>,
    ) -> Result<Option<String>, Error> {
        let Some(session) = ended.first() else { return Ok(None) };
        let remainder = Remainder {
            client_id: request.client.as_ref().map(|client| client.client.client_id.clone()),
            next: next.map(str::to_owned),
            expires: self.now.plus(RETURN_LIFESPAN),
        };
        let plain = postcard::to_allocvec(&remainder).map_err(|error| Error::Internal(error.to_string()))?;
        let (core, realm) = (&self.oidc.core, &*self.req.realm);
        let state = core.keys.derive(PURPOSE, "").seal(realm.id.as_str().as_bytes(), &plain);
        let (issuer, initiating) = (self.req.issuer.as_str(), request.initiating_idp.as_deref());
        Ok(Box::pin(core.continue_logout_upstream((realm, issuer), session, initiating, &state)).await)
    }
}

/// `GET /realms/{realm}/broker/{alias}/endpoint/logout_response`: finishes a logout. It ends no session.
pub(crate) async fn logout_response(
    State(oidc): State<Oidc>,
    req: RealmRequest,
    Query(query): Query,
) -> Response {
    uncached(resume(&oidc, &req, &query).await.unwrap_or_else(|error| pages::failure(&req, &query, &error)))
}

async fn resume(oidc: &Oidc, req: &RealmRequest, query: &Fields) -> Result<Response, Error> {
    let cx = LogoutContext::find(oidc, req, query).await?;
    let keys = oidc.core.keys.derive(PURPOSE, "");
    let plain =
        query.filled("state").and_then(|state| keys.open(req.realm.id.as_str().as_bytes(), state).ok());
    let remainder = plain.and_then(|plain| postcard::from_bytes::<Remainder>(&plain).ok());
    let Some(remainder) = remainder.filter(|remainder| cx.now < remainder.expires) else {
        let mut event = event(req, EventType::LogoutError, None);
        event.error = Some("user_session_not_found".to_owned());
        oidc.core.events.emit(&event);
        return Ok(pages::error(
            req,
            query,
            ErrorMessage::bad_request("identityProviderUnexpectedErrorMessage"),
        ));
    };
    let client = match &remainder.client_id {
        Some(id) => oidc.core.client(&req.realm, id).await?,
        None => None,
    };
    Ok(cx.leave(client.as_deref(), remainder.next))
}

/// `POST …/logout/backchannel-logout`: ends the sessions that a provider's logout token names.
pub(crate) async fn from_upstream(State(oidc): State<Oidc>, req: RealmRequest, Form(form): Form) -> Response {
    let Some(token) = form.get("logout_token") else {
        return refuse(&oidc, &req, "No logout token".to_owned());
    };
    match Box::pin(oidc.core.accept_upstream_logout((&req.realm, &req.issuer), token)).await {
        Ok(ended) => {
            for session in ended {
                let mut event = event(&req, EventType::Logout, None);
                (event.user_id, event.session_id) = (Some(session.user.to_string()), Some(session.sid));
                oidc.core.events.emit(&event);
            }
            no_store((StatusCode::OK, [(header::CONTENT_TYPE, "application/json")]).into_response())
        }
        Err(UpstreamLogoutError::Failure(error)) => ErrorResponse::failure(&error).into_response(),
        Err(refusal) => refuse(&oidc, &req, refusal.to_string()),
    }
}

fn refuse(oidc: &Oidc, req: &RealmRequest, reason: String) -> Response {
    let mut event = event(req, EventType::LogoutError, None);
    event.error = Some("invalid_token".to_owned());
    event.details = details([("reason", reason.as_str())]);
    oidc.core.events.emit(&event);
    ErrorResponse::bad_request(ErrorCode::InvalidRequest, reason).into_response()
}
