//! Realms that Keycloak exported with directory users, imported or not.

use anyhow::Result;
use http::Method;
use keyraft_harness::ldap::OpenLdap;
use serde_json::{Value, json};

use super::{admin, grant, read, realm, rename, start, subject, usernames};
use crate::{
    operations::start_and_stop::{Folder, binary, ended},
    support::shop::Shop,
};

/// The `components` of an export with the provider `corp`.
fn components(ldap: &OpenLdap, settings: &Value) -> Value {
    let provider = json!({ "id": "corp", "providerId": "ldap", "config": ldap.provider(settings)["config"] });
    json!({ "org.keycloak.storage.UserStorageProvider": [provider] })
}

pub(super) fn otp() -> Value {
    json!({
        "type": "otp", "secretData": r#"{"value":"twenty letters long."}"#,
        "credentialData": r#"{"subType":"totp","digits":6,"counter":0,"period":30,"algorithm":"HmacSHA1"}"#,
    })
}

#[tokio::test]
async fn directory_users_of_an_export_keep_their_ids_and_stored_passwords() -> Result<()> {
    let Some((keyraft, ldap)) = start(&["alice", "bob"]).await? else { return Ok(()) };
    let user = |name: &str, credentials: Value| {
        let dn = OpenLdap::person_dn(name);
        anyhow::Ok(json!({
            "id": format!("id-{name}"), "username": name, "enabled": true, "federationLink": "corp",
            "attributes": { "LDAP_ID": ldap.values(&dn, "entryUUID")?, "LDAP_ENTRY_DN": [dn] },
            "credentials": credentials,
        }))
    };
    let users = [user("alice", json!([]))?, user("bob", json!([{ "type": "password", "value": "stored" }]))?];
    let file = json!({ "components": components(&ldap, &json!({})), "users": users });
    let realm = realm(&keyraft, "ldap-export", file).await?;
    let shop = Shop::open(&realm, "shop").await?;

    assert_eq!(subject(&shop, "alice").await?, "id-alice");
    assert_eq!(grant(&shop, "bob", OpenLdap::PASSWORD).await?.status, 400);
    assert_eq!(grant(&shop, "bob", "stored").await?.status, 200);
    ldap.delete(&OpenLdap::person_dn("bob"))?;
    assert_eq!(grant(&shop, "bob", "stored").await?.status, 400, "a stored password ends with the entry");
    Ok(())
}

#[crate::ci_test]
async fn directory_without_import_has_keycloaks_ids_and_second_factors() -> Result<()> {
    let Some((keyraft, ldap)) = start(&["Alice", "bob", "carol"]).await? else { return Ok(()) };
    let file = json!({
        "components": components(&ldap, &json!({ "importEnabled": "false" })),
        "federatedUsers": [{ "id": "f:corp:bob", "credentials": [otp()] }, { "id": "f:corp:gone" }],
    });
    let realm = realm(&keyraft, "ldap-external", file).await?;
    let shop = Shop::open(&realm, "shop").await?;

    assert_eq!(subject(&shop, "alice").await?, "f:corp:Alice");
    assert_eq!(grant(&shop, "bob", OpenLdap::PASSWORD).await?.status, 400, "the OTP is missing");
    let code = keyraft_harness::code_now(&keyraft_harness::base32(b"twenty letters long."));
    let form =
        [("grant_type", "password"), ("username", "bob"), ("password", OpenLdap::PASSWORD), ("otp", &code)];
    assert_eq!(shop.token(&form).await?.status, 200);
    assert_eq!(read(&realm, "/users/f:corp:carol").await?["username"], "carol");
    assert_eq!(admin(&realm, Method::GET, "/users/f:corp:nobody", Value::Null).await?.status, 404);
    assert_eq!(usernames(&realm, "/users").await?, json!(["alice", "bob", "carol"]));
    assert_eq!(read(&realm, "/users/count").await?, 0);

    ldap.delete(&OpenLdap::person_dn("carol"))?;
    for path in ["/users/f:corp:carol", "/users/f:corp:gone"] {
        assert_eq!(admin(&realm, Method::GET, path, Value::Null).await?.status, 404, "{path}");
    }

    rename(&ldap, "Alice", "alicia")?;
    assert_eq!(subject(&shop, "alicia").await?, "f:corp:alicia");
    assert_eq!(admin(&realm, Method::GET, "/users/f:corp:Alice", Value::Null).await?.status, 404);
    Ok(())
}

#[crate::ci_test]
fn directory_users_without_import_are_exported_as_federated_users() -> Result<()> {
    let folder = Folder::new()?;
    let file = folder.path().join("shop.json");
    let id = format!("f:corp:{}", "long".repeat(10));
    let provider = json!({ "id": "corp", "providerId": "ldap", "config": { "importEnabled": ["false"] } });
    let realm = json!({
        "realm": "shop", "components": { "org.keycloak.storage.UserStorageProvider": [provider] },
        "users": [{ "username": "local" }], "federatedUsers": [{ "id": id, "credentials": [otp()] }],
    });
    std::fs::write(&file, realm.to_string())?;

    for arguments in [&["import"][..], &["export", "--realm", "shop"]].repeat(2) {
        let mut command = binary();
        command.args(arguments).arg("--file").arg(&file).env("KEYRAFT_DATA_DIR", folder.path().join("data"));
        let (code, output) = ended(command.env("KEYRAFT_MASTER_KEY", "5eed".repeat(16)))?;
        assert_eq!(code, Some(0), "{output}");
    }

    let exported: Value = serde_json::from_slice(&std::fs::read(&file)?)?;
    let users = &exported["users"];
    let federated = &exported["federatedUsers"];
    assert_eq!(json!([users[0]["username"], users[1], federated[1]]), json!(["local", null, null]));
    assert_eq!(json!([federated[0]["id"], federated[0]["credentials"][0]["type"]]), json!([id, "otp"]));
    Ok(())
}
