//! The tokens of a provider with `storeToken`, at `/broker/{alias}/token`.

use anyhow::Result;
use http::{Method, header};
use serde_json::json;

use super::{ALIAS, Broker};
use crate::{
    keyraft,
    support::shop::{Reply, Shop, reply},
};

/// Opens a broker whose client `shop` gets `broker.read-token` from a mapper.
pub(super) async fn storing<'a>(realm: &'a keyraft_harness::Realm<'a>) -> Result<Broker<'a>> {
    let broker = Broker::open(realm, json!({ "storeToken": true })).await?;
    let mapper = json!({
        "name": "read", "protocol": "openid-connect", "protocolMapper": "oidc-hardcoded-role-mapper",
        "config": { "role": "broker.read-token" },
    });
    realm.create(&format!("/clients/{}/protocol-mappers/models", broker.shop.uuid), mapper).await?;
    Ok(broker)
}

fn request(broker: &Broker<'_>, alias: &str, access: &str) -> reqwest::RequestBuilder {
    let url = format!("{}/broker/{alias}/token", broker.realm.issuer());
    broker.realm.keyraft().http().get(url).bearer_auth(access)
}

pub(super) async fn stored(broker: &Broker<'_>, tokens: &Reply) -> Result<Reply> {
    reply(request(broker, ALIAS, tokens.text("access_token")?)).await
}

#[crate::ci_test]
async fn stored_tokens_need_the_role_and_end_with_their_link() -> Result<()> {
    let keyraft = keyraft().await?;
    let events = json!({ "eventsEnabled": true, "enabledEventTypes": ["IDENTITY_PROVIDER_RETRIEVE_TOKEN"] });
    let realm = keyraft.realm("stored", events).await?;
    let broker = storing(&realm).await?;
    broker.add("plain", json!({ "storeToken": false })).await?;
    let alice = broker.linked_person("alice").await?;
    let tokens = broker.shop.sign_in(&alice).await?;
    let access = tokens.text("access_token")?;
    assert_eq!(stored(&broker, &tokens).await?.status, 404);

    broker.sign_in(&mut broker.agent(), &[]).await?;
    let found = stored(&broker, &tokens).await?;
    let upstream = broker.provider.last("/userinfo")?.headers[header::AUTHORIZATION].to_str()?.to_owned();
    assert_eq!(format!("Bearer {}", found.text("access_token")?), upstream);
    assert!(found.body["accessTokenExpiration"].is_i64(), "{found:?}");
    assert_eq!(broker.event("IDENTITY_PROVIDER_RETRIEVE_TOKEN").await?["userId"], alice.id);
    let user = keyraft.read(&realm.path(&format!("/users/{}", alice.id))).await?;
    assert!(!user.to_string().contains(found.text("access_token")?));

    let without_role = Shop::open(&realm, "other").await?.sign_in(&alice).await?;
    assert_eq!(stored(&broker, &without_role).await?.status, 403);
    assert_eq!(
        reply(request(&broker, ALIAS, "forged")).await?.body,
        json!({ "errorMessage": "Invalid token." })
    );
    assert_eq!(reply(request(&broker, ALIAS, &keyraft.token().await?)).await?.status, 400);
    assert_eq!(reply(request(&broker, "plain", access)).await?.status, 400);
    assert_eq!(reply(request(&broker, "unknown", access)).await?.status, 502);
    let from_shop = || request(&broker, ALIAS, access).header(header::ORIGIN, "http://127.0.0.1:9").send();
    let client = realm.path(&format!("/clients/{}", broker.shop.uuid));
    keyraft.admin(Method::PUT, &client, Some(json!({ "webOrigins": [] }))).await?;
    assert_eq!(from_shop().await?.status(), 403);
    keyraft.admin(Method::PUT, &client, Some(json!({ "webOrigins": ["+"] }))).await?;
    assert_eq!(from_shop().await?.headers()[header::ACCESS_CONTROL_ALLOW_ORIGIN], "http://127.0.0.1:9");

    let link = realm.path(&format!("/users/{}/federated-identity/{ALIAS}", alice.id));
    keyraft.admin(Method::DELETE, &link, None).await?;
    assert_eq!(stored(&broker, &tokens).await?.status, 400);
    broker.link(&alice).await?;
    assert_eq!(stored(&broker, &tokens).await?.status, 404);
    broker.confirm_link(&mut broker.browser_of(&alice).await?).await?;
    assert_eq!(stored(&broker, &tokens).await?.status, 200);
    Ok(())
}

#[crate::ci_test]
async fn linking_does_not_grant_the_read_token_role() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("link-role", json!({})).await?;
    let broker =
        Broker::open(&realm, json!({ "storeToken": true, "addReadTokenRoleOnCreate": true })).await?;
    let alice = realm.person("alice").await?;

    let back = broker.confirm_link(&mut broker.browser_of(&alice).await?).await?;

    assert_eq!(broker.subjects_of(&alice.id).await?, json!(["alice-upstream"]));
    assert_eq!(stored(&broker, &broker.tokens(&back).await?).await?.status, 403);
    Ok(())
}

#[tokio::test]
async fn expired_stored_token_is_refreshed_once_and_survives_a_failed_refresh() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("refreshed", json!({})).await?;
    let broker = storing(&realm).await?;
    broker.linked_person("alice").await?;
    broker.provider.script(|script| script.token_response = json!({ "expires_in": 1 }));
    let tokens = broker.tokens(&broker.sign_in(&mut broker.agent(), &[]).await?).await?;

    broker.provider.script(|script| script.failure = Some(500));
    let failed = stored(&broker, &tokens).await?;
    assert_eq!((failed.status, failed.text("errorMessage")?), (502, "Unable to refresh token"));

    broker.provider.script(|script| {
        (script.failure, script.token_response) = (None, json!({ "refresh_token": null, "id_token": null }));
    });
    let before = broker.provider.requests("/token").len();
    let (one, other) = tokio::try_join!(stored(&broker, &tokens), stored(&broker, &tokens))?;
    assert_eq!((one.status, &one.body), (200, &other.body));
    assert_eq!(broker.provider.requests("/token").len(), before + 1);
    assert_eq!(one.body["expires_in"], 300);
    assert_eq!(broker.provider.last("/token")?.get("refresh_token"), Some(one.text("refresh_token")?));
    Ok(())
}
