//! A customer's provider stays within the realm's flows, and keeps the settings of the realm's administrators.

use anyhow::{Context as _, Result};
use http::Method;
use keyraft_harness::{
    Answer, Realm,
    agent_access::{API_KEYS, main_form, shown_key},
    provider::Provider,
};
use serde_json::{Value, json};
use url::Url;

use super::{Customer, Site, asserted, browser, rivals, set_attributes, single_sign_on};
use crate::{
    apply::apply,
    login::flow_engine::{assert_page, has_code, realm_with, submit},
    support::shop::{SECRET, Shop},
    tokens::eligibility::{admin, put},
};

const PROVIDER: &str = "/identity-provider/instances/org-acme";
const DEFAULT_FLOW: &str = "keyraft.organizations.post-login-flow";
/// A binding that no login of these tests runs, and the alias of the flow that it gets.
const SPARE: &str = "dockerAuthenticationFlow";
const SPARE_FLOW: &str = "dockerAuthenticationFlow-top";

async fn flow_id(realm: &Realm<'_>, alias: &str) -> Result<String> {
    let flows = realm.keyraft().read(&realm.path("/authentication/flows")).await?;
    let flow = flows.as_array().into_iter().flatten().find(|flow| flow["alias"] == alias);
    Ok(flow.and_then(|flow| flow["id"].as_str()).context("no such flow")?.to_owned())
}

/// Registers a client whose browser flow is the one that the realm has bound as [`SPARE`].
pub(crate) async fn open_with_spare_flow<'a>(realm: &'a Realm<'a>, name: &str) -> Result<Shop<'a>> {
    let overrides = json!({ "browser": flow_id(realm, SPARE_FLOW).await? });
    Shop::open_with(realm, name, json!({ "authenticationFlowBindingOverrides": overrides })).await
}

/// Returns the realm of the rivals with a spare flow.
async fn realm_with_spare<'a>(site: &'a Site, flow: &str) -> Result<Realm<'a>> {
    let flows = [("browserFlow", "A cookie, A redirector, A { R up }"), (SPARE, flow)];
    realm_with(&site.keyraft, &flows, rivals(&site.mail)).await
}

/// Opens a client's login page, and goes from there to the provider's login URL, whether or not the page links to it.
async fn go_to_provider(shop: &Shop<'_>, provider: &Provider, scope: &str) -> Result<(Answer, Answer)> {
    provider.sign_in_as(asserted("kim@acme.test"));
    let mut agent = browser(shop, provider);
    let page = agent.open(&shop.authorize(&[("scope", scope)])?).await?;
    let mut url = Url::parse(&format!("{}/broker/org-acme/login", shop.realm.issuer()))?;
    url.set_query(page.form()?.action.query());
    let end = agent.open(url.as_str()).await?;
    Ok((page, end))
}

#[crate::ci_test]
async fn customers_provider_serves_only_logins_whose_flow_can_lead_to_it() -> Result<()> {
    let site = Site::start(&[]).await?;
    let by_scope = "A { C { R scope, R redirector } }, A { R up }";
    for (flow, scope, is_served) in [
        ("R up, C { R !role, R deny }", "", false),
        ("A cookie, D redirector, A { R up }", "", false),
        ("R up, A redirector", "", false),
        ("R up, R redirector", "", false),
        ("A { C { R redirector } }, A { R up }", "", false),
        ("R { A cookie, A redirector, A { R up } }, C { R !role, R deny }", "", false),
        ("R { A cookie, A redirector, A { R up } }, C { R configured, R otp }", "", true),
        ("A redirector, A { R up, C { R !role, R deny } }", "", false),
        ("A redirector, A { R up }, A deny", "", true),
        (by_scope, "", false),
        (by_scope, "phone", true),
        ("A cookie, A redirector, A { R up }", "", true),
        ("A { C { R configured, A organization } }, A { R up }", "", true),
    ] {
        let realm = realm_with_spare(&site, flow).await?;
        let shop = Shop::open(&realm, "shop").await?;
        let provider = Customer::of(&shop, "ann", "acme").await?.connect().await?;
        let payroll = open_with_spare_flow(&realm, "payroll").await?;

        let scope = format!("openid organization:acme {scope}");
        let (page, end) = go_to_provider(&payroll, &provider, scope.trim()).await?;

        assert_eq!(page.body.contains("/broker/org-acme/"), is_served, "{flow}");
        assert_eq!(has_code(&end), is_served, "{flow}: {}", end.body);
        assert!(is_served || end.status == 403, "{flow}: {}", end.status);
        admin(&realm, Method::DELETE, "", Value::Null).await?;
    }
    Ok(())
}

#[crate::ci_test]
async fn post_login_flow_stands_in_for_a_deny_step_only_if_it_can_deny() -> Result<()> {
    let site = Site::start(&[]).await?;
    for (post_login_flow, is_served) in [("R allow", false), ("C { R role, R deny }, R allow", true)] {
        let flows = [
            ("browserFlow", "A cookie, A redirector, A { R up }"),
            (SPARE, "A redirector, A { R up, C { R role, R deny } }"),
            ("registrationFlow", post_login_flow),
        ];
        let realm = realm_with(&site.keyraft, &flows, rivals(&site.mail)).await?;
        let shop = Shop::open(&realm, "shop").await?;
        let provider = Customer::of(&shop, "ann", "acme").await?.connect().await?;
        set_attributes(&realm, json!({ DEFAULT_FLOW: "registrationFlow-top" })).await?;
        let payroll = open_with_spare_flow(&realm, "payroll").await?;

        let (_, end) = go_to_provider(&payroll, &provider, "openid organization:acme").await?;

        assert_eq!(has_code(&end), is_served, "{post_login_flow}: {}", end.body);
        admin(&realm, Method::DELETE, "", Value::Null).await?;
    }
    Ok(())
}

#[crate::ci_test]
async fn customers_provider_is_not_served_because_it_is_required() -> Result<()> {
    let site = Site::start(&[]).await?;
    let realm = realm_with_spare(&site, "R up").await?;
    let shop = Shop::open(&realm, "shop").await?;
    let ann = Customer::of(&shop, "ann", "acme").await?;
    let provider = ann.connect().await?;
    ann.must(Method::PUT, "/rules", json!({ "requireProvider": true, "requireSecondFactor": false })).await?;
    let payroll = open_with_spare_flow(&realm, "payroll").await?;
    provider.sign_in_as(asserted("kim@acme.test"));

    for (client, is_served) in [(&payroll, false), (&shop, true)] {
        let mut agent = browser(client, &provider);
        let page = agent.open(&client.authorize(&[])?).await?;
        let end = submit(&mut agent, &page, &[("username", "ann"), ("password", SECRET)]).await?;

        assert_eq!(has_code(&end), is_served, "{}", end.body);
    }
    Ok(())
}

#[crate::ci_test]
async fn operators_settings_on_a_customers_provider_outlive_every_change_by_the_customer() -> Result<()> {
    let site = Site::start(&[]).await?;
    let realm = realm_with_spare(&site, "R deny").await?;
    let shop = Shop::open(&realm, "shop").await?;
    let ann = Customer::of(&shop, "ann", "acme").await?;
    ann.connect().await?;
    let mut chosen = site.keyraft.read(&realm.path(PROVIDER)).await?;
    chosen["postBrokerLoginFlowAlias"] = SPARE_FLOW.into();
    chosen["trustEmail"] = false.into();
    let config =
        [("syncMode", "FORCE"), ("prompt", "login"), ("kc.org.broker.redirect.mode.email-matches", "false")];
    for (name, value) in config {
        chosen["config"][name] = value.into();
    }
    chosen["config"]["logoutUrl"] = chosen["config"]["authorizationUrl"].clone();
    put(&realm, PROVIDER, chosen).await?;
    let mapper = json!({
        "name": "origin", "identityProviderAlias": "org-acme", "identityProviderMapper": "hardcoded-attribute-idp-mapper",
        "config": { "attribute": "origin", "attribute.value": "customer" },
    });
    realm.create(&format!("{PROVIDER}/mappers"), mapper).await?;

    for (removes_first, email) in [(false, "kim@acme.test"), (true, "lee@acme.test")] {
        if removes_first {
            ann.must(Method::DELETE, "/sso", Value::Null).await?;
            assert_eq!(ann.get("/sso").await?["active"], Value::Null);
            let kept = site.keyraft.read(&realm.path(PROVIDER)).await?;
            assert!(kept["enabled"] == false && kept["config"]["clientSecret"].is_null(), "{kept}");
        }
        let provider = ann.connect().await?;

        let stored = site.keyraft.read(&realm.path(PROVIDER)).await?;
        assert_eq!(stored["trustEmail"], false);
        assert!(config.iter().all(|(name, value)| stored["config"][name] == *value), "{stored}");
        assert!(stored["config"]["logoutUrl"].is_null(), "it is the earlier issuer's");
        assert_eq!(
            site.keyraft.read(&realm.path(&format!("{PROVIDER}/mappers"))).await?[0]["name"],
            "origin"
        );
        let denied = single_sign_on(&shop, &provider, "acme", asserted(email)).await?;
        assert_page(&denied, 401, "denied");
    }
    Ok(())
}

#[tokio::test]
async fn customer_deletes_a_provider_without_such_settings_and_cannot_revive_a_disabled_one() -> Result<()> {
    let site = Site::start(&[]).await?;
    let realm = site.realm(json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let ann = Customer::of(&shop, "ann", "acme").await?;
    let change = async |name: &str, value: Value| {
        let mut stored = site.keyraft.read(&realm.path(PROVIDER)).await?;
        stored[name] = value;
        put(&realm, PROVIDER, stored).await
    };
    ann.connect().await?;
    ann.connect().await?;
    ann.must(Method::DELETE, "/sso", Value::Null).await?;
    assert_eq!(admin(&realm, Method::GET, PROVIDER, Value::Null).await?.status, 404);

    let provider = ann.connect().await?;
    change("displayName", json!("Acme staff")).await?;
    ann.must(Method::DELETE, "/sso", Value::Null).await?;
    change("displayName", json!("Acme")).await?;
    ann.must(Method::PUT, "/sso", super::settings(&provider)).await?;

    change("enabled", json!(true)).await?;
    change("enabled", json!(false)).await?;
    assert_eq!(ann.call(Method::POST, "/sso/test", Value::Null).await?.refusal(), (400, "locked"));
    Ok(())
}

#[crate::ci_test]
async fn realms_post_login_flow_runs_after_a_customers_provider_that_has_none() -> Result<()> {
    let site = Site::start(&[]).await?;
    let realm = site.realm(json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let provider = Customer::of(&shop, "ann", "acme").await?.connect().await?;
    let signs_in = async || {
        anyhow::Ok(has_code(&single_sign_on(&shop, &provider, "acme", asserted("kim@acme.test")).await?))
    };
    let file = |steps: &[&str]| {
        let steps: Vec<_> =
            steps.iter().map(|id| json!({ "authenticator": id, "requirement": "REQUIRED" })).collect();
        let flow = json!({ "alias": "guests", "topLevel": true, "providerId": "basic-flow", "authenticationExecutions": steps });
        json!({ "realm": realm.name(), "attributes": { DEFAULT_FLOW: "guests" }, "authenticationFlows": [flow] })
    };
    let unknown = admin(&realm, Method::PUT, "", json!({ "attributes": { DEFAULT_FLOW: "guests" } })).await?;
    assert_eq!(unknown.status, 400);

    // The second file replaces the flow, which must stay bound.
    let (allow, deny) = ("allow-access-authenticator", "deny-access-authenticator");
    for (steps, admits) in [(&[allow][..], true), (&[deny, allow, allow], false)] {
        let (said, _) = apply(&site.keyraft, &file(steps), &[]).await?;
        assert_eq!(signs_in().await?, admits, "{said}");
    }

    let path = format!("/authentication/flows/{}", flow_id(&realm, "guests").await?);
    assert_eq!(admin(&realm, Method::DELETE, &path, Value::Null).await?.status, 409);
    put(&realm, &path, json!({ "alias": "visitors", "topLevel": true, "providerId": "basic-flow" })).await?;
    assert_eq!(site.keyraft.read(&realm.path("")).await?["attributes"][DEFAULT_FLOW], "visitors");

    set_attributes(&realm, json!({ DEFAULT_FLOW: "" })).await?;
    assert!(signs_in().await?);
    Ok(())
}

#[crate::ci_test]
async fn key_gets_no_scope_that_the_post_login_flow_denies() -> Result<()> {
    let site = Site::start(&[]).await?;
    let flows = [
        ("browserFlow", "A redirector(defaultProvider=org-acme)"),
        (SPARE, "R allow, C { R scope, R deny }"),
    ];
    let realm = realm_with(&site.keyraft, &flows, rivals(&site.mail)).await?;
    set_attributes(&realm, json!({ DEFAULT_FLOW: SPARE_FLOW })).await?;
    let shop = Shop::open_with(&realm, "shop", json!({ "attributes": { API_KEYS: "true" } })).await?;
    let provider = Customer::of(&shop, "ann", "acme").await?.connect().await?;
    provider.sign_in_as(asserted("kim@acme.test"));
    let mut agent = browser(&shop, &provider);
    let keys = format!("{}/account/api-keys", realm.issuer());
    agent.open(&keys).await?;

    for (scope, is_granted) in [("address", true), ("phone", false)] {
        let login = agent.open(&shop.authorize(&[("scope", &format!("openid {scope}"))])?).await?;
        assert_eq!(has_code(&login), is_granted, "{}", login.body);

        let mut form = main_form(&agent.open(&format!("{keys}?client=shop")).await?)?;
        form.fill("name", "script");
        form.fields.push(("scope".to_owned(), scope.to_owned()));
        assert_eq!(shown_key(&agent.send(&form).await?).is_some(), is_granted, "{scope}");
    }
    Ok(())
}

#[crate::ci_test]
async fn linking_and_unlinking_a_provider_write_admin_events() -> Result<()> {
    let site = Site::start(&[]).await?;
    let partner = json!({ "alias": "partner", "providerId": "github", "config": { "clientId": "a", "clientSecret": "b" } });
    let realm = site.realm(json!({ "identityProviders": [partner] })).await?;
    let links = "/organizations/acme/identity-providers";

    for (method, path, body, operation) in [
        (Method::POST, links.to_owned(), json!("partner"), "CREATE"),
        (Method::DELETE, format!("{links}/partner"), Value::Null, "DELETE"),
    ] {
        assert_eq!(admin(&realm, method, &path, body).await?.status, 204);

        let query = format!("/admin-events?resourceTypes=ORGANIZATION&operationTypes={operation}");
        let events = site.keyraft.read(&realm.path(&query)).await?;
        assert_eq!(events[0]["resourcePath"], "organizations/acme/identity-providers/partner", "{events}");
    }
    Ok(())
}
