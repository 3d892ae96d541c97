//! `deleted-clients`: the clients that can be restored.

use serde_json::json;

use crate::{context::Context, error::Error, query::DEFAULT_MAX, reply::Reply};

/// `GET deleted-clients`.
pub(crate) async fn list(cx: Context) -> Result<Reply, Error> {
    let page = cx.query.page(Some(DEFAULT_MAX))?;
    let max = page.limit().unwrap_or(i64::MAX);
    Ok(Reply::Json(json!(cx.admin.list_deleted_clients(page.offset(), max).await?)))
}

/// `POST deleted-clients/{id}/restore`.
pub(crate) async fn restore(cx: Context) -> Result<Reply, Error> {
    let restored = cx.admin.restore_client(&cx.parameter("id").into()).await?;
    Ok(Reply::Json(json!({"id": restored.id, "warnings": restored.warnings})))
}

/// `DELETE deleted-clients/{id}`.
pub(crate) async fn purge(cx: Context) -> Result<Reply, Error> {
    cx.admin.purge_deleted_client(&cx.parameter("id").into()).await?;
    Ok(Reply::NoContent)
}
