//! Authentication flows and their configurations.
//!
//! A change that takes one request is made in place. Any other change replaces the whole flow.

mod read;
mod replace;
mod tree;

use std::collections::HashSet;

use anyhow::{bail, ensure};
use http::Method;
use serde_json::{Value, json};

use self::{
    replace::{DRAFT, NEXT},
    tree::{Differences, Edit, Flow, Step},
};
use super::{
    catalog::path_of,
    clients::OVERRIDES,
    desired::{Node, fields, find, list, text},
    diff,
    pass::{Mode, PLANNED, Pass},
    providers::{FLOW_FIELDS, PROVIDERS},
    schema,
    settings::{self, BINDINGS},
};

/// The path of the top-level flows.
pub(super) const FLOWS: &str = "authentication/flows";
/// The built-in flow that the admin API does not list.
const HIDDEN: &str = "saml ecp";
/// The characters that the admin API refuses in an alias.
const RESERVED: &str = ":/?#@!$&()*+,;=[]\\";

pub(super) async fn reconcile(pass: &mut Pass<'_>) -> anyhow::Result<()> {
    if !pass.realm.at("authenticationFlows").is_mentioned()
        && !pass.realm.at("authenticatorConfig").is_mentioned()
    {
        return Ok(());
    }
    let mut has = read::all(pass).await?;
    let is_temporary = |flow: &Flow| flow.alias.ends_with(DRAFT) || flow.alias.ends_with(NEXT);
    let was_interrupted = has.iter().any(is_temporary);
    if was_interrupted {
        pass.plan.change("flows", &["an interrupted replacement is finished".to_owned()]);
        if pass.writes() {
            replace::activate(pass).await?;
            has = read::all(pass).await?;
        }
        has.retain(|flow| !is_temporary(flow));
    }
    let wanted = wanted(pass, &has).await?;
    let (mut rebuilt, mut edits) = (Vec::new(), Vec::new());
    for flow in &wanted {
        let Some(current) = has.iter().find(|has| has.alias == flow.alias) else {
            pass.announce(&format!("flow {} with {} steps", flow.alias, flow.all_steps().len()));
            pass.cached_list(FLOWS).await?;
            pass.remember(FLOWS, json!({ "id": PLANNED, "alias": flow.alias }));
            rebuilt.push(flow);
            continue;
        };
        let differences = Differences::between(flow, current);
        if !differences.lines.is_empty() {
            pass.plan.change(&format!("flow {}", flow.alias), &differences.lines);
        }
        if differences.is_atomic() {
            edits.extend(differences.edits.into_iter().map(|edit| (current, edit)));
        } else {
            rebuilt.push(flow);
        }
    }
    if pass.validates() {
        check(pass, &rebuilt, &has, was_interrupted).await?;
    }
    for (top, edit) in edits {
        apply_edit(pass, top, &edit).await?;
    }
    if pass.writes() && !rebuilt.is_empty() {
        let mut taken = has.iter().flat_map(Flow::flows).map(|flow| flow.alias.clone()).collect();
        for flow in rebuilt {
            replace::stage(pass, flow, &mut taken).await?;
        }
        replace::activate(pass).await?;
    }
    Ok(())
}

/// Returns the desired version of the file's top-level flows and of the server's, which may contain a sub-flow of the
/// file.
async fn wanted(pass: &mut Pass<'_>, has: &[Flow]) -> anyhow::Result<Vec<Flow>> {
    let realm = pass.realm;
    let mentioned = realm.at("authenticationFlows").objects("alias");
    let mut aliases: Vec<&str> = has.iter().map(|flow| flow.alias.as_str()).collect();
    for flow in mentioned.iter().filter(|flow| flow.full["topLevel"] == true) {
        let alias = flow.text("alias");
        if alias != HIDDEN && !aliases.contains(&alias) {
            aliases.push(alias);
        }
    }
    let current = |alias: &str| has.iter().flat_map(Flow::flows).find(|flow| flow.alias == alias);
    let is_mentioned = |alias: &str| mentioned.iter().any(|flow| flow.text("alias") == alias);
    let existing = |alias: &str| current(alias).filter(|_| !is_mentioned(alias)).cloned();
    let (available, prunes) = (authenticators(pass).await?, pass.prunes);
    let mut flows = Vec::new();
    for alias in aliases {
        let mut flow = Flow::parse(realm.full, alias, &existing, 0)?;
        flow.edit(&mut |flow| {
            let current = current(&flow.alias);
            // A disabled step has no effect, so it is left out if it cannot be created.
            flow.steps.retain(|step| {
                let exists = current.is_some_and(|has| has.steps.iter().any(|has| has.name() == step.name()));
                step.requirement != "DISABLED"
                    || step.flow.is_some()
                    || exists
                    || available.contains(step.name())
            });
            inherit(flow, current, realm, prunes);
        });
        // Old exports have built-in flows whose authenticators are gone. Binding a skipped flow is an error.
        let is_obsolete = pass.mode != Mode::Describe
            && flow.built_in == Some(true)
            && current(alias).is_none()
            && flow.all_steps().iter().any(|step| step.flow.is_none() && !available.contains(step.name()));
        if is_obsolete {
            pass.skip(&format!("flow {alias}"), "the server lacks one of its authenticators");
        } else {
            flows.push(flow);
        }
    }
    Ok(flows)
}

/// Carries over the parts of an existing flow that the file does not mention.
fn inherit(flow: &mut Flow, current: Option<&Flow>, realm: Node<'_>, prunes: bool) {
    if let Some(current) = current {
        flow.description = flow.description.take().or_else(|| current.description.clone());
        flow.built_in = flow.built_in.or(current.built_in);
    }
    let configs = realm.at("authenticatorConfig");
    let mut unmatched: Vec<&Step> = current.iter().flat_map(|flow| &flow.steps).collect();
    for step in &mut flow.steps {
        let counterpart = unmatched.iter().position(|has| has.name() == step.name());
        let has = counterpart.and_then(|index| unmatched.remove(index).config.as_ref());
        let Some(config) = &step.config else {
            step.config = has.filter(|_| !prunes).cloned();
            continue;
        };
        let alias = text(config, "alias");
        let has = has.filter(|has| has["alias"] == alias);
        let defined = list(configs.full).iter().rfind(|config| config["alias"] == alias);
        let is_mentioned = find(list(configs.file), "alias", alias).is_some();
        step.config = match (has, defined) {
            (Some(has), Some(defined)) if is_mentioned => {
                Some(diff::merged(has, &json!({ "config": defined["config"] })))
            }
            (Some(has), _) => Some(has.clone()),
            (None, defined) => defined.cloned(),
        };
    }
}

/// Returns the IDs of the server's authenticators of all kinds.
async fn authenticators(pass: &mut Pass<'_>) -> anyhow::Result<HashSet<String>> {
    let mut ids = HashSet::new();
    for kind in ["authenticator", "client-authenticator", "form-action"] {
        let providers = pass.cached_list(&format!("authentication/{kind}-providers")).await?;
        ids.extend(providers.iter().map(|provider| text(provider, "id").to_owned()));
    }
    Ok(ids)
}

/// Refuses flows that cannot be built, or whose old version cannot be deleted without damage to another flow.
async fn check(
    pass: &mut Pass<'_>,
    rebuilt: &[&Flow],
    has: &[Flow],
    was_interrupted: bool,
) -> anyhow::Result<()> {
    let available = authenticators(pass).await?;
    let (old, staying): (Vec<&Flow>, Vec<&Flow>) =
        has.iter().partition(|has| rebuilt.iter().any(|flow| flow.alias == has.alias));
    for flow in &old {
        if let Some(other) = staying.iter().find(|other| shares_parts(flow, other)) {
            bail!(
                "flow {} cannot be replaced: it shares a sub-flow or configuration with {}",
                flow.alias,
                other.alias
            );
        }
        replace::rebind(pass, flow, flow).await?;
    }
    let mut aliases = HashSet::new();
    for top in rebuilt {
        let title = format!("flow {}", top.alias);
        for step in top.all_steps() {
            ensure!(
                step.flow.is_some() || available.contains(step.name()),
                "{title}: the server has no authenticator {}",
                step.name()
            );
            ensure!(
                step.config.clone().is_none_or(|mut config| schema::remove_masks(&mut config) == 0),
                "{title}: replacing it would lose a secret of {}; add that secret to the file",
                step.name()
            );
        }
        let configs =
            top.all_steps().into_iter().filter_map(|step| Some(text(step.config.as_ref()?, "alias")));
        for alias in configs.chain([top.alias.as_str()]) {
            ensure!(
                !alias.contains(|c| RESERVED.contains(c)),
                "{title}: the admin API refuses the alias {alias}"
            );
        }
        for flow in top.flows() {
            let is_freed = old.iter().flat_map(|old| old.flows()).any(|old| old.alias == flow.alias);
            let is_free =
                is_freed || was_interrupted || pass.read(&read::steps_path(&flow.alias)).await?.is_null();
            ensure!(
                is_free && aliases.insert(&flow.alias),
                "{title}: the flow {} is also used elsewhere; give each use an alias of its own",
                flow.alias
            );
        }
    }
    Ok(())
}

/// Whether deleting one flow would also delete a part of the other.
fn shares_parts(one: &Flow, other: &Flow) -> bool {
    let ids = |top: &Flow| -> HashSet<String> {
        let configs = top.all_steps().into_iter().filter_map(|step| Some(text(step.config.as_ref()?, "id")));
        configs.chain(top.flows().into_iter().map(|flow| flow.id.as_str())).map(str::to_owned).collect()
    };
    !ids(one).is_disjoint(&ids(other))
}

async fn apply_edit(pass: &mut Pass<'_>, top: &Flow, edit: &Edit<'_>) -> anyhow::Result<()> {
    const CONFIGS: &str = "authentication/config";
    match *edit {
        Edit::Label { wanted, has } => {
            pass.write(Method::PUT, &replace::flow_path(has), &wanted.body(has.id == top.id)).await?;
        }
        Edit::Requirement { wanted, has } => {
            replace::require(pass, &top.alias, has, &wanted.requirement).await?;
        }
        Edit::Config { wanted, has } => match (&wanted.config, &has.config) {
            (Some(wanted), Some(has)) if wanted["alias"] == has["alias"] => {
                pass.write(Method::PUT, &path_of(CONFIGS, has), wanted).await?;
            }
            (Some(wanted), current) => {
                let mut body = wanted.clone();
                body["id"] = match current {
                    Some(current) => current["id"].clone(),
                    None => replace::configure(pass, &has.id, &mut wanted.clone()).await?.into(),
                };
                pass.write(Method::PUT, &path_of(CONFIGS, &body), &body).await?;
            }
            (None, Some(has)) => {
                pass.write(Method::DELETE, &path_of(CONFIGS, has), &Value::Null).await?;
            }
            (None, None) => {}
        },
    }
    Ok(())
}

/// Deletes the flows that the file omits, except built-in ones and those that are still in use.
pub(super) async fn prune(pass: &mut Pass<'_>) -> anyhow::Result<()> {
    let section = pass.realm.at("authenticationFlows");
    if !pass.prunes || !section.is_mentioned() || pass.mode == Mode::Describe {
        return Ok(());
    }
    let has = read::all(pass).await?;
    for flow in &has {
        let is_temporary = flow.alias.ends_with(DRAFT) || flow.alias.ends_with(NEXT);
        if flow.built_in == Some(true)
            || is_temporary
            || find(list(section.full), "alias", &flow.alias).is_some()
        {
            continue;
        }
        let title = format!("flow {}", flow.alias);
        if is_bound(pass, flow).await?
            || has.iter().any(|other| other.id != flow.id && shares_parts(flow, other))
        {
            pass.skip(&format!("deleting {title}"), "it is in use");
        } else {
            pass.delete(&title, &replace::flow_path(flow)).await?;
        }
    }
    Ok(())
}

/// Whether a flow is bound after the pass. A dry pass has not changed the bindings, so it consults the file.
async fn is_bound(pass: &mut Pass<'_>, flow: &Flow) -> anyhow::Result<bool> {
    let mut is_bound = false;
    for binding in BINDINGS {
        is_bound |= settings::effective(pass, binding).await? == flow.alias;
    }
    let (realm, is_dry) = (pass.realm, !pass.writes());
    let in_file =
        |section: &str, key: &str, has: &Value| find(list(&realm.full[section]), key, text(has, key));
    for client in pass.list("clients").await? {
        let is_reset = match in_file("clients", "clientId", &client) {
            Some(wanted) => {
                wanted[OVERRIDES].is_object() && fields(&wanted[OVERRIDES]).all(|(_, id)| *id != flow.id)
            }
            None => realm.at("clients").is_mentioned(),
        };
        is_bound |= !(is_dry && is_reset) && fields(&client[OVERRIDES]).any(|(_, id)| *id == flow.id);
    }
    for provider in pass.list(PROVIDERS).await? {
        let after = match in_file("identityProviders", "alias", &provider) {
            Some(wanted) if is_dry => diff::merged(&provider, wanted),
            None if is_dry && realm.at("identityProviders").is_mentioned() => Value::Null,
            _ => provider,
        };
        is_bound |= FLOW_FIELDS.iter().any(|field| after[field] == flow.alias);
    }
    Ok(is_bound)
}
