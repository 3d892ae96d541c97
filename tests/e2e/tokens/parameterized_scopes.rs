//! Scopes that are requested as `name:value`, and their mappers.

use anyhow::Result;
use http::Method;
use keyraft_harness::{Agent, Keyraft, Realm, provider::overridden};
use serde_json::{Value, json};

use crate::support::shop::{Shop, claims, parameter};

const VALUES: &str = "oidc-parameterized-scope-mapper";
const USERS: &str = "oidc-parameterized-scope-user-property-mapper";

async fn start() -> Result<Keyraft> {
    crate::in_process(&["--features=parameterized-scopes"]).await
}

/// Creates a scope whose mapper writes the claim of the same name.
async fn scope(realm: &Realm<'_>, name: &str, kind: &str, mapper: &str, more: &Value) -> Result<String> {
    let config = json!({ "claim.name": name, "access.token.claim": "true", "user.attribute": "email" });
    let attributes = json!({ "is.parameterized.scope": "true", "parameterized.scope.type": kind });
    let mapper =
        json!({ "name": name, "protocol": "openid-connect", "protocolMapper": mapper, "config": config });
    let scope = json!({
        "name": name, "protocol": "openid-connect", "attributes": overridden(attributes, more), "protocolMappers": [mapper],
    });
    realm.create("/client-scopes", scope).await
}

#[crate::ci_test]
async fn parameterized_scope_values_are_validated_and_mapped() -> Result<()> {
    let keyraft = start().await?;
    let realm = keyraft.realm("values", json!({})).await?;
    let alice = realm.person("alice").await?;
    let bob = realm.person("bob").await?;
    let none = json!({});
    scope(&realm, "order", "integer", VALUES, &none).await?;
    scope(&realm, "draft", "boolean", VALUES, &none).await?;
    scope(&realm, "zone", "custom", VALUES, &json!({ "parameterized.scope.regexp": "[a-z]{2}" })).await?;
    scope(&realm, "peer", "username", USERS, &json!({ "parameterized.scope.allow.user.data": "true" }))
        .await?;
    scope(&realm, "hidden", "string", USERS, &none).await?;
    assert!(scope(&realm, "broken", "custom", VALUES, &none).await.is_err());
    realm.create("/client-scopes", json!({ "name": "zone:us", "protocol": "openid-connect" })).await?;
    let scopes = ["order", "draft", "zone", "peer", "hidden"];
    let settings = json!({ "defaultClientScopes": ["basic"], "optionalClientScopes": scopes });
    let shop = Shop::open_with(&realm, "shop", settings).await?;
    let login = |scope| {
        [
            ("grant_type", "password"),
            ("username", "alice"),
            ("password", alice.password.as_str()),
            ("scope", scope),
        ]
    };

    for bad in ["order", "order:", "order:x", "draft:yes", "draft:true draft:false", "zone:eur", "zone:us"] {
        assert_eq!(shop.token(&login(bad)).await?.refusal(), (400, "invalid_scope"), "{bad}");
    }
    let granted = "order:1 order:2 draft:true zone:eu peer:bob hidden:bob";
    let requested = format!("{granted} peer:alice peer:nobody");
    let tokens = shop.token(&login(requested.as_str())).await?;
    let access = claims(tokens.text("access_token")?)?;
    assert_eq!(tokens.text("scope")?, granted);
    assert_eq!(
        json!(scopes.map(|name| &access[name])),
        json!([["1", "2"], "true", ["eu"], ["bob@example.com"], null])
    );
    let refresh = tokens.text("refresh_token")?;
    let form = [("grant_type", "refresh_token"), ("refresh_token", refresh), ("scope", "order:2 order:3")];
    assert_eq!(shop.token(&form).await?.text("scope")?, "order:2");

    // The role `view-users` discloses the named user.
    let clients = keyraft.read(&realm.path("/clients?clientId=realm-management")).await?;
    let management = clients[0]["id"].as_str().unwrap_or_default();
    let role = keyraft.read(&realm.path(&format!("/clients/{management}/roles/view-users"))).await?;
    let path = realm.path(&format!("/users/{}/role-mappings/clients/{management}", alice.id));
    keyraft.admin(Method::POST, &path, Some(json!([role]))).await?;
    let access = claims(shop.refresh(refresh).await?.text("access_token")?)?;
    assert_eq!(access["hidden"], json!([format!("{}@example.com", bob.name)]));
    Ok(())
}

#[tokio::test]
async fn parameterized_scope_needs_consent_for_each_value() -> Result<()> {
    let keyraft = start().await?;
    let realm = keyraft.realm("asked", json!({})).await?;
    scope(&realm, "order", "integer", VALUES, &json!({ "consent.screen.text": "Read order {0}" })).await?;
    scope(&realm, "pay", "integer", VALUES, &json!({ "always.display.consent": "true" })).await?;
    let settings = json!({ "consentRequired": true, "defaultClientScopes": ["basic"], "optionalClientScopes": ["order", "pay"] });
    let shop = Shop::open_with(&realm, "shop", settings).await?;
    let alice = realm.person("alice").await?;
    let mut agent = Agent::new(&keyraft);
    shop.code(&mut agent, &alice).await?;

    for (scope, text) in [
        ("order:1", Some("Read order 1")),
        ("order:1", None),
        ("order:2", Some("Read order 2")),
        ("pay:5", Some("pay: 5")),
        ("pay:5", Some("pay: 5")),
    ] {
        let mut page = agent.open(&shop.authorize(&[("scope", scope)])?).await?;
        if let Some(text) = text {
            assert!(page.body.contains(text), "{scope}: {page:?}");
            let mut form = page.form()?;
            form.fields.retain(|(name, _)| name != "cancel");
            page = agent.send(&form).await?;
        }
        let tokens = shop.redeem(&parameter(&page.url, "code")?).await?;
        assert_eq!(tokens.text("scope")?, scope);
        assert!(shop.is_active(tokens.text("access_token")?).await?, "{scope}");
    }
    let given = keyraft.read(&realm.path(&format!("/users/{}/consents", alice.id))).await?;
    assert_eq!(given[0]["grantedClientScopes"], json!(["order:1", "order:2", "pay:5"]));
    Ok(())
}
