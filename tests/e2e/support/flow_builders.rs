//! Builders for the flows of a realm representation.

use serde_json::{Value, json};

/// An execution that runs an authenticator or a condition.
pub(crate) fn step(authenticator: &str, requirement: &str) -> Value {
    json!({ "authenticator": authenticator, "requirement": requirement, "autheticatorFlow": false })
}

/// The same with a configuration of the realm, by its alias.
pub(crate) fn configured(authenticator: &str, requirement: &str, config: &str) -> Value {
    let mut step = step(authenticator, requirement);
    step["authenticatorConfig"] = json!(config);
    step
}

/// An execution that runs another flow.
pub(crate) fn part(flow: &str, requirement: &str) -> Value {
    json!({ "flowAlias": flow, "requirement": requirement, "autheticatorFlow": true })
}

/// A flow of these executions, in their order; one that others run is no top-level flow.
pub(crate) fn flow(alias: &str, is_top: bool, mut executions: Vec<Value>) -> Value {
    for (place, execution) in executions.iter_mut().enumerate() {
        execution["priority"] = json!(place * 10);
    }
    json!({
        "alias": alias, "providerId": "basic-flow", "topLevel": is_top, "builtIn": false,
        "authenticationExecutions": executions,
    })
}

/// A configuration that executions name.
#[expect(clippy::needless_pass_by_value, reason = "written where it is given")]
pub(crate) fn config(alias: &str, settings: Value) -> Value {
    json!({ "alias": alias, "config": settings })
}
