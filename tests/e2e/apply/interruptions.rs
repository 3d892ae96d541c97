//! No write of `apply` leaves a flow or policy missing or half built, and the next run finishes an interrupted one.

use anyhow::Result;
use serde_json::{Value, json};

use super::tool::Tool;

const REGISTRATION_POLICY: &str = "org.keycloak.services.clientregistration.policy.ClientRegistrationPolicy";

/// Two versions of a realm that protect the same things in different ways.
fn file(realm: &str, is_new: bool) -> Value {
    let mut steps = vec![
        json!({ "authenticator": "auth-username-password-form", "requirement": "REQUIRED", "priority": 1 }),
    ];
    if is_new {
        steps.push(json!({ "authenticator": "auth-otp-form", "requirement": "REQUIRED", "priority": 2 }));
    }
    let name = if is_new { "new" } else { "old" };
    let executors = json!([{ "executor": "pkce-enforcer", "configuration": {} }]);
    let conditions = json!([{ "condition": "client-roles", "configuration": { "roles": ["regulated"] } }]);
    json!({
        "realm": realm, "enabled": true, "browserFlow": "main",
        "authenticationFlows": [{
            "alias": "main", "providerId": "basic-flow", "topLevel": true, "builtIn": true,
            "authenticationExecutions": [{ "authenticatorFlow": true, "flowAlias": "main forms", "requirement": "REQUIRED" }],
        }, {
            "alias": "main forms", "providerId": "basic-flow", "topLevel": false, "builtIn": true, "authenticationExecutions": steps,
        }],
        "clients": [
            { "clientId": "shop", "authenticationFlowBindingOverrides": { "browser": "main" } },
            { "clientId": name, "authenticationFlowBindingOverrides": { "browser": "main" } },
        ],
        "identityProviders": [{
            "alias": "partner", "providerId": "github", "postBrokerLoginFlowAlias": "main",
            "config": { "clientId": "shop", "clientSecret": "between us" },
        }],
        "components": { REGISTRATION_POLICY: [{ "name": name, "providerId": "consent-required", "subType": "anonymous" }] },
        "clientProfiles": { "profiles": [{ "name": name, "executors": executors }] },
        "clientPolicies": { "policies": [{ "name": name, "enabled": true, "conditions": conditions, "profiles": [name] }] },
    })
}

fn list(value: &Value) -> &[Value] {
    value.as_array().map_or_default(Vec::as_slice)
}

/// The authenticators that a login must pass in the flow with that alias or ID.
fn required(realm: &Value, reference: &Value) -> Vec<String> {
    let mut flows = list(&realm["authenticationFlows"]).iter();
    let flow =
        flows.find(|flow| flow["alias"] == *reference || flow["id"] == *reference).unwrap_or(&Value::Null);
    let steps =
        list(&flow["authenticationExecutions"]).iter().filter(|step| step["requirement"] == "REQUIRED");
    let names = |step: &Value| match step["authenticator"].as_str().filter(|_| step["flowAlias"].is_null()) {
        Some(name) => vec![name.to_owned()],
        None => required(realm, &step["flowAlias"]),
    };
    steps.flat_map(names).collect()
}

/// The required authenticators behind each binding.
fn bound(realm: &Value) -> Vec<Vec<String>> {
    let own = list(&realm["clients"])
        .iter()
        .filter(|client| ["shop", "old", "new"].iter().any(|id| client["clientId"] == *id));
    let overrides = own.map(|client| &client["authenticationFlowBindingOverrides"]["browser"]);
    let others = [&realm["browserFlow"], &realm["identityProviders"][0]["postBrokerLoginFlowAlias"]];
    overrides.chain(others).map(|reference| required(realm, reference)).collect()
}

const OLD: &[&str] = &["auth-username-password-form"];
const NEW: &[&str] = &["auth-username-password-form", "auth-otp-form"];

#[crate::ci_test]
async fn flows_and_policies_are_whole_after_every_write() -> Result<()> {
    let keyraft = crate::keyraft().await?;
    let realm = keyraft.realm_to_be("whole");
    let tool = Tool::start(keyraft.url()).await?;
    tool.settle(&file(realm.name(), false), &["--prune"]).await?;

    tool.watch(realm.name());
    let run = tool.settle(&file(realm.name(), true), &["--prune"]).await?;

    assert!(run.states.len() > 10, "{:?}", run.writes);
    for (state, write) in run.states.iter().zip(&run.writes) {
        assert!(
            bound(state).iter().all(|steps| steps == OLD || steps == NEW),
            "after {write}: {:?}",
            bound(state)
        );
        let mut registration = list(&state["components"][REGISTRATION_POLICY]).iter();
        assert!(registration.any(|one| one["providerId"] == "consent-required"), "after {write}");
        let profile = &state["clientPolicies"]["policies"][0]["profiles"][0];
        assert!(
            profile.is_string() && *profile == state["clientProfiles"]["profiles"][0]["name"],
            "after {write}"
        );
    }
    assert_eq!(run.states.last().map(bound), Some(vec![NEW.iter().map(ToString::to_string).collect(); 4]));
    Ok(())
}

#[crate::ci_test]
async fn the_next_run_finishes_an_interrupted_flow_replacement() -> Result<()> {
    let keyraft = crate::keyraft().await?;
    let realm = keyraft.realm_to_be("resumed");
    let tool = Tool::start(keyraft.url()).await?;
    tool.settle(&file(realm.name(), false), &[]).await?;
    let mut is_new = false;

    // The cuts fall while the flow is built, rebound, deleted and renamed.
    for writes in [3, 8, 10, 12, 13] {
        is_new = !is_new;
        let wanted = file(realm.name(), is_new);
        tool.cut_after(writes);
        let interrupted = tool.apply(&wanted, &["--prune"]).await?;
        assert!(!interrupted.succeeded, "{:?}", interrupted.writes);

        tool.watch(realm.name());
        let resumed = tool.apply(&wanted, &["--prune"]).await?;

        assert!(
            resumed.succeeded && !resumed.output.contains("did not keep"),
            "{writes}: {}",
            resumed.output
        );
        assert!(resumed.states.iter().flat_map(bound).all(|steps| steps == OLD || steps == NEW), "{writes}");
        let last = resumed.states.last().unwrap_or(&Value::Null);
        assert!(bound(last).iter().all(|steps| steps == if is_new { NEW } else { OLD }), "{writes}");
        assert!(!last["authenticationFlows"].to_string().contains('~'), "{writes}");
    }
    Ok(())
}

#[crate::ci_test]
async fn bound_sub_flow_is_rebound_and_neither_dropped_nor_pruned() -> Result<()> {
    let keyraft = crate::keyraft().await?;
    let flows = |is_new| file("", is_new)["authenticationFlows"].take();
    let provider =
        json!({ "alias": "hub", "providerId": "github", "postBrokerLoginFlowAlias": "main forms" });
    let mut wanted = json!({ "authenticationFlows": flows(false), "identityProviders": [provider] });
    let realm = keyraft.realm("bound-part", wanted).await?;
    let tool = Tool::start(keyraft.url()).await?;

    wanted = json!({ "realm": realm.name(), "authenticationFlows": flows(true) });
    wanted["authenticationFlows"][0]["builtIn"] = json!(false);
    tool.settle(&wanted, &[]).await?;
    let provider = keyraft.read(&realm.path("/identity-provider/instances/hub")).await?;
    assert_eq!(provider["postBrokerLoginFlowAlias"], "main forms");

    wanted = serde_json::from_str(&wanted.to_string().replace("main forms", "other forms"))?;
    let run = tool.apply(&wanted, &[]).await?;
    assert!(run.writes.is_empty() && run.output.contains("a sub-flow that is bound"), "{}", run.output);

    wanted["authenticationFlows"] = json!([]);
    let run = tool.apply(&wanted, &["--prune"]).await?;
    assert!(run.writes.is_empty() && run.output.contains("it is in use"), "{}", run.output);
    Ok(())
}
