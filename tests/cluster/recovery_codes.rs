//! A recovery code that is entered at all nodes at once signs in one browser.

#[path = "../fixtures/recovery_codes.rs"]
mod fixture;

use anyhow::{Result, ensure};
use futures::future::try_join_all;
use keyraft_harness::Agent;
use serde_json::json;

use super::shop::Shop;
use super::three;

#[tokio::test(flavor = "multi_thread")]
async fn recovery_code_is_accepted_by_one_node_only() -> Result<()> {
    let Some(nodes) = three().await? else { return Ok(()) };
    let steps = [("auth-username-password-form", 1), ("auth-recovery-authn-code-form", 2)].map(
        |(step, priority)| json!({ "authenticator": step, "requirement": "REQUIRED", "priority": priority }),
    );
    let flow = json!({ "alias": "codes", "providerId": "basic-flow", "topLevel": true, "authenticationExecutions": steps });
    let server = nodes.server(0)?;
    let realm =
        server.realm("codes", json!({ "authenticationFlows": [flow], "browserFlow": "codes" })).await?;
    let shop = Shop::open(&nodes, &realm, "shop", json!({})).await?;
    let password = "alice likes long walks";
    let credentials = json!([{ "type": "password", "value": password }, fixture::credential()]);
    realm.person_with("alice", json!({ "credentials": credentials })).await?;

    // The second code is the last, which removes the set.
    for code in fixture::CODES {
        let mut browsers = Vec::new();
        for place in 0..3 {
            let node = nodes.server(place)?;
            let mut agent = Agent::new(&node);
            let mut form = agent.open(shop.request(node.url())?.as_str()).await?.form()?;
            form.fill("username", "alice");
            form.fill("password", password);
            let mut form = agent.send(&form).await?.form()?;
            ensure!(form.has("recoveryCodeInput"));
            form.fill("recoveryCodeInput", code);
            browsers.push((agent, form));
        }

        let answers = try_join_all(browsers.iter_mut().map(|(agent, form)| agent.send(form))).await?;

        let passed = answers.iter().filter(|answer| {
            answer.url.query_pairs().any(|(name, _)| name == "code")
                || answer.body.contains("kc-recovery-codes-list")
        });
        ensure!(passed.count() == 1, "{code}");
    }
    Ok(())
}
