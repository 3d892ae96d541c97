//! A changed access rule takes effect on every node at once, and stays in effect without the database.

use anyhow::{Result, ensure};
use http::Method;
use keyraft_harness::{Condition, Nodes, base32, code_now};
use serde_json::json;

use super::{
    retry,
    shop::{Reply, Shop},
    skipped,
};

/// Checks the first definite answer of each node to a refresh.
async fn expect_everywhere(shop: &Shop, tokens: &Reply, status: u16) -> Result<()> {
    for node in [1, 2, 0] {
        let reply = retry(async || {
            let reply = shop.refresh(node, tokens.text("refresh_token")?).await?;
            ensure!(reply.status != 503, "node {node}: {reply:?}");
            Ok(reply)
        })
        .await?;
        ensure!(reply.status == status, "node {node}: {reply:?}");
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn eligibility_holds_on_every_node_and_without_the_database() -> Result<()> {
    let Some(nodes) = Nodes::start_behind_proxy(env!("CARGO_BIN_EXE_keyraft"), 3).await? else {
        skipped();
        return Ok(());
    };
    let user = |name: &str| {
        json!({
            "username": name, "enabled": true, "email": format!("{name}@example.com"), "firstName": "A", "lastName": "B",
            "credentials": [{ "type": "password", "value": "long walks" }],
        })
    };
    let members = json!([{ "username": "alice", "membershipType": "MANAGED" }, { "username": "bob" }]);
    let settings = json!({
        "organizationsEnabled": true, "users": [user("alice"), user("bob")],
        "organizations": [{ "id": "acme", "name": "acme", "members": members }],
    });
    let server = nodes.server(0)?;
    let realm = server.realm("managed", settings).await?;
    let shop = Shop::open(&nodes, &realm, "shop", json!({})).await?;
    let sign_in = async |name: &str| {
        shop.token(0, &[("grant_type", "password"), ("username", name), ("password", "long walks")]).await
    };
    let managed = sign_in("alice").await?;
    let unmanaged = sign_in("bob").await?;
    // Fills each node's cache with the enabled organization.
    expect_everywhere(&shop, &managed, 200).await?;

    let disabled = json!({ "name": "acme", "enabled": false });
    server.admin(Method::PUT, &realm.path("/organizations/acme"), Some(disabled)).await?;

    for weather in [Condition::Clear, Condition::Broken] {
        nodes.set_database_condition(weather);
        expect_everywhere(&shop, &managed, 400).await?;
        expect_everywhere(&shop, &unmanaged, 200).await?;
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn client_access_ends_with_the_role_on_every_node_and_without_the_database() -> Result<()> {
    let Some(nodes) = Nodes::start_behind_proxy(env!("CARGO_BIN_EXE_keyraft"), 3).await? else {
        skipped();
        return Ok(());
    };
    let settings = json!({
        "clients": [{ "clientId": "stock" }], "roles": { "client": { "stock": [{ "name": "reader" }] } },
        "groups": [{ "id": "staff", "name": "staff", "clientRoles": { "stock": ["reader"] } }],
    });
    let server = nodes.server(0)?;
    let realm = server.realm("admitted", settings).await?;
    let lists = json!({ "keyraft.access.client-roles": "gone.reader##stock.reader" });
    let shop = Shop::open(&nodes, &realm, "shop", lists).await?;
    let sign_in = async |name: &str| {
        let person = realm.person_with(name, json!({ "groups": ["/staff"] })).await?;
        let form = [("grant_type", "password"), ("username", name), ("password", &person.password)];
        anyhow::Ok((shop.token(0, &form).await?, person.id))
    };
    let (leaving, id) = sign_in("alice").await?;
    let (staying, _) = sign_in("bob").await?;
    expect_everywhere(&shop, &leaving, 200).await?;

    server.admin(Method::DELETE, &realm.path(&format!("/users/{id}/groups/staff")), None).await?;

    for weather in [Condition::Clear, Condition::Broken] {
        nodes.set_database_condition(weather);
        expect_everywhere(&shop, &leaving, 400).await?;
        expect_everywhere(&shop, &staying, 200).await?;
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn second_factor_requirement_follows_a_rename_on_every_node_and_without_the_database() -> Result<()> {
    let Some(nodes) = Nodes::start_behind_proxy(env!("CARGO_BIN_EXE_keyraft"), 3).await? else {
        skipped();
        return Ok(());
    };
    let secret = "twelve green bottles";
    let device = json!({
        "type": "otp", "secretData": json!({ "value": secret }).to_string(),
        "credentialData": r#"{"subType":"totp","digits":6,"period":30,"algorithm":"HmacSHA1"}"#,
    });
    let password = json!({ "type": "password", "value": "long walks" });
    let server = nodes.server(0)?;
    let realm = server.realm("factors", json!({ "groups": [{ "id": "staff", "name": "staff" }] })).await?;
    let shop = Shop::open(&nodes, &realm, "shop", json!({})).await?;
    let mut sessions = Vec::new();
    for (name, user, status) in [
        ("alice", json!({ "groups": ["/staff"], "credentials": [password, device] }), 200),
        ("bob", json!({ "groups": ["/staff"], "credentials": [password] }), 400),
        ("carol", json!({ "credentials": [password] }), 200),
    ] {
        realm.person_with(name, user).await?;
        let code = code_now(&base32(secret.as_bytes()));
        let form =
            [("grant_type", "password"), ("username", name), ("password", "long walks"), ("otp", &code)];
        let tokens = shop.token(1, &form).await?;
        expect_everywhere(&shop, &tokens, 200).await?;
        sessions.push((tokens, status));
    }

    let attributes =
        json!({ "keyraft.second-factor.required": "listed", "keyraft.second-factor.groups": "/staff" });
    server.admin(Method::PUT, &realm.path(""), Some(json!({ "attributes": attributes }))).await?;
    server.admin(Method::PUT, &realm.path("/groups/staff"), Some(json!({ "name": "crew" }))).await?;

    for condition in [Condition::Clear, Condition::Broken] {
        nodes.set_database_condition(condition);
        for (tokens, status) in &sessions {
            expect_everywhere(&shop, tokens, *status).await?;
        }
    }
    Ok(())
}
