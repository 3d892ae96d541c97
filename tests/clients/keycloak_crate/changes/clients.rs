//! Clients, their keys, nodes, scopes and roles.

use anyhow::{Context as _, Result};
use keycloak::KeycloakAdmin;
use serde_json::json;

use super::super::{Entities, body, id};
use super::changes;

pub(super) async fn all(admin: &KeycloakAdmin, it: &Entities) -> Result<()> {
    keys(admin, it).await?;
    nodes(admin, it).await?;
    scopes(admin, it).await?;
    roles(admin, it).await
}

async fn keys(admin: &KeycloakAdmin, it: &Entities) -> Result<()> {
    let r = &*it.realm;
    let client = &*it.client;
    let key = "jwt.credential";
    let store = json!({
        "format": "PKCS12", "keyAlias": "shop", "keyPassword": "between us", "storePassword": "between us",
    });
    let rotated = json!({ "clientId": "shop", "attributes": {
        "client.secret.rotated": "the one before", "client.secret.rotated.creation.time": "7",
    } });
    changes! { admin;
        realm_clients_with_client_uuid_certificates_with_attr_generate_post(r, client, key) in realm_clients_with_client_uuid_certificates_with_attr_get(r, client, key);
        realm_clients_with_client_uuid_put(r, client, body(rotated)?) in realm_clients_with_client_uuid_get(r, client);
        realm_clients_with_client_uuid_client_secret_rotated_delete(r, client) in realm_clients_with_client_uuid_get(r, client);
    }
    let made = admin
        .realm_clients_with_client_uuid_certificates_with_attr_generate_and_download_post(
            r,
            client,
            key,
            body(store.clone())?,
        )
        .await?;
    let kept = admin
        .realm_clients_with_client_uuid_certificates_with_attr_download_post(r, client, key, body(store)?)
        .await?;
    anyhow::ensure!(!made.is_empty() && !kept.is_empty(), "an empty file");

    let other = id(&admin.realm_clients_post(r, body(json!({ "clientId": "other" }))?).await?)?;
    changes! { admin;
        realm_clients_with_client_uuid_registration_access_token_post(r, &other) in realm_clients_with_client_uuid_get(r, &other);
        realm_clients_with_client_uuid_delete(r, &other) in realm_clients_with_client_uuid_get(r, &other);
    }
    Ok(())
}

async fn nodes(admin: &KeycloakAdmin, it: &Entities) -> Result<()> {
    let r = &*it.realm;
    let client = &*it.client;
    // Nothing listens there, which the server reports.
    let listening = json!({ "clientId": "shop", "adminUrl": "http://127.0.0.1:1/" });
    let node = || body(json!({ "node": "127.0.0.1" }));
    changes! { admin;
        realm_clients_with_client_uuid_put(r, client, body(listening)?) in realm_clients_with_client_uuid_get(r, client);
        realm_clients_with_client_uuid_push_revocation_post(r, client) in realm_clients_with_client_uuid_get(r, client);
        realm_push_revocation_post(r) in realm_clients_with_client_uuid_get(r, client);
        realm_clients_with_client_uuid_nodes_post(r, client, node()?) in realm_clients_with_client_uuid_test_nodes_available_get(r, client);
        realm_clients_with_client_uuid_nodes_with_node_delete(r, client, "127.0.0.1") in realm_clients_with_client_uuid_get(r, client);
    }
    Ok(())
}

async fn scopes(admin: &KeycloakAdmin, it: &Entities) -> Result<()> {
    let r = &*it.realm;
    let client = &*it.client;
    let scope = &*it.scope;
    let buyer = || admin.realm_roles_with_role_name_get(r, "buyer");
    let narrow = json!({ "clientId": "shop", "fullScopeAllowed": false });
    changes! { admin;
        realm_clients_with_client_uuid_put(r, client, body(narrow)?) in realm_clients_with_client_uuid_evaluate_scopes_scope_mappings_with_role_container_id_not_granted_get(r, client, r, None);
        realm_clients_with_client_uuid_default_client_scopes_with_client_scope_id_put(r, client, scope) in realm_clients_with_client_uuid_default_client_scopes_get(r, client);
        realm_clients_with_client_uuid_default_client_scopes_with_client_scope_id_delete(r, client, scope) in realm_clients_with_client_uuid_default_client_scopes_get(r, client);
        realm_clients_with_client_uuid_optional_client_scopes_with_client_scope_id_put(r, client, scope) in realm_clients_with_client_uuid_optional_client_scopes_get(r, client);
        realm_clients_with_client_uuid_protocol_mappers_models_with_id_delete(r, client, &it.mapper) in realm_clients_with_client_uuid_protocol_mappers_models_get(r, client);
        realm_client_scopes_with_client_scope_id_scope_mappings_realm_post(r, scope, vec![buyer().await?]) in realm_client_scopes_with_client_scope_id_scope_mappings_realm_get(r, scope);
        realm_client_scopes_with_client_scope_id_scope_mappings_realm_delete(r, scope, vec![buyer().await?]) in realm_client_scopes_with_client_scope_id_scope_mappings_realm_get(r, scope);
        realm_default_default_client_scopes_with_client_scope_id_put(r, scope) in realm_default_default_client_scopes_get(r);
        realm_default_default_client_scopes_with_client_scope_id_delete(r, scope) in realm_default_default_client_scopes_get(r);
        realm_default_optional_client_scopes_with_client_scope_id_put(r, scope) in realm_default_optional_client_scopes_get(r);
        realm_client_scopes_with_client_scope_id_delete(r, scope) in realm_client_scopes_with_client_scope_id_get(r, scope);
    }
    Ok(())
}

async fn roles(admin: &KeycloakAdmin, it: &Entities) -> Result<()> {
    let r = &*it.realm;
    let client = &*it.client;
    let buyer = admin.realm_roles_with_role_name_get(r, "buyer").await?;
    for name in ["clerk", "boss"] {
        admin.realm_roles_post(r, body(json!({ "name": name }))?).await?;
    }
    admin.realm_clients_with_client_uuid_roles_post(r, client, body(json!({ "name": "audit" }))?).await?;
    let audit = admin.realm_clients_with_client_uuid_roles_with_role_name_get(r, client, "audit").await?;
    let boss = admin.realm_roles_with_role_name_get(r, "boss").await?;
    let boss = boss.id.as_deref().context("no id")?;
    let both = || vec![buyer.clone(), audit.clone()];
    changes! { admin;
        realm_roles_with_role_name_composites_post(r, "clerk", both()) in realm_roles_with_role_name_composites_realm_get(r, "clerk");
        realm_clients_with_client_uuid_roles_with_role_name_composites_post(r, client, "refund", both()) in realm_clients_with_client_uuid_roles_with_role_name_composites_realm_get(r, client, "refund");
    }
    admin
        .realm_roles_with_role_name_composites_clients_with_target_client_uuid_get(r, "clerk", client)
        .await?;
    admin
        .realm_clients_with_client_uuid_roles_with_role_name_composites_clients_with_target_client_uuid_get(
            r, client, "refund", client,
        )
        .await?;
    changes! { admin;
        realm_roles_with_role_name_delete(r, "clerk") in realm_roles_with_role_name_get(r, "clerk");
        realm_roles_by_id_with_role_id_delete(r, boss) in realm_roles_by_id_with_role_id_get(r, boss);
    }
    Ok(())
}
