//! Users, groups, organizations, sessions.

use anyhow::{Context as _, Result};
use keycloak::KeycloakAdmin;
use keyraft_harness::Realm;
use serde_json::{Value, json};

use super::super::{Entities, body, id, sign_in};
use super::changes;

pub(super) async fn all(admin: &KeycloakAdmin, it: &Entities, realm: &Realm<'_>, smtp: &Value) -> Result<()> {
    users(admin, it).await?;
    mail(admin, it, smtp).await?;
    sessions(admin, it, realm).await?;
    groups(admin, it).await?;
    organizations(admin, it).await
}

async fn users(admin: &KeycloakAdmin, it: &Entities) -> Result<()> {
    let r = &*it.realm;
    let user = &*it.user;
    let buyer = || admin.realm_roles_with_role_name_get(r, "buyer");
    let refund = || admin.realm_clients_with_client_uuid_roles_with_role_name_get(r, &it.client, "refund");
    let north = id(&admin.realm_groups_post(r, body(json!({ "name": "north" }))?).await?)?;
    let other = id(&admin.realm_users_post(r, body(json!({ "username": "bob" }))?).await?)?;
    let mut profile = serde_json::to_value(admin.realm_users_profile_get(r).await?)?;
    profile["unmanagedAttributePolicy"] = json!("ENABLED");
    let shoe = json!({
        "username": "alice", "email": "alice@example.com", "firstName": "Alice", "lastName": "Example",
        "attributes": { "shoe": ["38"] },
    });
    let import = json!({ "ifResourceExists": "SKIP", "users": [{ "username": "carol" }] });
    let password = &admin.realm_users_with_user_id_credentials_get(r, user).await?[0];
    let password = password.id.as_deref().context("no id")?.to_owned();
    changes! { admin;
        realm_users_with_user_id_groups_with_group_id_put(r, user, &north) in realm_users_with_user_id_groups_get(r, user, None, None, None, None);
        realm_users_with_user_id_groups_with_group_id_delete(r, user, &north) in realm_users_with_user_id_groups_get(r, user, None, None, None, None);
        realm_groups_with_group_id_delete(r, &north) in realm_groups_with_group_id_get(r, &north);
        realm_users_with_user_id_delete(r, &other) in realm_users_with_user_id_get(r, &other, None);
        realm_users_profile_put(r, body(profile)?) in realm_users_profile_get(r);
        realm_users_with_user_id_put(r, user, body(shoe)?) in realm_users_with_user_id_unmanaged_attributes_get(r, user);
        realm_partial_import_post(r, body(import)?) in realm_users_count_get(r, None, None, None, None, None, None, None, None, None, None, None, None, None);
        realm_users_with_user_id_credentials_with_credential_id_user_label_put(r, user, &password, "walks".to_owned()) in realm_users_with_user_id_credentials_get(r, user);
        realm_users_with_user_id_role_mappings_realm_delete(r, user, vec![buyer().await?]) in realm_users_with_user_id_role_mappings_realm_get(r, user);
        realm_users_with_user_id_role_mappings_clients_with_client_id_post(r, user, &it.client, vec![refund().await?]) in realm_users_with_user_id_role_mappings_clients_with_client_id_get(r, user, &it.client);
        realm_users_with_user_id_role_mappings_clients_with_client_id_delete(r, user, &it.client, vec![refund().await?]) in realm_users_with_user_id_role_mappings_clients_with_client_id_get(r, user, &it.client);
    }
    Ok(())
}

async fn mail(admin: &KeycloakAdmin, it: &Entities, smtp: &Value) -> Result<()> {
    let r = &*it.realm;
    admin.realm_put(r, body(json!({ "smtpServer": smtp }))?).await?;
    admin.realm_users_with_user_id_reset_password_email_put(r, &it.user, None, None).await?;
    // The SMTP test email goes to the caller.
    let name = Some("admin".to_owned());
    let found = admin
        .realm_users_get(
            "master",
            None,
            None,
            None,
            None,
            None,
            None,
            Some(true),
            None,
            None,
            None,
            None,
            None,
            None,
            None,
            None,
            name,
        )
        .await?;
    let asking = found.first().and_then(|user| user.id.as_deref()).context("no administrator")?;
    let address = |email: &str| body(json!({ "username": "admin", "email": email }));
    admin.realm_users_with_user_id_put("master", asking, address("admin@example.com")?).await?;
    admin.realm_test_smtp_connection_post(r, body(smtp.clone())?).await?;
    admin.realm_users_with_user_id_put("master", asking, address("")?).await?;
    Ok(())
}

async fn sessions(admin: &KeycloakAdmin, it: &Entities, realm: &Realm<'_>) -> Result<()> {
    let r = &*it.realm;
    let user = &*it.user;
    admin.realm_put(r, body(json!({ "bruteForceProtected": true, "eventsEnabled": true }))?).await?;
    for _ in 0..2 {
        let refused = sign_in(realm, "alice likes no walks").await;
        anyhow::ensure!(refused.is_err(), "signed in with another password");
        if admin.realm_attack_detection_brute_force_users_with_user_id_get(r, user).await?.is_empty() {
            anyhow::bail!("nothing is known of the attempt");
        }
        changes! { admin;
            realm_attack_detection_brute_force_users_with_user_id_delete(r, user) in realm_attack_detection_brute_force_users_with_user_id_get(r, user);
        }
    }
    sign_in(realm, "alice likes no walks").await.expect_err("a wrong password");
    changes! { admin;
        realm_attack_detection_brute_force_users_delete(r) in realm_attack_detection_brute_force_users_with_user_id_get(r, user);
    }
    let session = sign_in(realm, "alice likes long walks").await?;
    let session = session["sid"].as_str().context("no session")?.to_owned();
    changes! { admin;
        realm_sessions_with_session_delete(r, &session, None) in realm_users_with_user_id_sessions_get(r, user);
    }
    sign_in(realm, "alice likes long walks").await?;
    changes! { admin;
        realm_logout_all_post(r) in realm_users_with_user_id_sessions_get(r, user);
        realm_events_delete(r) in realm_events_get(r, None, None, None, None, None, None, None, None, None);
    }
    Ok(())
}

async fn groups(admin: &KeycloakAdmin, it: &Entities) -> Result<()> {
    let r = &*it.realm;
    changes! { admin;
        realm_default_groups_with_group_id_put(r, &it.group) in realm_default_groups_get(r);
        realm_default_groups_with_group_id_delete(r, &it.group) in realm_default_groups_get(r);
    }
    Ok(())
}

async fn organizations(admin: &KeycloakAdmin, it: &Entities) -> Result<()> {
    let r = &*it.realm;
    let org = &*it.organization;
    let team = &*it.team;
    let client = &*it.client;
    let buyer = || admin.realm_roles_with_role_name_get(r, "buyer");
    let refund = || admin.realm_clients_with_client_uuid_roles_with_role_name_get(r, client, "refund");
    let west = json!({ "name": "west" });
    changes! { admin;
        realm_organizations_with_org_id_groups_with_group_id_children_post(r, org, team, body(json!({ "name": "fjord" }))?) in realm_organizations_with_org_id_groups_with_group_id_children_get(r, org, team, None, None, None, None, None);
        realm_organizations_with_org_id_groups_with_group_id_members_with_user_id_delete(r, org, team, &it.user) in realm_organizations_with_org_id_groups_with_group_id_members_get(r, org, team, None, None, None);
        realm_organizations_with_org_id_groups_with_group_id_members_with_user_id_put(r, org, team, &it.user) in realm_organizations_with_org_id_groups_with_group_id_members_get(r, org, team, None, None, None);
        realm_organizations_with_org_id_groups_with_group_id_role_mappings_realm_post(r, org, team, vec![buyer().await?]) in realm_organizations_with_org_id_groups_with_group_id_role_mappings_realm_get(r, org, team);
        realm_organizations_with_org_id_groups_with_group_id_role_mappings_clients_with_client_id_post(r, org, team, client, vec![refund().await?]) in realm_organizations_with_org_id_groups_with_group_id_role_mappings_get(r, org, team);
    }
    admin
        .realm_organizations_with_org_id_groups_with_group_id_role_mappings_realm_composite_get(
            r, org, team, None,
        )
        .await?;
    admin
        .realm_organizations_with_org_id_groups_with_group_id_role_mappings_clients_with_client_id_composite_get(
            r, org, team, client, None,
        )
        .await?;
    changes! { admin;
        realm_organizations_with_org_id_groups_with_group_id_role_mappings_realm_delete(r, org, team, vec![buyer().await?]) in realm_organizations_with_org_id_groups_with_group_id_role_mappings_realm_get(r, org, team);
        realm_organizations_with_org_id_groups_with_group_id_role_mappings_clients_with_client_id_delete(r, org, team, client, vec![refund().await?]) in realm_organizations_with_org_id_groups_with_group_id_role_mappings_clients_with_client_id_get(r, org, team, client);
        realm_organizations_with_org_id_groups_with_group_id_put(r, org, team, body(west)?) in realm_organizations_with_org_id_groups_with_group_id_get(r, org, team, None);
        realm_organizations_with_org_id_delete(r, org) in realm_organizations_with_org_id_get(r, org);
    }
    Ok(())
}
