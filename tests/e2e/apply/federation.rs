//! `apply` with an LDAP provider or a SAML client.

use anyhow::Result;
use keyraft_harness::ldap::OpenLdap;
use serde_json::json;

use super::tool::Tool;

#[crate::ci_test]
async fn ldap_provider_gets_only_the_files_mappers_and_pruning_spares_its_users() -> Result<()> {
    let (Some(ldap), keyraft) = (OpenLdap::start().await?, crate::keyraft().await?) else { return Ok(()) };
    let dn = ldap.person("bob")?;
    let realm = keyraft.realm("applied-ldap", json!({})).await?;
    let tool = Tool::start(keyraft.url()).await?;
    let username = json!({ "user.model.attribute": ["username"], "ldap.attribute": ["uid"] });
    let provider = json!({
        "name": "staff", "providerId": "ldap", "config": ldap.provider(&json!({ "editMode": "WRITABLE" }))["config"],
        "subComponents": { "org.keycloak.storage.ldap.mappers.LDAPStorageMapper": [
            { "name": "username", "providerId": "user-attribute-ldap-mapper", "config": username },
            { "name": "everyone", "providerId": "hardcoded-ldap-group-mapper", "config": { "group": ["/staff"] } },
        ] },
    });
    let mut file = json!({
        "realm": realm.name(), "groups": [{ "name": "staff" }], "users": [{ "username": "alice" }],
        "components": { "org.keycloak.storage.UserStorageProvider": [provider] },
    });

    tool.settle(&file, &[]).await?;

    let bob = keyraft.read(&realm.path("/users?username=bob&exact=true")).await?;
    let link = bob[0]["federationLink"].as_str().unwrap_or_default();
    let mappers = keyraft.read(&realm.path(&format!("/components?parent={link}"))).await?;
    assert_eq!(mappers.as_array().map(Vec::len), Some(2), "{mappers}");
    let pruned = tool.settle(&file, &["--prune"]).await?;
    assert!(pruned.writes.is_empty() && ldap.entry(&dn)?.is_some(), "{}", pruned.output);

    file["components"]["org.keycloak.storage.UserStorageProvider"][0]["name"] = json!("people");
    let renamed = tool.settle(&file, &["--prune"]).await?;
    assert_eq!(renamed.writes.len(), 1, "{}", renamed.output);
    assert_eq!(keyraft.read(&realm.path(&format!("/components/{link}"))).await?["name"], "people");
    Ok(())
}

#[crate::ci_test]
async fn masked_secrets_are_sent_only_on_request() -> Result<()> {
    let keyraft = crate::keyraft().await?;
    let realm = keyraft.realm("applied-secrets", json!({})).await?;
    let tool = Tool::start(keyraft.url()).await?;
    let config = json!({ "clientId": "c", "clientSecret": "hunter2" });
    let file = json!({
        "realm": realm.name(), "identityProviders": [{ "alias": "github", "providerId": "github", "config": config }],
        "smtpServer": { "host": "mail.test", "from": "a@mail.test", "auth": "true", "user": "u", "password": "hunter2" },
    });
    tool.settle(&file, &[]).await?;

    let sent = tool.apply(&file, &["--send-secrets"]).await?;

    assert!(sent.succeeded && sent.writes.len() == 2, "{}", sent.output);
    for field in ["config.clientSecret: (secret)", "smtpServer.password: (secret)"] {
        assert!(sent.output.contains(field), "{}", sent.output);
    }
    assert!(!sent.output.contains("hunter2") && !sent.output.contains("did not keep"), "{}", sent.output);
    Ok(())
}

#[crate::ci_test]
async fn pruning_deletes_a_person_who_is_named_like_a_service_account() -> Result<()> {
    let keyraft = crate::keyraft().await?;
    let users =
        json!([{ "username": "service-account-x", "credentials": [{ "type": "password", "value": "x" }] }]);
    let clients = json!([{ "clientId": "api", "serviceAccountsEnabled": true }]);
    let realm = keyraft.realm("applied-names", json!({ "users": users, "clients": clients })).await?;
    let file = json!({ "realm": realm.name(), "users": [{ "username": "alice" }] });

    let pruned = Tool::start(keyraft.url()).await?.settle(&file, &["--prune"]).await?;

    assert!(
        pruned.output.contains("- user service-account-x") && !pruned.output.contains("account-api"),
        "{}",
        pruned.output
    );
    Ok(())
}

#[tokio::test]
async fn derived_artifact_identifier_of_a_saml_client_is_no_change() -> Result<()> {
    let keyraft = crate::keyraft().await?;
    let realm = keyraft.realm("applied-saml", json!({})).await?;
    let attributes = json!({ "saml.client.signature": "false", "saml.artifact.binding.identifier": "AAAA" });
    let client = json!({ "clientId": "urn:chat", "protocol": "saml", "attributes": attributes });
    let file = json!({ "realm": realm.name(), "clients": [client] });

    Tool::start(keyraft.url()).await?.settle(&file, &[]).await.map(drop)
}
