//! `identity-provider/instances/{alias}/mappers`.

use keyraft_core::{Error as CoreError, brokers};
use keyraft_model::Rest;
use serde_json::{Map, Value, json};

use super::found;
use crate::{
    components,
    context::Context,
    error::Error,
    json::{self, Fault, Object},
    reply::Reply,
};

/// `GET …/mapper-types`: the mappers that the provider can have.
pub(crate) async fn types(cx: Context) -> Result<Reply, Error> {
    let kind = brokers::provider(brokers::kind(found(&cx)?));
    let mut shown = Map::new();
    for id in kind.into_iter().flat_map(|provider| &provider.mappers) {
        let Some(mapper) = brokers::mapper_type(id) else { continue };
        let properties = mapper.properties.iter().map(components::property).collect::<Value>();
        let of_type = json!({
            "id": id,
            "name": mapper.name,
            "category": mapper.category,
            "helpText": "",
            "properties": properties,
        });
        shown.insert(id.clone(), of_type);
    }
    Ok(Reply::Json(shown.into()))
}

fn unknown() -> Error {
    Error::not_found("Model not found")
}

/// The mapper of the path.
fn mapper(cx: &Context) -> Result<&Rest, Error> {
    found(cx)?;
    brokers::find_mapper(&cx.realm.realm, cx.parameter("id")).ok_or_else(unknown)
}

/// `GET …/mappers`.
pub(crate) async fn list(cx: Context) -> Result<Reply, Error> {
    let alias = brokers::alias(found(&cx)?).to_owned();
    let mappers = brokers::mappers_of(&cx.realm.realm, &alias);
    Ok(Reply::Json(mappers.cloned().map(Value::from).collect()))
}

/// `GET …/mappers/{id}`.
pub(crate) async fn read(cx: Context) -> Result<Reply, Error> {
    Ok(Reply::Json(mapper(&cx)?.clone().into()))
}

fn given(cx: &Context) -> Result<Object, Error> {
    match cx.object("IdentityProviderMapperRepresentation") {
        Err(Error::Body(Fault::Empty)) => Err(Error::confused()),
        read => read,
    }
}

/// `POST …/mappers`.
pub(crate) async fn create(cx: Context) -> Result<Reply, Error> {
    let kind = brokers::kind(found(&cx)?).to_owned();
    let given = given(&cx)?;
    let made = cx.core.add_broker_mapper(&cx.realm, &given, &cx.actor).await;
    let id = made.map_err(|error| match error {
        CoreError::Conflict { what: "broker mapper", name } => {
            Error::message(format!("Failed to add mapper '{name}' to identity provider [{kind}]."))
        }
        other => other.into(),
    })?;
    Ok(cx.created(&id))
}

/// `PUT …/mappers/{id}`: the whole, with its id.
pub(crate) async fn update(cx: Context) -> Result<Reply, Error> {
    let id = json::text(mapper(&cx)?, "id").unwrap_or_default().to_owned();
    let given = given(&cx)?;
    if json::text(&given, "id") != Some(id.as_str()) {
        return Err(Error::confused());
    }
    cx.core.update_broker_mapper(&cx.realm, &id, &given, &cx.actor).await?;
    Ok(Reply::Nothing)
}

/// `DELETE …/mappers/{id}`.
pub(crate) async fn delete(cx: Context) -> Result<Reply, Error> {
    let id = json::text(mapper(&cx)?, "id").unwrap_or_default().to_owned();
    cx.core.remove_broker_mapper(&cx.realm, &id).await?;
    Ok(Reply::Nothing)
}
