//! `user-storage` and LDAP operations. This release has no user federation, so they respond as Keycloak does for a
//! missing or unreachable directory.

use keyraft_core::realm::federation::USER_STORAGE;
use keyraft_model::Component;
use serde_json::json;

use crate::{context::Context, error::Error, json as body, reply::Reply};

fn storage(cx: &Context, variable: &str) -> Result<Component, Error> {
    let id = cx.parameter(variable);
    let found = cx.realm.components.iter().find(|component| component.id.as_str() == id);
    let found = found.ok_or_else(|| Error::not_found("Could not find component"))?;
    if found.provider_type == USER_STORAGE {
        Ok(found.clone())
    } else {
        Err(Error::not_found("found, but not a UserStorageProvider"))
    }
}

fn unbuilt() -> Error {
    let what = "User federation is not part of this release".to_owned();
    Error::Described(http::StatusCode::NOT_IMPLEMENTED, "Not implemented", what)
}

/// `GET user-storage/{id}/name`.
pub(crate) async fn name(cx: Context) -> Result<Reply, Error> {
    let found = storage(&cx, "id")?;
    Ok(Reply::Json(json!({"name": found.name, "id": found.id.as_str()})))
}

/// `POST user-storage/{id}/sync`.
pub(crate) async fn sync(cx: Context) -> Result<Reply, Error> {
    storage(&cx, "id")?;
    match cx.query.filled("action") {
        None => Err(Error::plain("Missing action")),
        Some("triggerFullSync" | "triggerChangedUsersSync") => Err(unbuilt()),
        Some(action) => Err(Error::plain(format!("Unknown action: {action}"))),
    }
}

/// `POST user-storage/{id}/remove-imported-users`: the provider's users are deleted.
pub(crate) async fn remove_imported(cx: Context) -> Result<Reply, Error> {
    let provider = storage(&cx, "id")?;
    cx.core.remove_linked_users(&cx.actor, &cx.realm, &provider.id).await?;
    Ok(Reply::NoContent)
}

/// `POST user-storage/{id}/unlink-users`: the provider's users become local users.
pub(crate) async fn unlink(cx: Context) -> Result<Reply, Error> {
    let provider = storage(&cx, "id")?;
    cx.core.unlink_users(&cx.actor, &cx.realm, &provider.id).await?;
    Ok(Reply::NoContent)
}

/// `POST user-storage/{parentId}/mappers/{id}/sync`.
pub(crate) async fn sync_mapper(cx: Context) -> Result<Reply, Error> {
    storage(&cx, "parentId").map_err(|_| Error::not_found("Parent model not found"))?;
    Err(unbuilt())
}

/// `POST testLDAPConnection`: validates the request but never connects.
pub(crate) async fn test(cx: Context) -> Result<Reply, Error> {
    let representation = cx.object("TestLdapConnectionRepresentation")?;
    let text = |name: &str| body::text(&representation, name).filter(|text| !text.is_empty());
    if !matches!(text("action"), Some("testConnection" | "testAuthentication")) {
        return Err(Error::message("NamingError"));
    }
    match text("connectionUrl") {
        None => Err(Error::message("UnknownError")),
        Some(address) if !["ldap://", "ldaps://"].iter().any(|scheme| address.starts_with(scheme)) => {
            Err(Error::message("MalformedURL"))
        }
        Some(_) => Err(unbuilt()),
    }
}
