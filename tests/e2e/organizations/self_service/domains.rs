//! Domain claims, their proof by DNS, and their approval.

use std::time::Duration;

use anyhow::Result;
use http::Method;
use keyraft_harness::{Person, Realm, eventually, ready_if};
use serde_json::{Value, json};

use super::{Customer, Site, asserted, single_sign_on};
use crate::{
    console::Console,
    login::flow_engine::has_code,
    support::shop::Shop,
    tokens::eligibility::{admin, call, password_grant},
};

async fn claim(customer: &Customer<'_>, name: &str) -> Result<[String; 2]> {
    let claimed = customer.must(Method::POST, "/domains", json!({ "name": name })).await?;
    Ok(["name", "value"].map(|field| claimed["record"][field].as_str().unwrap_or_default().to_owned()))
}

async fn verify(customer: &Customer<'_>, name: &str) -> Result<String> {
    let answer = customer.call(Method::POST, &format!("/domains/{name}/verify"), Value::Null).await?;
    Ok(format!("{} {}", answer.status, answer.refusal().1))
}

#[crate::ci_test]
async fn claimed_domain_routes_and_admits_nobody_until_its_record_is_published() -> Result<()> {
    let site = Site::start(&[]).await?;
    let realm = site.realm(json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let ann = Customer::of(&shop, "ann", "acme").await?;
    let zed = Customer::of(&shop, "zed", "zeta").await?;
    let provider = ann.connect().await?;
    let is_routed = async || {
        let page = keyraft_harness::Agent::new(&site.keyraft)
            .open(&shop.authorize(&[("login_hint", "kim@shared.test")])?)
            .await?;
        anyhow::Ok(page.url.as_str().starts_with(provider.issuer()))
    };
    let signs_in = async || {
        anyhow::Ok(has_code(&single_sign_on(&shop, &provider, "acme", asserted("kim@shared.test")).await?))
    };

    let [name, value] = claim(&ann, " Shared.TEST ").await?;
    let [_, rivals] = claim(&zed, "shared.test").await?;
    assert_eq!(name, "_keyraft-challenge.shared.test");
    assert_eq!(verify(&ann, "shared.test").await?, "400 record_not_found");
    site.dns.publish(&name, "v=spf1 -all");
    site.dns.publish(&name, &value);
    assert_eq!(
        verify(&zed, "shared.test").await?,
        "400 record_not_found",
        "the record is another organization's"
    );
    assert!(!is_routed().await? && !signs_in().await?);

    assert_eq!(verify(&ann, "shared.test").await?, "204 ");

    assert!(is_routed().await? && signs_in().await?);
    let stored = site.keyraft.read(&realm.path("/organizations/acme")).await?;
    assert!(stored["domains"][1]["verified"] == true && stored["attributes"] == json!({}), "{stored}");
    site.dns.publish(&name, &rivals);
    assert_eq!(verify(&zed, "shared.test").await?, "400 domain_taken");
    Ok(())
}

/// Lets days pass until the home page warns of exactly these domains.
async fn until_lapsed(realm: &Realm<'_>, root: &Person, domains: &[&str]) -> Result<()> {
    eventually(async || {
        realm.keyraft().advance(Duration::from_hours(25)).await?;
        let home = Console::as_user(realm, root).await?.open("").await?.text();
        let named = home.split("The DNS record that proved the domain ").skip(1);
        let named: Vec<_> = named.filter_map(|rest| rest.split(' ').next()).collect();
        ready_if!(named == domains, "the home page names {named:?}")
    })
    .await
}

#[crate::ci_test]
async fn proved_domain_whose_record_is_gone_is_reported_and_still_admits() -> Result<()> {
    let site = Site::start(&[]).await?;
    let realm = site.realm(json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let ann = Customer::of(&shop, "ann", "acme").await?;
    let provider = ann.connect().await?;
    let root = crate::console::administrator(&realm, "root", &["realm-admin"]).await?;
    let mut records = Vec::new();
    for domain in ["back.test", "gone.test", "kept.test"] {
        let [name, value] = claim(&ann, domain).await?;
        site.dns.publish(&name, &value);
        assert_eq!(verify(&ann, domain).await?, "204 ");
        records.push((name, value));
    }
    claim(&ann, "approved.test").await?;
    admin(&realm, Method::POST, "/organizations/acme/domain-claims/approved.test/approve", Value::Null)
        .await?;

    site.dns.withdraw(&records[0].0);
    site.dns.withdraw(&records[1].0);
    until_lapsed(&realm, &root, &["back.test", "gone.test"]).await?;
    site.dns.publish(&records[0].0, &records[0].1);
    until_lapsed(&realm, &root, &["gone.test"]).await?;

    let mut browser = keyraft_harness::Agent::new(&site.keyraft);
    let page = browser.open(&shop.authorize(&[("login_hint", "kim@gone.test")])?).await?;
    assert!(page.url.as_str().starts_with(provider.issuer()), "{}", page.url);

    let mut console = Console::as_user(&realm, &root).await?;
    assert!(console.open("organizations/acme/self-service").await?.text().contains(&records[1].1));
    console.submit("organizations/acme/self-service/claims/gone.test/approve", &[]).await?;
    assert!(!console.open("").await?.text().contains("The DNS record that proved"));
    Ok(())
}

#[tokio::test]
async fn claim_to_a_rivals_domain_looks_like_any_other_and_cannot_be_proved() -> Result<()> {
    let site = Site::start(&[]).await?;
    let realm = site.realm(json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let ann = Customer::of(&shop, "ann", "acme").await?;

    for domain in ["zeta.test", "eu.zeta.example"] {
        let [name, value] = claim(&ann, domain).await?;
        assert_eq!(verify(&ann, domain).await?, "400 record_not_found");
        site.dns.publish(&name, &value);
        assert_eq!(verify(&ann, domain).await?, "400 domain_taken", "{domain}");
    }
    let approval =
        admin(&realm, Method::POST, "/organizations/acme/domain-claims/zeta.test/approve", Value::Null)
            .await?;
    assert_eq!(approval.status, 400);
    assert_eq!(verify(&ann, "unclaimed.test").await?, "404 HTTP 404 Not Found");
    assert_eq!(ann.call(Method::DELETE, "/domains/acme.test", Value::Null).await?.refusal(), (400, "locked"));
    assert_eq!(
        ann.call(Method::POST, "/domains", json!({ "name": "*.test" })).await?.refusal(),
        (400, "invalid_domain")
    );
    for number in 3..=50 {
        let added = ann.call(Method::POST, "/domains", json!({ "name": format!("d{number}.test") })).await?;
        assert_eq!(added.refusal(), if number < 50 { (200, "") } else { (400, "limit_reached") }, "{number}");
    }
    Ok(())
}

#[crate::ci_test]
async fn domain_that_the_manager_of_one_organization_adds_waits_for_approval() -> Result<()> {
    let site = Site::start(&[]).await?;
    let realm = site.realm(json!({ "adminPermissionsEnabled": true })).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let mallory = crate::console::administrator(&realm, "mallory", &["query-organizations"]).await?;
    let server = site.keyraft.read(&realm.path("/clients?clientId=admin-permissions")).await?;
    let server = format!("/clients/{}/authz/resource-server", server[0]["id"].as_str().unwrap_or_default());
    admin(
        &realm,
        Method::POST,
        &format!("{server}/policy/user"),
        json!({ "name": "her", "users": [mallory.id] }),
    )
    .await?;
    let permission = json!({
        "name": "acme", "resourceType": "Organizations", "resources": ["acme"], "scopes": ["view", "manage"], "policies": ["her"],
    });
    admin(&realm, Method::POST, &format!("{server}/permission/scope"), permission).await?;
    let tokens = password_grant(&shop, &mallory, "openid").await?;
    let token = tokens.text("access_token")?;
    let domains =
        async || anyhow::Ok(site.keyraft.read(&realm.path("/organizations/acme")).await?["domains"].take());
    let approve = "/organizations/acme/domain-claims/rival.test/approve";

    let listed = ["acme.test", "rival.test"].map(|name| json!({ "name": name, "verified": true }));
    let updated =
        call(&realm, token, Method::PUT, "/organizations/acme", json!({ "name": "Acme", "domains": listed }))
            .await?;

    assert_eq!(updated.status, 204);
    assert_eq!(domains().await?, json!([{ "name": "acme.test", "verified": false }]));
    assert_eq!(
        site.keyraft.read(&realm.path("/organizations/acme/domain-claims")).await?[0]["name"],
        "rival.test"
    );
    assert_eq!(call(&realm, token, Method::POST, approve, Value::Null).await?.status, 403);
    assert_eq!(admin(&realm, Method::POST, approve, Value::Null).await?.status, 204);
    assert_eq!(domains().await?[1], json!({ "name": "rival.test", "verified": true }));
    Ok(())
}
