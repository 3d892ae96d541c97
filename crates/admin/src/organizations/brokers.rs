//! `organizations/{org-id}/identity-providers`: where the members of an organization sign in.

use http::StatusCode;
use keyraft_core::{brokers, organizations};
use keyraft_model::Rest;
use serde_json::Value;

use super::found;
use crate::{context::Context, error::Error, reply::Reply};

const UNKNOWN: &str = "Identity provider not found with the given alias";
pub(super) const FOREIGN: &str = "Identity provider not associated with the organization";

/// The text of a body that is one word: with quotes around it or without, as Keycloak takes it.
pub(super) fn word(body: &[u8]) -> String {
    String::from_utf8_lossy(body).trim().replace('"', "")
}

/// The organization's provider of the path.
pub(super) fn own<'a>(cx: &'a Context, sentence: &str) -> Result<&'a Rest, Error> {
    let organization = found(cx)?;
    let broker = brokers::find_by_alias_or_id(&cx.realm.realm, cx.parameter("alias"));
    let own = broker.filter(|broker| organizations::of_broker(broker) == Some(organization.id.as_str()));
    own.ok_or_else(|| Error::Message(StatusCode::NOT_FOUND, sentence.to_owned()))
}

/// `GET …`: by alias.
pub(crate) async fn list(cx: Context) -> Result<Reply, Error> {
    let organization = found(&cx)?;
    let own = organizations::brokers_of(&cx.realm, &organization.id);
    Ok(Reply::Json(own.map(|broker| Value::from(brokers::shown(broker, false))).collect()))
}

/// `POST …`: the body is the alias or `internalId` of a provider of the realm, with quotes or without.
pub(crate) async fn add(cx: Context) -> Result<Reply, Error> {
    cx.takes("application/json")?;
    let organization = found(&cx)?;
    let broker = brokers::find_by_alias_or_id(&cx.realm.realm, &word(&cx.body));
    let broker = broker.ok_or_else(|| Error::message(UNKNOWN))?;
    let alias = brokers::alias(broker).to_owned();
    match organizations::of_broker(broker) {
        None => {}
        Some(id) if id == organization.id.as_str() => {
            let sentence = "Identity provider already associated to the organization".to_owned();
            return Err(Error::Message(StatusCode::CONFLICT, sentence));
        }
        Some(_) => {
            return Err(Error::message("Identity provider already associated with a different organization"));
        }
    }
    cx.core.set_broker_organization(&cx.realm, &alias, Some(&organization.id)).await?;
    Ok(Reply::Nothing)
}

/// `GET …/{alias}`.
pub(crate) async fn read(cx: Context) -> Result<Reply, Error> {
    let broker = own(&cx, FOREIGN)?;
    Ok(Reply::Json(brokers::shown(broker, false).into()))
}

/// `DELETE …/{alias}`.
pub(crate) async fn remove(cx: Context) -> Result<Reply, Error> {
    cx.core.set_broker_organization(&cx.realm, brokers::alias(own(&cx, UNKNOWN)?), None).await?;
    Ok(Reply::Nothing)
}
