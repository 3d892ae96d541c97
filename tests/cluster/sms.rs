//! A code by SMS works on every node and only once, and its sending limit holds across nodes.

use anyhow::{Result, ensure};
use keyraft_harness::{
    Agent, Nodes, Setup,
    sms::{self, Gateway},
};
use serde_json::json;
use url::{Position, Url};

use super::{shop::Shop, skipped};

#[tokio::test(flavor = "multi_thread")]
async fn sms_code_and_its_sending_limit_hold_on_every_node() -> Result<()> {
    let setup = Setup::three().with("KEYRAFT_OUTBOUND_ALLOWED_NETWORKS", "127.0.0.1/32");
    let Some(nodes) = Nodes::start_as(env!("CARGO_BIN_EXE_keyraft"), &setup).await? else {
        skipped();
        return Ok(());
    };
    let server = nodes.server(0)?;
    // With a step after the code, the login is not finished yet, so only the code's marker can stop the replay.
    let mut settings =
        sms::requiring(&["auth-username-password-form", "keyraft-sms-code", "auth-password-form"]);
    settings["attributes"] = json!({ "keyraft.abuseLimits.smsPerNumber": "2/1h" });
    let realm = server.realm("sms", settings).await?;
    let gateway = Gateway::start(&realm).await?;
    let shop = Shop::open(&nodes, &realm, "shop", json!({})).await?;
    let alice = realm.person("alice").await?;
    sms::add_number(&realm, &alice.id, sms::NUMBER).await?;
    let mut agent = Agent::new(&server);
    let mut form = agent.open(shop.request(server.url())?.as_str()).await?.form()?;
    form.fill("username", &alice.name);
    form.fill("password", &alice.password);
    let page = agent.send(&form).await?;
    let on_node = |node, name: &str, value: &str| {
        let mut form = page.form()?;
        form.action = Url::parse(nodes.server(node)?.url())?.join(&form.action[Position::BeforePath..])?;
        form.fields = vec![(name.to_owned(), value.to_owned())];
        anyhow::Ok(form)
    };

    agent.send(&on_node(1, "send", "on")?).await?;
    let limited = agent.send(&on_node(2, "send", "on")?).await?;
    let code = gateway.last("code")?;
    let mut replay = agent.clone();
    let accepted = agent.send(&on_node(2, "code", &code)?).await?;
    let refused = replay.send(&on_node(0, "code", &code)?).await?;

    ensure!(limited.body.contains("Too many attempts") && gateway.hook.calls().len() == 2, "{limited:?}");
    ensure!(accepted.form()?.has("password"), "{accepted:?}");
    ensure!(refused.body.contains("That code is wrong or no longer valid"), "{refused:?}");
    Ok(())
}
