//! Configurations of steps: `authentication/config`, and those that a step is given.

use keyraft_core::{flows::FlowError, realms::MASKED};
use keyraft_model::{AuthenticatorConfig, FlowId};
use serde_json::{Value, json};

use super::{
    Sentences,
    flows::{made, may_be_alias},
    providers,
};
use crate::{
    context::Context,
    error::Error,
    json::{self, Object},
    reply::Reply,
};

fn read_new(given: &Object) -> AuthenticatorConfig {
    let members = given.get("config").and_then(Value::as_object).into_iter().flatten();
    let filled = members
        .filter_map(|(name, value)| Some((name, value.as_str()?)))
        .filter(|(_, value)| !value.is_empty());
    AuthenticatorConfig {
        id: json::text(given, "id").map(FlowId::from).unwrap_or_default(),
        alias: json::text(given, "alias").unwrap_or_default().to_owned(),
        config: filled.map(|(name, value)| (name.clone(), value.to_owned())).collect(),
        ..AuthenticatorConfig::default()
    }
}

fn sentences(verb: &'static str, alias: &str) -> Sentences {
    Sentences {
        no_alias: verb,
        taken: format!("Authentication execution configuration {alias} already exists"),
        ..Sentences::default()
    }
}

const NO_NAME: &str = "Failed to create authentication execution configuration with empty alias name";

/// `POST executions/{executionId}/config`: instead of the one that the step has.
pub(crate) async fn create(cx: Context) -> Result<Reply, Error> {
    let given = cx.object("AuthenticatorConfigRepresentation")?;
    let (config, step) = (read_new(&given), FlowId::from(cx.parameter("executionId")));
    may_be_alias(&config.alias)?;
    let sentences = sentences(NO_NAME, &config.alias);
    if config.alias.is_empty() {
        return Err(sentences.say(FlowError::NoAlias));
    }
    let made =
        cx.core.change_flows(&cx.realm, |flows| flows.configure(&step, config.clone()).inspect(made)).await;
    Ok(cx.created(made.map_err(|error| sentences.say(error))?.as_str()))
}

/// `POST config`: one that no step has.
pub(crate) async fn create_alone(cx: Context) -> Result<Reply, Error> {
    let config = read_new(&cx.object("AuthenticatorConfigRepresentation")?);
    may_be_alias(&config.alias)?;
    let sentences = sentences(NO_NAME, &config.alias);
    let made = cx.core.change_flows(&cx.realm, |flows| flows.add_config(config.clone()).inspect(made)).await;
    Ok(cx.created(made.map_err(|error| sentences.say(error))?.as_str()))
}

fn found(cx: &Context) -> Result<&AuthenticatorConfig, Error> {
    let config = cx.realm.configs.iter().find(|config| config.id.as_str() == cx.parameter("id"));
    config.ok_or_else(|| Error::not_found("Could not find authenticator config"))
}

/// `GET config/{id}`, and below a step. Keys that no provider describes may be secrets and are masked, as in Keycloak.
pub(crate) async fn read(cx: Context) -> Result<Reply, Error> {
    let mut config = found(&cx)?.clone();
    for (_, value) in config.config.iter_mut().filter(|(name, _)| !providers::is_open(name)) {
        MASKED.clone_into(value);
    }
    Ok(Reply::Json(json!(config)))
}

/// `PUT config/{id}`. What comes masked stays as it is.
pub(crate) async fn update(cx: Context) -> Result<Reply, Error> {
    let given = cx.object("AuthenticatorConfigRepresentation")?;
    let stored = found(&cx)?;
    let mut config = AuthenticatorConfig { id: FlowId::from(cx.parameter("id")), ..read_new(&given) };
    may_be_alias(&config.alias)?;
    if config.alias.is_empty() {
        config.alias.clone_from(&stored.alias);
    }
    for (name, value) in config.config.iter_mut().filter(|(_, value)| *value == MASKED) {
        value.clone_from(stored.config.get(name).unwrap_or(&String::new()));
    }
    config.config.retain(|_, value| !value.is_empty());
    let done = cx.core.change_flows(&cx.realm, |flows| flows.reconfigure(config.clone())).await;
    done.map_err(|error| Sentences::default().say(error))?;
    Ok(Reply::Nothing)
}

/// `DELETE config/{id}`.
pub(crate) async fn delete(cx: Context) -> Result<Reply, Error> {
    let id = FlowId::from(cx.parameter("id"));
    let done = cx.core.change_flows(&cx.realm, |flows| flows.unconfigure(&id)).await;
    done.map_err(|error| Sentences::default().say(error))?;
    Ok(Reply::Nothing)
}
