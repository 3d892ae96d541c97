//! Replaces flows so that every login sees either the old or the new version, even if a run is interrupted.
//!
//! 1. The new version is built as `<alias>~draft`, and renamed to `<alias>~next` once it is complete.
//! 2. The realm, the clients and the identity providers that use the old version are bound to it.
//! 3. The old version is deleted, and the new one gets its alias.
//!
//! A later run deletes any `~draft` flow and resumes at step 2 for any `~next` flow.

use std::collections::{HashMap, HashSet};

use anyhow::{Context as _, ensure};
use http::{Method, StatusCode};
use keyraft_macros::boxed_future;
use serde_json::{Value, json};

use super::{
    super::{
        catalog::path_of,
        clients::{self, OVERRIDES},
        desired::{fields, only},
        diff,
        objects::{Client, Config, IdentityProvider},
        pass::Pass,
        providers::{self, FLOW_FIELDS, PROVIDERS},
        settings::{self, BINDINGS, FLOW_ATTRIBUTES},
    },
    CONFIGS, FLOWS, read,
    tree::{Differences, Flow, Step},
};
use crate::admin_client::{has_status, segment};

/// The suffix of a top-level flow that is being built.
const DRAFT: &str = "~draft";
/// The suffix of a complete flow, sub-flow or configuration whose alias the old version still has.
const NEXT: &str = "~next";

pub(super) fn is_temporary(flow: &Flow) -> bool {
    flow.alias.ends_with(DRAFT) || flow.alias.ends_with(NEXT)
}

pub(super) fn flow_path(flow: &Flow) -> String {
    path_of(FLOWS, &flow.id)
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
    let draft = |flow: &Flow| Flow { built_in: Some(false), ..flow.clone() };
    flow.id = pass.write(Method::POST, FLOWS, &draft(&flow).body(true)).await?;
    add_steps(pass, &mut flow).await?;
    let built =
        read::one(pass, draft(&flow)).await?.context("the server does not list the steps of a new flow")?;
    for (wanted, has) in flow.all_steps().into_iter().zip(built.all_steps()) {
        if wanted.requirement != has.requirement {
            require(pass, &flow.alias, has, &wanted.requirement).await?;
        }
    }
    for below in flow.flows().into_iter().skip(1).filter(|below| below.built_in == Some(true)) {
        pass.write(Method::PUT, &flow_path(below), &below.body(false)).await?;
    }
    let built =
        read::one(pass, draft(&flow)).await?.context("the server does not list the steps of a new flow")?;
    let differences = Differences::between(&draft(&flow), &built).lines;
    ensure!(
        differences.is_empty(),
        "the server built the flow {} differently: {differences:?}",
        wanted.alias
    );
    flow.alias = format!("{}{NEXT}", wanted.alias);
    pass.write(Method::PUT, &flow_path(&flow), &flow.body(true)).await.map(drop)
}

/// Adds the steps of an empty flow, and records the IDs and aliases that they get.
#[boxed_future]
async fn add_steps(pass: &mut Pass<'_>, flow: &mut Flow) -> anyhow::Result<()> {
    let path = read::steps_path(&flow.alias);
    for step in &mut flow.steps {
        let provider = &step.authenticator;
        let priority = step.priority;
        if let Some(below) = &mut step.flow {
            let body = json!({
                "provider": provider, "priority": priority, "alias": below.alias,
                "description": below.description.as_deref().unwrap_or_default(), "type": below.provider,
            });
            below.id = pass.write(Method::POST, &format!("{path}/flow"), &body).await?;
            add_steps(pass, below).await?;
        } else {
            let body = json!({ "provider": provider, "priority": priority });
            let id = pass.write(Method::POST, &format!("{path}/execution"), &body).await?;
            if let Some(config) = &mut step.config {
                configure(pass, &id, config).await?;
            }
        }
    }
    Ok(())
}

/// Gives a step a new configuration, under a temporary alias if another one has the alias.
pub(super) async fn configure(
    pass: &mut Pass<'_>,
    step: &str,
    config: &mut Config,
) -> anyhow::Result<String> {
    /// The number of steps that may share one configuration.
    const ATTEMPTS: usize = 20;
    let path = format!("authentication/executions/{}/config", segment(step));
    let body = |config: &Config| json!(Config { id: String::new(), ..config.clone() });
    let mut result = pass.write(Method::POST, &path, &body(config)).await;
    for _ in 0..ATTEMPTS {
        if !has_status(&result, StatusCode::CONFLICT) {
            break;
        }
        config.alias.push_str(NEXT);
        result = pass.write(Method::POST, &path, &body(config)).await;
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
        } else if flows.iter().any(|next| next.alias.strip_suffix(NEXT) == Some(&flow.alias)) {
            rebind(pass, &successors(flow, &flows)).await?;
            replaced.push(flow);
        }
    }
    for flow in &replaced {
        delete(pass, flow).await?;
    }
    let remaining = flows.iter().filter(|flow| !replaced.iter().any(|old| old.id == flow.id));
    let mut taken: HashSet<&str> = remaining.flat_map(Flow::flows).map(|flow| flow.alias.as_str()).collect();
    for top in flows.iter().filter(|flow| flow.alias.ends_with(NEXT)) {
        for config in top.configs().filter(|config| config.alias.ends_with(NEXT)) {
            let renamed = Config { alias: config.alias.trim_end_matches(NEXT).to_owned(), ..config.clone() };
            pass.write(Method::PUT, &path_of(CONFIGS, &config.id), &json!(renamed)).await?;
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

/// Pairs a flow and its sub-flows with their complete new versions.
fn successors<'a>(top: &'a Flow, all: &'a [Flow]) -> Vec<(&'a Flow, &'a Flow)> {
    let new: Vec<_> = all.iter().filter(|flow| flow.alias.ends_with(NEXT)).flat_map(Flow::flows).collect();
    let pair = |old: &'a Flow| {
        new.iter().find(|new| new.alias.trim_end_matches(NEXT) == old.alias).map(|new| (old, *new))
    };
    top.flows().into_iter().filter_map(pair).collect()
}

/// Rebinds everything that uses the first flow of a pair to the second. Returns whether anything did.
pub(super) async fn rebind(pass: &mut Pass<'_>, pairs: &[(&Flow, &Flow)]) -> anyhow::Result<bool> {
    let aliases: HashMap<_, _> =
        pairs.iter().map(|(old, new)| (old.alias.as_str(), new.alias.as_str())).collect();
    let ids: HashMap<_, _> = pairs.iter().map(|(old, new)| (old.id.as_str(), new.id.as_str())).collect();
    let mut was_bound = false;
    let mut moved = |bindings: &Value, new: &HashMap<&str, &str>| -> Option<Value> {
        let changes: serde_json::Map<_, _> = fields(bindings)
            .filter_map(|(name, flow)| Some((name.clone(), Value::from(*new.get(flow.as_str()?)?))))
            .collect();
        was_bound |= !changes.is_empty();
        (!changes.is_empty()).then(|| changes.into())
    };
    let realm = pass.read("").await?;
    if let Some(changes) = moved(&only(&realm, &BINDINGS), &aliases) {
        settings::update(pass, &changes, &realm).await?;
    }
    if let Some(changes) = moved(&only(&realm["attributes"], &FLOW_ATTRIBUTES), &aliases) {
        // The update repeats the other settings, which the request above may have changed.
        let realm = pass.read("").await?;
        settings::update(pass, &json!({ "attributes": changes }), &realm).await?;
    }
    for client in pass.list::<Client>("clients").await? {
        if let Some(changes) = moved(&client.overrides, &ids) {
            clients::put(pass, &client, &json!({ OVERRIDES: changes })).await?;
        }
    }
    for IdentityProvider { alias, json, .. } in pass.list(PROVIDERS).await? {
        if let Some(changes) = moved(&only(&json, &FLOW_FIELDS), &aliases) {
            providers::put(pass, &alias, diff::merged(&json, &changes)).await?;
        }
    }
    Ok(was_bound)
}
