//! The required provider and the required second factor. `tokens::admission` drives the first on every path.

use anyhow::Result;
use http::Method;
use keyraft_harness::Agent;
use serde_json::{Value, json};

use super::{Customer, Site, asserted, browser, log_in, person, redeem, single_sign_on};
use crate::{
    login::flow_engine::{assert_page, has_code, submit},
    oidc::token_exchange::exchange,
    support::shop::{REDIRECT, SECRET, Shop},
    tokens::eligibility::{admin, password_grant, put},
};

fn rules(provider: bool, second_factor: bool) -> Value {
    json!({ "requireProvider": provider, "requireSecondFactor": second_factor })
}

async fn refusal(shop: &Shop<'_>, name: &str) -> Result<String> {
    let answer = password_grant(shop, &person(name), "openid").await?;
    Ok(answer.body["error_description"].as_str().unwrap_or_default().to_owned())
}

#[crate::ci_test]
async fn required_provider_ends_every_other_way_in_for_the_members_that_it_binds() -> Result<()> {
    let site = Site::start(&[]).await?;
    let realm = site.realm(json!({})).await?;
    let shop = Shop::open_with(
        &realm,
        "shop",
        json!({ "attributes": { "standard.token.exchange.enabled": "true" } }),
    )
    .await?;
    let ann = Customer::of(&shop, "ann", "acme").await?;
    assert_eq!(ann.call(Method::PUT, "/rules", rules(true, false)).await?.refusal(), (400, "no_provider"));
    let provider = ann.connect().await?;
    let by_password = password_grant(&shop, &person("uma"), "openid").await?;
    let by_provider =
        redeem(&shop, &single_sign_on(&shop, &provider, "acme", asserted("kim@acme.test")).await?).await?;
    let mut earlier = browser(&shop, &provider);
    log_in(&mut earlier, &shop.authorize(&[])?, "ann").await?;

    ann.must(Method::PUT, "/rules", rules(true, false)).await?;

    for (name, is_bound) in [("ann", true), ("uma", true), ("sam", false), ("boss", false), ("zed", false)] {
        assert_eq!(
            refusal(&shop, name).await?.contains("requires its identity provider"),
            is_bound,
            "{name}"
        );
    }
    assert_eq!(shop.refresh(by_password.text("refresh_token")?).await?.refusal(), (400, "invalid_grant"));
    assert_eq!(ann.call(Method::GET, "", Value::Null).await?.status, 401);
    let refreshed = shop.refresh(by_provider.text("refresh_token")?).await?;
    let exchanged = exchange(&shop, refreshed.text("access_token")?, &[]).await?;
    assert_eq!(shop.userinfo(refreshed.text("access_token")?).await?.status, 200);
    assert_eq!(exchanged.status, 200);

    // The username page leads past the password, and so does a session from before the rule.
    provider.sign_in_as(asserted("ann@acme.test"));
    let mut agent = browser(&shop, &provider);
    let page = agent.open(&shop.authorize(&[("scope", "openid offline_access")])?).await?;
    realm
        .keyraft()
        .admin(
            Method::POST,
            &realm.path("/users/ann/role-mappings/realm"),
            Some(json!([{ "name": "offline_access" }])),
        )
        .await?;
    let offline = redeem(&shop, &submit(&mut agent, &page, &[("username", "ann")]).await?).await?;
    assert_eq!(shop.refresh(offline.text("refresh_token")?).await?.status, 200);
    let before = provider.requests("/auth").len();
    assert!(has_code(&earlier.open(&shop.authorize(&[])?).await?));
    assert_eq!(provider.requests("/auth").len(), before + 1);

    // A leaver whom the provider refuses gets the password page, which admits nobody.
    provider.script(|script| script.error = Some("access_denied".to_owned()));
    let mut leaver = browser(&shop, &provider);
    let page = leaver.open(&shop.authorize(&[("login_hint", "ann")])?).await?;
    assert!(!has_code(&submit(&mut leaver, &page, &[("username", "ann"), ("password", SECRET)]).await?));
    Ok(())
}

#[crate::ci_test]
async fn required_provider_cannot_be_evaded_or_lost_by_accident() -> Result<()> {
    let site = Site::start(&[]).await?;
    let realm = site.realm(json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let ann = Customer::of(&shop, "ann", "acme").await?;
    let provider = ann.connect().await?;
    let link = json!({ "userId": "id of uma@acme.test", "userName": "uma" });
    admin(&realm, Method::POST, "/users/uma/federated-identity/org-acme", link).await?;
    ann.must(Method::PUT, "/rules", rules(true, false)).await?;
    let tokens =
        redeem(&shop, &single_sign_on(&shop, &provider, "acme", asserted("uma@acme.test")).await?).await?;

    let unlink = site.keyraft.http().delete(format!("{}/account/linked-accounts/org-acme", realm.issuer()));
    assert_eq!(unlink.bearer_auth(tokens.text("access_token")?).send().await?.status(), 400);
    put(&realm, "/users/uma", json!({ "email": "uma@private.test" })).await?;
    put(
        &realm,
        "/organizations/acme",
        json!({ "name": "Acme", "domains": [{ "name": "acme.test" }], "attributes": { "plan": ["gold"] } }),
    )
    .await?;
    for path in ["/identity-provider/instances/org-acme", "/organizations/acme/identity-providers/org-acme"] {
        assert_eq!(admin(&realm, Method::DELETE, path, Value::Null).await?.status, 400, "{path}");
    }
    assert!(refusal(&shop, "uma").await?.contains("requires its identity provider"));
    for (organization, attribute) in
        [("zeta", "keyraft.required-provider"), ("acme", "keyraft.require-provider")]
    {
        let body = json!({ "name": organization, "attributes": { attribute: ["org-acme"] } });
        assert_eq!(
            admin(&realm, Method::PUT, &format!("/organizations/{organization}"), body).await?.status,
            400,
            "{attribute}"
        );
    }
    Ok(())
}

#[crate::ci_test]
async fn emergency_access_with_a_second_factor_is_the_way_back_in() -> Result<()> {
    let site = Site::start(&[]).await?;
    let realm = site.realm(json!({})).await?;
    let shop = Shop::open_with(&realm, "shop", json!({ "redirectUris": [REDIRECT] })).await?;
    let ann = Customer::of(&shop, "ann", "acme").await?;
    drop(ann.connect().await?);
    let rescuer = realm.person_with_otp("rescuer").await?;
    put(&realm, &format!("/users/{}", rescuer.id), json!({ "email": "rescuer@acme.test" })).await?;
    admin(&realm, Method::POST, "/organizations/acme/members", json!(rescuer.id)).await?;
    for id in [rescuer.id.as_str(), "uma"] {
        ann.must(Method::PUT, &format!("/members/{id}/roles"), json!(["admin", "emergency-access"])).await?;
    }
    ann.must(Method::PUT, "/rules", rules(true, false)).await?;
    assert!(refusal(&shop, "uma").await?.contains("second factor"));

    let back = crate::login::flow_engine::sign_in(&realm, &shop, &rescuer, &[]).await?;
    let token = redeem(&shop, &back).await?.text("access_token")?.to_owned();
    Customer { shop: &shop, alias: "acme", token }.must(Method::DELETE, "/sso", Value::Null).await?;

    assert_eq!(refusal(&shop, "ann").await?, "");
    Ok(())
}

#[crate::ci_test]
async fn organizations_second_factor_binds_all_of_its_members_and_nobody_else() -> Result<()> {
    let site = Site::start(&[]).await?;
    let realm = site.realm(json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let zed = Customer::of(&shop, "zed", "zeta").await?;
    let provider = zed.connect().await?;
    let earlier = password_grant(&shop, &person("sam"), "openid").await?;

    zed.must(Method::PUT, "/rules", rules(false, true)).await?;

    for (name, is_bound) in [("zed", true), ("sam", true), ("ann", false)] {
        assert_eq!(refusal(&shop, name).await?.contains("second factor"), is_bound, "{name}");
    }
    assert_eq!(shop.refresh(earlier.text("refresh_token")?).await?.status, 400);
    assert_page(
        &log_in(&mut Agent::new(&site.keyraft), &shop.authorize(&[])?, "sam").await?,
        200,
        "Set up an authenticator app",
    );
    assert_page(
        &single_sign_on(&shop, &provider, "zeta", asserted("kim@zeta.test")).await?,
        200,
        "Set up an authenticator app",
    );
    Ok(())
}

#[tokio::test]
async fn customer_cannot_lift_or_replace_the_realms_own_provider() -> Result<()> {
    let site = Site::start(&[]).await?;
    let realm = site.realm(json!({})).await?;
    let broker = crate::federation::brokering::Broker::open(
        &realm,
        json!({ "organizationId": "zeta", "config": { "kc.org.domain": "ANY" } }),
    )
    .await?;
    put(&realm, "/organizations/zeta/members/sam/roles", json!(["admin"])).await?;
    put(
        &realm,
        "/organizations/zeta/sign-in-rules",
        json!({ "requiredProvider": crate::federation::brokering::ALIAS }),
    )
    .await?;
    let sam = Customer::of(&broker.shop, "sam", "zeta").await?;

    assert_eq!(sam.call(Method::PUT, "/rules", rules(false, false)).await?.refusal(), (400, "locked"));
    assert_eq!(
        sam.call(Method::PUT, "/sso", super::settings(&broker.provider)).await?.refusal(),
        (400, "locked")
    );
    Ok(())
}
