//! A new user or client gets the same defaults, whatever creates it.

use anyhow::Result;
use http::Method;
use keyraft_harness::Agent;
use serde_json::json;

use crate::{
    federation::brokering::Broker,
    in_process,
    login::flow_engine::submit,
    tokens::eligibility::{admin, put},
};

#[crate::ci_test]
async fn every_new_user_gets_the_default_actions_and_groups() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let settings =
        json!({ "registrationAllowed": true, "groups": [{ "name": "all" }], "defaultGroups": ["/all"] });
    let realm = keyraft.realm("defaults", settings).await?;
    let action = json!({ "alias": "CONFIGURE_TOTP", "enabled": true, "defaultAction": true });
    put(&realm, "/authentication/required-actions/CONFIGURE_TOTP", action).await?;
    let broker = Broker::open(&realm, json!({})).await?;

    realm.create("/users", json!({ "username": "created" })).await?;
    broker.provider.sign_in_as(json!({ "sub": "1", "preferred_username": "brokered", "email": "b@example.com", "given_name": "B", "family_name": "B" }));
    broker.sign_in(&mut broker.agent(), &[]).await?;
    let mut agent = Agent::new(&keyraft);
    let page = agent.open(&broker.shop.authorize(&[("prompt", "create")])?).await?;
    let fields = ["username", "firstName", "lastName", "password", "password-confirm"]
        .map(|name| (name, "registered"));
    submit(&mut agent, &page, &[&fields[..], &[("email", "r@example.com")]].concat()).await?;

    for name in ["created", "brokered", "registered"] {
        let user = &keyraft.read(&realm.path(&format!("/users?username={name}"))).await?[0];
        assert_eq!(user["requiredActions"], json!(["CONFIGURE_TOTP"]), "{name}");
        let groups = format!("/users/{}/groups", user["id"].as_str().unwrap_or_default());
        assert_eq!(keyraft.read(&realm.path(&groups)).await?[0]["path"], "/all", "{name}");
    }
    Ok(())
}

#[tokio::test]
async fn every_new_resource_server_gets_a_service_account() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let client = |id: &str| json!({ "id": id, "clientId": id, "authorizationServicesEnabled": true });
    let realm = keyraft.realm("servers", json!({ "clients": [client("imported")] })).await?;
    realm.create("/clients", client("created")).await?;
    admin(&realm, Method::POST, "/partialImport", json!({ "clients": [client("partial")] })).await?;

    for id in ["imported", "created", "partial"] {
        let account = keyraft.read(&realm.path(&format!("/clients/{id}/service-account-user"))).await?;
        assert_eq!(account["username"], format!("service-account-{id}"));
    }
    Ok(())
}
