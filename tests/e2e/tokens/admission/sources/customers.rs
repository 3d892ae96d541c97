//! What came through a customer's provider, and what a customer's rules may stop.

use std::time::Duration;

use anyhow::Result;
use http::Method;
use keyraft_harness::{agent_access::create_key, provider::Provider};
use serde_json::{Value, json};

use super::{Holdings, allow_keys, refreshes, send};
use crate::{
    login::flow_engine::has_code,
    oidc::token_exchange::exchange,
    organizations::self_service::{Customer, Site, asserted, browser, person},
    support::shop::{Shop, claims},
    tokens::eligibility::{admin, password_grant, put, with},
};

const DAY: Duration = Duration::from_hours(24);

/// Signs Ann in through Acme's provider.
async fn sign_in(shop: &Shop<'_>, provider: &Provider) -> Result<Holdings> {
    provider.sign_in_as(asserted("ann@acme.test"));
    let mut agent = browser(shop, provider);
    agent.open(&shop.authorize(&[("kc_idp_hint", "org-acme")])?).await?;
    Holdings::of(shop, agent).await
}

/// Connects Acme's provider, and lets Ann have keys and offline tokens.
async fn connect(shop: &Shop<'_>) -> Result<Provider> {
    let provider = Customer::of(shop, "ann", "acme").await?.connect().await?;
    allow_keys(shop).await?;

    let roles = json!([{ "name": "offline_access" }]);
    send(shop.realm, Method::POST, "/users/ann/role-mappings/realm", Some(roles)).await?;
    Ok(provider)
}

#[crate::ci_test]
async fn disabled_customer_suspends_what_its_provider_started_and_a_replaced_provider_ends_it() -> Result<()>
{
    let site = Site::start(&[]).await?;
    let realm = site.realm(json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let provider = connect(&shop).await?;
    let mut held = sign_in(&shop, &provider).await?;

    for path in ["/identity-provider/instances/org-acme", "/organizations/acme"] {
        let mut representation = site.keyraft.read(&realm.path(path)).await?;
        for enabled in [false, true] {
            representation["enabled"] = enabled.into();
            put(&realm, path, representation.clone()).await?;
            // A browser that has presented a suspended session has lost its cookie.
            assert_eq!(held.work(&shop).await?, [false, enabled, enabled], "{path}");
        }
    }

    let replacement = connect(&shop).await?;
    assert_eq!(sign_in(&shop, &replacement).await?.work(&shop).await?, [true; 3]);
    assert_eq!(held.work(&shop).await?, [false; 3]);
    Ok(())
}

#[crate::ci_test]
async fn limit_on_the_age_of_the_provider_login_suspends_tokens_and_keys_until_the_next_one() -> Result<()> {
    const RULES: &str = "/organizations/acme/sign-in-rules";
    let site = Site::start(&[]).await?;
    let realm = site.realm(json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let provider = connect(&shop).await?;
    for days in [0, 366] {
        let rules = json!({ "requiredProvider": "org-acme", "providerLoginDays": days });
        assert_eq!(admin(&realm, Method::PUT, RULES, rules).await?.status, 400, "{days}");
    }
    put(&realm, RULES, json!({ "requiredProvider": "org-acme", "providerLoginDays": 2 })).await?;
    let mut held = sign_in(&shop, &provider).await?;

    site.keyraft.advance(DAY).await?;
    assert_eq!(held.work(&shop).await?[1..], [true; 2]);
    site.keyraft.advance(DAY).await?;
    assert_eq!(held.work(&shop).await?[1..], [false; 2]);

    // The provider's clock has not moved, so its ID tokens must last beyond the server's time.
    provider.sign_in_as(with(asserted("ann@acme.test"), json!({ "exp": i32::MAX })));
    let back = browser(&shop, &provider).open(&shop.authorize(&[("kc_idp_hint", "org-acme")])?).await?;
    assert!(has_code(&back), "{}", back.body);
    assert_eq!(held.work(&shop).await?[1..], [true; 2]);
    Ok(())
}

#[tokio::test]
async fn customers_second_factor_takes_only_its_organization_from_a_guests_keys_and_admin_tokens()
-> Result<()> {
    let site = Site::start(&[]).await?;
    let realm = site.realm(json!({})).await?;
    let attributes = json!({ "attributes": { "standard.token.exchange.enabled": "true" } });
    let shop = Shop::open_with(&realm, "shop", attributes).await?;
    allow_keys(&shop).await?;
    send(&realm, Method::POST, "/organizations/zeta/members", Some(json!("boss"))).await?;
    let key = create_key(&realm, &person("boss"), "shop", &["organization"]).await?;
    let of_sam = create_key(&realm, &person("sam"), "shop", &[]).await?;
    let of_zed = create_key(&realm, &person("zed"), "shop", &[]).await?;
    let tokens = password_grant(&shop, &person("boss"), "openid organization:*").await?;
    assert_eq!(claims(tokens.text("access_token")?)?["organization"], json!(["acme", "zeta"]));

    let rules = json!({ "requireProvider": false, "requireSecondFactor": true });
    Customer::of(&shop, "zed", "zeta").await?.must(Method::PUT, "/rules", rules).await?;

    assert!(shop.is_active(&of_sam).await?);
    assert!(!shop.is_active(&of_zed).await?, "Zed is no guest");
    let exchanged = exchange(&shop, &key, &[]).await?;
    let refreshed = shop.refresh(tokens.text("refresh_token")?).await?;
    for reply in [&exchanged, &refreshed] {
        assert_eq!(claims(reply.text("access_token")?)?["organization"], json!(["acme"]));
    }
    assert!(refreshes(&shop, refreshed.text("refresh_token")?).await?);
    let url = format!("{}{}", site.keyraft.url(), realm.path("/users/count"));
    let count = site.keyraft.http().get(url).bearer_auth(tokens.text("access_token")?).send().await?;
    assert!(count.json::<Value>().await?.is_u64());
    Ok(())
}
