//! Attribute mappers, and the creation and renaming of entries, against `slapd`.

use anyhow::Result;
use keyraft_crypto::encoding::base64;
use keyraft_harness::ldap::OpenLdap;
use keyraft_model::User;
use serde_json::json;
use tokio_rustls::rustls::pki_types::{CertificateDer, pem::PemObject as _};

use super::{attribute, imported, named, person, typed, users};
use crate::ldap::{LdapError, users::ReadExtent};

const ALWAYS: &str = "always.read.value.from.ldap";
const BINARY: &str = "is.binary.attribute";
const MANDATORY: &str = "is.mandatory.in.ldap";

#[tokio::test]
async fn mappers_copy_an_entry_and_refresh_only_what_is_always_read() -> Result<()> {
    let Some(ldap) = OpenLdap::start().await? else { return Ok(()) };
    let dn = ldap.person("Ada")?;
    ldap.replace(&dn, "cn", &["Augusta Ada King"])?;
    ldap.replace(&dn, "mobile", &["1", "2"])?;
    ldap.replace(&dn, "description", &["ada@EXAMPLE.TEST"])?;
    let mappers = [
        attribute("email", "mail", &[]),
        attribute("phones", "MOBILE", &[ALWAYS]),
        typed("full-name-ldap-mapper", &json!({})),
        typed(
            "hardcoded-attribute-mapper",
            &json!({"user.model.attribute": "emailVerified", "attribute.value": "true"}),
        ),
        typed("kerberos-principal-attribute-mapper", &json!({})),
        typed("group-ldap-mapper", &json!({})),
    ];
    let users = users(&ldap, &json!({"krbPrincipalAttribute": "description"}), &mappers)?;
    let ada = named(&users, "ada").await?;
    let mut user = imported(&users, &ada);

    assert_eq!((ada.username.as_str(), user.username.as_str()), ("Ada", "ada"));
    assert_eq!((user.first_name.as_deref(), user.last_name.as_deref()), (Some("Augusta Ada"), Some("King")));
    assert_eq!((user.email.as_deref(), user.email_verified), (Some("ada@example.test"), true));
    let expected = json!({
        "phones": ["1", "2"], "KERBEROS_PRINCIPAL": ["ada@EXAMPLE.TEST"], "LDAP_ID": [ada.id], "LDAP_ENTRY_DN": [dn],
    });
    assert_eq!(json!(user.attributes), expected);
    assert_eq!(
        ["email", "lastName", "other"].map(|field| users.attribute_of(field)),
        [Some("mail"), Some("cn"), None]
    );

    ldap.replace(&dn, "mobile", &[])?;
    ldap.replace(&dn, "mail", &["new@example.test"])?;
    ldap.replace(&dn, "description", &["king@EXAMPLE.TEST"])?;
    users.read(&named(&users, "ada").await?, ReadExtent::Always, &mut user);
    assert_eq!(user.attribute("KERBEROS_PRINCIPAL"), Some("king@EXAMPLE.TEST"));
    assert_eq!((user.attribute("phones"), user.email.as_deref()), (None, Some("ada@example.test")));
    Ok(())
}

#[tokio::test]
async fn create_writes_defaults_hardcoded_and_binary_values_below_the_relative_dn() -> Result<()> {
    let Some(ldap) = OpenLdap::start().await? else { return Ok(()) };
    ldap.apply(&format!("dn: ou=new,{}\nobjectClass: organizationalUnit\n", OpenLdap::PEOPLE))?;
    let mut title = attribute("title", "title", &[MANDATORY]);
    title.config.insert("attribute.default.value".into(), vec!["Staff".into()]);
    let mut certificate = attribute("certificate", "userCertificate;binary", &[BINARY, ALWAYS]);
    certificate.provider_id = "certificate-ldap-mapper".into();
    let hardcoded = json!({"ldap.attribute.name": "description", "ldap.attribute.value": "id-${RANDOM}"});
    let mappers = [
        attribute("firstName", "cn", &[MANDATORY]),
        attribute("lastName", "sn", &[MANDATORY]),
        attribute("photo", "jpegPhoto", &[BINARY, ALWAYS]),
        typed("hardcoded-ldap-attribute-mapper", &hardcoded),
        title,
        certificate,
    ];
    let users = users(&ldap, &json!({"editMode": "WRITABLE", "relativeCreateDn": "ou=new,"}), &mappers)?;
    let der = base64(&CertificateDer::from_pem_file(ldap.authority())?);
    let mut user = person("#a,ou=b+cn=\\\"<c>*)", "Ada", "");
    user.attributes.insert("photo".into(), vec!["/9j/AA==".into()]);
    user.attributes.insert("certificate".into(), vec![tokio::fs::read_to_string(ldap.authority()).await?]);

    let created = users.create(&user).await?;
    let dn = created.entry.dn.to_string();
    let read = imported(&users, &created);
    assert_eq!(created.entry.dn.parent().unwrap().to_string(), format!("ou=new,{}", OpenLdap::PEOPLE));
    assert_eq!(ldap.values(&dn, "uid")?, [user.username.as_str()]);
    assert_eq!([ldap.values(&dn, "sn")?, ldap.values(&dn, "title")?], [[" "], ["Staff"]]);
    assert_eq!(ldap.values(&dn, "description")?[0].len(), "id-".len() + 30);
    assert_eq!(
        (read.attribute("photo"), read.attribute("certificate")),
        (Some("/9j/AA=="), Some(der.as_str()))
    );
    assert_eq!(read.last_name, None);
    assert!(matches!(users.create(&user).await, Err(LdapError::Result { code: 68, .. })));
    user.attributes.insert("photo".into(), vec!["!".into()]);
    assert!(matches!(users.create(&user).await, Err(LdapError::Invalid(_))));
    Ok(())
}

#[tokio::test]
async fn update_writes_only_writable_changes_and_renames_the_entry() -> Result<()> {
    let Some(ldap) = OpenLdap::start().await? else { return Ok(()) };
    ldap.person("ada")?;
    ldap.person("bob")?;
    let mappers = [
        attribute("username", "uid", &[]),
        attribute("email", "mail", &[]),
        attribute("firstName", "givenName", &["read.only"]),
        attribute("lastName", "sn", &[]),
    ];
    let users = users(&ldap, &json!({"editMode": "WRITABLE"}), &mappers)?;
    let ada = named(&users, "ada").await?;
    let before = imported(&users, &ada);
    let with = |username: &str| User { username: username.into(), ..before.clone() };

    assert!(matches!(
        users.update(&ada, &before, &with("bob")).await,
        Err(LdapError::Result { code: 68, .. })
    ));
    // `sn` is required, so the renaming is undone.
    let refused = users.update(&ada, &before, &User { last_name: None, ..with("eve") }).await;
    assert!(matches!(refused, Err(LdapError::Result { code: 65, .. })));
    assert_eq!(named(&users, "ada").await?.id, ada.id);

    let after = User { email: None, first_name: Some("Changed".into()), ..with("a,b") };
    assert_eq!(users.changed(&before, &after), [("email", false), ("firstName", true), ("username", false)]);
    let updated = users.update(&ada, &before, &after).await?;
    let dn = updated.entry.dn.to_string();
    assert_eq!((updated.id, updated.username.as_str()), (ada.id, "a,b"));
    assert_eq!(
        (ldap.values(&dn, "mail")?.len(), ldap.values(&dn, "givenName")?),
        (0, vec!["First".to_owned()])
    );
    users.directory().delete(&updated.entry.dn).await?;
    assert_eq!(ldap.entry(&dn)?, None);
    Ok(())
}

#[tokio::test]
async fn full_name_as_rdn_gets_a_digit_if_another_entry_has_it() -> Result<()> {
    let Some(ldap) = OpenLdap::start().await? else { return Ok(()) };
    let mappers =
        [attribute("lastName", "sn", &[]), typed("full-name-ldap-mapper", &json!({"write.only": "true"}))];
    let users = users(&ldap, &json!({"editMode": "WRITABLE", "rdnLDAPAttribute": "cn"}), &mappers)?;
    users.create(&person("ada", "Ada", "King")).await?;
    let before = person("ada2", "Ada", "Byron");
    let entry = users.create(&before).await?;

    let renamed = users.update(&entry, &before, &person("ada2", "Ada", "King")).await?;
    assert_eq!(renamed.entry.dn.first_value("cn"), Some("Ada King0"));
    assert_eq!(imported(&users, &renamed).first_name, None);
    Ok(())
}

#[tokio::test]
async fn invalid_settings_and_unknown_mappers_are_refused_by_name() -> Result<()> {
    let Some(ldap) = OpenLdap::start().await? else { return Ok(()) };
    for (key, value) in [
        ("connectionUrl", "http://127.0.0.1"),
        ("readTimeout", "soon"),
        ("authType", "GSSAPI"),
        ("bindCredential", ""),
        ("bindCredential", "${vault.ldap}"),
        ("connectionUrl", "ldap://127.0.0.1/dc=a ldap://127.0.0.1/dc=b"),
        ("usersDn", "people"),
        ("searchScope", "3"),
        ("customUserSearchFilter", "uid=a"),
        ("rdnLDAPAttribute", "cn=a,ou"),
    ] {
        let error = users(&ldap, &json!({key: value}), &[]).unwrap_err().to_string();
        assert!(error.contains("misconfigured") && error.contains(key), "{error}");
    }
    let error = users(&ldap, &json!({}), &[typed("custom-mapper", &json!({}))]).unwrap_err();
    assert!(error.to_string().contains("the type custom-mapper is not supported"));
    Ok(())
}
