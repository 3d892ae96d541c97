//! Access tokens count only while the user's consent covers them.

use anyhow::Result;
use http::Method;
use serde_json::{Value, json};

use super::{admin, password_grant, person, put, realm};
use crate::{
    keyraft,
    oidc::token_exchange::{exchange, service},
    support::shop::{Shop, reply},
};

#[tokio::test]
async fn consent_that_is_narrowed_or_withdrawn_invalidates_access_tokens() -> Result<()> {
    let keyraft = keyraft().await?;
    if keyraft.skip_unless_own() {
        return Ok(());
    }
    let realm = realm(&keyraft, "narrowed", &[("alice", json!({}))], json!({})).await?;
    let alice = person("alice");
    let api = service(&realm, "api", &[]).await?;
    let front = service(&realm, "front", &["api"]).await?;
    let shop = Shop::open_with(&realm, "shop", json!({ "consentRequired": true })).await?;
    put(&realm, &format!("/clients/{}", api.uuid), json!({ "consentRequired": true })).await?;
    let own = password_grant(&front, &alice, "openid").await?;
    let consent_to_all_but = async |client: &Shop<'_>, left_out: &str| {
        let scopes =
            keyraft.read(&realm.path(&format!("/clients/{}/default-client-scopes", client.uuid))).await?;
        let granted: Vec<_> =
            scopes.as_array().into_iter().flatten().filter(|of| of["name"] != left_out).collect();
        let url = format!("{}/account/applications/{}/consent", realm.issuer(), client.client_id);
        let request = keyraft.http().put(url).json(&json!({ "grantedScopes": granted }));
        reply(request.bearer_auth(own.text("access_token")?)).await
    };

    assert_eq!(consent_to_all_but(&shop, "").await?.status, 200);
    let tokens = shop.sign_in(&alice).await?;
    let token = tokens.text("access_token")?;
    assert_eq!((shop.is_active(token).await?, shop.userinfo(token).await?.status), (true, 200));
    let later =
        realm.create("/client-scopes", json!({ "name": "later", "protocol": "openid-connect" })).await?;
    put(&realm, &format!("/clients/{}/default-client-scopes/{later}", shop.uuid), json!({})).await?;
    assert!(shop.is_active(token).await?, "the token does not have a scope that was added later");
    consent_to_all_but(&shop, "email").await?;
    assert_eq!((shop.is_active(token).await?, shop.userinfo(token).await?.status), (false, 401));

    consent_to_all_but(&api, "").await?;
    let exchanged = exchange(&api, own.text("access_token")?, &[("scope", "openid")]).await?;
    let token = exchanged.text("access_token")?;
    assert_eq!(api.userinfo(token).await?.status, 200);
    assert_eq!(admin(&realm, Method::DELETE, "/users/id-alice/consents/api", Value::Null).await?.status, 204);
    assert_eq!(api.userinfo(token).await?.status, 401);

    let robot = shop.token(&[("grant_type", "client_credentials")]).await?;
    assert!(shop.is_active(robot.text("access_token")?).await?, "a service account gives no consent");
    Ok(())
}
