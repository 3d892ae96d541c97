//! A caller cannot act as a more privileged user, by a forged claim or by removing that user's second factor.

use anyhow::{Context as _, Result};
use http::Method;
use serde_json::{Value, json};

use super::Scene;
use crate::{
    keyraft,
    support::shop::{Reply, Shop, claims},
};

async fn hard_code(shop: &Shop<'_>, claim: &str, value: &Value) -> Result<()> {
    let mapper = json!({
        "name": claim, "protocol": "openid-connect", "protocolMapper": "oidc-hardcoded-claim-mapper",
        "config": { "claim.name": claim, "claim.value": value, "access.token.claim": "true" },
    });
    shop.realm.create(&format!("/clients/{}/protocol-mappers/models", shop.uuid), mapper).await.map(drop)
}

async fn reads_users(shop: &Shop<'_>, tokens: &Reply) -> Result<bool> {
    let keyraft = shop.realm.keyraft();
    let request = keyraft.http().get(format!("{}{}", keyraft.url(), shop.realm.path("/users")));
    Ok(request.bearer_auth(tokens.text("access_token")?).send().await?.status().is_success())
}

#[crate::ci_test]
async fn mappers_cannot_change_the_user_of_a_token() -> Result<()> {
    let keyraft = keyraft().await?;
    let Scene { realm, management, .. } = Scene::set(&keyraft).await?;
    let exchanges = json!({ "attributes": { "standard.token.exchange.enabled": "true" }, "defaultClientScopes": ["roles"] });
    let desk = Shop::open(&realm, "desk").await?;
    let mine = Shop::open_with(&realm, "mine", exchanges).await?;
    let alice = realm.person("alice").await?;
    let bob = realm.person("bob").await?;
    let robot = keyraft.read(&realm.path(&format!("/clients/{}/service-account-user", desk.uuid))).await?;
    let role = keyraft.read(&realm.path(&format!("/clients/{management}/roles/view-users"))).await?;
    for id in [&alice.id, robot["id"].as_str().context("no service account")?] {
        let path = realm.path(&format!("/users/{id}/role-mappings/clients/{management}"));
        keyraft.admin(Method::POST, &path, Some(json!([role]))).await?;
    }
    let for_itself = [("grant_type", "client_credentials")];
    let hers = desk.sign_in(&alice).await?;
    let own = mine.token(&for_itself).await?;
    let exchange = [
        ("grant_type", "urn:ietf:params:oauth:grant-type:token-exchange"),
        ("subject_token", own.text("access_token")?),
        ("subject_token_type", "urn:ietf:params:oauth:token-type:access_token"),
    ];

    hard_code(&desk, "sid", &claims(hers.text("access_token")?)?["sid"]).await?;
    hard_code(&mine, "sub", &robot["id"]).await?;
    hard_code(&mine, "azp", &json!("desk")).await?;

    let mut reads = Vec::new();
    for tokens in
        [hers, desk.sign_in(&bob).await?, mine.token(&for_itself).await?, mine.token(&exchange).await?]
    {
        reads.push(reads_users(&desk, &tokens).await?);
    }
    assert_eq!(reads, [true, false, false, false]);
    Ok(())
}

#[tokio::test]
async fn credentials_of_a_more_privileged_user_cannot_be_removed() -> Result<()> {
    let keyraft = keyraft().await?;
    let scene = Scene::set(&keyraft).await?;

    for (user, status) in [(&scene.boss, 403), (&scene.friend, 204)] {
        let held = keyraft.read(&scene.realm.path(&format!("/users/{user}/credentials"))).await?;
        let path = format!("/users/{user}/credentials/{}", held[0]["id"].as_str().context("no credential")?);

        assert_eq!(scene.tries(&Method::DELETE, &path, &json!({})).await?, status);
    }
    Ok(())
}

#[crate::ci_test]
async fn mappers_cannot_write_the_claims_used_for_validation() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("judged", json!({})).await?;
    let alice = realm.person("alice").await?;
    let mapper = |kind: &str, claim: &str, role: &str| {
        json!({
            "name": format!("{kind} {claim} {role}"), "protocol": "openid-connect", "protocolMapper": format!("oidc-{kind}-mapper"),
            "config": { "claim.name": claim, "claim.value": "forged", "role": role, "user.attribute": "username", "access.token.claim": "true" },
        })
    };
    for kind in ["hardcoded-claim", "usermodel-attribute", "usermodel-realm-role", "usermodel-client-role"] {
        let mut mappers = vec![mapper("hardcoded-role", "", "sid.forged")];
        mappers.extend(["sid", "azp", "typ", "${client_id}"].map(|claim| mapper(kind, claim, "")));
        let shop = Shop::open_with(&realm, kind, json!({ "protocolMappers": mappers })).await?;

        for tokens in
            [shop.sign_in(&alice).await?, shop.token(&[("grant_type", "client_credentials")]).await?]
        {
            let said = claims(tokens.text("access_token")?)?;
            assert_eq!(
                json!([said["sid"], said["azp"], said["typ"]]),
                json!([tokens.body["session_state"], kind, "Bearer"])
            );
        }
    }
    Ok(())
}
