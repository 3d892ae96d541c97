//! A client's resource server: its settings, resources, scopes and policies.

use anyhow::{Context as _, Result};
use keycloak::KeycloakAdmin;
use serde::Serialize;
use serde_json::{Value, json};

use super::super::{Entities, body};
use super::changes;

/// Returns a field of a response, as the crate's type has kept it.
fn field(answer: impl Serialize, pointer: &str) -> Result<Value> {
    serde_json::to_value(answer)?.pointer(pointer).cloned().with_context(|| format!("no {pointer}"))
}

pub(super) async fn all(admin: &KeycloakAdmin, it: &Entities) -> Result<()> {
    let r = &*it.realm;
    let c = &*it.client;
    // The crate cannot create a policy: it sends the body as a JSON string.
    let imported = json!({ "policies": [
        { "name": "buyers", "type": "role", "config": { "roles": r#"[{"id":"buyer"}]"# } },
        { "name": "may pay", "type": "scope", "config": { "scopes": r#"["pay"]"#, "applyPolicies": r#"["buyers"]"# } },
    ] });
    let pay = format!("pay-{}", &c[..8]);
    let tip = format!("tip-{}", &c[..8]);
    let till = format!("till-{}", &c[..8]);
    let resource = |uri: &str| {
        body(
            json!({ "_id": till, "name": "till", "uris": [uri], "scopes": [{ "name": "pay" }], "attributes": { "floor": ["7"] } }),
        )
    };
    changes! { admin;
        realm_clients_with_client_uuid_authz_resource_server_put(r, c, body(json!({ "decisionStrategy": "AFFIRMATIVE" }))?) in realm_clients_with_client_uuid_authz_resource_server_get(r, c);
        realm_clients_with_client_uuid_authz_resource_server_scope_post(r, c, body(json!({ "id": pay, "name": "pay" }))?) in realm_clients_with_client_uuid_authz_resource_server_scope_get(r, c, None, None, None, None);
        realm_clients_with_client_uuid_authz_resource_server_scope_post(r, c, body(json!({ "id": tip, "name": "tip" }))?) in realm_clients_with_client_uuid_authz_resource_server_scope_search_get(r, c, Some("tip".into()));
        realm_clients_with_client_uuid_authz_resource_server_scope_with_scope_id_put(r, c, &tip, body(json!({ "name": "thank" }))?) in realm_clients_with_client_uuid_authz_resource_server_scope_with_scope_id_get(r, c, &tip);
        realm_clients_with_client_uuid_authz_resource_server_scope_with_scope_id_delete(r, c, &tip) in realm_clients_with_client_uuid_authz_resource_server_scope_with_scope_id_get(r, c, &tip);
        realm_clients_with_client_uuid_authz_resource_server_resource_post(r, c, None, None, None, None, None, None, None, None, None, None, None, resource("/old")?) in realm_clients_with_client_uuid_authz_resource_server_resource_get(r, c, None, None, None, None, None, None, None, None, None, None, None);
        realm_clients_with_client_uuid_authz_resource_server_resource_with_resource_id_put(r, c, None, None, None, None, None, None, None, None, None, None, None, &till, resource("/till")?) in realm_clients_with_client_uuid_authz_resource_server_resource_with_resource_id_get(r, c, None, None, None, None, None, None, None, None, None, None, None, &till);
        realm_clients_with_client_uuid_authz_resource_server_import_post(r, c, body(imported)?) in realm_clients_with_client_uuid_authz_resource_server_settings_get(r, c);
    }
    resource_reads(admin, it, &till, &pay).await?;
    policy_reads(admin, it).await?;
    changes! { admin;
        realm_clients_with_client_uuid_authz_resource_server_resource_with_resource_id_delete(r, c, None, None, None, None, None, None, None, None, None, None, None, &till) in realm_clients_with_client_uuid_authz_resource_server_resource_with_resource_id_get(r, c, None, None, None, None, None, None, None, None, None, None, None, &till);
    }
    Ok(())
}

#[rustfmt::skip]
async fn resource_reads(admin: &KeycloakAdmin, it: &Entities, till: &str, pay: &str) -> Result<()> {
    let r = &*it.realm;
    let c = &*it.client;
    let found = admin.realm_clients_with_client_uuid_authz_resource_server_resource_search_get(r, c, None, None, None, None, None, None, Some("till".into()), None, None, None, None).await?;
    assert_eq!(field(found, "/uris/0")?, "/till");
    admin.realm_clients_with_client_uuid_authz_resource_server_resource_with_resource_id_attributes_get(r, c, None, None, None, None, None, None, None, None, None, None, None, till).await?;
    let found = admin.realm_clients_with_client_uuid_authz_resource_server_resource_with_resource_id_permissions_get(r, c, None, None, None, None, None, None, None, None, None, None, None, till).await?;
    assert_eq!(field(found, "/0/name")?, "may pay");
    let found = admin.realm_clients_with_client_uuid_authz_resource_server_resource_with_resource_id_scopes_get(r, c, None, None, None, None, None, None, None, None, None, None, None, till).await?;
    assert_eq!(field(found, "/0/name")?, "pay");
    let found = admin.realm_clients_with_client_uuid_authz_resource_server_scope_with_scope_id_permissions_get(r, c, pay).await?;
    assert_eq!(field(found, "/0/name")?, "may pay");
    let found = admin.realm_clients_with_client_uuid_authz_resource_server_scope_with_scope_id_resources_get(r, c, pay).await?;
    assert_eq!(field(found, "/0/name")?, "till");
    Ok(())
}

#[rustfmt::skip]
async fn policy_reads(admin: &KeycloakAdmin, it: &Entities) -> Result<()> {
    let r = &*it.realm;
    let c = &*it.client;
    let found = admin.realm_clients_with_client_uuid_authz_resource_server_policy_get(r, c, None, None, None, None, None, None, None, None, None, None, None).await?;
    assert_eq!(field(found, "/0/name")?, "buyers");
    let found = admin.realm_clients_with_client_uuid_authz_resource_server_permission_get(r, c, None, None, None, None, None, None, None, None, None, None, None).await?;
    assert_eq!(field(found, "/0/name")?, "may pay");
    let found = admin.realm_clients_with_client_uuid_authz_resource_server_policy_search_get(r, c, None, Some("buyers".into())).await?;
    assert_eq!(field(found, "/type")?, "role");
    let found = admin.realm_clients_with_client_uuid_authz_resource_server_permission_search_get(r, c, None, Some("may pay".into())).await?;
    assert_eq!(field(found, "/type")?, "scope");
    let found = admin.realm_clients_with_client_uuid_authz_resource_server_policy_providers_get(r, c).await?;
    assert_eq!(found, admin.realm_clients_with_client_uuid_authz_resource_server_permission_providers_get(r, c).await?);
    let question = json!({ "userId": it.user, "resources": [{ "name": "till" }] });
    let found = admin.realm_clients_with_client_uuid_authz_resource_server_policy_evaluate_post(r, c, body(question.clone())?).await?;
    assert_eq!(field(found, "/results/0/status")?, "PERMIT");
    let found = admin.realm_clients_with_client_uuid_authz_resource_server_permission_evaluate_post(r, c, body(question)?).await?;
    assert_eq!(field(found, "/results/0/allowedScopes/0/name")?, "pay");
    Ok(())
}
