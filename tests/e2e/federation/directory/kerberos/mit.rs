//! Sign-in against MIT Kerberos, with `curl --negotiate` and with passwords. These tests need `KEYRAFT_TEST_FULL`.

use anyhow::{Context as _, Result};
use keyraft_harness::{Keyraft, kerberos::MitKdc, ldap::OpenLdap};
use serde_json::{Value, json};

use super::{LOGIN_FORM, add_provider, negotiate};
use crate::{
    login::flow_engine::assert_page,
    support::shop::{Shop, claims, parameter},
};

const PASSWORD: &str = "kerberos password";

async fn keyraft_for(kdc: &MitKdc) -> Result<Keyraft> {
    Keyraft::start_with(env!("CARGO_BIN_EXE_keyraft"), &["start-dev"], &[("KRB5_CONFIG", &kdc.config())])
        .await
}

/// The value of a header in curl's trace, in which `>` marks the request and `<` the response.
fn traced<'a>(trace: &'a str, start: &str) -> Result<&'a str> {
    let line = trace.lines().find(|line| line.to_lowercase().starts_with(start));
    Ok(line.with_context(|| format!("no {start} in {trace}"))?[start.len()..].trim())
}

/// The username in the ID token of the login in curl's trace.
async fn username(shop: &Shop<'_>, trace: &str) -> Result<Value> {
    let code = parameter(&url::Url::parse(traced(trace, "< location:")?)?, "code")?;
    Ok(claims(shop.redeem(&code).await?.text("id_token")?)?["preferred_username"].take())
}

async fn password_grant(shop: &Shop<'_>, name: &str, password: &str) -> Result<u16> {
    Ok(shop.token(&[("grant_type", "password"), ("username", name), ("password", password)]).await?.status)
}

#[crate::ci_test]
async fn mit_kerberos_signs_in_by_curl_and_by_password() -> Result<()> {
    let Some(mut kdc) = MitKdc::if_full().await? else { return Ok(()) };
    for name in ["alice", "bob", "bob/admin"] {
        kdc.add_user(name, PASSWORD)?;
    }
    let keyraft = keyraft_for(&kdc).await?;
    let mut settings = kdc.settings();
    let realm = keyraft.realm("kerberos", json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let local = realm.person("local").await?;
    settings["allowPasswordAuthentication"] = "true".into();
    add_provider(&realm, settings).await?;

    kdc.kinit("alice", PASSWORD)?;
    let trace = kdc.curl(&shop.authorize(&[])?)?;
    assert_eq!(username(&shop, &trace).await?, "alice");
    assert!(traced(&trace, "< www-authenticate:")?.starts_with("Negotiate o"), "{trace}");
    assert_page(&negotiate(&realm, &shop, traced(&trace, "> authorization:")?).await?, 200, LOGIN_FORM);

    let refused = password_grant(&shop, "local", "wrong").await?;
    for (name, password) in
        [("alice", "wrong"), ("alice", ""), ("unknown", PASSWORD), ("bob/admin", PASSWORD)]
    {
        assert_eq!(password_grant(&shop, name, password).await?, refused, "{name}");
    }
    for name in ["alice", "Bob"] {
        assert_eq!(password_grant(&shop, name, PASSWORD).await?, 200, "{name}");
    }
    assert_eq!(keyraft.read(&realm.path("/users/count")).await?, 3);

    kdc.stop()?;
    assert_eq!(password_grant(&shop, "alice", PASSWORD).await?, 503);
    assert_eq!(password_grant(&shop, "local", &local.password).await?, 200);
    assert_eq!(username(&shop, &kdc.curl(&shop.authorize(&[])?)?).await?, "alice");
    Ok(())
}

#[tokio::test]
async fn mit_kerberos_checks_tickets_and_passwords_of_ldap_users() -> Result<()> {
    let Some(kdc) = MitKdc::if_full().await? else { return Ok(()) };
    let Some(ldap) = OpenLdap::start().await? else { return Ok(()) };
    kdc.add_user("alice", PASSWORD)?;
    ldap.person("alice")?;
    let keyraft = keyraft_for(&kdc).await?;
    let mut settings = kdc.settings();
    let realm = keyraft.realm("kerberos", json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    for name in ["allowKerberosAuthentication", "useKerberosForPasswordAuthentication"] {
        settings[name] = "true".into();
    }
    settings["krbPrincipalAttribute"] = "mail".into();
    realm.create("/components", ldap.provider(&settings)).await?;

    kdc.kinit("alice", PASSWORD)?;

    assert_eq!(username(&shop, &kdc.curl(&shop.authorize(&[])?)?).await?, "alice");
    assert_eq!(password_grant(&shop, "alice", PASSWORD).await?, 200);
    assert!(matches!(password_grant(&shop, "alice", OpenLdap::PASSWORD).await?, 400 | 401));
    Ok(())
}
