//! Every route rejects a cyclic flow, which would never terminate.

use anyhow::{Context as _, Result};
use http::Method;
use serde_json::json;

use crate::{
    keyraft,
    support::flow_builders::{flow, part},
};

#[tokio::test]
async fn cyclic_flows_are_rejected_on_every_route() -> Result<()> {
    let keyraft = keyraft().await?;
    let flows = |back: &str| {
        let within = if back.is_empty() { Vec::new() } else { vec![part(back, "REQUIRED"); 2] };
        json!({ "realm": "loops", "enabled": true, "authenticationFlows": [
            flow("door", true, vec![part("room", "REQUIRED")]), flow("room", false, within),
        ]})
    };
    let refused = keyraft.admin(Method::POST, "/admin/realms", Some(flows("door"))).await;
    let refused = refused.err().context("a realm whose flow contains itself was made")?.to_string();
    assert!(refused.contains("400") && refused.contains("contains itself"), "{refused}");

    let realm = keyraft.realm("loops", flows("")).await?;
    let all = keyraft.read(&realm.path("/authentication/flows")).await?;
    let id = |alias: &str| {
        let mut flows = all.as_array().into_iter().flatten();
        flows.find(|flow| flow["alias"] == alias).and_then(|flow| flow["id"].as_str()).map(str::to_owned)
    };
    // Only top-level flows are listed, so the sub-flow is found through its execution.
    let steps = keyraft.read(&realm.path("/authentication/flows/door/executions")).await?;
    let step = json!({ "parentFlow": steps[0]["flowId"], "flowId": id("door"), "requirement": "REQUIRED" });
    let refused = keyraft.admin(Method::POST, &realm.path("/authentication/executions"), Some(step)).await;
    let refused = refused.err().context("a step leads back to the flow around it")?.to_string();
    assert!(refused.contains("400") && refused.contains("contain itself"), "{refused}");
    Ok(())
}
