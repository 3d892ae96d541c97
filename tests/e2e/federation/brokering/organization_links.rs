//! The links between providers and organizations in the form of Keycloak 26.8.

use anyhow::Result;
use http::Method;
use keyraft_harness::{
    Keyraft, Realm,
    provider::{Provider, overridden, person},
};
use serde_json::{Value, json};

use super::{
    ALIAS, Broker,
    organizations::{add, enter, organization},
};
use crate::{
    keyraft,
    login::flow_engine::has_code,
    support::shop::{Reply, Shop, reply},
};

/// Imports a realm as Keycloak 26.8 exports it: `acme` and `zeta` share the provider, and only `acme` redirects.
async fn import<'a>(keyraft: &'a Keyraft, provider: &Provider, zeta_link: Value) -> Result<Realm<'a>> {
    let id = |name: &str| format!("{name}-{}", keyraft_crypto::random::alphanumeric(8));
    let [acme, zeta] = ["acme", "zeta"].map(id);
    let organization = |id: &str, name: &str, redirects: bool| {
        let domain = json!({"name": format!("{name}.test"), "identityProviderAlias": ALIAS, "autoRedirect": redirects});
        json!({"id": id, "name": name, "alias": name, "enabled": true, "domains": [domain]})
    };
    let links = json!([
        {"organizationId": acme, "autoMembership": true, "membershipType": "MANAGED"},
        overridden(zeta_link, &json!({"organizationId": zeta})),
    ]);
    let settings = json!({
        "keycloakVersion": "26.8.2",
        "organizationsEnabled": true,
        "organizations": [organization(&acme, "acme", true), organization(&zeta, "zeta", false)],
        "identityProviders": [provider.representation(ALIAS, &json!({"trustEmail": true, "organizationLinks": links}))],
    });
    keyraft.realm("links", settings).await
}

async fn open<'a>(realm: &'a Realm<'a>, provider: Provider) -> Result<Broker<'a>> {
    Ok(Broker { realm, shop: Shop::open(realm, "shop").await?, provider })
}

async fn path_of(realm: &Realm<'_>, name: &str) -> Result<String> {
    let found =
        realm.keyraft().read(&realm.path(&format!("/organizations?search={name}&exact=true"))).await?;
    Ok(realm.path(&format!("/organizations/{}", found[0]["id"].as_str().unwrap_or_default())))
}

/// Returns the usernames and membership types of an organization.
async fn members(realm: &Realm<'_>, name: &str) -> Result<Value> {
    let members = realm.keyraft().read(&format!("{}/members", path_of(realm, name).await?)).await?;
    Ok(members
        .as_array()
        .into_iter()
        .flatten()
        .map(|one| json!([one["username"], one["membershipType"]]))
        .collect())
}

async fn sign_in(broker: &Broker<'_>, name: &str, domain: &str) -> Result<()> {
    broker.provider.sign_in_as(overridden(person(name), &json!({"email": format!("{name}@{domain}")})));
    broker.tokens(&broker.sign_in(&mut broker.agent(), &[]).await?).await.map(drop)
}

async fn put(keyraft: &Keyraft, path: &str, body: &Value) -> Result<Reply> {
    let request = keyraft.http().put(format!("{}{path}", keyraft.url()));
    reply(request.bearer_auth(keyraft.token().await?).json(body)).await
}

#[crate::ci_test]
async fn shared_provider_gives_membership_only_within_an_organizations_domains() -> Result<()> {
    let keyraft = keyraft().await?;
    let provider = Provider::start().await?;
    let realm =
        import(&keyraft, &provider, json!({"autoMembership": true, "membershipType": "UNMANAGED"})).await?;
    let broker = open(&realm, provider).await?;

    for (name, domain) in [("ann", "acme.test"), ("zoe", "zeta.test"), ("out", "other.test")] {
        sign_in(&broker, name, domain).await?;
    }

    assert_eq!(members(&realm, "acme").await?, json!([["ann", "MANAGED"]]));
    assert_eq!(members(&realm, "zeta").await?, json!([["zoe", "UNMANAGED"]]));
    assert!(has_code(&enter(&broker, "new@acme.test").await?), "its domain redirects");
    assert!(!has_code(&enter(&broker, "new@zeta.test").await?), "its domain does not");
    let count = async |alias: &str| {
        let found = keyraft.read(&realm.path(&format!("/organizations?identityProvider={alias}"))).await?;
        anyhow::Ok(found.as_array().map(Vec::len))
    };
    broker.add("another", json!({})).await?;
    assert_eq!((count(ALIAS).await?, count("another").await?), (Some(2), Some(0)));
    Ok(())
}

#[crate::ci_test]
async fn link_without_automatic_membership_admits_nobody_until_it_is_changed() -> Result<()> {
    let keyraft = keyraft().await?;
    let provider = Provider::start().await?;
    let realm =
        import(&keyraft, &provider, json!({"autoMembership": false, "membershipType": "UNMANAGED"})).await?;
    let broker = open(&realm, provider).await?;
    let zeta = path_of(&realm, "zeta").await?;
    let link = format!("{zeta}/identity-providers/{ALIAS}");

    sign_in(&broker, "zoe", "zeta.test").await?;
    let managing =
        put(&keyraft, &link, &json!({"autoMembership": true, "membershipType": "MANAGED"})).await?;
    let joining =
        put(&keyraft, &link, &json!({"autoMembership": true, "membershipType": "UNMANAGED"})).await?;
    sign_in(&broker, "zed", "zeta.test").await?;

    assert_eq!(
        (managing.status, joining.status),
        (400, 204),
        "only one organization manages a provider's users"
    );
    assert_eq!(members(&realm, "zeta").await?, json!([["zed", "UNMANAGED"]]));
    let zed = keyraft.read(&format!("{zeta}/members")).await?[0]["id"].take();
    let kind = format!("{zeta}/members/{}/membership-type", zed.as_str().unwrap_or_default());
    assert_eq!(put(&keyraft, &kind, &json!("MANAGED")).await?.status, 204);
    assert_eq!(members(&realm, "zeta").await?, json!([["zed", "MANAGED"]]));
    Ok(())
}

#[crate::ci_test]
async fn unverified_address_gives_membership_only_once_it_is_verified() -> Result<()> {
    let keyraft = keyraft().await?;
    let provider = Provider::start().await?;
    let realm = import(&keyraft, &provider, json!({})).await?;
    let broker = open(&realm, provider).await?;
    broker.configure(json!({"trustEmail": false})).await?;
    broker.provider.sign_in_as(overridden(person("ann"), &json!({"email": "ann@acme.test"})));

    let acme = path_of(&realm, "acme").await?;
    let staff = realm
        .create(&format!("{}/groups", acme.replace(&realm.path(""), "")), json!({"name": "staff"}))
        .await?;
    let mapper = json!({
        "name": "staff", "identityProviderAlias": ALIAS, "identityProviderMapper": "oidc-hardcoded-group-idp-mapper",
        "config": {"group": "/staff", "groupType": "ORGANIZATION", "syncMode": "FORCE"},
    });
    realm.create(&format!("/identity-provider/instances/{ALIAS}/mappers"), mapper).await?;
    let in_group =
        async || anyhow::Ok(keyraft.read(&format!("{acme}/groups/{staff}/members")).await? != json!([]));

    let waiting = broker.sign_in(&mut broker.agent(), &[]).await?;

    assert!(!has_code(&waiting) && !in_group().await?);
    assert_eq!(members(&realm, "acme").await?, json!([]));
    let ann = keyraft.read(&realm.path("/users?username=ann")).await?[0].take();
    assert_eq!(ann["requiredActions"], json!(["VERIFY_EMAIL"]));
    let path = realm.path(&format!("/users/{}", ann["id"].as_str().unwrap_or_default()));
    keyraft
        .admin(
            Method::PUT,
            &path,
            Some(overridden(ann, &json!({"emailVerified": true, "requiredActions": []}))),
        )
        .await?;
    sign_in(&broker, "ann", "acme.test").await?;
    assert_eq!(members(&realm, "acme").await?, json!([["ann", "MANAGED"]]));
    assert!(in_group().await?);
    Ok(())
}

#[crate::ci_test]
async fn domains_show_and_change_the_routing_of_a_link_in_the_older_form() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("older", json!({"organizationsEnabled": true})).await?;
    let broker = Broker::open(&realm, json!({})).await?;
    let acme = organization(&realm, "acme", "acme.test").await?;
    add(&realm, &acme, "identity-providers", ALIAS).await?;
    let path = realm.path(&format!("/organizations/{acme}"));
    let with_domain =
        |domain: Value| json!({"name": "acme", "alias": "acme", "enabled": true, "domains": [domain]});
    broker.provider.sign_in_as(overridden(person("ann"), &json!({"email": "ann@acme.test"})));
    broker.configure(json!({"trustEmail": true})).await?;

    let unknown =
        with_domain(json!({"name": "acme.test", "identityProviderAlias": "other", "autoRedirect": true}));
    assert_eq!(put(&keyraft, &path, &unknown).await?.status, 400);
    let routed =
        with_domain(json!({"name": "acme.test", "identityProviderAlias": ALIAS, "autoRedirect": true}));
    assert_eq!(put(&keyraft, &path, &routed).await?.status, 204);
    // A tool for 26.7 knows neither field.
    assert_eq!(put(&keyraft, &path, &with_domain(json!({"name": "acme.test"}))).await?.status, 204);

    let domain = keyraft.read(&path).await?["domains"][0].take();
    assert_eq!([&domain["identityProviderAlias"], &domain["autoRedirect"]], [&json!(ALIAS), &json!(true)]);
    assert!(has_code(&enter(&broker, "ann@acme.test").await?));
    assert_eq!(members(&realm, "acme").await?, json!([["ann", "MANAGED"]]));
    Ok(())
}

#[tokio::test]
async fn copy_of_a_provider_keeps_the_rules_of_its_link() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("copy", json!({"organizationsEnabled": true})).await?;
    let acme = organization(&realm, "acme", "acme.test").await?;
    let links = json!([{"organizationId": acme, "autoMembership": false, "membershipType": "UNMANAGED"}]);

    Broker::open(&realm, json!({"organizationId": acme, "organizationLinks": links})).await?;

    let stored = keyraft.read(&realm.path(&format!("/identity-provider/instances/{ALIAS}"))).await?;
    assert_eq!(stored["organizationLinks"], links);
    Ok(())
}
