//! Connection tests against `slapd`.

use anyhow::Result;
use keyraft_harness::{free_port, ldap::OpenLdap};
use serde_json::json;

use super::{Loopback, component};
use crate::ldap::{Capability, LdapTestDepth, LdapTestStep, capabilities, diagnose};

#[tokio::test]
async fn diagnosis_stops_at_the_failing_step_with_keycloaks_error_name() -> Result<()> {
    let Some(ldap) = OpenLdap::start().await? else { return Ok(()) };
    ldap.person("ada")?;
    let network = Loopback::trusting(None)?;
    for (settings, step, name) in [
        (json!({"connectionUrl": "nonsense"}), LdapTestStep::Url, "MalformedURL"),
        (
            json!({"connectionUrl": format!("ldap://127.0.0.1:{}", free_port()?)}),
            LdapTestStep::Connection,
            "SocketReset",
        ),
        (json!({"startTls": "true"}), LdapTestStep::Tls, "SSLHandshakeFailed"),
        (json!({"bindCredential": "wrong"}), LdapTestStep::Bind, "AuthenticationFailure"),
        (json!({"bindCredential": ""}), LdapTestStep::Bind, "AuthenticationFailure"),
        (json!({"bindDn": "nonsense"}), LdapTestStep::Bind, "InvalidName"),
        (json!({"bindDn": ""}), LdapTestStep::Bind, "InvalidBindDN"),
        (json!({"usersDn": "ou=gone,dc=example,dc=test"}), LdapTestStep::UsersDn, "NameNotFound"),
        (json!({"userObjectClasses": "account"}), LdapTestStep::FirstUser, "NameNotFound"),
        (json!({"uuidLDAPAttribute": "objectGUID"}), LdapTestStep::FirstUser, "NamingError"),
    ] {
        let steps =
            diagnose(&component(ldap.provider(&settings)), network.clone(), LdapTestDepth::Users).await;
        let (last, earlier) = steps.split_last().unwrap();
        assert_eq!(
            (last.step, last.failure.as_ref().map(|failure| failure.name)),
            (step, Some(name)),
            "{settings}"
        );
        assert!(earlier.iter().all(|step| step.failure.is_none()));
    }
    let provider = component(ldap.provider(&json!({"bindCredential": "wrong"})));
    let steps = diagnose(&provider, network, LdapTestDepth::Connection).await;
    assert!(steps.len() == 2 && steps.iter().all(|step| step.failure.is_none()));
    Ok(())
}

#[tokio::test]
async fn diagnosis_tests_every_server_and_shows_a_user_and_the_capabilities() -> Result<()> {
    let Some(ldap) = OpenLdap::start().await? else { return Ok(()) };
    let dn = ldap.person("ada")?;
    let network = Loopback::trusting(Some(&ldap.authority()))?;
    let provider =
        component(ldap.provider(&json!({"connectionUrl": format!("{} {}", ldap.url(), ldap.tls_url())})));

    let steps = diagnose(&provider, network.clone(), LdapTestDepth::Users).await;
    assert!(steps.len() == 11 && steps.iter().all(|step| step.failure.is_none()), "{steps:?}");
    assert_eq!(steps[10].subject, dn);
    assert!(steps[10].attributes.contains(&("mail".into(), vec!["ada@example.test".into()])));
    let password_modify = Capability { oid: "1.3.6.1.4.1.4203.1.11.1".into(), kind: "EXTENSION" };
    assert!(capabilities(&provider, network).await?.contains(&password_modify));
    Ok(())
}
