//! Requests of the Terraform provider and similar tools. `tests/clients/terraform.rs` runs the provider itself.

use anyhow::{Context as _, Result};
use http::Method;
use keyraft_model::secrets::MASKED;
use serde_json::{Value, json};

use super::{read, send, write};
use crate::{in_process, keyraft};

const USER_STORAGE: &str = "org.keycloak.storage.UserStorageProvider";

fn directory() -> Value {
    let config = json!({
        "connectionUrl": ["ldap://127.0.0.1:1"], "editMode": ["READ_ONLY"], "usersDn": ["ou=people"],
        "bindDn": ["cn=reader"], "bindCredential": ["old-secret"], "enabled": ["false"],
    });
    json!({"id": "people", "name": "people", "providerId": "ldap", "providerType": USER_STORAGE, "config": config})
}

fn set(representation: &mut Value, pointer: &str, text: &str) -> Result<()> {
    *representation.pointer_mut(pointer).with_context(|| format!("{pointer} is missing"))? = text.into();
    Ok(())
}

#[crate::ci_test]
async fn masked_secret_with_a_new_destination_is_refused_with_both_fields_and_the_way_out() -> Result<()> {
    let keyraft = keyraft().await?;
    let smtp = json!({
        "host": "127.0.0.1", "port": "1", "from": "sso@example.test", "auth": "true", "user": "sso",
        "password": "old-secret",
    });
    let config = json!({
        "clientId": "c", "clientSecret": "old-secret", "authorizationUrl": "https://up.test/auth",
        "tokenUrl": "https://up.test/token",
    });
    let providers = json!([{"alias": "up", "providerId": "oidc", "config": config}]);
    let realm =
        keyraft.realm("kept-secrets", json!({"smtpServer": smtp, "identityProviders": providers})).await?;
    realm.create("/components", directory()).await?;

    for (path, secret, destination, new_value, rule) in [
        (
            "",
            "/smtpServer/password",
            "/smtpServer/port",
            "2",
            "smtpServer.password must be given again when port changes",
        ),
        (
            "/identity-provider/instances/up",
            "/config/clientSecret",
            "/config/tokenUrl",
            "https://other.test/token",
            "clientSecret must be given again when tokenUrl changes",
        ),
        (
            "/components/people",
            "/config/bindCredential/0",
            "/config/connectionUrl/0",
            "ldap://127.0.0.1:2",
            "bindCredential must be given again when connectionUrl changes",
        ),
    ] {
        let mut body = read(&realm, path).await?;
        write(&realm, Method::PUT, path, body.clone()).await?;
        set(&mut body, destination, new_value)?;

        for (placeholder, received) in
            [(MASKED, "the mask ********** and not"), ("<hidden>", "a placeholder")]
        {
            set(&mut body, secret, placeholder)?;
            let refused = send(&realm, Method::PUT, path, &body).await?;

            let message = refused.body.to_string();
            assert_eq!(refused.status, 400, "{path}: {message}");
            for part in [rule, received, "Send the secret itself"] {
                assert!(message.contains(part), "{part}: {message}");
            }
            assert_eq!(message.contains("Terraform"), placeholder == MASKED, "{message}");
        }

        set(&mut body, secret, "new-secret")?;
        write(&realm, Method::PUT, path, body).await?;
        assert_eq!(read(&realm, path).await?.pointer(destination), Some(&json!(new_value)));
    }
    Ok(())
}

#[tokio::test]
async fn invalid_ldap_dn_is_saved_and_reported_for_a_provider_and_its_mappers() -> Result<()> {
    // A server of the test's own, whose log it can read.
    let keyraft = in_process(&["--log-level=warn"]).await?;
    let realm = keyraft.realm("invalid-dns", json!({})).await?;
    let mut provider = directory();
    set(&mut provider, "/config/usersDn/0", "someDN")?;
    realm.create("/components", provider).await?;

    for (kind, key) in [
        ("group", "groups.dn"),
        ("group", "groups.relative.create.dn"),
        ("role", "roles.dn"),
        ("role", "roles.relative.create.dn"),
    ] {
        let mut mapper = json!({
            "name": key, "parentId": "people", "providerId": format!("{kind}-ldap-mapper"),
            "providerType": "org.keycloak.storage.ldap.mappers.LDAPStorageMapper",
            "config": {format!("{kind}s.dn"): ["ou=teams"], "mode": ["SOMETIMES"]},
        });
        mapper["config"][key] = json!(["someDN"]);
        let refused = send(&realm, Method::POST, "/components", &mapper).await?;
        assert_eq!(refused.status, 400, "{key} hides another fault");

        mapper["config"]["mode"] = json!(["READ_ONLY"]);
        realm.create("/components", mapper).await?;
    }

    let log = keyraft.whole_log();
    for key in ["usersDn", "groups.dn", "groups.relative.create.dn", "roles.dn", "roles.relative.create.dn"] {
        assert!(log.contains(&format!(": {key}: ")), "{key}: {log}");
    }
    Ok(())
}

#[crate::ci_test]
async fn service_account_user_id_is_shown_on_request_and_never_stored() -> Result<()> {
    const FIELD: &str = "serviceAccountUserId";
    let keyraft = keyraft().await?;
    let clients = json!([
        {"id": "robot", "clientId": "robot", "serviceAccountsEnabled": true, FIELD: "of-the-file"},
        {"id": "web", "clientId": "web"},
    ]);
    let realm = keyraft.realm("account-ids", json!({ "clients": clients })).await?;
    assert_eq!(read(&realm, "/clients/robot").await?.get(FIELD), None);

    realm.change(json!({"attributes": {"keyraft.service-account-user-id": "true"}})).await?;
    for path in ["/clients/robot", "/clients/web"] {
        let mut client = read(&realm, path).await?;
        client[FIELD] = "of-the-request".into();
        write(&realm, Method::PUT, path, client).await?;
    }

    let account = read(&realm, "/clients/robot/service-account-user").await?;
    assert!(account["id"].is_string());
    assert_eq!(read(&realm, "/clients/robot").await?[FIELD], account["id"]);
    assert_eq!(read(&realm, "/clients?clientId=robot").await?[0][FIELD], account["id"]);
    assert_eq!(read(&realm, "/clients/web").await?.get(FIELD), None);
    let export = send(&realm, Method::POST, "/partial-export?exportClients=true", &Value::Null).await?.body;
    assert!(export["clients"].is_array() && !export.to_string().contains(FIELD), "{export}");
    Ok(())
}
