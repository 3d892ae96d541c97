//! `identity-provider/instances/{alias}/mappers`.

use keyraft_core::{
    Error as CoreError,
    brokers::{self, IdentityProviderMapperInput},
};
use keyraft_model::IdentityProviderMapper;
use serde_json::{Map, Value, json};

use super::found;
use crate::{components, context::Context, error::Error, json::Fault, reply::Reply};

/// `GET …/mapper-types`: the mappers that the provider can have.
pub(crate) async fn types(cx: Context) -> Result<Reply, Error> {
    let kind = brokers::provider(&found(&cx)?.provider_id);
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

/// Returns the mapper in the path.
fn mapper(cx: &Context) -> Result<IdentityProviderMapper, Error> {
    found(cx)?;
    brokers::find_mapper(&cx.realm.realm, cx.parameter("id")).ok_or_else(unknown)
}

/// `GET …/mappers`.
pub(crate) async fn list(cx: Context) -> Result<Reply, Error> {
    let alias = found(&cx)?.alias;
    let mappers = brokers::mappers_of(&cx.realm.realm, &alias);
    Ok(Reply::Json(mappers.map(|mapper| json!(mapper)).collect()))
}

/// `GET …/mappers/{id}`.
pub(crate) async fn read(cx: Context) -> Result<Reply, Error> {
    Ok(Reply::Json(json!(mapper(&cx)?)))
}

fn given(cx: &Context) -> Result<IdentityProviderMapperInput, Error> {
    match cx.input() {
        Err(Error::Body(Fault::Empty)) => Err(Error::confused()),
        read => read,
    }
}

/// `POST …/mappers`.
pub(crate) async fn create(cx: Context) -> Result<Reply, Error> {
    let kind = found(&cx)?.provider_id;
    let given = given(&cx)?;
    let made = cx.core.add_broker_mapper(&cx.actor, &cx.realm, &given).await;
    let id = made.map_err(|error| match error {
        CoreError::Conflict { what: "broker mapper", name } => {
            Error::message(format!("Failed to add mapper '{name}' to identity provider [{kind}]."))
        }
        other => other.into(),
    })?;
    Ok(cx.created(&id))
}

/// `PUT …/mappers/{id}`: expects the full representation, including the id.
pub(crate) async fn update(cx: Context) -> Result<Reply, Error> {
    let id = mapper(&cx)?.id;
    let given = given(&cx)?;
    if given.id.as_deref() != Some(id.as_str()) {
        return Err(Error::confused());
    }
    cx.core.update_broker_mapper(&cx.actor, &cx.realm, &id, &given).await?;
    Ok(Reply::Nothing)
}

/// `DELETE …/mappers/{id}`.
pub(crate) async fn delete(cx: Context) -> Result<Reply, Error> {
    let id = mapper(&cx)?.id;
    cx.core.remove_broker_mapper(&cx.actor, &cx.realm, &id).await?;
    Ok(Reply::Nothing)
}
