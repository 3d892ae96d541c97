//! The admin REST API as its clients use it.

use anyhow::Result;
use http::Method;
use serde_json::{Value, json};

use crate::{
    keyraft,
    support::shop::{Shop, reply},
};

#[crate::ci_test]
async fn admin_changes_take_effect_immediately() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("change", json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let ask =
        async || Ok::<_, anyhow::Error>(shop.token(&[("grant_type", "client_credentials")]).await?.status);
    assert_eq!(ask().await?, 200);

    let path = realm.path(&format!("/clients/{}", shop.uuid));
    let mut client = keyraft.read(&path).await?;
    client["enabled"] = json!(false);
    keyraft.admin(Method::PUT, &path, Some(client)).await?;

    assert_eq!(ask().await?, 401);
    Ok(())
}

#[crate::ci_test]
async fn role_mapping_appears_in_the_next_token() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("role", json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person("alice").await?;
    let roles = async |token: &str| {
        let told = shop.post("token/introspect", &[("token", token)]).await?;
        Ok::<_, anyhow::Error>(told.body["realm_access"]["roles"].to_string())
    };
    let before = shop.sign_in(&alice).await?;
    assert!(!roles(before.text("access_token")?).await?.contains("buyer"));

    keyraft.admin(Method::POST, &realm.path("/roles"), Some(json!({ "name": "buyer" }))).await?;
    let role = keyraft.read(&realm.path("/roles/buyer")).await?;
    let path = realm.path(&format!("/users/{}/role-mappings/realm", alice.id));
    keyraft.admin(Method::POST, &path, Some(json!([role]))).await?;
    let after = shop.refresh(before.text("refresh_token")?).await?;

    assert!(roles(after.text("access_token")?).await?.contains("buyer"));
    Ok(())
}

#[tokio::test]
async fn admin_api_rejects_anonymous_and_roleless_callers() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("stranger", json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person("alice").await?;
    let tokens = shop.sign_in(&alice).await?;
    let users = format!("{}{}", keyraft.url(), realm.path("/users"));

    let nobody = reply(keyraft.http().get(&users)).await?;
    let person = reply(keyraft.http().get(&users).bearer_auth(tokens.text("access_token")?)).await?;

    assert_eq!((nobody.status, person.status), (401, 403));
    Ok(())
}

#[crate::ci_test]
async fn the_same_name_twice_is_a_conflict() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("twice", json!({})).await?;
    realm.person("alice").await?;

    let refused =
        keyraft.admin(Method::POST, &realm.path("/users"), Some(json!({ "username": "ALICE" }))).await;

    let said = refused.expect_err("a conflict").to_string();
    assert!(said.contains("409") && said.contains("User exists with same username"), "{said}");
    Ok(())
}

#[crate::ci_test]
async fn realm_with_a_chosen_id_can_be_recreated_right_after_deletion() -> Result<()> {
    let keyraft = keyraft().await?;
    for _ in 0..3 {
        let realm = keyraft.realm("again", json!({ "id": "again" })).await?;
        realm.person("alice").await?;
        assert_eq!(keyraft.read(&realm.path("/users/count")).await?, json!(1));

        keyraft.admin(Method::DELETE, &realm.path(""), None).await?;
    }
    Ok(())
}

#[crate::ci_test]
async fn client_gets_the_defaults_of_its_protocol() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("set-up", json!({})).await?;
    let made = async |settings: Value| {
        let id = realm.create("/clients", settings).await?;
        keyraft.read(&realm.path(&format!("/clients/{id}"))).await
    };

    let plain = made(json!({ "clientId": "plain", "rootUrl": "http://a.test" })).await?;
    let app = made(json!({ "clientId": "app", "protocol": "openid-connect", "rootUrl": "http://a.test/x/" }))
        .await?;
    let service = made(json!({ "clientId": "sp", "protocol": "saml" })).await?;

    let doors =
        |client: &Value| (client["publicClient"].clone(), client["directAccessGrantsEnabled"].clone());
    assert_eq!(doors(&plain), (json!(false), json!(false)));
    assert_eq!((&plain["redirectUris"], &plain["adminUrl"]), (&json!([]), &Value::Null));
    assert_eq!(doors(&app), (json!(true), json!(true)));
    assert_eq!(
        (&app["redirectUris"], &app["webOrigins"]),
        (&json!(["http://a.test/x/*"]), &json!(["http://a.test"]))
    );
    assert_eq!(app["adminUrl"], "http://a.test/x/");
    let attributes = &service["attributes"];
    // SHA-1 of the client id.
    assert_eq!(attributes["saml.artifact.binding.identifier"], "6MXlvk1JJuOsx07Y3TvrGPprFZM=");
    assert!(
        attributes["saml.signing.certificate"].as_str().is_some_and(|der| der.len() > 1000),
        "{attributes}"
    );
    Ok(())
}

#[crate::ci_test]
async fn client_validation_reports_all_errors() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("wrong", json!({})).await?;
    let client = json!({ "clientId": "x", "rootUrl": "x", "baseUrl": "javascript:x", "adminUrl": "data:x" });
    let asked = keyraft.http().post(format!("{}{}", keyraft.url(), realm.path("/clients")));

    let answer = reply(asked.bearer_auth(keyraft.token().await?).json(&client)).await?;

    assert_eq!(answer.status, 400);
    let told = answer.text("error_description")?;
    assert_eq!(
        told,
        "Admin URL uses an illegal scheme; Root URL is not a valid URL; Base URL uses an illegal scheme"
    );
    Ok(())
}

#[crate::ci_test]
async fn user_search_matches_stored_fields() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("find", json!({})).await?;
    let anything = json!({ "unmanagedAttributePolicy": "ENABLED" });
    keyraft.admin(Method::PUT, &realm.path("/users/profile"), Some(anything)).await?;
    for (name, city) in [("anna", "Bern"), ("annabel", "Berlin"), ("carl", "Bern")] {
        realm.person_with(name, json!({ "attributes": { "city": [city] } })).await?;
    }

    for (query, found) in [
        ("q=city:bern", &["anna", "carl"][..]),
        ("q=city:be&exact=false", &["anna", "annabel", "carl"]),
        ("q=City:Bern", &[]),
        ("q=username:ann", &["anna", "annabel"]),
        ("q=username:anna&exact=true", &["anna"]),
        ("q=city:bern&username=ann", &["anna"]),
        ("q=city:bern&search=ann", &["anna"]),
    ] {
        let listed = keyraft.read(&realm.path(&format!("/users?{query}"))).await?;
        let names: Vec<_> =
            listed.as_array().into_iter().flatten().map(|user| user["username"].clone()).collect();
        assert_eq!(names, found, "{query}");
        assert_eq!(
            keyraft.read(&realm.path(&format!("/users/count?{query}"))).await?,
            found.len(),
            "{query}"
        );
    }
    Ok(())
}

#[crate::ci_test]
async fn json_may_begin_with_a_byte_order_mark() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("marked", json!({})).await?;
    let asked = keyraft.http().post(format!("{}{}", keyraft.url(), realm.path("/roles")));
    let asked = asked.header("content-type", "application/json").body("\u{feff}{\"name\": \"reader\"}");

    assert_eq!(asked.bearer_auth(keyraft.token().await?).send().await?.status(), 201);
    Ok(())
}
