//! `clients-initial-access`, and a client's registration access token.

use http::StatusCode;
use keyraft_core::{Error as CoreError, initial_access, initial_access::Introduced};
use serde_json::{Value, json};

use crate::{
    context::{Context, told},
    error::Error,
    json::Fault,
    reply::Reply,
    representation::{self, Reach},
};

/// `GET clients-initial-access`.
pub(crate) async fn list(cx: Context) -> Result<Reply, Error> {
    Ok(Reply::Json(initial_access::list(&cx.realm.realm).cloned().collect()))
}

/// `POST clients-initial-access`: the token is told this once.
pub(crate) async fn create(cx: Context) -> Result<Reply, Error> {
    let given = match cx.object("ClientInitialAccessCreatePresentation") {
        Err(Error::Body(Fault::Empty)) => return Err(Error::confused()),
        read => read?,
    };
    let issuer = cx.origin.issuer(&cx.realm.realm);
    let made = cx.core.create_initial_access(&cx.realm, &issuer, &given).await;
    let (mut entry, token) = made.map_err(|error| match error {
        CoreError::Invalid { field, rule } if field == "count" => {
            Error::Described(StatusCode::BAD_REQUEST, "Invalid value for count", rule)
        }
        CoreError::Invalid { field, rule } if field == "expiration" => {
            Error::Described(StatusCode::BAD_REQUEST, "Invalid value for expiration", rule)
        }
        other => other.into(),
    })?;
    let address = cx.below(initial_access::id(&entry));
    entry.shift_insert(1, "token".to_owned(), json!(token));
    Ok(Reply::CreatedJson(address, entry.into()))
}

/// `DELETE clients-initial-access/{id}`.
pub(crate) async fn delete(cx: Context) -> Result<Reply, Error> {
    cx.core.delete_initial_access(&cx.realm, cx.parameter("id")).await?;
    Ok(Reply::Nothing)
}

/// `POST clients/{id}/registration-access-token`: a new one, told this once.
pub(crate) async fn registration_token(cx: Context) -> Result<Reply, Error> {
    let view = cx.client().await?;
    let issuer = cx.origin.issuer(&cx.realm.realm);
    let reach = Reach { covers: false, is_management: false };
    let mut shown = representation::client(&cx.realm, &view.client, &cx.actor, reach);
    shown.shift_remove("access");
    told("ClientRepresentation", || Value::Object(shown.clone()));
    let token = cx
        .core
        .renew_registration_token(&cx.realm, &view, &issuer, Introduced::Authenticated, &cx.actor)
        .await?;
    let place = shown.keys().position(|name| name == "redirectUris").unwrap_or(shown.len());
    shown.shift_insert(place, "registrationAccessToken".to_owned(), json!(token));
    Ok(Reply::Json(shown.into()))
}
