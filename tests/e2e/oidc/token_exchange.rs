//! Token exchange (RFC 8693).

use anyhow::Result;
use keyraft_harness::{Agent, Realm};
use serde_json::{Value, json};

use crate::{
    keyraft,
    support::shop::{Reply, Shop, claims},
};

pub(crate) const GRANT: &str = "urn:ietf:params:oauth:grant-type:token-exchange";
pub(crate) const ACCESS_TOKEN: &str = "urn:ietf:params:oauth:token-type:access_token";
pub(crate) const REFRESH: (&str, &str) =
    ("requested_token_type", "urn:ietf:params:oauth:token-type:refresh_token");

/// A mapper that puts a client into the audience.
fn audience(client: &str) -> Value {
    json!({
        "name": client, "protocol": "openid-connect", "protocolMapper": "oidc-audience-mapper",
        "config": { "included.client.audience": client, "access.token.claim": "true" },
    })
}

/// A client that may exchange, also for refresh tokens, and whose tokens are meant for `next`.
pub(crate) async fn service<'a>(realm: &'a Realm<'a>, name: &str, next: &[&str]) -> Result<Shop<'a>> {
    let attributes = json!({
        "standard.token.exchange.enabled": "true",
        "standard.token.exchange.enableRefreshRequestedTokenType": "SAME_SESSION",
    });
    let mappers: Vec<Value> = next.iter().copied().map(audience).collect();
    Shop::open_with(realm, name, json!({ "attributes": attributes, "protocolMappers": mappers })).await
}

pub(crate) async fn exchange(service: &Shop<'_>, token: &str, more: &[(&str, &str)]) -> Result<Reply> {
    let mut form =
        vec![("grant_type", GRANT), ("subject_token", token), ("subject_token_type", ACCESS_TOKEN)];
    form.extend(more);
    service.token(&form).await
}

#[crate::ci_test]
async fn token_exchange_issues_a_token_for_the_next_audience() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("exchange", json!({})).await?;
    let alice = realm.person("alice").await?;
    let on = json!({ "standard.token.exchange.enabled": "true" });
    let orders = Shop::open_with(
        &realm,
        "orders",
        json!({ "attributes": on, "protocolMappers": [audience("stock")] }),
    )
    .await?;
    Shop::open(&realm, "stock").await?;
    let nosy = Shop::open_with(&realm, "nosy", json!({ "attributes": on })).await?;
    let shop = Shop::open_with(&realm, "shop", json!({ "protocolMappers": [audience("orders")] })).await?;
    let hers = shop.sign_in(&alice).await?;
    let token = hers.text("access_token")?;

    let next = exchange(&orders, token, &[("scope", "openid"), ("audience", "stock")]).await?;
    let stolen = exchange(&nosy, token, &[]).await?;
    let elsewhere = exchange(&orders, token, &[("audience", "shop")]).await?;

    let told = claims(next.text("access_token")?)?;
    assert_eq!((&told["azp"], &told["aud"]), (&json!("orders"), &json!("stock")), "{told}");
    assert_eq!((next.text("issued_token_type")?, &next.body["refresh_token"]), (ACCESS_TOKEN, &Value::Null));
    assert_eq!(orders.userinfo(next.text("access_token")?).await?.text("sub")?, alice.id);
    assert_eq!((stolen.refusal(), elsewhere.refusal()), ((403, "access_denied"), (400, "invalid_request")));

    // Signing out revokes the exchanged tokens too.
    shop.post("logout", &[("refresh_token", hers.text("refresh_token")?)]).await?;
    assert_eq!(orders.userinfo(next.text("access_token")?).await?.status, 401);
    assert_eq!(exchange(&orders, token, &[]).await?.refusal(), (400, "invalid_request"));
    Ok(())
}

#[crate::ci_test]
async fn an_exchange_gives_no_refresh_token_beyond_the_online_session() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("exchange", json!({})).await?;
    let alice = realm.person("alice").await?;
    let orders = service(&realm, "orders", &[]).await?;
    let shop = service(&realm, "shop", &["orders"]).await?;
    let login = [("grant_type", "password"), ("username", "alice"), ("password", alice.password.as_str())];
    let online = shop.token(&login).await?;
    let offline = shop.token(&[&login[..], &[("scope", "offline_access")]].concat()).await?;
    let own = shop.token(&[("grant_type", "client_credentials")]).await?;
    let guest = exchange(&orders, online.text("access_token")?, &[]).await?;

    for refused in [
        exchange(&shop, online.text("access_token")?, &[REFRESH, ("scope", "offline_access")]).await?,
        exchange(&shop, offline.text("access_token")?, &[REFRESH]).await?,
        exchange(&shop, own.text("access_token")?, &[REFRESH]).await?,
        exchange(&orders, guest.text("access_token")?, &[REFRESH]).await?,
    ] {
        assert_eq!(refused.refusal(), (400, "invalid_request"), "{}", refused.body);
    }
    Ok(())
}

#[crate::ci_test]
async fn revocation_cascades_only_to_exchanged_tokens() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("exchange", json!({})).await?;
    let alice = realm.person("alice").await?;
    let stock = service(&realm, "stock", &[]).await?;
    let orders = service(&realm, "orders", &["stock"]).await?;
    let shop = service(&realm, "shop", &["orders"]).await?;
    let blog = Shop::open(&realm, "blog").await?;

    for kind in ["access_token", "refresh_token"] {
        let mut agent = Agent::new(&keyraft);
        let first = shop.redeem(&shop.code(&mut agent, &alice).await?).await?;
        let apart = blog.redeem(&blog.code(&mut agent, &alice).await?).await?;
        let second = exchange(&orders, first.text("access_token")?, &[REFRESH]).await?;
        let third = exchange(&stock, second.text("access_token")?, &[REFRESH]).await?;
        // A login in between does not break the cascade.
        orders.code(&mut agent, &alice).await?;

        shop.post("revoke", &[("token", first.text(kind)?)]).await?;

        for (client, tokens, status) in [(&orders, second, 400), (&stock, third, 400), (&blog, apart, 200)] {
            let answer = client.refresh(tokens.text("refresh_token")?).await?;
            assert_eq!(answer.status, status, "{kind} {}", client.client_id);
        }
    }
    Ok(())
}

#[crate::ci_test]
async fn introspection_does_not_widen_a_narrowed_token() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("exchange", json!({})).await?;
    let alice = realm.person("alice").await?;
    let orders = service(&realm, "orders", &[]).await?;
    let stock = service(&realm, "stock", &[]).await?;
    let shop = service(&realm, "shop", &["orders", "stock"]).await?;
    let wide = shop.sign_in(&alice).await?;

    let narrow = exchange(&shop, wide.text("access_token")?, &[("audience", "orders")]).await?;
    let narrow = narrow.text("access_token")?;

    assert!(stock.is_active(wide.text("access_token")?).await?);
    assert!(!stock.is_active(narrow).await?);
    let told = orders.post("token/introspect", &[("token", narrow)]).await?.body;
    assert_eq!((&told["aud"], &told["resource_access"]), (&json!("orders"), &Value::Null), "{told}");
    Ok(())
}

#[tokio::test]
async fn an_actor_token_must_be_a_valid_access_token() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("exchange", json!({})).await?;
    let shop = service(&realm, "shop", &[]).await?;
    let alice = realm.person("alice").await?;
    let subject = shop.sign_in(&alice).await?;
    let actor = shop.token(&[("grant_type", "client_credentials")]).await?;
    let subject = subject.text("access_token")?;
    let actor = actor.text("access_token")?;
    let valid = [("actor_token", actor), ("actor_token_type", ACCESS_TOKEN)];

    assert_eq!(exchange(&shop, subject, &valid).await?.status, 200);
    for form in [
        &[("actor_token", "garbage"), valid[1]][..],
        &[valid[0]],
        &[valid[0], ("actor_token_type", REFRESH.1)],
    ] {
        assert_eq!(exchange(&shop, subject, form).await?.refusal(), (400, "invalid_request"), "{form:?}");
    }
    shop.post("revoke", &[("token", actor)]).await?;
    assert_eq!(exchange(&shop, subject, &valid).await?.refusal(), (400, "invalid_request"));
    Ok(())
}
