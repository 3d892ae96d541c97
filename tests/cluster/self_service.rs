//! A customer sets up single sign-on with requests to different nodes, and a rule or a lost role holds on all of them.

use anyhow::{Context as _, Result};
use http::Method;
use keyraft_harness::{
    Agent, Nodes, Setup,
    provider::{CLIENT_ID, CLIENT_SECRET, Provider},
};
use serde_json::{Value, json};
use url::{Position, Url};

use super::skipped;

fn vendor() -> Value {
    let user = |name: &str, email: &str| {
        json!({
            "id": name, "username": name, "enabled": true, "email": email, "firstName": name, "lastName": "Example",
            "credentials": [{"type": "password", "value": "likes long walks"}], "clientRoles": {"account": ["manage-account"]},
        })
    };
    let admin =
        |name: &str| json!({"username": name, "attributes": {"keyraft.organization-roles": ["admin"]}});
    json!({
        "organizationsEnabled": true,
        "attributes": {"keyraft.organizations.self-service.sso": "true", "keyraft.organizations.self-service.rules": "true"},
        "clients": [{"clientId": "portal", "publicClient": true, "directAccessGrantsEnabled": true}],
        "users": [user("guest", "guest@elsewhere.test"), user("uma", "uma@acme.test")],
        "organizations": [{
            "id": "acme", "name": "Acme", "alias": "acme", "domains": [{"name": "acme.test"}],
            "members": [admin("guest"), admin("uma")],
        }],
    })
}

#[tokio::test(flavor = "multi_thread")]
async fn customers_provider_rule_and_role_hold_on_every_node_at_once() -> Result<()> {
    let setup = Setup::three().with("KEYRAFT_OUTBOUND_ALLOWED_NETWORKS", "127.0.0.1/32");
    let Some(nodes) = Nodes::start_as(env!("CARGO_BIN_EXE_keyraft"), &setup).await? else {
        skipped();
        return Ok(());
    };
    let servers = [nodes.server(0)?, nodes.server(1)?, nodes.server(2)?];
    let realm = servers[0].realm("vendor", vendor()).await?;
    let provider = Provider::start().await?;
    let sign_in = async |name: &str| {
        let form = [
            ("grant_type", "password"),
            ("client_id", "portal"),
            ("username", name),
            ("password", "likes long walks"),
        ];
        let tokens: Value =
            servers[0].http().post(realm.endpoint("token")).form(&form).send().await?.json().await?;
        anyhow::Ok(tokens["access_token"].as_str().with_context(|| tokens.to_string())?.to_owned())
    };
    let guest = sign_in("guest").await?;
    let uma = sign_in("uma").await?;
    let request = |place: usize, method: Method, path: &str, token: &str| {
        let url =
            format!("{}/realms/{}/account/organizations/acme{path}", servers[place].url(), realm.name());
        servers[place].http().request(method, url).bearer_auth(token)
    };
    let statuses = async |token: &str| {
        let mut statuses = Vec::new();
        for place in 0..3 {
            statuses.push(request(place, Method::GET, "/rules", token).send().await?.status().as_u16());
        }
        anyhow::Ok(statuses)
    };
    let at = |place: usize, url: &Url| format!("{}{}", servers[place].url(), &url[Position::BeforePath..]);

    let settings = json!({"protocol": "oidc", "url": provider.issuer(), "clientId": CLIENT_ID, "clientSecret": CLIENT_SECRET});
    request(0, Method::PUT, "/sso", &guest).json(&settings).send().await?.error_for_status()?;
    let test: Value = request(1, Method::POST, "/sso/test", &guest).send().await?.json().await?;
    provider.sign_in_as(json!({"sub": "1", "email": "it@acme.test"}));
    let mut agent = Agent::new(&servers[0]);
    let start = Url::parse(test["url"].as_str().with_context(|| test.to_string())?)?;
    let at_provider = agent.open(&at(2, &start)).await?.url;
    let answer = agent.open(at_provider.as_str()).await?.url;
    agent.open(&at(1, &answer)).await?;
    request(2, Method::POST, "/sso/activate", &guest).send().await?.error_for_status()?;
    assert_eq!(statuses(&uma).await?, [200; 3]);

    let rules = json!({"requireProvider": true, "requireSecondFactor": false});
    request(1, Method::PUT, "/rules", &guest).json(&rules).send().await?.error_for_status()?;
    assert_eq!((statuses(&uma).await?, statuses(&guest).await?), (vec![401; 3], vec![200; 3]));

    servers[2]
        .admin(Method::PUT, &realm.path("/organizations/acme/members/guest/roles"), Some(json!([])))
        .await?;
    assert_eq!(statuses(&guest).await?, [403; 3]);
    Ok(())
}
