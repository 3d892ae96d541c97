//! A passkey works on every node, and its challenge on only one.

use anyhow::{Result, ensure};
use keyraft_harness::{Agent, Ceremony, KeyAlgorithm, Nodes, SecurityKey, Setup, WebAuthnPage};
use serde_json::json;
use url::Url;

use super::shop::Shop;
use super::skipped;

#[tokio::test(flavor = "multi_thread")]
async fn passkey_registered_on_one_node_signs_in_on_another_and_is_not_replayed_on_a_third() -> Result<()> {
    let Some(nodes) = Nodes::start_as(env!("CARGO_BIN_EXE_keyraft"), &Setup::three()).await? else {
        skipped();
        return Ok(());
    };
    let server = nodes.server(0)?;
    let settings = json!({
        "webAuthnPolicyPasswordlessRpEntityName": "Example", "webAuthnPolicyPasswordlessPasskeysEnabled": true,
    });
    let realm = server.realm("passkeys", settings).await?;
    let shop = Shop::open(&nodes, &realm, "shop", json!({})).await?;
    let alice = realm.person("alice").await?;
    let request = shop.request(server.url())?.to_string();
    let mut key = SecurityKey::new(KeyAlgorithm::Es256)?;
    // Without a counter, only the challenge can stop the replay.
    let ceremony = |page: &WebAuthnPage| -> Result<Ceremony> {
        Ok(Ceremony { counter: Some(0), user_handle: Some(alice.id.clone()), ..page.ceremony()? })
    };

    let mut agent = Agent::new(&server);
    let mut form =
        agent.open(&format!("{request}&kc_action=webauthn-register-passwordless")).await?.form()?;
    form.fill("username", &alice.name);
    form.fill("password", &alice.password);
    let page = WebAuthnPage::of(&agent.send(&form).await?)?;
    let back = agent.send(&page.form(key.register(&ceremony(&page)?, "key")?)).await?;
    ensure!(back.url.as_str().contains("kc_action_status=success"), "{back:?}");

    let mut agent = Agent::new(&server);
    let page = WebAuthnPage::of(&agent.open(&request).await?)?;
    let mut form = page.form(key.authenticate(&ceremony(&page)?)?);
    let mut answers = Vec::new();
    for place in [1, 2] {
        form.action =
            Url::parse(nodes.server(place)?.url())?.join(&page.action[url::Position::BeforePath..])?;
        answers.push(agent.clone().send(&form).await?);
    }
    ensure!(
        answers[0].url.query_pairs().any(|(name, _)| name == "code") && answers[0].status == 0,
        "{answers:?}"
    );
    ensure!(answers[1].body.contains("Your passkey was not used."), "{answers:?}");
    Ok(())
}
