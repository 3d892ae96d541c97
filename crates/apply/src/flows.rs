//! Authentication flows and their configurations.
//!
//! A change that takes one request is made in place. Any other change replaces the whole flow.

mod read;
mod replace;
mod tree;

use std::collections::HashSet;

use anyhow::{bail, ensure};
use http::Method;
use keyraft_macros::boxed_future;
use serde_json::{Value, json};

pub(crate) use self::read::steps_path;
use self::{
    replace::is_temporary,
    tree::{Differences, Edit, Flow, Step},
};
use super::{
    catalog::path_of,
    desired::{Desired, fields},
    diff,
    objects::{Client, Config, Entry, FlowDefinition, IdentityProvider, Object as _, find},
    pass::{Mode, PLANNED, Pass},
    providers::{FLOW_FIELDS, PROVIDERS},
    schema,
    settings::{self, BINDINGS},
};

/// The path of the top-level flows.
pub(crate) const FLOWS: &str = "authentication/flows";
const CONFIGS: &str = "authentication/config";
/// The built-in flow that the admin API does not list.
const HIDDEN: &str = "saml ecp";
/// The characters that the admin API refuses in an alias.
const RESERVED: &str = ":/?#@!$&()*+,;=[]\\";

#[boxed_future]
pub(crate) async fn reconcile(pass: &mut Pass<'_>) -> anyhow::Result<()> {
    let file = &pass.realm.file;
    if !file.authentication_flows.is_present() && !file.authenticator_config.is_present() {
        return Ok(());
    }
    let mut has = read::all(pass).await?;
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
    let mut rebuilt = Vec::new();
    let mut edits = Vec::new();
    for flow in &wanted {
        let Some(current) = has.iter().find(|has| has.alias == flow.alias) else {
            pass.announce(&format!("flow {} with {} steps", flow.alias, flow.all_steps().len()));
            pass.cached_list::<FlowDefinition>(FLOWS).await?;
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

/// Fails for a reference to a top-level flow that does not exist.
pub(crate) async fn ensure_exists(pass: &mut Pass<'_>, title: &str, alias: &str) -> anyhow::Result<()> {
    match pass.lookup::<FlowDefinition>(FLOWS, alias).await? {
        Some(_) => Ok(()),
        None => pass.missing(title, &format!("the flow {alias}")),
    }
}

/// Returns the desired version of the file's top-level flows and of the server's, which may contain a sub-flow of the
/// file.
async fn wanted(pass: &mut Pass<'_>, has: &[Flow]) -> anyhow::Result<Vec<Flow>> {
    let realm = pass.realm;
    let mentioned = realm.objects(|realm| &realm.authentication_flows);
    let mut aliases: Vec<&str> = has.iter().map(|flow| flow.alias.as_str()).collect();
    for flow in mentioned.iter().filter(|flow| flow.full.top_level) {
        let alias = flow.full.alias.as_str();
        if alias != HIDDEN && !aliases.contains(&alias) {
            aliases.push(alias);
        }
    }
    let current = |alias: &str| has.iter().flat_map(Flow::flows).find(|flow| flow.alias == alias);
    let is_mentioned = |alias: &str| mentioned.iter().any(|flow| flow.full.alias == alias);
    let existing = |alias: &str| current(alias).filter(|_| !is_mentioned(alias)).cloned();
    let available = authenticators(pass).await?;
    let prunes = pass.prunes;
    let mut flows = Vec::new();
    for alias in aliases {
        let mut flow = Flow::parse(&realm.full, alias, &existing, 0)?;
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
fn inherit(flow: &mut Flow, current: Option<&Flow>, realm: &Desired, prunes: bool) {
    if let Some(current) = current {
        flow.description = flow.description.take().or_else(|| current.description.clone());
        flow.built_in = flow.built_in.or(current.built_in);
    }
    let mut unmatched: Vec<&Step> = current.iter().flat_map(|flow| &flow.steps).collect();
    for step in &mut flow.steps {
        let counterpart = unmatched.iter().position(|has| has.name() == step.name());
        let has = counterpart.and_then(|index| unmatched.remove(index).config.as_ref());
        let Some(config) = &step.config else {
            step.config = has.filter(|_| !prunes).cloned();
            continue;
        };
        let is_same = |other: &&Config| other.alias == config.alias;
        let defined = realm.full.authenticator_config.iter().rfind(is_same);
        let is_mentioned = realm.file.authenticator_config.iter().any(|other| is_same(&other));
        step.config = match (has.filter(is_same), defined) {
            (Some(has), Some(Config { values, .. })) if is_mentioned => {
                let values = if values.is_null() { Value::Null } else { diff::merged(&has.values, values) };
                Some(Config { values, ..has.clone() })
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
        ids.extend(providers.into_iter().map(|provider: Entry| provider.id));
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
        let (kept, dropped): (Vec<_>, Vec<_>) =
            flow.flows().into_iter().map(|part| (part, part)).partition(|(part, _)| {
                rebuilt.iter().flat_map(|top| top.flows()).any(|new| new.alias == part.alias)
            });
        replace::rebind(pass, &kept).await?;
        ensure!(
            dropped.is_empty() || !replace::rebind(pass, &dropped).await?,
            "flow {} cannot be replaced: the file omits a sub-flow that is bound; bind another flow first",
            flow.alias
        );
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
                schema::remove_masks(&mut json!(step.config)) == 0,
                "{title}: replacing it would lose a secret of {}; add that secret to the file",
                step.name()
            );
        }
        for alias in top.configs().map(|config| &config.alias).chain([&top.alias]) {
            ensure!(
                !alias.contains(|c| RESERVED.contains(c)),
                "{title}: the admin API refuses the alias {alias}"
            );
        }
        for flow in top.flows() {
            let is_freed = old.iter().flat_map(|old| old.flows()).any(|old| old.alias == flow.alias);
            let is_free = is_freed
                || was_interrupted
                || pass.read::<Value>(&read::steps_path(&flow.alias)).await?.is_null();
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
        let flows = top.flows().into_iter().map(|flow| flow.id.clone());
        flows.chain(top.configs().map(|config| config.id.clone())).collect()
    };
    !ids(one).is_disjoint(&ids(other))
}

async fn apply_edit(pass: &mut Pass<'_>, top: &Flow, edit: &Edit<'_>) -> anyhow::Result<()> {
    match *edit {
        Edit::Label { wanted, has } => {
            pass.write(Method::PUT, &replace::flow_path(has), &wanted.body(has.id == top.id)).await?;
        }
        Edit::Requirement { wanted, has } => {
            replace::require(pass, &top.alias, has, &wanted.requirement).await?;
        }
        Edit::Config { wanted, has } => match (&wanted.config, &has.config) {
            (Some(wanted), Some(has)) if wanted.alias == has.alias => {
                pass.write(Method::PUT, &path_of(CONFIGS, &has.id), &json!(wanted)).await?;
            }
            (Some(wanted), current) => {
                let id = match current {
                    Some(current) => current.id.clone(),
                    None => replace::configure(pass, &has.id, &mut wanted.clone()).await?,
                };
                pass.write(Method::PUT, &path_of(CONFIGS, &id), &json!(Config { id, ..wanted.clone() }))
                    .await?;
            }
            (None, Some(has)) => {
                pass.write(Method::DELETE, &path_of(CONFIGS, &has.id), &Value::Null).await?;
            }
            (None, None) => {}
        },
    }
    Ok(())
}

/// Deletes the flows that the file omits, except built-in ones and those that are still in use.
#[boxed_future]
pub(crate) async fn prune(pass: &mut Pass<'_>) -> anyhow::Result<()> {
    let wanted = &pass.realm.full.authentication_flows;
    if !pass.prunes || !pass.realm.file.authentication_flows.is_present() || pass.mode == Mode::Describe {
        return Ok(());
    }
    let has = read::all(pass).await?;
    for flow in &has {
        if flow.built_in == Some(true) || is_temporary(flow) || find(wanted, &flow.alias).is_some() {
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

/// Whether a flow or one of its sub-flows is bound after the pass. A dry pass has not changed the bindings, so it consults the file.
async fn is_bound(pass: &mut Pass<'_>, flow: &Flow) -> anyhow::Result<bool> {
    let realm = pass.realm;
    let settings = settings::effective(pass).await?;
    let is_dry = !pass.writes();
    let parts = flow.flows();
    let is_part = |alias: &Value| parts.iter().any(|part| *alias == part.alias);
    let mut is_bound = BINDINGS.iter().any(|binding| is_part(&settings.json[binding]));
    is_bound |= settings::FLOW_ATTRIBUTES.iter().any(|key| is_part(&settings.json["attributes"][key]));
    let uses_flow =
        |client: &Client| fields(&client.overrides).any(|(_, id)| parts.iter().any(|part| *id == part.id));
    for client in pass.list::<Client>("clients").await? {
        let is_reset = match find(&realm.full.clients, client.key()) {
            Some(wanted) => wanted.overrides.is_object() && !uses_flow(wanted),
            None => realm.file.clients.is_present(),
        };
        is_bound |= !(is_dry && is_reset) && uses_flow(&client);
    }
    for provider in pass.list::<IdentityProvider>(PROVIDERS).await? {
        let after = match find(&realm.full.identity_providers, &provider.alias) {
            Some(wanted) if is_dry => diff::merged(&provider.json, &wanted.json),
            None if is_dry && realm.file.identity_providers.is_present() => Value::Null,
            _ => provider.json,
        };
        is_bound |= FLOW_FIELDS.iter().any(|field| is_part(&after[field]));
    }
    Ok(is_bound)
}
