//! Neither a limited administrator of the realm nor an application gains the power of an organization's administrator.

use anyhow::Result;
use http::Method;
use keyraft_harness::Realm;
use serde_json::{Value, json};

use super::{Customer, Site, set_attributes, settings, switch};
use crate::{
    console::{Console, administrator},
    oidc::token_exchange::{exchange, service},
    support::shop::Shop,
    tokens::eligibility::{admin, call, password_grant, put},
};

const INSTANCES: &str = "/identity-provider/instances";
const API_CLIENTS: &str = "keyraft.organizations.api-clients";

async fn token_of(shop: &Shop<'_>, name: &str, roles: &[&str]) -> Result<String> {
    let person = administrator(shop.realm, name, roles).await?;
    Ok(password_grant(shop, &person, "openid").await?.text("access_token")?.to_owned())
}

/// Returns the status of a request that points a provider at another client.
async fn repoint(realm: &Realm<'_>, token: &str, alias: &str) -> Result<u16> {
    let path = format!("{INSTANCES}/{alias}");
    let mut provider = realm.keyraft().read(&realm.path(&path)).await?;
    provider["config"]["clientId"] =
        format!("{}2", provider["config"]["clientId"].as_str().unwrap_or_default()).into();
    Ok(call(realm, token, Method::PUT, &path, provider).await?.status)
}

#[tokio::test]
async fn changing_a_customers_provider_that_can_sign_in_its_administrator_needs_manage_users() -> Result<()> {
    let site = Site::start(&[]).await?;
    let realm = site.realm(json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let ann = Customer::of(&shop, "ann", "acme").await?;
    let provider = ann.connect().await?;
    ann.must(Method::PUT, "/sso", settings(&provider)).await?;
    let weak = token_of(&shop, "weak", &["manage-identity-providers"]).await?;
    let strong = token_of(&shop, "strong", &["manage-identity-providers", "manage-users"]).await?;
    let mapper = json!({
        "name": "email", "identityProviderAlias": "org-acme", "identityProviderMapper": "hardcoded-attribute-idp-mapper",
        "config": { "attribute": "email", "attribute.value": "ann@acme.test" },
    });

    // Ann has never signed in at the provider, which would link her at once.
    for alias in ["org-acme", "org-acme-draft"] {
        assert_eq!(repoint(&realm, &weak, alias).await?, 403, "{alias}");
        assert_eq!(repoint(&realm, &strong, alias).await?, 204, "{alias}");
    }
    let mappers = format!("{INSTANCES}/org-acme/mappers");
    assert_eq!(call(&realm, &weak, Method::POST, &mappers, mapper).await?.status, 403);

    put(&realm, "/organizations/acme/members/ann/roles", json!(["billing"])).await?;
    assert_eq!(repoint(&realm, &weak, "org-acme").await?, 204, "it reaches no administrator now");
    Ok(())
}

#[crate::ci_test]
async fn organizations_administrator_is_guarded_however_they_hold_the_role() -> Result<()> {
    let site = Site::start(&[]).await?;
    let social = json!({ "alias": "social", "providerId": "github", "config": { "clientId": "a", "clientSecret": "b" } });
    let realm = site.realm(json!({ "identityProviders": [social] })).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let link = json!({ "userId": "1", "userName": "uma" });
    admin(&realm, Method::POST, "/users/uma/federated-identity/social", link).await?;
    let clerk = realm.person("clerk").await?;
    Console::of(&realm).await?.submit("help-desk", &[("members", "clerk")]).await?;
    let clerk = password_grant(&shop, &clerk, "openid").await?.text("access_token")?.to_owned();
    let weak = token_of(&shop, "weak", &["manage-identity-providers", "impersonation"]).await?;
    let are_allowed = async || {
        let password = json!({ "type": "password", "value": "known to the clerk" });
        let statuses = [
            call(&realm, &clerk, Method::PUT, "/users/uma/reset-password", password).await?.status,
            call(&realm, &weak, Method::POST, "/users/uma/impersonation", Value::Null).await?.status,
            repoint(&realm, &weak, "social").await?,
        ];
        anyhow::Ok(statuses.map(|status| status != 403))
    };
    let acme = |enabled: bool| json!({ "name": "Acme", "enabled": enabled });

    for (path, body, is_guarded) in [
        ("/organizations/acme/members/uma/roles", json!(["billing"]), false),
        ("/organizations/acme/members/uma/roles", json!(["admin", "billing"]), true),
        ("/organizations/acme", acme(false), true),
        ("/organizations/acme", acme(true), true),
        ("/organizations/acme/members/uma/roles", json!([]), false),
        ("/organizations/acme/groups/north/members/uma", json!({}), false),
        ("/organizations/acme/groups/north/roles", json!(["admin"]), true),
        ("", json!({ "organizationsEnabled": false }), true),
    ] {
        put(&realm, path, body.clone()).await?;
        assert_eq!(are_allowed().await?, [!is_guarded; 3], "{path} {body}");
    }
    Ok(())
}

#[crate::ci_test]
async fn organization_api_takes_only_the_listed_clients_once_the_realm_has_a_list() -> Result<()> {
    const WARNING: &str = "can manage their organization";
    let site = Site::start(&[]).await?;
    let realm = site.realm(json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let portal = Shop::open(&realm, "portal").await?;
    let mut console = Console::of(&realm).await?;
    let statuses = async || {
        let mut statuses = Vec::new();
        for client in [&shop, &portal] {
            let ann = Customer::of(client, "ann", "acme").await?;
            statuses.push(ann.call(Method::POST, "/scim-tokens", json!({ "name": "Entra" })).await?.status);
        }
        anyhow::Ok(statuses)
    };
    assert_eq!(statuses().await?, [200, 200]);
    assert!(console.open("home").await?.text().contains(WARNING));

    console.submit("settings/organizations/close-api", &[]).await?;
    assert_eq!(statuses().await?, [403, 403]);
    assert!(!console.open("home").await?.text().contains(WARNING));

    for (list, expected) in [("", [403, 403]), ("shops##sho", [403, 403]), ("wiki##portal", [403, 200])] {
        set_attributes(&realm, json!({ API_CLIENTS: list })).await?;
        assert_eq!(statuses().await?, expected, "{list}");
    }
    let too_long = json!({ "attributes": { API_CLIENTS: "a##".repeat(101) } });
    assert_eq!(admin(&realm, Method::PUT, "", too_long).await?.status, 400);
    Ok(())
}

#[crate::ci_test]
async fn listed_client_of_the_organization_api_is_not_replaced_or_redirected() -> Result<()> {
    let site = Site::start(&[]).await?;
    let realm = site.realm(json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let portal = format!("/clients/{}", Shop::open(&realm, "portal").await?.uuid);
    let unlisted = format!("/clients/{}", Shop::open(&realm, "forum").await?.uuid);
    set_attributes(&realm, json!({ API_CLIENTS: "wiki##portal" })).await?;
    let weak = token_of(&shop, "weak", &["manage-clients"]).await?;
    let redirected = json!({ "redirectUris": ["https://other.test/"] });

    for (path, body, status) in [
        (&portal, redirected.clone(), 403),
        (&portal, json!({ "description": "For customers" }), 204),
        (&unlisted, redirected, 204),
        (&unlisted, json!({ "clientId": "wiki" }), 403),
    ] {
        assert_eq!(call(&realm, &weak, Method::PUT, path, body.clone()).await?.status, status, "{body}");
    }
    assert_eq!(admin(&realm, Method::DELETE, &portal, Value::Null).await?.status, 400);
    assert_eq!(admin(&realm, Method::PUT, &portal, json!({ "clientId": "a##shop" })).await?.status, 400);
    put(&realm, &portal, json!({ "clientId": "desk" })).await?;
    assert_eq!(site.keyraft.read(&realm.path("")).await?["attributes"][API_CLIENTS], "wiki##desk");
    Ok(())
}

#[crate::ci_test]
async fn organization_api_starts_out_closed_when_the_console_switches_self_service_on() -> Result<()> {
    let site = Site::start(&[]).await?;
    let field = format!("attributes/{}", switch("events"));

    for (attributes, expected) in
        [(json!({}), json!("account-console")), (json!({ switch("members"): "true" }), Value::Null)]
    {
        let realm = site.realm(json!({ "attributes": attributes })).await?;

        Console::of(&realm).await?.submit("settings/organizations", &[(&field, "true")]).await?;

        let stored = site.keyraft.read(&realm.path("")).await?["attributes"].take();
        assert_eq!((&stored[switch("events")], &stored[API_CLIENTS]), (&json!("true"), &expected));
        admin(&realm, Method::DELETE, "", Value::Null).await?;
    }
    Ok(())
}

#[crate::ci_test]
async fn registration_access_token_changes_no_client_that_administrators_sign_in_to() -> Result<()> {
    let site = Site::start(&[]).await?;
    let realm = site.realm(json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    Shop::open(&realm, "portal").await?;
    set_attributes(&realm, json!({ API_CLIENTS: "portal" })).await?;
    let weak = token_of(&shop, "weak", &["manage-clients"]).await?;

    for (name, status) in
        [("security-admin-console", 403), ("account-console", 403), ("portal", 403), ("shop", 200)]
    {
        let found = site.keyraft.read(&realm.path(&format!("/clients?clientId={name}"))).await?;
        let path =
            format!("/clients/{}/registration-access-token", found[0]["id"].as_str().unwrap_or_default());
        let issued = call(&realm, &weak, Method::POST, &path, json!({})).await?;

        let url = format!("{}/clients-registrations/default/{name}", realm.issuer());
        let request = site.keyraft.http().put(url).bearer_auth(issued.text("registrationAccessToken")?);
        let change = json!({ "clientId": name, "redirectUris": ["https://elsewhere.test/"] });

        assert_eq!(request.json(&change).send().await?.status(), status, "{name}");
    }
    Ok(())
}

#[crate::ci_test]
async fn organization_api_refuses_a_token_that_a_listed_client_got_by_exchange() -> Result<()> {
    let site = Site::start(&[]).await?;
    let realm = site.realm(json!({})).await?;
    let portal = service(&realm, "portal", &[]).await?;
    let shop = service(&realm, "shop", &["portal"]).await?;
    set_attributes(&realm, json!({ API_CLIENTS: "portal" })).await?;
    let of_shop = Customer::of(&shop, "ann", "acme").await?.token;

    let token = exchange(&portal, &of_shop, &[]).await?.text("access_token")?.to_owned();

    let exchanged = Customer { shop: &portal, alias: "acme", token };
    assert_eq!(exchanged.call(Method::GET, "", Value::Null).await?.status, 403);
    assert_eq!(
        Customer::of(&portal, "ann", "acme").await?.call(Method::GET, "", Value::Null).await?.status,
        200
    );
    Ok(())
}
