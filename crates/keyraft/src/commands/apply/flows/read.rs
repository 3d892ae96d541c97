//! Reads the server's flows.

use serde_json::Value;

use super::{
    super::{
        desired::{list, text},
        pass::Pass,
        server::segment,
    },
    FLOWS,
    tree::{Flow, Step},
};

/// Returns the path of the flat list of all steps in and below a flow.
pub(super) fn steps_path(alias: &str) -> String {
    format!("{FLOWS}/{}/executions", segment(alias))
}

/// Reads all top-level flows.
pub(super) async fn all(pass: &mut Pass<'_>) -> anyhow::Result<Vec<Flow>> {
    let (mut flows, mut export) = (Vec::new(), None);
    for head in pass.list(FLOWS).await? {
        if let Some(flow) = one(pass, &head).await? {
            flows.push(flow);
            continue;
        }
        // The server does not list the steps of a flow with an unknown authenticator.
        let steps = list(&head["authenticationExecutions"]);
        let is_flat =
            steps.iter().all(|step| step["flowAlias"].is_null() && step["authenticatorConfig"].is_null());
        if !is_flat && export.is_none() {
            export = Some(pass.server.export().await?);
        }
        let alone = serde_json::json!({ "authenticationFlows": [head] });
        flows.push(Flow::parse(export.as_ref().unwrap_or(&alone), text(&head, "alias"), &|_| None, 0)?);
    }
    Ok(flows)
}

/// Reads a flow with its steps; `None` if the server does not list them.
pub(super) async fn one(pass: &mut Pass<'_>, head: &Value) -> anyhow::Result<Option<Flow>> {
    let Value::Array(entries) = pass.read(&steps_path(text(head, "alias"))).await? else { return Ok(None) };
    let mut steps = Vec::new();
    for entry in &entries {
        let mut step = Step {
            id: text(entry, "id").to_owned(),
            authenticator: text(entry, "providerId").to_owned(),
            requirement: text(entry, "requirement").to_owned(),
            priority: entry["priority"].as_i64().unwrap_or_default(),
            ..Step::default()
        };
        if let Some(id) = entry["flowId"].as_str() {
            step.flow = Some(Flow::head(&pass.read(&format!("{FLOWS}/{}", segment(id))).await?));
        } else if let Some(id) = entry["authenticationConfig"].as_str() {
            let config = pass.read(&format!("authentication/config/{}", segment(id))).await?;
            step.config = Some(config).filter(Value::is_object);
        }
        steps.push((entry["level"].as_u64().unwrap_or_default(), step));
    }
    Ok(Some(Flow { steps: nest(&mut steps.into_iter().peekable(), 0), ..Flow::head(head) }))
}

/// Turns a flat list with levels into a tree.
fn nest(flat: &mut std::iter::Peekable<std::vec::IntoIter<(u64, Step)>>, level: u64) -> Vec<Step> {
    let mut steps = Vec::new();
    while let Some((_, mut step)) = flat.next_if(|(own, _)| *own >= level) {
        if let Some(flow) = &mut step.flow {
            flow.steps = nest(flat, level + 1);
        }
        steps.push(step);
    }
    steps
}
