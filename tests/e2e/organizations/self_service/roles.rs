//! Organization roles: who gives them, and where they appear.

use anyhow::Result;
use http::Method;
use keyraft_harness::{Agent, Realm, saml::ServiceProvider};
use serde_json::{Value, json};

use super::{Customer, Site, log_in, person};
use crate::{
    console::administrator,
    support::shop::{Shop, claims},
    tokens::eligibility::{admin, call, password_grant, put},
};

/// Switches the roles on in the mapper of a built-in client scope.
async fn include_roles(realm: &Realm<'_>, scope: &str) -> Result<()> {
    let scopes = realm.keyraft().read(&realm.path("/client-scopes")).await?;
    let scope =
        scopes.as_array().into_iter().flatten().find(|one| one["name"] == scope).cloned().unwrap_or_default();
    let mut mapper = scope["protocolMappers"][0].clone();
    mapper["config"]["keyraft.addOrganizationRoles"] = "true".into();
    mapper["config"]["addOrganizationAttributes"] = "true".into();
    let [scope, id] = [&scope, &mapper].map(|entity| entity["id"].as_str().unwrap_or_default().to_owned());
    put(realm, &format!("/client-scopes/{scope}/protocol-mappers/models/{id}"), mapper).await
}

async fn claim_of(shop: &Shop<'_>, name: &str) -> Result<Value> {
    let tokens = password_grant(shop, &person(name), "openid organization:*").await?;
    Ok(claims(tokens.text("access_token")?)?["organization"].take())
}

#[crate::ci_test]
async fn organization_roles_reach_tokens_directly_and_by_groups() -> Result<()> {
    let site = Site::start(&[]).await?;
    let realm = site.realm(json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let ann = Customer::of(&shop, "ann", "acme").await?;
    ann.must(Method::PUT, "/members/sam/roles", json!(["editor", "editor"])).await?;
    ann.must(Method::PUT, "/groups/north/roles", json!(["billing"])).await?;
    ann.must(Method::POST, "/domains", json!({ "name": "acme.example" })).await?;
    put(&realm, "/organizations/acme/groups/north/members/sam", Value::Null).await?;
    assert_eq!(
        claim_of(&shop, "sam").await?,
        json!(["acme", "zeta"]),
        "the claim keeps its form until it is asked for"
    );

    include_roles(&realm, "organization").await?;

    assert_eq!(
        claim_of(&shop, "sam").await?,
        json!({ "acme": { "roles": ["billing", "editor"] }, "zeta": { "roles": [] } })
    );
    let shown = site.keyraft.read(&realm.path("/organizations/acme/members/sam/roles")).await?;
    assert_eq!(shown, json!({ "direct": ["editor"], "effective": ["billing", "editor"] }));

    include_roles(&realm, "saml_organization").await?;
    let wiki = ServiceProvider::create(&realm, "wiki", json!({}), json!({})).await?;
    let mut agent = Agent::new(&site.keyraft);
    log_in(&mut agent, &shop.authorize(&[])?, "sam").await?;
    assert_eq!(
        wiki.sign_in(&mut agent, &person("sam")).await?.values("organization.acme.roles"),
        ["billing", "editor"]
    );

    super::set_attributes(&realm, json!({ "keyraft.organizations.roles": "billing" })).await?;
    assert_eq!(claim_of(&shop, "sam").await?["acme"]["roles"], json!(["billing"]));
    ann.must(Method::DELETE, "/members/sam", Value::Null).await?;
    admin(&realm, Method::POST, "/organizations/acme/members", json!("sam")).await?;
    assert_eq!(claim_of(&shop, "sam").await?["acme"]["roles"], json!([]), "roles end with the membership");
    Ok(())
}

#[crate::ci_test]
async fn organization_roles_are_refused_if_unknown_foreign_or_the_administrators_own() -> Result<()> {
    let site = Site::start(&[]).await?;
    let realm = site.realm(json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let ann = Customer::of(&shop, "ann", "acme").await?;
    admin(&realm, Method::POST, "/organizations/acme/members", json!("zed")).await?;

    for (method, path, body, refusal) in [
        (Method::PUT, "/members/uma/roles", json!(["realm-admin"]), (400, "invalid_request")),
        (Method::PUT, "/members/uma/roles", json!("admin"), (400, "invalid_request")),
        (Method::PUT, "/members/ann/roles", json!([]), (400, "own_access")),
        (Method::DELETE, "/members/ann", Value::Null, (400, "own_access")),
        (Method::PUT, "/members/zed/roles", json!(["admin"]), (400, "locked")),
        (Method::PUT, "/groups/south/roles", json!(["admin"]), (404, "HTTP 404 Not Found")),
    ] {
        assert_eq!(ann.call(method, path, body).await?.refusal(), refusal, "{path}");
    }
    ann.must(Method::PUT, "/groups/north/roles", json!(["admin"])).await?;
    for name in ["zed", "uma"] {
        put(&realm, &format!("/organizations/acme/groups/north/members/{name}"), Value::Null).await?;
        let status =
            Customer::of(&shop, name, "acme").await?.call(Method::GET, "", Value::Null).await?.status;
        assert_eq!(status == 200, name == "uma", "a rival's managed member must not administer by a group");
    }
    let misspelled = json!({ "attributes": { "keyraft.organizations.roles": "a b" } });
    assert_eq!(admin(&realm, Method::PUT, "", misspelled).await?.status, 400);
    Ok(())
}

#[tokio::test]
async fn appointing_a_customer_needs_manage_users() -> Result<()> {
    let site = Site::start(&[]).await?;
    let realm = site.realm(json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let roles =
        |names: Value| json!({ "name": "north", "attributes": { "keyraft.organization-roles": names } });

    for (name, held, expected) in [
        ("weak", &["manage-organizations"][..], 403),
        ("strong", &["manage-organizations", "manage-users"], 204),
    ] {
        let tokens = password_grant(&shop, &administrator(&realm, name, held).await?, "openid").await?;
        let token = tokens.text("access_token")?;
        for (method, path, body, status) in [
            (Method::PUT, "/groups/north/roles", json!(["billing"]), 204),
            (Method::PUT, "/groups/north/roles", json!(["admin"]), expected),
            (Method::PUT, "/groups/north", roles(json!(["emergency-access"])), expected),
            (Method::POST, "/set-up-link", json!({ "email": "it@zeta.test" }), expected),
            (Method::PUT, "/sign-in-rules", json!({ "requireSecondFactor": true }), expected),
        ] {
            let answer = call(&realm, token, method, &format!("/organizations/acme{path}"), body).await?;
            // Boss is a member, and stronger than either.
            assert_eq!(answer.status, if path == "/sign-in-rules" { 403 } else { status }, "{name}: {path}");
        }
        let url = format!("{}{}", site.keyraft.url(), realm.path("/organizations/acme/members/invite-user"));
        let form = [("email", "new@acme.test"), ("roles", "admin, billing")];
        assert_eq!(
            site.keyraft.http().post(url).bearer_auth(token).form(&form).send().await?.status(),
            expected,
            "{name}"
        );
    }
    Ok(())
}

#[crate::ci_test]
async fn help_desk_cannot_take_over_an_organizations_administrator() -> Result<()> {
    let site = Site::start(&[]).await?;
    let realm = site.realm(json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let clerk = realm.person("clerk").await?;
    crate::console::Console::of(&realm).await?.submit("help-desk", &[("members", "clerk")]).await?;
    let tokens = password_grant(&shop, &clerk, "openid").await?;

    for (user, status) in [("uma", 204), ("ann", 403)] {
        let path = format!("/users/{user}/reset-password");
        let password = json!({"type": "password", "value": "known to the clerk"});
        assert_eq!(
            call(&realm, tokens.text("access_token")?, Method::PUT, &path, password).await?.status,
            status
        );
    }
    Ok(())
}
