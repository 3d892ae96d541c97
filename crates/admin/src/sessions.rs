//! Ending sessions, and what went with it in clients of old.

use keyraft_cluster::session::Kind;
use keyraft_oidc::backchannel;
use serde_json::json;

use crate::{
    admin_urls::{Word, tell},
    context::{Context, told},
    error::Error,
    reply::Reply,
};

/// `DELETE sessions/{session}`.
pub(crate) async fn end(cx: Context) -> Result<Reply, Error> {
    let sid = cx.parameter("session");
    let kind = if cx.query.flag("isOffline") == Some(true) { Kind::Offline } else { Kind::Online };
    // A session of another realm is none of this one's.
    if cx.core.sessions.find(&cx.realm, sid, kind).await?.is_none() {
        return Err(Error::not_found("Sesssion not found"));
    }
    let issuer = cx.origin.issuer(&cx.realm.realm);
    backchannel::end(&cx.core, (&cx.realm, &issuer), (sid, kind)).await?;
    Ok(Reply::Nothing)
}

/// `POST logout-all`: every session of the realm, offline ones too, as in Keycloak; tokens that are out count for
/// nothing from now on.
pub(crate) async fn logout_all(cx: Context) -> Result<Reply, Error> {
    told("*", || json!({}));
    let now = cx.core.sessions.view().await?.now();
    let not_before = json!({ "notBefore": now.secs() }).as_object().cloned().unwrap_or_default();
    cx.core.update_realm(&cx.realm, &not_before, &cx.actor).await?;
    let clients = cx.core.list_clients(&cx.realm, None, 0, None).await?;
    cx.core.log_out_realm(&cx.realm.realm.id, &clients).await?;
    Ok(Reply::Json(tell(&cx, &clients, |_| Word::Logout(now.secs())).await?))
}

/// `POST push-revocation`: clients are told from when on tokens of the realm count.
pub(crate) async fn push_revocation(cx: Context) -> Result<Reply, Error> {
    told("*", || json!({}));
    let clients = cx.core.list_clients(&cx.realm, None, 0, None).await?;
    Ok(Reply::Json(tell(&cx, &clients, |_| Word::NotBefore(cx.realm.realm.not_before)).await?))
}

/// `POST clients/{id}/push-revocation`: one is told from when on its own tokens count.
pub(crate) async fn push_client_revocation(cx: Context) -> Result<Reply, Error> {
    let view = cx.client().await?;
    Ok(Reply::Json(tell(&cx, [&view.client], |client| Word::NotBefore(client.not_before)).await?))
}

/// `GET clients/{id}/test-nodes-available`.
pub(crate) async fn test_nodes(cx: Context) -> Result<Reply, Error> {
    let view = cx.client().await?;
    told("*", || json!({}));
    Ok(Reply::Json(tell(&cx, [&view.client], |_| Word::Test).await?))
}
