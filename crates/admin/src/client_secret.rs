//! What a client proves itself with, and its service account.

use keyraft_core::realms::MASKED;
use serde_json::json;

use crate::{
    client_policies,
    context::{Context, told},
    error::Error,
    reply::Reply,
    representation,
};

/// `GET …/client-secret`. A secret that opens more authority than the caller has is masked.
pub(crate) async fn read(cx: Context) -> Result<Reply, Error> {
    let view = cx.client().await?;
    let client = &view.client;
    if client.public_client {
        return Ok(Reply::Json(json!({"type": "secret"})));
    }
    let covers = cx.core.has_all_permissions_of_client(&cx.realm, client, &cx.actor).await?;
    Ok(Reply::Json(match &client.secret {
        None => json!({"type": "secret"}),
        Some(_) if !covers => json!({"type": "secret", "value": MASKED}),
        Some(secret) => json!({"type": "secret", "value": secret}),
    }))
}

/// `POST …/client-secret`: a new one.
pub(crate) async fn regenerate(cx: Context) -> Result<Reply, Error> {
    let view = cx.client().await?;
    told("*", || json!({"type": "secret", "value": MASKED}));
    client_policies::updater(&cx).await?.check_new_secret(&cx.realm, &view.client)?;
    let secret = cx.core.renew_client_secret(&cx.realm, &view, &cx.actor).await?;
    Ok(Reply::Json(json!({"type": "secret", "value": secret})))
}

/// `GET …/client-secret/rotated`: this release keeps no old secrets.
pub(crate) async fn rotated(cx: Context) -> Result<Reply, Error> {
    cx.client().await?;
    Err(Error::not_found("Client does not have a rotated secret"))
}

/// `DELETE …/client-secret/rotated`.
pub(crate) async fn drop_rotated(cx: Context) -> Result<Reply, Error> {
    let view = cx.client().await?;
    told("*", || json!({"type": "secret", "value": MASKED}));
    cx.core.drop_rotated_secret(&cx.realm, &view.client.id).await?;
    Ok(Reply::Nothing)
}

/// `GET …/service-account-user`.
pub(crate) async fn service_account(cx: Context) -> Result<Reply, Error> {
    let view = cx.client().await?;
    let client = &view.client;
    if !client.service_accounts_enabled {
        let sentence = format!("Service account not enabled for the client '{}'", client.client_id);
        return Err(Error::plain(sentence));
    }
    let gone =
        || Error::plain("The client's service account was deleted: update the client to make a new one");
    let account = cx.core.service_account(&cx.realm, &client.id).await?.ok_or_else(gone)?;
    Ok(Reply::Json(representation::user(&cx.realm, &account.user, Some(false)).into()))
}
