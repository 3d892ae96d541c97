//! Protocol mappers that share a claim or have minimal configuration.

use anyhow::Result;
use serde_json::{Value, json};

use crate::{
    keyraft,
    support::shop::{Shop, claims},
};

fn mapper(kind: &str, config: &Value) -> Value {
    json!({ "name": format!("{kind} {config}"), "protocol": "openid-connect", "protocolMapper": format!("oidc-{kind}-mapper"), "config": config })
}

fn listing(kind: &str, claim: &str, attribute: &str) -> Value {
    let config = json!({
        "claim.name": claim, "user.attribute": attribute, "multivalued": "true", "aggregate.attrs": "true", "access.token.claim": "true",
    });
    mapper(kind, &config)
}

/// Returns the access token of a member of `/north/depot`, at a client with only these mappers.
async fn token(mappers: &[Value]) -> Result<Value> {
    let keyraft = keyraft().await?;
    let depot = json!({ "name": "depot", "attributes": { "keys": ["gate"], "codes": ["safe"] } });
    let north = json!({ "name": "north", "attributes": { "keys": ["hall"] }, "subGroups": [depot] });
    let realm = keyraft.realm("mapped", json!({ "groups": [north] })).await?;
    let alice = realm.person_with("alice", json!({ "groups": ["/north/depot"] })).await?;
    let client = json!({ "protocolMappers": mappers, "defaultClientScopes": ["basic"], "webOrigins": ["http://shop.test"] });
    let shop = Shop::open_with(&realm, "shop", client).await?;
    claims(shop.sign_in(&alice).await?.text("access_token")?)
}

fn holds(list: &Value, names: &[&str]) -> bool {
    list.as_array().is_some_and(|list| names.iter().all(|name| list.contains(&json!(name))))
}

#[crate::ci_test]
async fn multivalued_claims_aggregate_over_mappers_and_parent_groups() -> Result<()> {
    let said = token(&["keys", "codes"].map(|name| listing("usermodel-attribute", "opens", name))).await?;

    assert!(holds(&said["opens"], &["gate", "hall", "safe"]), "{said}");
    Ok(())
}

#[crate::ci_test]
async fn other_mappers_add_to_the_roles() -> Result<()> {
    let said = token(&[
        listing("group-membership", "realm_access.roles", ""),
        listing("usermodel-realm-role", "realm_access.roles", ""),
        listing("usermodel-attribute", "resource_access.vault.roles", "codes"),
        listing("usermodel-client-role", "resource_access.${client_id}.roles", ""),
    ])
    .await?;

    assert!(holds(&said["realm_access"]["roles"], &["depot", "offline_access"]), "{said}");
    assert!(holds(&said["resource_access"]["vault"]["roles"], &["safe"]), "{said}");
    assert!(holds(&said["resource_access"]["account"]["roles"], &["view-profile"]), "{said}");
    Ok(())
}

#[crate::ci_test]
async fn audience_and_origin_mappers_run_without_a_claim_setting() -> Result<()> {
    let said = token(&["audience-resolve", "allowed-origins"].map(|kind| mapper(kind, &json!({})))).await?;

    assert_eq!((&said["aud"], &said["allowed-origins"]), (&json!("account"), &json!(["http://shop.test"])));
    Ok(())
}

fn fixed(claim: &str, value: &str, kind: &str) -> Value {
    let config = json!({
        "claim.name": claim, "claim.value": value, "jsonType.label": kind,
        "access.token.claim": "true", "userinfo.token.claim": "true",
    });
    json!({ "name": claim, "protocol": "openid-connect", "protocolMapper": "oidc-hardcoded-claim-mapper", "config": config })
}

#[crate::ci_test]
async fn mappers_can_write_standard_claims() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("known", json!({})).await?;
    let property = json!({ "claim.name": "who", "user.attribute": "Username", "access.token.claim": "true" });
    let mappers = [
        fixed("realm_access", r#"{"roles":["guest"]}"#, "JSON"),
        fixed("auth_time", "12", "String"),
        fixed("aud", "till", "String"),
        fixed("username", "a customer", "String"),
        mapper("usermodel-property", &property),
    ];
    let client = json!({ "protocolMappers": mappers, "defaultClientScopes": ["roles"] });
    let shop = Shop::open_with(&realm, "shop", client).await?;

    let tokens = shop.sign_in(&realm.person("alice").await?).await?;
    let access = tokens.text("access_token")?;

    let said = claims(access)?;
    assert!(holds(&said["realm_access"]["roles"], &["guest", "offline_access"]), "{said}");
    assert_eq!((&said["auth_time"], &said["who"]), (&json!(12), &json!("alice")));
    assert_eq!(shop.userinfo(access).await?.body["aud"], json!(["till"]));
    assert_eq!(shop.post("token/introspect", &[("token", access)]).await?.text("username")?, "a customer");
    Ok(())
}

#[crate::ci_test]
async fn a_large_mapper_runs_or_is_refused() -> Result<()> {
    let large = |size| fixed("large", &json!(["x".repeat(size)]).to_string(), "JSON");
    assert!(token(&[large(20_000)]).await?["large"].is_array());
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("large", json!({})).await?;

    for mapper in [large(300_000), fixed(&["a"; 33].join("."), "deep", "String")] {
        let made = realm.client("shop", json!({ "protocolMappers": [mapper] })).await;
        assert!(made.is_err_and(|refusal| refusal.to_string().contains("has more than")));
    }
    Ok(())
}

#[crate::ci_test]
async fn composites_of_a_clients_own_roles_are_in_its_scope() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("included", json!({})).await?;
    let shop = Shop::open_with(&realm, "shop", json!({ "fullScopeAllowed": false })).await?;
    let clerk =
        json!({ "name": "clerk", "composite": true, "composites": { "realm": ["uma_authorization"] } });
    realm.create(&format!("/clients/{}/roles", shop.uuid), clerk).await?;

    let listed =
        keyraft.read(&realm.path(&format!("/clients/{}/scope-mappings/realm/composite", shop.uuid))).await?;

    assert_eq!(listed[0]["name"], "uma_authorization", "{listed}");
    Ok(())
}

#[tokio::test]
async fn a_client_that_came_with_too_large_a_mapper_can_be_disabled() -> Result<()> {
    let keyraft = keyraft().await?;
    let deep = fixed(&["a"; 33].join("."), "deep", "String");
    let shop = json!({ "id": "deep-shop", "clientId": "shop", "protocolMappers": [deep] });
    let realm = keyraft.realm("deep", json!({ "clients": [shop] })).await?;
    let path = realm.path("/clients/deep-shop");
    let mut shop = keyraft.read(&path).await?;
    shop["enabled"] = json!(false);

    keyraft.admin(http::Method::PUT, &path, Some(shop)).await?;

    assert_eq!(keyraft.read(&path).await?["enabled"], false);
    Ok(())
}
