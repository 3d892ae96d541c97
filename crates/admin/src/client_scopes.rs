//! `client-scopes`.

use keyraft_core::identity::actor::AdminResource;
use keyraft_management::client_scopes::ClientScopeInput;
use keyraft_realm::{admin_roles::Permission, representation::input::Input};
use serde_json::{Value, json};

use crate::{context::Context, error::Error, json as body, nulls, reply::Reply, representation};

const UNKNOWN: &str = "Could not find client scope";

/// `GET client-scopes`. A caller who may only query clients gets an empty list.
pub(crate) async fn list(cx: Context) -> Result<Reply, Error> {
    if !cx.may(Permission::ViewClients, AdminResource::AllClients) {
        return Ok(Reply::Json(json!([])));
    }
    Ok(Reply::Json(cx.realm.scopes.values().map(representation::client_scope).collect::<Value>()))
}

/// Reads the body, ignoring unknown fields as Keycloak does here.
fn read_body(cx: &Context) -> Result<ClientScopeInput, Error> {
    cx.require_media_type("application/json")?;
    let mut representation = body::lenient_object(&cx.body, ClientScopeInput::CLASS)?;
    nulls::strip(&mut representation);
    Ok(ClientScopeInput::from_object(representation)?)
}

/// `POST client-scopes`.
pub(crate) async fn create(cx: Context) -> Result<Reply, Error> {
    let representation = read_body(&cx)?;
    let scope = cx.admin.create_client_scope(&representation).await?;
    Ok(cx.created(scope.id.as_str()))
}

/// `GET client-scopes/{client-scope-id}`.
pub(crate) async fn read(cx: Context) -> Result<Reply, Error> {
    Ok(Reply::Json(representation::client_scope(cx.scope_from_path("client-scope-id", UNKNOWN)?)))
}

/// `PUT client-scopes/{client-scope-id}`.
pub(crate) async fn update(cx: Context) -> Result<Reply, Error> {
    let id = cx.scope_from_path("client-scope-id", UNKNOWN)?.id.clone();
    let representation = read_body(&cx)?;
    cx.admin.update_client_scope(&id, &representation).await?;
    Ok(Reply::NoContent)
}

/// `DELETE client-scopes/{client-scope-id}`.
pub(crate) async fn delete(cx: Context) -> Result<Reply, Error> {
    let id = cx.scope_from_path("client-scope-id", UNKNOWN)?.id.clone();
    cx.admin.delete_client_scope(&id).await?;
    Ok(Reply::NoContent)
}
