//! `role-ldap-mapper` and `hardcoded-ldap-role-mapper`, and privilege escalation through a directory.

use anyhow::Result;
use http::Method;
use keyraft_harness::ldap::OpenLdap;
use serde_json::{Value, json};

use super::{FULL, Lab, people};
use crate::{keyraft, support::shop::reply};

const MAPPER: &str = "role-ldap-mapper";

#[crate::ci_test]
async fn ldap_roles_follow_the_mode_of_their_mapper() -> Result<()> {
    let (Some(ldap), keyraft) = (OpenLdap::start().await?, keyraft().await?) else { return Ok(()) };
    let dns = people(&ldap, 2)?;
    let clerk = ldap.group("clerk", &[&dns[0], &dns[1]])?;
    let lab = Lab::new(&keyraft, &ldap, "sync-roles", json!({})).await?;
    let shop = lab.realm.client("shop", json!({})).await?;
    lab.realm.create(&format!("/clients/{shop}/roles"), json!({"name": "guest"})).await?;
    lab.realm.create("/roles", json!({"name": "writer"})).await?;
    let of_realm = lab.mapper(MAPPER, json!({"roles.dn": OpenLdap::GROUPS, "mode": "LDAP_ONLY"})).await?;
    let of_client = json!({
        "roles.dn": OpenLdap::GROUPS, "mode": "READ_ONLY", "use.realm.roles.mapping": "false", "client.id": "shop",
        "roles.ldap.filter": "(cn=clerk)",
    });
    lab.mapper(MAPPER, of_client).await?;
    lab.mapper("hardcoded-ldap-role-mapper", json!({"role": "shop.guest"})).await?;

    lab.sync(FULL).await?;

    let user = lab.user("u0").await?;
    let realm_roles = format!("/users/{user}/role-mappings/realm");
    let shop_roles = format!("/users/{user}/role-mappings/clients/{shop}");
    assert_eq!(lab.listed(&realm_roles, "name").await?, ["clerk"], "LDAP_ONLY hides the default role");
    assert_eq!(lab.listed(&shop_roles, "name").await?, ["clerk", "guest"]);
    for name in ["clerk", "guest"] {
        let refused = lab.call(Method::DELETE, &shop_roles, json!([{"name": name}])).await?;
        assert_eq!(refused.refusal(), (400, "invalid_request"), "{name}");
    }
    assert_eq!(lab.call(Method::POST, &realm_roles, json!([{"name": "writer"}])).await?.status, 204);
    assert!(ldap.values(&format!("cn=writer,{}", OpenLdap::GROUPS), "member")?.contains(&dns[0]));
    assert_eq!(lab.call(Method::DELETE, &realm_roles, json!([{"name": "clerk"}])).await?.status, 204);
    assert_eq!(ldap.values(&clerk, "member")?, [dns[1].clone()]);
    lab.sync(FULL).await?;
    assert_eq!(lab.listed(&realm_roles, "name").await?, ["writer"]);
    assert_eq!(lab.listed(&shop_roles, "name").await?, ["guest"]);

    let exported = lab.sync(&format!("mappers/{of_realm}/sync?direction=keycloakToFed")).await?;
    assert_eq!(exported, "3 roles imported to LDAP, 2 roles already existed in LDAP");
    lab.call(Method::POST, &format!("/user-storage/{}/unlink-users", lab.provider), Value::Null).await?;
    assert_eq!(lab.listed(&realm_roles, "name").await?, [format!("default-roles-{}", lab.realm.name())]);
    Ok(())
}

#[tokio::test]
async fn ldap_mappers_give_a_user_manager_no_further_permissions() -> Result<()> {
    let (Some(ldap), keyraft) = (OpenLdap::start().await?, keyraft().await?) else { return Ok(()) };
    people(&ldap, 1)?;
    let lab = Lab::new(&keyraft, &ldap, "sync-escalation", json!({})).await?;
    let management = lab.id("/clients?clientId=realm-management").await?;
    let grant = async |holder: &str, role: &str| {
        lab.call(
            Method::POST,
            &format!("{holder}/role-mappings/clients/{management}"),
            json!([{"name": role}]),
        )
        .await
    };
    let mallory = lab.realm.person("mallory").await?;
    grant(&format!("/users/{}", mallory.id), "manage-users").await?;
    let admins = format!("/groups/{}", lab.realm.create("/groups", json!({"name": "admins"})).await?);
    grant(&admins, "realm-admin").await?;
    let namesake = lab.realm.create("/groups", json!({"name": "realm-admin"})).await?;
    let plain = lab.realm.create("/groups", json!({"name": "plain"})).await?;
    let groups =
        lab.mapper("group-ldap-mapper", json!({"groups.dn": OpenLdap::GROUPS, "mode": "LDAP_ONLY"})).await?;
    let roles = json!({
        "roles.dn": OpenLdap::GROUPS, "mode": "READ_ONLY", "use.realm.roles.mapping": "false", "client.id": "realm-management",
    });
    lab.mapper(MAPPER, roles).await?;
    lab.realm.client("cli", json!({"publicClient": true, "directAccessGrantsEnabled": true})).await?;
    let form = [
        ("grant_type", "password"),
        ("client_id", "cli"),
        ("username", "mallory"),
        ("password", &mallory.password),
    ];
    let tokens = reply(keyraft.http().post(lab.realm.endpoint("token")).form(&form)).await?;
    let user = lab.user("u0").await?;
    let storage = format!("/user-storage/{}", lab.provider);

    for (method, path, body, status) in [
        (Method::PUT, format!("/users/{user}/groups/{plain}"), Value::Null, 204),
        (Method::PUT, format!("/users/{user}/groups/{namesake}"), Value::Null, 403),
        (Method::PUT, admins.clone(), json!({"name": "a group of hers"}), 403),
        (Method::POST, format!("{admins}/children"), json!({"name": "a group of hers"}), 403),
        (Method::POST, format!("{storage}/{FULL}"), Value::Null, 200),
        (Method::POST, format!("{storage}/mappers/{groups}/sync?direction=fedToKeycloak"), Value::Null, 200),
        (Method::POST, format!("{storage}/mappers/{groups}/sync?direction=keycloakToFed"), Value::Null, 403),
    ] {
        assert_eq!(
            lab.call_with(tokens.text("access_token")?, method, &path, body).await?.status,
            status,
            "{path}"
        );
    }
    assert!(ldap.search(OpenLdap::GROUPS, "(cn=realm-admin)")?.is_empty());
    lab.set(&lab.provider, "enabled", "false").await?;
    let path = format!("{storage}/{FULL}");
    assert_eq!(
        lab.call_with(tokens.text("access_token")?, Method::POST, &path, Value::Null).await?.status,
        403
    );
    Ok(())
}
