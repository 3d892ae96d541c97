//! A SCIM token that one node issues or revokes is accepted or refused by all three in their next request.

use anyhow::{Context as _, Result};
use http::Method;
use keyraft_harness::{Nodes, Setup};
use serde_json::{Value, json};

use super::skipped;

#[tokio::test(flavor = "multi_thread")]
async fn revoked_scim_token_is_refused_by_every_node_at_once() -> Result<()> {
    let Some(nodes) = Nodes::start_as(env!("CARGO_BIN_EXE_keyraft"), &Setup::three()).await? else {
        skipped();
        return Ok(());
    };
    let servers = [nodes.server(0)?, nodes.server(1)?, nodes.server(2)?];
    let realm = servers[0].realm("provisioned", json!({"scimApiEnabled": true})).await?;
    let statuses = async |token: &str| {
        let mut statuses = Vec::new();
        for server in &servers {
            let url = format!("{}/realms/{}/scim/v2/Users", server.url(), realm.name());
            statuses.push(server.http().get(url).bearer_auth(token).send().await?.status().as_u16());
        }
        anyhow::Ok(statuses)
    };

    for server in &servers {
        let path = realm.path("/scim-tokens");
        let issued: Value =
            servers[0].admin(Method::POST, &path, Some(json!({"name": "Okta"}))).await?.json().await?;
        let (id, token) = issued["id"].as_str().zip(issued["token"].as_str()).context("no token")?;
        assert_eq!(statuses(token).await?, [200; 3]);

        server.admin(Method::DELETE, &format!("{path}/{id}"), None).await?;
        assert_eq!(statuses(token).await?, [401; 3]);
    }
    Ok(())
}
