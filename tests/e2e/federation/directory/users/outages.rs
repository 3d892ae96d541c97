//! Directories that are stopped, frozen or misconfigured.

use anyhow::Result;
use keyraft_harness::ldap::OpenLdap;
use serde_json::json;

use super::{configure, grant, log_in, provider, read, realm, start, subject, usernames};
use crate::support::shop::Shop;

#[tokio::test]
async fn directory_outage_refuses_only_its_users_and_counts_no_failure() -> Result<()> {
    let Some((keyraft, mut ldap)) = start(&["alice"]).await? else { return Ok(()) };
    let settings = json!({ "bruteForceProtected": true, "failureFactor": 1, "permanentLockout": true });
    let realm = realm(&keyraft, "ldap-outage", settings).await?;
    let local = realm.person("local").await?;
    provider(&realm, &ldap, json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let id = subject(&shop, "alice").await?;
    let tokens = grant(&shop, "alice", OpenLdap::PASSWORD).await?;

    // A frozen directory would hold a request that depended on it until its read timeout.
    ldap.freeze(true)?;
    assert_eq!(grant(&shop, "local", &local.password).await?.status, 200);
    assert_eq!(shop.refresh(tokens.text("refresh_token")?).await?.status, 200);
    ldap.freeze(false)?;
    ldap.stop().await?;

    let refused = grant(&shop, "alice", OpenLdap::PASSWORD).await?;
    assert_eq!(refused.refusal(), (503, "temporarily_unavailable"));
    assert!(refused.text("error_description")?.contains("directory"));
    let (_, page) = log_in(&shop, "alice", &[]).await?;
    assert!(page.status == 503 && page.body.contains("directory is not answering"), "{}", page.body);
    assert_eq!(usernames(&realm, "/users").await?, json!(["alice", "local"]));
    assert_eq!(read(&realm, &format!("/users/{id}")).await?["enabled"], true);
    assert_eq!(read(&realm, &format!("/attack-detection/brute-force/users/{id}")).await?["numFailures"], 0);
    assert_eq!(grant(&shop, "nobody", "guess").await?.body, grant(&shop, "local", "guess").await?.body);

    ldap.restart().await?;
    // A provider may pause after failures; new settings start it afresh.
    let link = read(&realm, &format!("/users/{id}")).await?["federationLink"].clone();
    configure(&realm, link.as_str().unwrap_or_default(), "priority", "1").await?;
    assert_eq!(subject(&shop, "alice").await?, id);
    grant(&shop, "alice", "wrong").await?;
    assert_eq!(read(&realm, &format!("/attack-detection/brute-force/users/{id}")).await?["numFailures"], 1);
    Ok(())
}

#[crate::ci_test]
async fn directory_settings_that_hide_an_entry_never_delete_its_user() -> Result<()> {
    let Some((keyraft, ldap)) = start(&["alice", "bob"]).await? else { return Ok(()) };
    let realm = realm(&keyraft, "ldap-misconfigured", json!({})).await?;
    let link = provider(&realm, &ldap, json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let id = subject(&shop, "alice").await?;

    for (name, wrong, right, status) in [
        ("usersDn", "ou=nowhere,dc=example,dc=test", OpenLdap::PEOPLE, 503),
        ("usersDn", OpenLdap::GROUPS, OpenLdap::PEOPLE, 503),
        ("bindCredential", "wrong", OpenLdap::BIND_PASSWORD, 503),
        ("customUserSearchFilter", "(uid=bob)", "", 400),
        ("uuidLDAPAttribute", "mail", "entryUUID", 400),
    ] {
        configure(&realm, &link, name, wrong).await?;
        assert_eq!(grant(&shop, "alice", OpenLdap::PASSWORD).await?.status, status, "{name}: {wrong}");
        configure(&realm, &link, name, right).await?;
        assert_eq!(subject(&shop, "alice").await?, id, "{name}: {wrong}");
    }
    Ok(())
}
