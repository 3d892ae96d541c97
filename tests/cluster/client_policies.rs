//! A client policy follows a pushed request from node to node.

use anyhow::{Context as _, Result, ensure};
use http::Method;
use keyraft_harness::Agent;
use serde_json::json;
use url::{Position, Url};

use super::shop::Shop;
use super::three;

#[tokio::test(flavor = "multi_thread")]
async fn client_policy_level_and_pushed_request_hold_across_nodes() -> Result<()> {
    let Some(nodes) = three().await? else { return Ok(()) };
    let server = nodes.server(0)?;
    let realm = server.realm("policies", json!({})).await?;
    let shop = Shop::open(&nodes, &realm, "shop", json!({})).await?;
    let alice = realm.person("alice").await?;
    let executors = json!([
        { "executor": "secure-par-content", "configuration": {} },
        { "executor": "auth-flow-enforcer", "configuration": { "auth-flow-alias": "browser", "auth-flow-loa": 2 } },
    ]);
    let conditions = json!([{ "condition": "any-client", "configuration": {} }]);
    for (list, entry) in [
        ("profiles", json!({ "name": "p", "executors": executors })),
        ("policies", json!({ "name": "q", "enabled": true, "conditions": conditions, "profiles": ["p"] })),
    ] {
        let path = realm.path(&format!("/client-policies/{list}"));
        server.admin(Method::PUT, &path, Some(json!({ list: [entry] }))).await?;
    }

    let second = nodes.server(1)?;
    let mut browser = Agent::new(&second);
    let mut request = shop.request(second.url())?;
    ensure!(browser.open(request.as_str()).await?.status == 400, "a request that was not pushed");
    let form =
        [("response_type", "code"), ("redirect_uri", "http://127.0.0.1:9/callback"), ("scope", "openid")];
    let pushed = shop.post(0, "ext/par/request", &form).await?;
    request.query_pairs_mut().append_pair("request_uri", pushed.text("request_uri")?);
    let mut login = browser.open(request.as_str()).await?.form()?;
    login.fill("username", &alice.name);
    login.fill("password", &alice.password);
    login.action = Url::parse(nodes.server(2)?.url())?.join(&login.action[Position::BeforePath..])?;
    let back = browser.send(&login).await?;

    let code =
        back.url.query_pairs().find(|(name, _)| name == "code").with_context(|| format!("{back:?}"))?;
    let tokens = shop.redeem(0, &code.1).await?;
    ensure!(tokens.claims()?["acr"] == "2", "{tokens:?}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn secret_rotation_and_its_end_hold_on_every_node_at_once() -> Result<()> {
    let Some(nodes) = three().await? else { return Ok(()) };
    let server = nodes.server(0)?;
    let realm = server.realm("rotation", json!({})).await?;
    let shop = Shop::open(&nodes, &realm, "shop", json!({})).await?;

    for (method, rest, status) in [(Method::POST, "?gracePeriod=600", 200), (Method::DELETE, "/rotated", 401)]
    {
        server
            .admin(method, &realm.path(&format!("/clients/{}/client-secret{rest}", shop.uuid)), None)
            .await?;
        for node in 0..3 {
            let answer = shop.token(node, &[("grant_type", "client_credentials")]).await?;
            ensure!(answer.status == status, "{node}: {answer:?}");
        }
    }
    Ok(())
}
