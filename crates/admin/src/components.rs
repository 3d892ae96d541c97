//! `components`: a realm's configured providers, including key providers.

use keyraft_core::{
    Error as CoreError,
    components::{self, ComponentInput},
};
use keyraft_model::{Component, ComponentId};
use serde_json::{Value, json};

use crate::{
    context::Context,
    error::Error,
    json::{Fault, Object},
    reply::Reply,
    representation::plain,
};

/// `GET components`. With a `type` but no `parent`, lists the direct children of the realm.
pub(crate) async fn list(cx: Context) -> Result<Reply, Error> {
    let is =
        |name: &str, value: Option<&str>| cx.query.filled(name).is_none_or(|wanted| value == Some(wanted));
    let found = cx.realm.components.iter().filter(|component| {
        let is_below = match (cx.query.filled("parent"), cx.query.filled("type")) {
            (Some(parent), _) => component.parent_id == parent,
            (None, Some(_)) => component.parent_id == cx.realm.realm.id.as_str(),
            (None, None) => true,
        };
        is_below
            && is("type", Some(&component.provider_type))
            && is("providerId", Some(&component.provider_id))
            && is("name", component.name.as_deref())
    });
    Ok(Reply::Json(found.map(shown).collect::<Value>()))
}

fn found(cx: &Context) -> Result<&Component, Error> {
    let found = cx.realm.components.iter().find(|component| component.id.as_str() == cx.parameter("id"));
    found.ok_or_else(|| Error::not_found("Could not find component"))
}

/// `GET components/{id}`.
pub(crate) async fn read(cx: Context) -> Result<Reply, Error> {
    Ok(Reply::Json(shown(found(&cx)?)))
}

/// Reads the body. A missing body is a 400 here and a 500 in Keycloak.
fn given(cx: &Context) -> Result<ComponentInput, Error> {
    match cx.input() {
        Err(Error::Body(Fault::Empty)) => Err(Error::confused()),
        read => read,
    }
}

/// `POST components`.
pub(crate) async fn create(cx: Context) -> Result<Reply, Error> {
    let given = given(&cx)?;
    let component = cx.core.create_component(&cx.actor, &cx.realm, &given).await.map_err(refused)?;
    Ok(cx.created(component.id.as_str()))
}

/// `PUT components/{id}`.
pub(crate) async fn update(cx: Context) -> Result<Reply, Error> {
    let id: ComponentId = found(&cx)?.id.clone();
    let given = given(&cx)?;
    if given.provider_id.is_none() || given.provider_type.is_none() {
        return Err(Error::confused());
    }
    cx.core.update_component(&cx.actor, &cx.realm, &id, &given).await.map_err(refused)?;
    Ok(Reply::Nothing)
}

/// `DELETE components/{id}`.
pub(crate) async fn delete(cx: Context) -> Result<Reply, Error> {
    let id = found(&cx)?.id.clone();
    cx.core.delete_component(&cx.actor, &cx.realm, &id).await?;
    Ok(Reply::Nothing)
}

fn refused(error: CoreError) -> Error {
    match error {
        CoreError::Invalid { field, rule } if field == "providerId" => Error::plain(rule),
        other => other.into(),
    }
}

/// `GET components/{id}/sub-component-types`: the providers that can be created below a component.
pub(crate) async fn sub_types(cx: Context) -> Result<Reply, Error> {
    found(&cx).map_err(|_| Error::not_found("Could not find parent component"))?;
    let kind = cx.query.filled("type").ok_or_else(|| Error::plain("must specify a subtype"))?;
    let providers = components::of_type(kind).ok_or_else(Error::confused)?;
    Ok(Reply::Json(described(providers)))
}

/// Represents providers by their ids and configuration properties.
pub(crate) fn described(providers: &[components::Provider]) -> Value {
    let shown = providers.iter().map(|provider| {
        let properties = provider.properties.iter().map(property).collect::<Value>();
        json!({"id": provider.id, "helpText": "", "properties": properties, "metadata": provider.metadata})
    });
    shown.collect()
}

/// Returns a configuration property with its defaults filled in.
pub(crate) fn property(property: &Object) -> Value {
    let mut shown = property.clone();
    shown.entry("helpText").or_insert_with(|| "".into());
    for name in ["secret", "required", "readOnly"] {
        shown.entry(name).or_insert(Value::Bool(false));
    }
    shown.into()
}

/// Represents a component with its configuration, without revealing secret values.
pub(crate) fn shown(component: &Component) -> Value {
    plain(&components::masked(component)).into()
}
