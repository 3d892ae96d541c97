//! Keycloak's spellings of settings, referrals, and settings that cannot work.

use anyhow::Result;
use http::Method;
use keyraft_harness::ldap::{OpenLdap, mapper};
use serde_json::{Value, json};

use super::{admin, configure, grant, provider, read, realm, start, subject};
use crate::{
    console::Console,
    operations::start_and_stop::{Folder, binary, ended},
    support::shop::Shop,
};

#[crate::ci_test]
async fn directory_reads_keycloaks_filters_and_a_base_dn_in_the_url() -> Result<()> {
    let Some((keyraft, ldap)) = start(&["ada", "bob"]).await? else { return Ok(()) };
    ldap.replace(&OpenLdap::person_dn("ada"), "ou", &["Sales (EU)"])?;
    ldap.group("staff (EU)", &[&OpenLdap::person_dn("ada")])?;
    let realm = realm(&keyraft, "ldap-spellings", json!({})).await?;
    let settings = json!({
        "connectionUrl": format!("{}/dc=example%2Cdc=test", ldap.url()), "usersDn": "ou=people",
        "customUserSearchFilter": "(sn=Last)(ou=Sales (EU))",
    });
    let link = provider(&realm, &ldap, settings).await?;
    let groups =
        json!({ "groups.dn": "ou=groups", "mode": "READ_ONLY", "groups.ldap.filter": "((cn=*(EU)))" });
    realm.create("/components", mapper(&link, "groups", "group-ldap-mapper", &groups)).await?;
    let shop = Shop::open(&realm, "shop").await?;

    let id = subject(&shop, "ada").await?;

    assert_eq!(read(&realm, &format!("/users/{id}/groups")).await?[0]["name"], "staff (EU)");
    assert_eq!(grant(&shop, "bob", OpenLdap::PASSWORD).await?.status, 400);
    let mut console = Console::of(&realm).await?;
    let page = format!("user-federation/{link}");
    let tested = console.submit(&format!("{page}/test"), &[]).await?.text();
    assert!(tested.contains("Every step succeeded") && !tested.contains("This provider cannot"), "{tested}");
    let saved = console.submit(&page, &[("config/usersDn", "people")]).await?.text();
    assert!(saved.contains("This provider cannot sign its users in: usersDn"), "{saved}");
    Ok(())
}

#[crate::ci_test]
async fn directory_referral_is_not_followed_and_deletes_nothing_that_it_may_hide() -> Result<()> {
    let Some((keyraft, ldap)) = start(&["ada", "bob", "eve"]).await? else { return Ok(()) };
    let dns = ["ada", "bob", "eve"].map(OpenLdap::person_dn);
    let left = ldap.group("left", &[&dns[0]])?;
    let moved = ldap.group("moved", &[&dns[0]])?;
    let realm = realm(&keyraft, "ldap-referrals", json!({})).await?;
    let link = provider(&realm, &ldap, json!({ "referral": "follow", "cachePolicy": "NO_CACHE" })).await?;
    let settings = json!({
        "groups.dn": OpenLdap::GROUPS, "mode": "READ_ONLY", "drop.non.existing.groups.during.sync": "true",
    });
    realm.create("/components", mapper(&link, "groups", "group-ldap-mapper", &settings)).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let path = async |name: &str| anyhow::Ok(format!("/users/{}", subject(&shop, name).await?));
    let ada = path("ada").await?;
    let bob = path("bob").await?;
    let eve = path("eve").await?;
    ldap.delete(&dns[2])?;
    assert_eq!(admin(&realm, Method::GET, &eve, Value::Null).await?.status, 404, "there is no referral yet");

    let other = std::net::TcpListener::bind("127.0.0.1:0")?;
    other.set_nonblocking(true)?;
    for base in [OpenLdap::PEOPLE, OpenLdap::GROUPS] {
        ldap.apply(&format!(
            "dn: ou=far,{base}\nobjectClass: referral\nobjectClass: extensibleObject\nref: ldap://{}/dc=far\n",
            other.local_addr()?
        ))?;
    }
    ldap.replace(&left, "member", &[OpenLdap::BIND_DN])?;
    ldap.delete(&moved)?;
    ldap.delete(&dns[1])?;
    let sync = format!("/user-storage/{link}/sync?action=triggerFullSync");
    assert_eq!(admin(&realm, Method::POST, &sync, Value::Null).await?.status, 200);

    assert_eq!(path("ada").await?, ada);
    assert_eq!(read(&realm, &format!("{ada}/groups")).await?, json!([]), "no privilege outlasts its group");
    assert_eq!(read(&realm, "/group-by-path/moved").await?["name"], "moved");
    assert_eq!(read(&realm, &bob).await?["enabled"], false);
    assert!(other.accept().is_err(), "the other server was contacted");

    configure(&realm, &link, "referral", "ignore").await?;
    assert_eq!(admin(&realm, Method::GET, &bob, Value::Null).await?.status, 404);
    Ok(())
}

#[test]
fn directory_defects_are_in_the_first_section_of_the_import_report() -> Result<()> {
    let ldap = |name: &str, key: &str, value: &str| {
        let config = json!({ "connectionUrl": ["ldap://127.0.0.1/dc=a"], "usersDn": ["ou=b"], key: [value] });
        json!({ "name": name, "providerId": "ldap", "config": config })
    };
    let mut mapped = ldap("mapped", "referral", "follow");
    let groups = json!({ "groups.dn": ["ou=c"], "mode": ["READ_ONLY"], "groups.path": ["/gone"] });
    mapped["subComponents"]["org.keycloak.storage.ldap.mappers.LDAPStorageMapper"] = json!([
        { "name": "one", "providerId": "acme" }, { "name": "two", "providerId": "acme" },
        { "name": "teams", "providerId": "group-ldap-mapper", "config": groups },
    ]);
    let providers = [
        mapped,
        ldap("flawless", "customUserSearchFilter", "(a=b)(c=(d))"),
        ldap("filter", "customUserSearchFilter", "(a)"),
        ldap("bind", "authType", "GSSAPI"),
        json!({ "name": "tickets", "providerId": "kerberos" }),
    ];
    let folder = Folder::new()?;
    let file = folder.path().join("shop.json");
    let realm =
        json!({ "realm": "shop", "components": { "org.keycloak.storage.UserStorageProvider": providers } });
    std::fs::write(&file, realm.to_string())?;

    let mut command = binary();
    command.args(["import", "--file"]).arg(&file).env("KEYRAFT_DATA_DIR", folder.path().join("data"));
    let (_, output) = ended(command.env("KEYRAFT_MASTER_KEY", "5eed".repeat(16)))?;

    for part in [
        "are refused:\n    user federation",
        r#""filter" (ldap) cannot sign its users in: customUserSearchFilter"#,
        r#""bind" (ldap) cannot sign its users in: authType GSSAPI"#,
        r#""mapped" (ldap) signs in nobody behind a referral"#,
        r#"mapper "one": the type acme"#,
        r#"mapper "two": the type acme"#,
        r#"mapper "teams": groups.path"#,
        r#""tickets" (kerberos) cannot use Kerberos: kerberosRealm"#,
    ] {
        assert!(output.contains(part), "{part}: {output}");
    }
    assert!(!output.contains("flawless"), "{output}");
    Ok(())
}

#[crate::ci_test]
async fn directory_whose_first_entry_has_no_username_still_shows_users() -> Result<()> {
    let Some((keyraft, ldap)) = start(&["ada", "bob", "eve"]).await? else { return Ok(()) };
    ldap.replace(&OpenLdap::person_dn("ada"), "mail", &[])?;
    let realm = realm(&keyraft, "ldap-nameless", json!({})).await?;
    let link = provider(&realm, &ldap, json!({ "usernameLDAPAttribute": "mail", "cachePolicy": "NO_CACHE" }))
        .await?;
    let id = subject(&Shop::open(&realm, "shop").await?, "bob@example.test").await?;

    ldap.delete(&OpenLdap::person_dn("bob"))?;

    assert_eq!(admin(&realm, Method::GET, &format!("/users/{id}"), Value::Null).await?.status, 404);
    let tested =
        Console::of(&realm).await?.submit(&format!("user-federation/{link}/test"), &[]).await?.text();
    assert!(tested.contains("Every step succeeded"), "{tested}");
    Ok(())
}
