//! `users/{id}/federated-identity`: the identity provider accounts that a user is linked to.

use http::StatusCode;
use keyraft_core::{Error as CoreError, links};
use serde_json::json;

use crate::{context::Context, error::Error, reply::Reply};

/// `GET …`.
pub(crate) async fn list(cx: Context) -> Result<Reply, Error> {
    let record = cx.user().await?;
    let links = links::of_user(&cx.realm, &record.user);
    Ok(Reply::Json(json!(links)))
}

/// `POST …/{provider}`.
pub(crate) async fn add(cx: Context) -> Result<Reply, Error> {
    let record = cx.user().await?;
    let input = cx.input()?;
    let provider = cx.parameter("provider");
    let linked = cx.core.link_user(&cx.actor, &cx.realm, &record, provider, &input).await;
    linked.map_err(|error| match error {
        CoreError::Conflict { .. } => {
            let sentence = "User is already linked with provider".to_owned();
            Error::Message(StatusCode::CONFLICT, sentence)
        }
        other => other.into(),
    })?;
    Ok(Reply::Nothing)
}

/// `DELETE …/{provider}`.
pub(crate) async fn remove(cx: Context) -> Result<Reply, Error> {
    let record = cx.user().await?;
    let unlinked = cx.core.unlink_user(&cx.actor, &cx.realm, &record, cx.parameter("provider")).await;
    unlinked.map_err(|error| match error {
        CoreError::NotFound(_) => Error::not_found("Link not found"),
        other => other.into(),
    })?;
    Ok(Reply::Nothing)
}
