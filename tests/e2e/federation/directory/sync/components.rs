//! The validation and the default mappers of LDAP providers, and connection tests.

use anyhow::Result;
use http::Method;
use keyraft_harness::ldap::{OpenLdap, mapper};
use serde_json::{Value, json};

use super::Lab;
use crate::keyraft;

const MASK: &str = "**********";

#[tokio::test]
async fn ldap_components_get_keycloaks_default_mappers_and_validation() -> Result<()> {
    let (Some(ldap), keyraft) = (OpenLdap::start().await?, keyraft().await?) else { return Ok(()) };
    let lab = Lab::new(&keyraft, &ldap, "sync-components", json!({})).await?;
    let names = async |id: &str| {
        Ok::<_, anyhow::Error>(lab.listed(&format!("/components?parent={id}"), "name").await?.join(", "))
    };
    let common = "Kerberos principal attribute mapper, creation date, email, first name, last name, modify date, username";
    assert_eq!(names(&lab.provider).await?, common);
    let settings =
        json!({"vendor": "ad", "usernameLDAPAttribute": "sAMAccountName", "rdnLDAPAttribute": "cn"});
    let active = lab.realm.create("/components", ldap.provider(&settings)).await?;
    let expected =
        common.replace("first name", "full name").replace("creation", "MSAD account controls, creation");
    assert_eq!(names(&active).await?, expected);
    lab.set(&active, "usernameLDAPAttribute", "userPrincipalName").await?;
    let username = lab.read(&format!("/components?parent={active}&name=username")).await?;
    assert_eq!(username[0]["config"]["ldap.attribute"], json!(["userPrincipalName"]));
    let types = "sub-component-types?type=org.keycloak.storage.ldap.mappers.LDAPStorageMapper";
    for (id, is_recursive) in [(&active, true), (&lab.provider, false)] {
        assert_eq!(
            lab.read(&format!("/components/{id}/{types}")).await?.to_string().contains("_RECURSIVELY"),
            is_recursive
        );
    }

    let of = |kind: &str, settings: Value| mapper(&lab.provider, "wrong", kind, &settings);
    let groups = |key: &str, value: &str| {
        let mut settings =
            json!({"groups.dn": OpenLdap::GROUPS, "mode": "READ_ONLY", "preserve.group.inheritance": "true"});
        settings[key] = value.into();
        of("group-ldap-mapper", settings)
    };
    for (component, message) in [
        (ldap.provider(&json!({"customUserSearchFilter": "a=b"})), "Custom configured LDAP filter"),
        (ldap.provider(&json!({"readTimeout": "soon"})), "Read Timeout must be a number"),
        (ldap.provider(&json!({"connectionUrl": "ldap://a.test,ldap://b.test"})), "must not contain commas"),
        (ldap.provider(&json!({"connectionUrl": "https://a.test"})), "unsupported scheme"),
        (
            ldap.provider(&json!({"startTls": true, "connectionPooling": true})),
            "both StartTLS and connection pooling",
        ),
        (ldap.provider(&json!({"validatePasswordPolicy": true})), "only with WRITABLE"),
        (
            ldap.provider(&json!({"editMode": "UNSYNCED", "importEnabled": false})),
            "Can not disable Importing",
        ),
        (groups("groups.dn", ""), "Missing configuration for LDAP Groups DN"),
        (groups("mode", "SOMETIMES"), "expected LDAP_ONLY"),
        (groups("membership.attribute.type", "UID"), "Not possible to preserve group inheritance"),
        (groups("groups.path", "/gone"), "Groups path group does not exist"),
        (of("hardcoded-ldap-role-mapper", json!({"role": "gone"})), "There is no role"),
        (of("hardcoded-ldap-group-mapper", json!({"group": "/gone"})), "There is no group"),
        (
            of("full-name-ldap-mapper", json!({"ldap.full.name.attribute": "cn", "write.only": true})),
            "not WRITABLE",
        ),
        (
            of(
                "hardcoded-attribute-mapper",
                json!({"user.model.attribute": "Email", "attribute.value": "a"}),
            ),
            "cannot be set",
        ),
    ] {
        let refused = lab.call(Method::POST, "/components", component).await?;
        assert!(
            refused.status == 400 && refused.text("errorMessage")?.contains(message),
            "{message}: {}",
            refused.body
        );
    }

    let moved = ldap.provider(&json!({"connectionUrl": ldap.tls_url(), "bindCredential": null}));
    let refused = lab.call(Method::PUT, &format!("/components/{}", lab.provider), moved).await?;
    assert_eq!(refused.status, 400, "an omitted password is not kept for another server");
    Ok(())
}

#[crate::ci_test]
async fn ldap_connection_test_answers_like_keycloak_and_keeps_the_stored_password() -> Result<()> {
    let (Some(mut ldap), keyraft) = (OpenLdap::start().await?, keyraft().await?) else { return Ok(()) };
    let lab = Lab::new(&keyraft, &ldap, "sync-test", json!({})).await?;
    let stored = json!({
        "action": "testAuthentication", "connectionUrl": ldap.url(), "authType": "simple",
        "bindDn": OpenLdap::BIND_DN, "bindCredential": MASK, "componentId": lab.provider,
    });
    let call = async |path: &str, key: &str, value: &str| {
        let mut body = stored.clone();
        body[key] = value.into();
        lab.call(Method::POST, path, body).await
    };

    for (key, value, error) in [
        ("bindCredential", MASK, None),
        ("bindCredential", OpenLdap::BIND_PASSWORD, None),
        ("bindCredential", "wrong", Some("AuthenticationFailure")),
        ("componentId", "other", Some("AuthenticationFailure")),
        ("connectionUrl", &format!("{0} {0}", ldap.url()), Some("AuthenticationFailure")),
        ("bindDn", "", Some("InvalidBindDN")),
        ("action", "other", Some("NamingError")),
    ] {
        let answer = call("/testLDAPConnection", key, value).await?;
        assert_eq!(
            (answer.status, answer.body["errorMessage"].as_str()),
            (error.map_or(204, |_| 400), error),
            "{key}={value}"
        );
    }
    let capabilities = call("/ldap-server-capabilities", "action", "queryServerCapabilities").await?.body;
    let paging = json!({"oid": "1.2.840.113556.1.4.319", "type": "CONTROL"});
    assert!(capabilities.as_array().is_some_and(|all| all.contains(&paging)), "{capabilities}");
    ldap.stop().await?;
    assert_eq!(
        call("/testLDAPConnection", "action", "testConnection").await?.text("errorMessage")?,
        "SocketReset"
    );
    Ok(())
}
