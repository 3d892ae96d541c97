//! `organizations/{org-id}/identity-providers`: the identity providers that an organization's members sign in with.

use http::StatusCode;
use keyraft_core::{brokers, organizations};
use keyraft_model::IdentityProvider;
use serde_json::Value;

use super::found;
use crate::{context::Context, error::Error, reply::Reply};

const UNKNOWN: &str = "Identity provider not found with the given alias";
pub(super) const FOREIGN: &str = "Identity provider not associated with the organization";

/// Reads a body that is a single string, with or without quotes, as Keycloak does.
pub(super) fn word(body: &[u8]) -> String {
    String::from_utf8_lossy(body).trim().replace('"', "")
}

/// Returns the provider in the path if it belongs to the organization.
pub(super) fn own(cx: &Context, sentence: &str) -> Result<IdentityProvider, Error> {
    let organization = found(cx)?;
    let broker = brokers::find_by_alias_or_id(&cx.realm.realm, cx.parameter("alias"));
    let own = broker.filter(|broker| broker.belongs_to(&organization.id));
    own.ok_or_else(|| Error::Message(StatusCode::NOT_FOUND, sentence.to_owned()))
}

/// `GET …`: sorted by alias.
pub(crate) async fn list(cx: Context) -> Result<Reply, Error> {
    let organization = found(&cx)?;
    let own = organizations::identity_providers_of(&cx.realm, &organization.id);
    Ok(Reply::Json(own.map(|broker| Value::from(brokers::shown(&broker, false))).collect()))
}

/// `POST …`: the body is the alias or `internalId` of a provider of the realm, with quotes or without.
pub(crate) async fn add(cx: Context) -> Result<Reply, Error> {
    cx.takes("application/json")?;
    let organization = found(&cx)?;
    cx.core
        .link_organization_identity_provider(&cx.actor, &cx.realm, &organization.id, &word(&cx.body))
        .await?;
    Ok(Reply::Nothing)
}

/// `GET …/{alias}`.
pub(crate) async fn read(cx: Context) -> Result<Reply, Error> {
    let broker = own(&cx, FOREIGN)?;
    Ok(Reply::Json(brokers::shown(&broker, false).into()))
}

/// `DELETE …/{alias}`.
pub(crate) async fn remove(cx: Context) -> Result<Reply, Error> {
    own(&cx, UNKNOWN)?;
    cx.core
        .unlink_organization_identity_provider(&cx.actor, &cx.realm, &found(&cx)?.id, cx.parameter("alias"))
        .await?;
    Ok(Reply::Nothing)
}
