//! Users behind a referral, on a second server.

use anyhow::{Context as _, Result};
use http::Method;
use keyraft_harness::ldap::{OpenLdap, mapper};
use serde_json::{Value, json};

use super::{admin, configure, grant, provider, read, realm, start, subject};
use crate::{console::Console, support::shop::Shop, tokens::eligibility::put};

/// Starts a server with these people, and refers to its people and groups from `ou=far` below those of `near`.
async fn far_server(near: &OpenLdap, people: &[&str]) -> Result<OpenLdap> {
    let far = OpenLdap::start().await?.context("no second server")?;
    far.apply(&people.iter().map(|name| OpenLdap::person_ldif(name)).collect::<String>())?;
    for base in [OpenLdap::PEOPLE, OpenLdap::GROUPS] {
        refer(near, &format!("ou=far,{base}"), &far, base)?;
    }
    Ok(far)
}

fn refer(from: &OpenLdap, dn: &str, to: &OpenLdap, base: &str) -> Result<()> {
    from.apply(&format!(
        "dn: {dn}\nobjectClass: referral\nobjectClass: extensibleObject\nref: {}/{base}\n",
        to.url()
    ))
}

fn following(urls: &str) -> Value {
    json!({
        "referral": "follow", "referralUrls": urls, "searchScope": "2", "cachePolicy": "NO_CACHE",
        "editMode": "WRITABLE", "batchSizeForSync": "2",
    })
}

#[crate::ci_test]
async fn user_behind_a_referral_signs_in_is_synchronized_and_is_changed_there() -> Result<()> {
    let Some((keyraft, near)) = start(&["ada"]).await? else { return Ok(()) };
    let far = far_server(&near, &["bob", "eve", "joe", "kim"]).await?;
    let dn = OpenLdap::person_dn("bob");
    let staff = far.group("staff", &[&dn])?;
    // An entry with the same DN that is no user, and a loop.
    near.apply(&format!(
        "dn: {dn}\nobjectClass: account\nobjectClass: simpleSecurityObject\nuserPassword: namesake\n"
    ))?;
    refer(&far, &format!("ou=back,{}", OpenLdap::PEOPLE), &near, OpenLdap::PEOPLE)?;
    let realm = realm(&keyraft, "referred", json!({})).await?;
    let link = provider(&realm, &near, following(&format!("{} {}", near.url(), far.url()))).await?;
    let groups = json!({ "groups.dn": OpenLdap::GROUPS, "mode": "LDAP_ONLY" });
    realm.create("/components", mapper(&link, "groups", "group-ldap-mapper", &groups)).await?;
    let shop = Shop::open(&realm, "shop").await?;

    let bob = format!("/users/{}", subject(&shop, "bob").await?);
    assert_eq!(grant(&shop, "bob", "namesake").await?.status, 400);
    let sync = format!("/user-storage/{link}/sync?action=triggerFullSync");
    let synced = admin(&realm, Method::POST, &sync, Value::Null).await?.body;
    assert_eq!(json!([synced["added"], synced["updated"], synced["failed"]]), json!([4, 1, 0]));

    put(&realm, &format!("{bob}/reset-password"), json!({ "value": "changed" })).await?;
    assert!(far.accepts(&dn, "changed")? && near.accepts(&dn, "namesake")?);
    let groups = read(&realm, &format!("{bob}/groups")).await?;
    let membership = format!("{bob}/groups/{}", groups[0]["id"].as_str().context("no group")?);
    assert_eq!(admin(&realm, Method::DELETE, &membership, Value::Null).await?.status, 204);
    assert!(!far.values(&staff, "member")?.contains(&dn));
    assert_eq!(admin(&realm, Method::DELETE, &bob, Value::Null).await?.status, 204);
    assert!(far.entry(&dn)?.is_none() && near.entry(&dn)?.is_some());
    Ok(())
}

#[crate::ci_test]
async fn user_behind_a_referral_is_deleted_only_after_a_complete_search() -> Result<()> {
    let Some((keyraft, near)) = start(&["ada"]).await? else { return Ok(()) };
    let mut far = far_server(&near, &["bob", "eve"]).await?;
    // A repeated referral, and one that overlaps it.
    refer(&near, &format!("ou=again,{}", OpenLdap::PEOPLE), &far, OpenLdap::PEOPLE)?;
    refer(&near, &format!("ou=wider,{}", OpenLdap::PEOPLE), &far, OpenLdap::SUFFIX)?;
    let realm = realm(&keyraft, "referred-outage", json!({})).await?;
    let link = provider(&realm, &near, following(far.url())).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let path = async |name: &str| anyhow::Ok(format!("/users/{}", subject(&shop, name).await?));
    let bob = path("bob").await?;
    let eve = path("eve").await?;

    far.stop().await?;
    path("ada").await?;
    assert_eq!(grant(&shop, "bob", OpenLdap::PASSWORD).await?.status, 503);
    let sync = format!("/user-storage/{link}/sync?action=triggerFullSync");
    assert_ne!(admin(&realm, Method::POST, &sync, Value::Null).await?.status, 200);
    far.restart().await?;
    configure(&realm, &link, "referral", "ignore").await?;
    assert_eq!(read(&realm, &bob).await?["enabled"], false);
    configure(&realm, &link, "referral", "follow").await?;
    assert_eq!(path("bob").await?, bob);

    far.delete(&OpenLdap::person_dn("bob"))?;
    assert_eq!(admin(&realm, Method::GET, &bob, Value::Null).await?.status, 404);
    far.delete(&OpenLdap::person_dn("eve"))?;
    assert_eq!(read(&realm, &eve).await?["enabled"], false, "that server shows no user at all");
    Ok(())
}

#[crate::ci_test]
async fn referral_result_is_followed_once_its_server_is_listed_with_the_bind_credential() -> Result<()> {
    let Some((keyraft, near)) = start(&["ada"]).await? else { return Ok(()) };
    let far = far_server(&near, &["eve"]).await?;
    let base = format!("ou=branch,{}", OpenLdap::SUFFIX);
    far.apply(&format!("dn: {base}\nobjectClass: organizationalUnit\n"))?;
    refer(&near, &base, &far, &base)?;
    let realm = realm(&keyraft, "referred-base", json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let mut console = Console::of(&realm).await?;
    let mut settings = following(near.url());
    (settings["usersDn"], settings["syncRegistrations"]) = (json!(base), json!("true"));
    let page = format!("user-federation/{}", provider(&realm, &near, settings).await?);
    let bob = json!({
        "username": "bob", "enabled": true, "firstName": "B", "lastName": "B", "email": "bob@example.test",
        "credentials": [{ "type": "password", "value": OpenLdap::PASSWORD }],
    });

    let list = ("config/referralUrls", far.url());
    let refused = console.try_submit(&page, &[list]).await?.text();
    assert!(refused.contains("must be given again"), "{refused}");
    assert!(realm.create("/users", bob.clone()).await.is_err());
    assert!(!far.log().contains(&format!("BIND dn=\"{}", OpenLdap::BIND_DN)));

    console.submit(&page, &[list, ("config/bindCredential", OpenLdap::BIND_PASSWORD)]).await?;
    assert_eq!(realm.create("/users", bob).await?, subject(&shop, "bob").await?);
    assert!(far.accepts(&format!("uid=bob,{base}"), OpenLdap::PASSWORD)?);
    Ok(())
}

#[tokio::test]
async fn failed_referral_yields_neither_a_namesake_nor_a_part_of_the_groups() -> Result<()> {
    let Some((keyraft, near)) = start(&["ada"]).await? else { return Ok(()) };
    let mut far = far_server(&near, &["bob"]).await?;
    let third = OpenLdap::start().await?.context("no third server")?;
    third.apply(&["bob", "eve"].map(OpenLdap::person_ldif).concat())?;
    refer(&near, &format!("ou=third,{}", OpenLdap::PEOPLE), &third, OpenLdap::PEOPLE)?;
    near.group("staff", &[&OpenLdap::person_dn("ada")])?;
    let realm = realm(&keyraft, "referred-partly", json!({})).await?;
    let link = provider(&realm, &near, following(&format!("{} {}", far.url(), third.url()))).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let status = async |name: &str| anyhow::Ok(grant(&shop, name, OpenLdap::PASSWORD).await?.status);
    assert_eq!([status("bob").await?, status("eve").await?], [400, 200]);

    far.stop().await?;

    assert_eq!([status("ada").await?, status("bob").await?, status("eve").await?], [200, 400, 200]);
    let groups =
        json!({ "groups.dn": OpenLdap::GROUPS, "mode": "READ_ONLY", "preserve.group.inheritance": "false" });
    realm.create("/components", mapper(&link, "groups", "group-ldap-mapper", &groups)).await?;
    assert_eq!(status("ada").await?, 503);
    Ok(())
}
