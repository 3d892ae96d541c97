//! A brokered login moves between nodes, and the provider's answer is accepted by one of them.

use anyhow::{Context as _, Result, ensure};
use keyraft_harness::{Agent, Nodes, Setup, provider::Provider, saml};
use serde_json::json;
use url::{Position, Url};

use super::shop::Shop;
use super::skipped;

#[tokio::test(flavor = "multi_thread")]
async fn brokered_login_starts_on_one_node_ends_on_another_and_is_not_replayed() -> Result<()> {
    let setup = Setup::three().with("KEYRAFT_OUTBOUND_ALLOWED_NETWORKS", "127.0.0.1/32");
    let Some(nodes) = Nodes::start_as(env!("CARGO_BIN_EXE_keyraft"), &setup).await? else {
        skipped();
        return Ok(());
    };
    let server = nodes.server(0)?;
    let provider = Provider::start().await?;
    let providers = [provider.representation("upstream", &json!({}))];
    let realm = server.realm("brokered", json!({ "identityProviders": providers })).await?;
    let shop = Shop::open(&nodes, &realm, "shop", json!({})).await?;
    // The action keeps the login open, so only the answer's marker can stop the replay.
    let link = json!({ "identityProvider": "upstream", "userId": "alice-upstream", "userName": "alice" });
    let more = json!({ "federatedIdentities": [link], "requiredActions": ["UPDATE_PASSWORD"] });
    let alice = realm.person_with("alice", more).await?;
    let at = |place: usize, url: &Url| -> Result<Url> {
        Ok(Url::parse(nodes.server(place)?.url())?.join(&url[Position::BeforePath..])?)
    };

    let mut agent = Agent::new(&server);
    let request = agent.open(&format!("{}&kc_idp_hint=upstream", shop.request(server.url())?)).await?.url;
    let answer = agent.open(request.as_str()).await?.url;
    let mut replay = agent.clone();
    // The redirect to the action names the public URL, which this browser resolves to the first node.
    let action = agent.open(at(1, &answer)?.as_str()).await?.url;
    let refused = replay.open(at(2, &answer)?.as_str()).await?.url;
    let mut form = agent.open(at(2, &action)?.as_str()).await?.form()?;
    form.fill("password-new", "alice prefers short walks");
    form.fill("password-confirm", "alice prefers short walks");
    form.action = at(2, &form.action)?;
    let back = agent.send(&form).await?.url;

    ensure!(refused.query().is_some_and(|query| query.contains("authentication_expired")), "{refused}");
    let (_, code) = back.query_pairs().find(|(name, _)| name == "code").with_context(|| back.to_string())?;
    ensure!(shop.redeem(0, &code).await?.claims()?["sub"] == alice.id);

    // An IdP-initiated SAML login belongs to no browser, so only the assertion's marker can stop its replay.
    let mut corp = saml::IdentityProvider::create(&realm, "corp", json!({}), json!({})).await?;
    let attributes = json!({ "saml_idp_initiated_sso_url_name": "wiki" });
    saml::ServiceProvider::create(&realm, "wiki", attributes, json!({})).await?;
    let link = json!({ "identityProvider": "corp", "userId": "bob", "userName": "bob" });
    realm.person_with("bob", json!({ "federatedIdentities": [link] })).await?;
    // The provider addresses the public URL, whichever node the browser reaches.
    corp.audience = format!("{}/realms/{}", nodes.in_public()?.url(), realm.name());
    corp.endpoint = format!("{}/broker/corp/endpoint/clients/wiki", corp.audience);
    let response = corp.keys.sign(&corp.response(None, &corp.assertion(None, "bob", &[])))?;
    let mut form = saml::post_form(&corp.endpoint, &response, None)?;
    for (place, status) in [(1, 200), (2, 400)] {
        form.action = at(place, &form.action)?;
        let answer = Agent::new(&server).send(&form).await?;
        ensure!(answer.status == status, "{place}: {} {}", answer.status, answer.body);
    }
    Ok(())
}
