//! `apply` with an LDAP provider or a SAML client.

use anyhow::Result;
use keyraft_harness::ldap::OpenLdap;
use serde_json::json;

use super::tool::Tool;

#[tokio::test]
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
    let file = json!({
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
