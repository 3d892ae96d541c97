//! The limits of a session that a customer's provider has begun.

use anyhow::Result;
use http::Method;
use keyraft_harness::{Agent, Realm, code_now, provider::Provider};
use serde_json::{Value, json};

use super::{Customer, Site, asserted, browser, redeem, set_attributes, single_sign_on};
use crate::{
    login::flow_engine::{assert_page, has_code, submit},
    support::shop::{Reply, SECRET, Shop, reply},
    tokens::eligibility::{admin, put},
};

async fn link_uma(realm: &Realm<'_>) -> Result<()> {
    let link = json!({ "userId": "id of uma@acme.test", "userName": "uma" });
    admin(realm, Method::POST, "/users/uma/federated-identity/org-acme", link).await.map(drop)
}

/// Returns a browser that the provider has signed in, and its tokens.
async fn session(shop: &Shop<'_>, provider: &Provider, email: &str) -> Result<(Agent, Reply)> {
    provider.sign_in_as(asserted(email));
    let mut agent = browser(shop, provider);
    let back = agent.open(&shop.authorize(&[("kc_idp_hint", "org-acme")])?).await?;
    Ok((agent, redeem(shop, &back).await?))
}

#[crate::ci_test]
async fn customers_login_changes_no_credential_of_an_unmanaged_member() -> Result<()> {
    let site = Site::start(&[]).await?;
    let other = json!({ "alias": "other", "providerId": "github", "config": { "clientId": "x", "clientSecret": "y" } });
    let realm = site.realm(json!({ "identityProviders": [other] })).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let provider = Customer::of(&shop, "ann", "acme").await?.connect().await?;
    link_uma(&realm).await?;
    put(&realm, "/users/uma", json!({ "requiredActions": ["UPDATE_PASSWORD"] })).await?;
    let (mut agent, tokens) = session(&shop, &provider, "uma@acme.test").await?;
    assert_eq!(
        site.keyraft.read(&realm.path("/users/uma")).await?["requiredActions"],
        json!(["UPDATE_PASSWORD"])
    );
    put(&realm, "/users/uma", json!({ "requiredActions": [] })).await?;

    for action in ["UPDATE_PASSWORD", "CONFIGURE_TOTP", "webauthn-register-passwordless", "idp_link:other"] {
        let page = agent.open(&shop.authorize(&[("kc_action", action)])?).await?;
        assert_page(&page, 403, "instead of single sign-on");
    }
    let account = |method: Method, path: &str, tokens: &Reply| {
        let request = site.keyraft.http().request(method, format!("{}/account/{path}", realm.issuer()));
        anyhow::Ok(request.bearer_auth(tokens.text("access_token")?))
    };
    assert_eq!(reply(account(Method::DELETE, "linked-accounts/org-acme", &tokens)?).await?.status, 400);
    let (mut managed, of_managed) = session(&shop, &provider, "ann@acme.test").await?;
    for (name, tokens) in [("uma", &tokens), ("ann", &of_managed)] {
        for (domain, status) in [("private.test", 400), ("acme.test", 204)] {
            let profile = json!({ "username": name, "email": format!("{name}@{domain}"), "firstName": "A", "lastName": "B" });
            assert_eq!(
                reply(account(Method::POST, "", tokens)?.json(&profile)).await?.status,
                status,
                "{name}@{domain}"
            );
        }
    }

    let renamed =
        json!({ "username": "chosen", "email": "uma@acme.test", "firstName": "A", "lastName": "B" });
    assert_eq!(reply(account(Method::POST, "", &tokens)?.json(&renamed)).await?.body["field"], "username");
    let page = agent.open(&shop.authorize(&[("kc_action", "UPDATE_PROFILE")])?).await?;
    assert_page(
        &submit(&mut agent, &page, &[("username", "chosen")]).await?,
        200,
        "instead of single sign-on",
    );

    let change = shop.authorize(&[("kc_action", "UPDATE_PASSWORD")])?;
    assert!(managed.open(&change).await?.form()?.has("password-new"));
    let security = agent.open(&format!("{}/account/security", realm.issuer())).await?;
    let page = agent.open(&security.link("kc_action=UPDATE_PASSWORD")?).await?;
    assert!(submit(&mut agent, &page, &[("password", SECRET)]).await?.form()?.has("password-new"));
    Ok(())
}

#[crate::ci_test]
async fn customers_login_enrols_the_second_factor_that_an_unmanaged_member_must_have() -> Result<()> {
    let site = Site::start(&[]).await?;
    let realm = site.realm(json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let ann = Customer::of(&shop, "ann", "acme").await?;
    let provider = ann.connect().await?;
    link_uma(&realm).await?;
    ann.must(Method::PUT, "/rules", json!({ "requireProvider": true, "requireSecondFactor": true })).await?;

    let page = single_sign_on(&shop, &provider, "acme", asserted("uma@acme.test")).await?;

    assert!(page.form()?.has("totp"), "{}", page.body);
    Ok(())
}

#[crate::ci_test]
async fn customers_session_ends_when_its_user_leaves_the_providers_reach() -> Result<()> {
    let site = Site::start(&[]).await?;
    let realm = site.realm(json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let ann = Customer::of(&shop, "ann", "acme").await?;
    let provider = ann.connect().await?;
    admin(&realm, Method::POST, "/organizations/zeta/members", json!("uma")).await?;
    put(&realm, "/organizations/zeta/members/uma/roles", json!(["admin"])).await?;
    let management =
        site.keyraft.read(&realm.path("/clients?clientId=realm-management")).await?[0]["id"].take();
    let roles = format!("/users/uma/role-mappings/clients/{}", management.as_str().unwrap_or_default());
    let viewer = json!([{ "name": "view-users" }]);

    for change in ["promoted", "removed", "provider removed"] {
        link_uma(&realm).await?;
        let (mut agent, tokens) = session(&shop, &provider, "uma@acme.test").await?;
        let rival = Customer { shop: &shop, alias: "zeta", token: tokens.text("access_token")?.to_owned() };
        assert_eq!(rival.call(Method::GET, "", Value::Null).await?.status, 403, "{change}");

        match change {
            "promoted" => drop(admin(&realm, Method::POST, &roles, viewer.clone()).await?),
            "removed" => drop(ann.must(Method::DELETE, "/members/uma", Value::Null).await?),
            _ => drop(ann.must(Method::DELETE, "/sso", Value::Null).await?),
        }

        assert_eq!(rival.call(Method::GET, "", Value::Null).await?.status, 401, "{change}");
        assert_eq!(shop.refresh(tokens.text("refresh_token")?).await?.status, 400, "{change}");
        let page = agent.open(&shop.authorize(&[])?).await?;
        assert!(!has_code(&page) && page.form()?.has("username"), "{change}");
        admin(&realm, Method::DELETE, &roles, viewer.clone()).await?;
    }
    Ok(())
}

#[crate::ci_test]
async fn customers_provider_keeps_its_mark_and_says_when_the_organization_is_full() -> Result<()> {
    let site = Site::start(&[]).await?;
    let realm = site.realm(json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let provider = Customer::of(&shop, "ann", "acme").await?.connect().await?;
    let path = "/identity-provider/instances/org-acme";
    let mut stored = site.keyraft.read(&realm.path(path)).await?;
    stored["config"].as_object_mut().map(|config| config.remove("keyraft.customer"));
    put(&realm, path, stored).await?;
    assert_eq!(single_sign_on(&shop, &provider, "acme", asserted("kim@zeta.test")).await?.status, 403);

    set_attributes(&realm, json!({ "keyraft.organizations.max-members": "4" })).await?;

    assert_page(
        &single_sign_on(&shop, &provider, "acme", asserted("kim@acme.test")).await?,
        403,
        "reached a limit",
    );
    Ok(())
}

#[tokio::test]
async fn customer_cannot_lock_themselves_out_by_a_rule_or_a_group() -> Result<()> {
    let site = Site::start(&[]).await?;
    let realm = site.realm(json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let ann = Customer::of(&shop, "ann", "acme").await?;
    drop(ann.connect().await?);
    put(&realm, "/users/ann", json!({ "email": "ann@private.test" })).await?;
    ann.must(Method::PUT, "/groups/north/roles", json!(["admin"])).await?;
    put(&realm, "/organizations/acme/groups/north/members/uma", Value::Null).await?;
    let uma = Customer::of(&shop, "uma", "acme").await?;
    let rules = json!({ "requireProvider": true, "requireSecondFactor": false });

    assert_eq!(ann.call(Method::PUT, "/rules", rules).await?.refusal(), (400, "own_access"));
    assert_eq!(uma.call(Method::PUT, "/groups/north/roles", json!([])).await?.refusal(), (400, "own_access"));
    ann.must(Method::PUT, "/groups/north/roles", json!([])).await?;

    let rescuer = realm.person_with_otp("rescuer").await?;
    let member = format!("/organizations/acme/members/{}", rescuer.id);
    admin(&realm, Method::POST, "/organizations/acme/members", json!(rescuer.id)).await?;
    put(&realm, &format!("{member}/membership-type"), json!("MANAGED")).await?;
    put(&realm, &format!("{member}/roles"), json!(["admin", "emergency-access"])).await?;
    put(&realm, "/organizations/acme/sign-in-rules", json!({ "requiredProvider": "org-acme" })).await?;
    let code = code_now(&rescuer.otp_secret);
    let login = [
        ("grant_type", "password"),
        ("username", "rescuer"),
        ("password", &rescuer.password),
        ("otp", &code),
    ];
    let token = shop.token(&login).await?.text("access_token")?.to_owned();
    let own = format!("/members/{}/roles", rescuer.id);
    let dropped = Customer { token, ..uma }.call(Method::PUT, &own, json!(["admin"])).await?;
    assert_eq!(dropped.refusal(), (400, "own_access"));
    Ok(())
}
