//! Lookups, imports and revalidation.

use anyhow::Result;
use http::Method;
use keyraft_harness::ldap::OpenLdap;
use serde_json::{Value, json};

use super::{
    CHEAP_HASH, admin, configure, grant, person, provider, read, realm, rename, start, subject, usernames,
};
use crate::support::shop::{Shop, claims};

#[crate::ci_test]
async fn directory_user_signs_in_by_name_or_email_and_is_imported_once() -> Result<()> {
    let Some((keyraft, ldap)) = start(&["Alice", "bob", "carol"]).await? else { return Ok(()) };
    let settings = json!({
        "groups": [{ "name": "all" }], "defaultGroups": ["/all"],
        "passwordPolicy": format!("{CHEAP_HASH} and forceExpiredPasswordChange(1)"),
    });
    let realm = realm(&keyraft, "ldap-sign-in", settings).await?;
    let local = realm.person("bob").await?;
    let link = provider(&realm, &ldap, json!({ "trustEmail": "true" })).await?;
    let shop = Shop::open(&realm, "shop").await?;

    assert_eq!(shop.sign_in(&person("ALICE")).await?.status, 200);
    let id = subject(&shop, "alice@example.test").await?;
    let user = read(&realm, &format!("/users/{id}?userProfileMetadata=true")).await?;
    assert_eq!(
        json!([user["username"], user["federationLink"], user["origin"], user["emailVerified"]]),
        json!(["alice", link, link, true])
    );
    assert_eq!(
        user["attributes"]["LDAP_ID"],
        json!(ldap.values(&OpenLdap::person_dn("Alice"), "entryUUID")?)
    );
    assert_eq!(user["userProfileMetadata"]["attributes"][1]["readOnly"], true);
    assert_eq!(read(&realm, &format!("/users/{id}/groups")).await?[0]["name"], "all");
    assert_eq!(
        read(&realm, &format!("/users/{id}/credentials")).await?,
        json!([{ "type": "password", "createdDate": -1, "federationLink": link }])
    );
    for (name, password) in [
        ("alice", "wrong"),
        ("alice", ""),
        ("al*", OpenLdap::PASSWORD),
        ("alice)(uid=*", OpenLdap::PASSWORD),
        // A local user hides the entry of the same name, also from its email address.
        ("bob", OpenLdap::PASSWORD),
        ("bob@example.test", OpenLdap::PASSWORD),
    ] {
        assert_eq!(grant(&shop, name, password).await?.refusal(), (400, "invalid_grant"), "{name}");
    }
    assert_eq!(grant(&shop, "bob", &local.password).await?.status, 200);

    let taken = admin(&realm, Method::POST, "/users", json!({ "username": "carol" })).await?;
    assert_eq!((taken.status, read(&realm, "/users/count").await?), (409, json!(2)));
    assert_eq!(usernames(&realm, "/users?search=car").await?, json!(["carol"]));
    assert_eq!(read(&realm, "/users/count").await?, 3, "a search imports");
    admin(&realm, Method::DELETE, &format!("/components/{link}"), Value::Null).await?;
    assert_eq!(usernames(&realm, "/users").await?, json!(["bob"]));
    Ok(())
}

#[crate::ci_test]
async fn directory_user_follows_the_entry_and_not_its_name() -> Result<()> {
    let Some((keyraft, ldap)) = start(&["alice", "bob", "carol"]).await? else { return Ok(()) };
    let realm = realm(&keyraft, "ldap-entries", json!({})).await?;
    let link = provider(&realm, &ldap, json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = subject(&shop, "alice").await?;
    let bob = subject(&shop, "bob").await?;

    rename(&ldap, "alice", "alicia")?;
    assert_eq!(subject(&shop, "alicia").await?, alice);
    assert_eq!(grant(&shop, "alice", OpenLdap::PASSWORD).await?.status, 400);

    ldap.delete(&OpenLdap::person_dn("bob"))?;
    ldap.person("bob")?;
    assert_ne!(subject(&shop, "bob").await?, bob);
    assert_eq!(admin(&realm, Method::GET, &format!("/users/{bob}"), Value::Null).await?.status, 404);

    let tokens = grant(&shop, "carol", OpenLdap::PASSWORD).await?;
    let dn = OpenLdap::person_dn("carol");
    let refresh = async || shop.refresh(tokens.text("refresh_token")?).await;
    ldap.replace(&dn, "sn", &["Married"])?;
    assert_eq!(claims(refresh().await?.text("access_token")?)?["family_name"], "Last", "cached");
    configure(&realm, &link, "cachePolicy", "NO_CACHE").await?;
    assert_eq!(claims(refresh().await?.text("access_token")?)?["family_name"], "Married");
    ldap.delete(&dn)?;
    assert_eq!(refresh().await?.refusal(), (400, "invalid_grant"));
    assert_eq!(usernames(&realm, "/users").await?, json!(["alicia", "bob"]));

    configure(&realm, &link, "removeInvalidUsersEnabled", "false").await?;
    ldap.delete(&OpenLdap::person_dn("alicia"))?;
    assert_eq!(read(&realm, &format!("/users/{alice}")).await?["enabled"], false);
    Ok(())
}

#[tokio::test]
async fn directory_providers_are_asked_by_priority() -> Result<()> {
    let Some((keyraft, ldap)) = start(&["alice"]).await? else { return Ok(()) };
    let realm = realm(&keyraft, "ldap-priority", json!({})).await?;
    provider(&realm, &ldap, json!({ "priority": "10" })).await?;
    let first = provider(&realm, &ldap, json!({ "priority": "2" })).await?;
    provider(&realm, &ldap, json!({ "priority": "1", "bindCredential": "wrong" })).await?;
    provider(&realm, &ldap, json!({ "priority": "0", "enabled": "false" })).await?;

    let id = subject(&Shop::open(&realm, "shop").await?, "alice").await?;

    assert_eq!(read(&realm, &format!("/users/{id}")).await?["federationLink"], first);
    Ok(())
}
