//! Replaces flows so that every login sees either the old or the new version, even if a run is interrupted.
//!
//! 1. The new version is built as `<alias>~draft`, and renamed to `<alias>~next` once it is complete.
//! 2. The realm, the clients and the identity providers that use the old version are bound to it.
//! 3. The old version is deleted, and the new one gets its alias.
//!
//! A later run deletes any `~draft` flow and resumes at step 2 for any `~next` flow.

use std::collections::HashSet;

use anyhow::{Context as _, ensure};
use http::{Method, StatusCode};
use serde_json::{Value, json};

use super::{
    super::{
        catalog::path_of,
        clients::{self, OVERRIDES},
        desired::{fields, text, without},
        pass::Pass,
        providers::{self, FLOW_FIELDS, PROVIDERS},
        server::{has_status, segment},
        settings::{self, BINDINGS},
    },
    FLOWS, read,
    tree::{Differences, Flow, Step},
};

/// The suffix of a top-level flow that is being built.
pub(super) const DRAFT: &str = "~draft";
/// The suffix of a complete flow, sub-flow or configuration whose alias the old version still has.
pub(super) const NEXT: &str = "~next";

pub(super) fn flow_path(flow: &Flow) -> String {
    format!("{FLOWS}/{}", segment(&flow.id))
}

/// Builds a flow under a temporary alias. `taken` has the aliases of the server's flows.
pub(super) async fn stage(
    pass: &mut Pass<'_>,
    wanted: &Flow,
    taken: &mut HashSet<String>,
) -> anyhow::Result<()> {
    let mut flow = wanted.clone();
    flow.alias.push_str(DRAFT);
    flow.edit(&mut |flow| {
        while !taken.insert(flow.alias.clone()) {
            flow.alias.push_str(NEXT);
        }
        // The order of steps with equal priorities is undefined.
        let mut lowest = i64::MIN;
        for step in &mut flow.steps {
            step.priority = step.priority.max(lowest);
            lowest = step.priority.saturating_add(1);
        }
    });
    let mut head = flow.body(true);
    head["builtIn"] = false.into();
    flow.id = pass.write(Method::POST, FLOWS, &head).await?;
    add_steps(pass, &mut flow).await?;
    head["id"] = flow.id.clone().into();
    let built = read::one(pass, &head).await?.context("the server does not list the steps of a new flow")?;
    for (wanted, has) in flow.all_steps().into_iter().zip(built.all_steps()) {
        if wanted.requirement != has.requirement {
            require(pass, &flow.alias, has, &wanted.requirement).await?;
        }
    }
    for below in flow.flows().into_iter().skip(1).filter(|below| below.built_in == Some(true)) {
        pass.write(Method::PUT, &flow_path(below), &below.body(false)).await?;
    }
    let built = read::one(pass, &head).await?.context("the server does not list the steps of a new flow")?;
    let differences = Differences::between(&Flow { built_in: Some(false), ..flow.clone() }, &built).lines;
    ensure!(
        differences.is_empty(),
        "the server built the flow {} differently: {differences:?}",
        wanted.alias
    );
    flow.alias = format!("{}{NEXT}", wanted.alias);
    pass.write(Method::PUT, &flow_path(&flow), &flow.body(true)).await.map(drop)
}

/// Adds the steps of an empty flow, and records the IDs and aliases that they get.
async fn add_steps(pass: &mut Pass<'_>, flow: &mut Flow) -> anyhow::Result<()> {
    let path = read::steps_path(&flow.alias);
    for step in &mut flow.steps {
        let mut body = json!({ "provider": step.authenticator, "priority": step.priority });
        if let Some(below) = &mut step.flow {
            body["alias"] = below.alias.clone().into();
            body["description"] = below.description.clone().unwrap_or_default().into();
            body["type"] = below.provider.clone().into();
            below.id = pass.write(Method::POST, &format!("{path}/flow"), &body).await?;
            Box::pin(add_steps(pass, below)).await?;
        } else {
            let id = pass.write(Method::POST, &format!("{path}/execution"), &body).await?;
            if let Some(config) = &mut step.config {
                configure(pass, &id, config).await?;
            }
        }
    }
    Ok(())
}

/// Gives a step a new configuration, under a temporary alias if another one has the alias.
pub(super) async fn configure(pass: &mut Pass<'_>, step: &str, config: &mut Value) -> anyhow::Result<String> {
    /// The number of steps that may share one configuration.
    const ATTEMPTS: usize = 20;
    let path = format!("authentication/executions/{}/config", segment(step));
    let mut result = pass.write(Method::POST, &path, &without(config, &["id"])).await;
    for _ in 0..ATTEMPTS {
        if !has_status(&result, StatusCode::CONFLICT) {
            break;
        }
        config["alias"] = format!("{}{NEXT}", text(config, "alias")).into();
        result = pass.write(Method::POST, &path, &without(config, &["id"])).await;
    }
    result
}

pub(super) async fn require(
    pass: &mut Pass<'_>,
    top: &str,
    step: &Step,
    requirement: &str,
) -> anyhow::Result<()> {
    let body = json!({ "id": step.id, "requirement": requirement, "priority": step.priority });
    pass.write(Method::PUT, &read::steps_path(top), &body).await.map(drop)
}

/// Deletes a top-level flow with everything below it.
pub(super) async fn delete(pass: &mut Pass<'_>, flow: &Flow) -> anyhow::Result<()> {
    if flow.built_in == Some(true) {
        let body = Flow { built_in: Some(false), ..flow.clone() }.body(true);
        pass.write(Method::PUT, &flow_path(flow), &body).await?;
    }
    pass.write(Method::DELETE, &flow_path(flow), &Value::Null).await.map(drop)
}

/// Deletes all drafts, and replaces each old version with its complete new flow.
pub(super) async fn activate(pass: &mut Pass<'_>) -> anyhow::Result<()> {
    let flows = read::all(pass).await?;
    let mut replaced = Vec::new();
    for flow in &flows {
        if flow.alias.ends_with(DRAFT) {
            replaced.push(flow);
        } else if let Some(next) =
            flows.iter().find(|next| next.alias.strip_suffix(NEXT) == Some(&flow.alias))
        {
            rebind(pass, flow, next).await?;
            replaced.push(flow);
        }
    }
    for flow in &replaced {
        delete(pass, flow).await?;
    }
    let remaining = flows.iter().filter(|flow| !replaced.iter().any(|old| old.id == flow.id));
    let mut taken: HashSet<&str> = remaining.flat_map(Flow::flows).map(|flow| flow.alias.as_str()).collect();
    for top in flows.iter().filter(|flow| flow.alias.ends_with(NEXT)) {
        for config in top.all_steps().iter().filter_map(|step| step.config.as_ref()) {
            if text(config, "alias").ends_with(NEXT) {
                let mut renamed = config.clone();
                renamed["alias"] = text(config, "alias").trim_end_matches(NEXT).into();
                pass.write(Method::PUT, &path_of("authentication/config", config), &renamed).await?;
            }
        }
        // The top-level flow is renamed last, because its suffix marks the replacement as unfinished.
        for flow in top.flows().into_iter().rev() {
            let alias = flow.alias.trim_end_matches(NEXT);
            if taken.insert(alias) {
                let body = Flow { alias: alias.to_owned(), ..flow.clone() }.body(flow.id == top.id);
                pass.write(Method::PUT, &flow_path(flow), &body).await?;
            }
        }
    }
    for list in [FLOWS, "clients", PROVIDERS] {
        pass.forget(list);
    }
    Ok(())
}

/// Rebinds everything that uses one flow to another.
pub(super) async fn rebind(pass: &mut Pass<'_>, old: &Flow, new: &Flow) -> anyhow::Result<()> {
    let moved = |object: &Value, names: &[&str], (old, new): (&str, &str)| -> Option<Value> {
        let bound = fields(object)
            .filter(|(name, flow)| *flow == old && (names.is_empty() || names.contains(&name.as_str())));
        let changes: serde_json::Map<_, _> = bound.map(|(name, _)| (name.clone(), new.into())).collect();
        (!changes.is_empty()).then(|| changes.into())
    };
    let realm = pass.read("").await?;
    if let Some(changes) = moved(&realm, &BINDINGS, (&old.alias, &new.alias)) {
        settings::update(pass, &changes, &realm).await?;
    }
    for client in pass.list("clients").await? {
        if let Some(changes) = moved(&client[OVERRIDES], &[], (&old.id, &new.id)) {
            clients::put(pass, &client, &json!({ OVERRIDES: changes })).await?;
        }
    }
    for provider in pass.list(PROVIDERS).await? {
        if let Some(changes) = moved(&provider, &FLOW_FIELDS, (&old.alias, &new.alias)) {
            providers::put(pass, super::super::diff::merged(&provider, &changes)).await?;
        }
    }
    Ok(())
}
