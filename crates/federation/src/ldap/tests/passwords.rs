//! Binds and password changes against `slapd`.

use anyhow::Result;
use keyraft_harness::ldap::OpenLdap;
use serde_json::json;

use super::{named, users};
use crate::ldap::{LdapError, users::BindOutcome};

const POLICY: &str = "cn=policy,dc=example,dc=test";

#[tokio::test]
async fn bind_checks_the_password_and_never_sends_an_empty_one() -> Result<()> {
    let Some(ldap) = OpenLdap::start().await? else { return Ok(()) };
    let dn = ldap.person("ada")?;
    let users = users(&ldap, &json!({}), &[])?;
    let ada = named(&users, "ada").await?;
    for password in ["", "\0"] {
        assert_eq!(users.authenticate(&ada, &password.into()).await?, BindOutcome::Invalid);
    }
    assert!(!ldap.log().contains("BIND dn=\"uid=ada"));
    assert!(ldap.accepts(&dn, "")?, "the server would have reported success");

    assert_eq!(users.authenticate(&ada, &"wrong".into()).await?, BindOutcome::Invalid);
    assert_eq!(users.authenticate(&ada, &OpenLdap::PASSWORD.into()).await?, BindOutcome::Valid);
    assert!(matches!(users.set_password(&ada, &"new".into()).await, Err(LdapError::Misconfigured(_))));
    Ok(())
}

#[tokio::test]
async fn password_change_uses_the_attribute_or_the_extended_operation() -> Result<()> {
    let Some(ldap) = OpenLdap::start().await? else { return Ok(()) };
    let dn = ldap.person("ada")?;
    for (is_extended, password, stored) in [(false, "pläin", "pläin"), (true, "{SASL}bob", "{SSHA}")] {
        let users =
            users(&ldap, &json!({"editMode": "WRITABLE", "usePasswordModifyExtendedOp": is_extended}), &[])?;
        let ada = named(&users, "ada").await?;
        assert!(matches!(users.set_password(&ada, &"".into()).await, Err(LdapError::PasswordRefused(_))));
        assert_eq!(users.set_password(&ada, &"{SASL}bob".into()).await.is_ok(), is_extended);
        users.set_password(&ada, &password.into()).await?;
        assert!(ldap.accepts(&dn, password)? && ldap.values(&dn, "userPassword")?[0].starts_with(stored));
    }
    Ok(())
}

#[tokio::test]
async fn password_policy_refuses_short_passwords_and_forces_a_change_after_a_reset() -> Result<()> {
    let Some(ldap) = OpenLdap::start().await? else { return Ok(()) };
    let dn = ldap.person("ada")?;
    ldap.apply(&format!(
        "dn: {POLICY}\nobjectClass: device\nobjectClass: pwdPolicy\npwdAttribute: userPassword\n\
         pwdCheckQuality: 2\npwdMinLength: 10\npwdMustChange: TRUE\n"
    ))?;
    ldap.replace(&dn, "pwdPolicySubentry", &[POLICY])?;
    ldap.replace(&dn, "pwdReset", &["TRUE"])?;

    for (mode, reads_policy, expected) in [
        ("WRITABLE", true, BindOutcome::MustChange),
        ("READ_ONLY", true, BindOutcome::Invalid),
        ("WRITABLE", false, BindOutcome::Valid),
    ] {
        let users = users(&ldap, &json!({"editMode": mode, "enableLdapPasswordPolicy": reads_policy}), &[])?;
        let ada = named(&users, "ada").await?;
        assert_eq!(users.authenticate(&ada, &OpenLdap::PASSWORD.into()).await?, expected, "{mode}");
        assert_eq!(users.authenticate(&ada, &"wrong".into()).await?, BindOutcome::Invalid);
    }

    let users = users(&ldap, &json!({"editMode": "WRITABLE", "enableLdapPasswordPolicy": true}), &[])?;
    let ada = named(&users, "ada").await?;
    assert!(matches!(users.set_password(&ada, &"short".into()).await, Err(LdapError::PasswordRefused(_))));
    users.set_password(&ada, &"long enough now".into()).await?;
    assert_eq!(users.authenticate(&ada, &"long enough now".into()).await?, BindOutcome::Valid);
    Ok(())
}
