//! Forward authentication on any node, without the database, and after the leader is lost.

use anyhow::{Result, ensure};
use http::Method;
use keyraft_harness::{Condition, Nodes, ProxiedBrowser};
use serde_json::json;

use super::{retry, skipped};

/// Checks the first definite answer of each of these nodes.
async fn expect_at(browser: &ProxiedBrowser, endpoints: &[String], expected: u16) -> Result<()> {
    for endpoint in endpoints {
        let status = retry(async || {
            let mut browser = browser.clone();
            browser.endpoint.clone_from(endpoint);
            let status = browser.status().await?;
            ensure!(status != 503, "{endpoint} is unavailable");
            Ok(status)
        })
        .await?;
        ensure!(status == expected, "{endpoint}: {status}, not {expected}");
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn forward_auth_works_on_every_node_without_the_database_and_the_leader() -> Result<()> {
    let Some(mut nodes) = Nodes::start_behind_proxy(env!("CARGO_BIN_EXE_keyraft"), 3).await? else {
        skipped();
        return Ok(());
    };
    let servers = [nodes.server(0)?, nodes.server(1)?, nodes.server(2)?];
    let realm = servers[0].realm("forwarded", json!({})).await?;
    let attributes = json!({ "keyraft.forward-auth.enabled": "true" });
    realm
        .client("wiki", json!({ "redirectUris": ["https://wiki.example/*"], "attributes": attributes }))
        .await?;
    let at =
        |place: usize| ProxiedBrowser::new(&servers[place], realm.name(), "wiki", "https://wiki.example");
    let mut endpoints: Vec<String> = (0..3).map(|place| at(place).endpoint).collect();
    let alice = realm.person("alice").await?;
    let bob = realm.person("bob").await?;

    // One node starts the sign-in, another shows the login, and the third redeems the code.
    let mut staying = at(1);
    let mut leaving = at(0);
    staying.endpoint.clone_from(&endpoints[0]);
    let callback = staying.callback("/page", &alice).await?;
    staying.endpoint.clone_from(&endpoints[2]);
    ensure!(staying.navigate(&callback).await?.header("location")? == "https://wiki.example/page");
    leaving.sign_in("/", &bob).await?;
    expect_at(&leaving, &endpoints, 200).await?;
    servers[0].admin(Method::POST, &realm.path(&format!("/users/{}/logout", bob.id)), None).await?;
    expect_at(&leaving, &endpoints, 401).await?;

    for condition in [Condition::Clear, Condition::Broken] {
        nodes.set_database_condition(condition);
        expect_at(&staying, &endpoints, 200).await?;
    }
    nodes.set_database_condition(Condition::Clear);
    let leader = nodes.leader().await?;
    nodes.kill(leader)?;
    endpoints.remove(leader);
    expect_at(&staying, &endpoints, 200).await?;
    expect_at(&leaving, &endpoints, 401).await
}
