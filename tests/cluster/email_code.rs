//! An emailed code works on every node, and only once.

use anyhow::{Result, ensure};
use keyraft_harness::{Agent, Mailbox};
use serde_json::json;
use url::{Position, Url};

use super::shop::Shop;
use super::three;

#[tokio::test(flavor = "multi_thread")]
async fn email_code_requested_on_one_node_signs_in_on_another_and_is_not_replayed_on_a_third() -> Result<()> {
    let Some(nodes) = three().await? else { return Ok(()) };
    let server = nodes.server(0)?;
    let mailbox = Mailbox::start().await?;
    // With a step after the code, the login is not finished yet, so only the code's marker can stop the replay.
    let steps = [("auth-username-form", 1), ("keyraft-email-code", 2), ("auth-password-form", 3)].map(
        |(step, priority)| json!({ "authenticator": step, "requirement": "REQUIRED", "priority": priority }),
    );
    let flow = json!({ "alias": "email", "providerId": "basic-flow", "topLevel": true, "authenticationExecutions": steps });
    let settings =
        json!({ "authenticationFlows": [flow], "browserFlow": "email", "smtpServer": mailbox.settings() });
    let realm = server.realm("email", settings).await?;
    let shop = Shop::open(&nodes, &realm, "shop", json!({})).await?;
    let alice = realm.person("alice").await?;

    let mut agent = Agent::new(&server);
    let mut form = agent.open(shop.request(server.url())?.as_str()).await?.form()?;
    form.fill("username", &alice.name);
    let mut form = agent.send(&form).await?.form()?;
    form.fill("code", &mailbox.get(0).await?.code()?);
    let path = form.action[Position::BeforePath..].to_owned();
    let mut replay = agent.clone();
    form.action = Url::parse(nodes.server(1)?.url())?.join(&path)?;
    let mut password = agent.send(&form).await?.form()?;
    form.action = Url::parse(nodes.server(2)?.url())?.join(&path)?;
    let refused = replay.send(&form).await?;
    password.fill("password", &alice.password);
    let back = agent.send(&password).await?;

    ensure!(refused.body.contains("That code is wrong or no longer valid"), "{refused:?}");
    ensure!(back.status == 0 && back.url.query_pairs().any(|(name, _)| name == "code"), "{back:?}");
    Ok(())
}
