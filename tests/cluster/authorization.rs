//! Every node decides on the latest policies, and all nodes can change one resource server at once.

use anyhow::{Context as _, Result};
use futures::future::try_join_all;
use http::Method;
use keyraft_harness::Keyraft;
use serde_json::{Value, json};

use super::{is_healthy, three};

const SERVER: &str = "/admin/realms/authz/clients/api/authz/resource-server";

/// Returns the status of the UMA grant for the resource `orders`.
async fn decide(node: &Keyraft) -> Result<u16> {
    let form = [
        ("grant_type", "urn:ietf:params:oauth:grant-type:uma-ticket"),
        ("audience", "api"),
        ("permission", "orders"),
        ("response_mode", "decision"),
    ];
    let request = node.http().post(format!("{}/realms/authz/protocol/openid-connect/token", node.url()));
    Ok(request.basic_auth("api", Some("s")).form(&form).send().await?.status().as_u16())
}

#[tokio::test(flavor = "multi_thread")]
async fn policy_change_decides_on_every_node_and_parallel_writers_succeed() -> Result<()> {
    let Some(nodes) = three().await? else { return Ok(()) };
    nodes.until(0, "all are healthy", is_healthy).await?;
    let all: [&Keyraft; 3] = [&nodes.server(0)?, &nodes.server(1)?, &nodes.server(2)?];
    let api = json!({
        "id": "api", "clientId": "api", "secret": "s", "authorizationSettings": { "resources": [{ "name": "orders" }] },
    });
    let realm = json!({ "realm": "authz", "enabled": true, "clients": [api] });
    all[0].admin(Method::POST, "/admin/realms", Some(realm)).await?;
    assert_eq!(try_join_all(all.map(decide)).await?, [403; 3]);

    let policies = json!({ "policies": [
        { "name": "itself", "type": "client", "config": { "clients": r#"["api"]"# } },
        { "name": "orders", "type": "resource", "config": { "resources": r#"["orders"]"#, "applyPolicies": r#"["itself"]"# } },
    ] });
    all[1].admin(Method::POST, &format!("{SERVER}/import"), Some(policies)).await?;
    assert_eq!(try_join_all(all.map(decide)).await?, [200; 3]);

    let policy = all[2].read(&format!("{SERVER}/policy/search?name=itself")).await?;
    let path = format!("{SERVER}/policy/{}", policy["id"].as_str().context("no policy")?);
    all[2].admin(Method::DELETE, &path, None).await?;
    assert_eq!(try_join_all(all.map(decide)).await?, [403; 3]);

    let resources = format!("{SERVER}/resource");
    let writes = all.iter().cycle().take(30).enumerate().map(|(number, node)| {
        let name = format!("r{number}");
        if number % 10 == 0 {
            let update = json!({ "description": name, "authorizationServicesEnabled": true });
            node.admin(Method::PUT, "/admin/realms/authz/clients/api", Some(update))
        } else {
            node.admin(Method::POST, &resources, Some(json!({ "name": name })))
        }
    });
    try_join_all(writes).await?;
    for node in all {
        let listed: Value = node.read(&resources).await?;
        assert_eq!(listed.as_array().map(Vec::len), Some(28), "{listed}");
    }
    Ok(())
}
