//! TLS, pooling, failover and paging against `slapd`.

use anyhow::Result;
use futures::future::join_all;
use keyraft_harness::{free_port, ldap::OpenLdap};
use keyraft_model::UnixMs;
use serde_json::json;

use super::{Loopback, named, users, users_on};
use crate::ldap::{LdapChange, LdapError, Pages, SearchFilter, users::BindOutcome};

async fn page_sizes(mut pages: Pages) -> Result<Vec<usize>, LdapError> {
    let mut sizes = Vec::new();
    while let Some(page) = pages.next().await? {
        sizes.push(page.len());
    }
    Ok(sizes)
}

#[tokio::test]
async fn ldaps_and_start_tls_verify_the_certificate_before_any_bind() -> Result<()> {
    let Some(ldap) = OpenLdap::start().await? else { return Ok(()) };
    ldap.person("ada")?;
    let secure = [json!({"connectionUrl": ldap.tls_url()}), json!({"startTls": "true"})];
    for settings in &secure {
        let untrusted = users_on(Loopback::trusting(None)?, ldap.provider(settings), &[])?;
        assert!(matches!(untrusted.find(None, 1).await, Err(LdapError::Unreachable(_))), "{settings}");
    }
    assert!(!ldap.log().contains("BIND dn=\"cn=service"));

    for settings in &secure {
        let users = users(&ldap, settings, &[])?;
        let ada = named(&users, "ada").await?;
        assert_eq!(users.authenticate(&ada, &OpenLdap::PASSWORD.into()).await?, BindOutcome::Valid);
    }
    let log = ldap.log();
    let binds: Vec<_> =
        log.lines().filter(|line| line.contains("mech=SIMPLE") && !line.contains("cn=root")).collect();
    assert!(binds.len() == 4 && !binds.iter().any(|line| line.ends_with(" ssf=0")), "{binds:?}");
    Ok(())
}

#[tokio::test]
async fn pool_reuses_connections_bounds_their_number_and_replaces_stale_ones() -> Result<()> {
    let Some(mut ldap) = OpenLdap::start().await? else { return Ok(()) };
    let dn = ldap.person("ada")?;
    let network = Loopback::trusting(None)?;
    let users = users_on(network.clone(), ldap.provider(&json!({})), &[])?;
    // Message ids above 127 take two bytes.
    for _ in 0..150 {
        named(&users, "ada").await?;
    }
    assert_eq!(network.attempts(), 1);
    assert!(join_all((0..100).map(|_| named(&users, "ada"))).await.iter().all(Result::is_ok));
    assert_eq!(network.attempts(), 16);

    ldap.restart().await?;
    let ada = named(&users, "ada").await?;
    ldap.restart().await?;
    users
        .directory()
        .modify(&ada.entry.dn, vec![LdapChange::Add("title".into(), vec!["Countess".into()])])
        .await?;
    assert_eq!(ldap.values(&dn, "title")?, ["Countess"]);

    ldap.stop().await?;
    assert!(matches!(users.by_id(&ada.id).await, Err(LdapError::Unreachable(_))));
    let bind = users.authenticate(&ada, &OpenLdap::PASSWORD.into()).await;
    assert!(matches!(bind, Err(LdapError::Unreachable(_))));
    ldap.restart().await?;
    assert!(users.by_id(&ada.id).await?.is_some());
    Ok(())
}

#[tokio::test]
async fn failover_skips_dead_and_silent_servers_and_tries_them_last() -> Result<()> {
    let (Some(silent), Some(ldap)) = (OpenLdap::start().await?, OpenLdap::start().await?) else {
        return Ok(());
    };
    ldap.person("ada")?;
    silent.freeze(true)?;
    let urls = format!("ldap://127.0.0.1:{} {} {}", free_port()?, silent.url(), ldap.url());
    let network = Loopback::trusting(None)?;
    let settings = json!({"connectionUrl": urls, "connectionTimeout": "1000"});
    let users = users_on(network.clone(), ldap.provider(&settings), &[])?;

    let ada = named(&users, "ada").await?;
    assert_eq!(network.attempts(), 3);
    assert_eq!(users.authenticate(&ada, &OpenLdap::PASSWORD.into()).await?, BindOutcome::Valid);
    assert_eq!(network.attempts(), 4);
    Ok(())
}

#[tokio::test]
async fn silent_directory_times_out_once_and_then_fails_at_once() -> Result<()> {
    let Some(ldap) = OpenLdap::start().await? else { return Ok(()) };
    let network = Loopback::trusting(None)?;
    let users = users_on(network.clone(), ldap.provider(&json!({"connectionTimeout": "100"})), &[])?;
    ldap.freeze(true)?;

    for _ in 0..3 {
        let error = users.find(None, 1).await.unwrap_err();
        assert!(matches!(&error, LdapError::Unreachable(why) if why.contains("within 100 ms")), "{error}");
    }
    assert_eq!(network.attempts(), 1);
    Ok(())
}

#[tokio::test]
async fn paging_reads_past_the_size_limit_and_a_cut_result_is_an_error() -> Result<()> {
    let Some(mut ldap) = OpenLdap::start().await? else { return Ok(()) };
    ldap.apply(&(0..520).map(|n| OpenLdap::person_ldif(&format!("user{n}"))).collect::<String>())?;
    let paged = users(&ldap, &json!({"batchSizeForSync": "200"}), &[])?;
    assert_eq!(page_sizes(paged.pages(None)).await?, [200, 200, 120]);
    assert_eq!(page_sizes(users(&ldap, &json!({}), &[])?.pages(None)).await?, [520]);
    for (max, found) in [(0, 0), (3, 3), (400, 400), (510, 510), (usize::MAX, 520)] {
        assert_eq!(paged.find(None, max).await?.len(), found);
    }
    assert_eq!(page_sizes(paged.pages(Some(UnixMs(0)))).await?.len(), 3);
    assert_eq!(page_sizes(paged.pages(Some(UnixMs::from_secs(99_000_000_000)))).await?.len(), 0);

    let unpaged = users(&ldap, &json!({"pagination": "false"}), &[])?;
    assert!(matches!(page_sizes(unpaged.pages(None)).await, Err(LdapError::Result { code: 4, .. })));
    assert!(matches!(unpaged.find(None, 510).await, Err(LdapError::Result { code: 4, .. })));

    let mut interrupted = paged.pages(None);
    interrupted.next().await?;
    ldap.restart().await?;
    assert!(interrupted.next().await.is_err() && interrupted.next().await.is_err());
    Ok(())
}

#[tokio::test]
async fn lookups_honor_base_scope_and_filter_and_take_input_as_text() -> Result<()> {
    let Some(ldap) = OpenLdap::start().await? else { return Ok(()) };
    let dn = ldap.person("ada")?;
    let all = users(&ldap, &json!({}), &[])?;
    let ada = named(&all, "ADA").await?;
    assert_eq!(ldap.values(&dn, "entryUUID")?, [ada.id.as_str()]);
    for input in ["*", "a*", "ada)(uid=*", "\\61da", "ada\0", ""] {
        assert_eq!(all.find(Some(SearchFilter::equal("uid", input)), 1).await?, [], "{input}");
        assert_eq!(all.by_id(input).await?, None, "{input}");
    }

    for (settings, is_found) in [
        (json!({"authType": "none"}), true),
        (json!({"customUserSearchFilter": "(&(sn=La*) (ou:dn:=people))"}), true),
        (json!({"customUserSearchFilter": "(!(sn=Last))"}), false),
        (json!({"usersDn": OpenLdap::SUFFIX}), false),
        (json!({"usersDn": OpenLdap::SUFFIX, "searchScope": "2"}), true),
    ] {
        let users = users(&ldap, &settings, &[])?;
        let found = (users.by_id(&ada.id).await?.is_some(), users.find(None, 1).await?.len() == 1);
        assert_eq!(found, (is_found, is_found), "{settings}");
    }
    // None of these may look like a deleted user.
    ldap.person("bob")?;
    for (settings, id) in [
        (json!({"usersDn": "ou=gone,dc=example,dc=test"}), ada.id.as_str()),
        (json!({"bindCredential": "wrong"}), &ada.id),
        (json!({"usernameLDAPAttribute": "title"}), &ada.id),
        (json!({"uuidLDAPAttribute": "sn"}), "Last"),
    ] {
        assert!(users(&ldap, &settings, &[])?.by_id(id).await.is_err(), "{settings}");
    }
    Ok(())
}

#[tokio::test]
async fn referred_server_gets_no_password_without_a_trusted_certificate() -> Result<()> {
    let (Some(near), Some(far)) = (OpenLdap::start().await?, OpenLdap::start().await?) else { return Ok(()) };
    let base = OpenLdap::PEOPLE;
    let url = far.url();
    near.apply(&format!(
        "dn: ou=far,{base}\nobjectClass: referral\nobjectClass: extensibleObject\nref: {url}/{base}\n"
    ))?;
    let settings = json!({"startTls": "true", "referral": "follow", "referralUrls": url});

    let error = users(&near, &settings, &[])?.find(None, 1).await.unwrap_err().to_string();

    assert!(error.contains("the referral to") && error.contains("certificate"), "{error}");
    assert!(!far.log().contains(&format!("BIND dn=\"{}", OpenLdap::BIND_DN)));
    Ok(())
}
