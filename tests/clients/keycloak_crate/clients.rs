//! Reads of clients and their scopes, each into the type that the crate has for the answer.

use keycloak::KeycloakAdmin;

use super::{Entities, ReadResults, reads};

/// Runs all of these reads.
pub(super) async fn all(admin: &KeycloakAdmin, it: &Entities, found: &mut ReadResults) {
    reads! { admin, found;
        realm_client_scopes_with_client_scope_id_get(&it.realm, &it.scope);
        realm_client_scopes_with_client_scope_id_protocol_mappers_models_get(&it.realm, &it.scope);
        realm_client_scopes_with_client_scope_id_protocol_mappers_models_with_id_get(&it.realm, &it.scope, &it.scope_mapper);
        realm_client_scopes_with_client_scope_id_protocol_mappers_protocol_with_protocol_get(&it.realm, &it.scope, "openid-connect");
        realm_client_scopes_with_client_scope_id_scope_mappings_get(&it.realm, &it.scope);
        realm_client_scopes_with_client_scope_id_scope_mappings_clients_with_client_get(&it.realm, &it.scope, &it.client);
        realm_client_scopes_with_client_scope_id_scope_mappings_clients_with_client_available_get(&it.realm, &it.scope, &it.client);
        realm_client_scopes_with_client_scope_id_scope_mappings_clients_with_client_composite_get(&it.realm, &it.scope, &it.client, None);
        realm_client_scopes_with_client_scope_id_scope_mappings_realm_get(&it.realm, &it.scope);
        realm_client_scopes_with_client_scope_id_scope_mappings_realm_available_get(&it.realm, &it.scope);
        realm_client_scopes_with_client_scope_id_scope_mappings_realm_composite_get(&it.realm, &it.scope, None);
        realm_client_templates_with_client_scope_id_get(&it.realm, &it.scope);
        realm_client_templates_with_client_scope_id_protocol_mappers_models_get(&it.realm, &it.scope);
        realm_client_templates_with_client_scope_id_protocol_mappers_models_with_id_get(&it.realm, &it.scope, &it.scope_mapper);
        realm_client_templates_with_client_scope_id_protocol_mappers_protocol_with_protocol_get(&it.realm, &it.scope, "openid-connect");
        realm_client_templates_with_client_scope_id_scope_mappings_get(&it.realm, &it.scope);
        realm_client_templates_with_client_scope_id_scope_mappings_clients_with_client_get(&it.realm, &it.scope, &it.client);
        realm_client_templates_with_client_scope_id_scope_mappings_clients_with_client_available_get(&it.realm, &it.scope, &it.client);
        realm_client_templates_with_client_scope_id_scope_mappings_clients_with_client_composite_get(&it.realm, &it.scope, &it.client, None);
        realm_client_templates_with_client_scope_id_scope_mappings_realm_get(&it.realm, &it.scope);
        realm_client_templates_with_client_scope_id_scope_mappings_realm_available_get(&it.realm, &it.scope);
        realm_client_templates_with_client_scope_id_scope_mappings_realm_composite_get(&it.realm, &it.scope, None);
        realm_clients_with_client_uuid_get(&it.realm, &it.client);
        realm_clients_with_client_uuid_certificates_with_attr_get(&it.realm, &it.client, "jwt.credential");
        realm_clients_with_client_uuid_client_secret_get(&it.realm, &it.client);
        realm_clients_with_client_uuid_client_secret_rotated_get(&it.realm, &it.client);
        realm_clients_with_client_uuid_default_client_scopes_get(&it.realm, &it.client);
        realm_clients_with_client_uuid_evaluate_scopes_generate_example_access_token_get(&it.realm, &it.client, None, Some("openid".to_owned()), Some(it.user.clone()));
        realm_clients_with_client_uuid_evaluate_scopes_generate_example_id_token_get(&it.realm, &it.client, None, Some("openid".to_owned()), Some(it.user.clone()));
        realm_clients_with_client_uuid_evaluate_scopes_generate_example_saml_response_get(&it.realm, &it.client, None, Some("openid".to_owned()), Some(it.user.clone()));
        realm_clients_with_client_uuid_evaluate_scopes_generate_example_userinfo_get(&it.realm, &it.client, Some("openid".to_owned()), Some(it.user.clone()));
        realm_clients_with_client_uuid_evaluate_scopes_protocol_mappers_get(&it.realm, &it.client, Some("openid".to_owned()));
        realm_clients_with_client_uuid_evaluate_scopes_scope_mappings_with_role_container_id_granted_get(&it.realm, &it.client, &it.client, Some("openid".to_owned()));
        realm_clients_with_client_uuid_evaluate_scopes_scope_mappings_with_role_container_id_not_granted_get(&it.realm, &it.client, &it.client, Some("openid".to_owned()));
        realm_clients_with_client_uuid_installation_providers_with_provider_id_get(&it.realm, &it.client, "keycloak-oidc-keycloak-json");
        realm_clients_with_client_uuid_management_permissions_get(&it.realm, &it.client);
        realm_clients_with_client_uuid_offline_session_count_get(&it.realm, &it.client);
        realm_clients_with_client_uuid_offline_sessions_get(&it.realm, &it.client, None, None);
        realm_clients_with_client_uuid_optional_client_scopes_get(&it.realm, &it.client);
        realm_clients_with_client_uuid_protocol_mappers_models_get(&it.realm, &it.client);
        realm_clients_with_client_uuid_protocol_mappers_models_with_id_get(&it.realm, &it.client, &it.mapper);
        realm_clients_with_client_uuid_protocol_mappers_protocol_with_protocol_get(&it.realm, &it.client, "openid-connect");
        realm_clients_with_client_uuid_roles_get(&it.realm, &it.client, None, None, None, None);
        realm_clients_with_client_uuid_roles_with_role_name_get(&it.realm, &it.client, "refund");
        realm_clients_with_client_uuid_roles_with_role_name_composites_get(&it.realm, &it.client, "refund");
        realm_clients_with_client_uuid_roles_with_role_name_composites_clients_with_target_client_uuid_get(&it.realm, &it.client, "refund", &it.client);
        realm_clients_with_client_uuid_roles_with_role_name_composites_realm_get(&it.realm, &it.client, "refund");
        realm_clients_with_client_uuid_roles_with_role_name_groups_get(&it.realm, &it.client, "refund", None, None, None);
        realm_clients_with_client_uuid_roles_with_role_name_management_permissions_get(&it.realm, &it.client, "refund");
        realm_clients_with_client_uuid_roles_with_role_name_users_get(&it.realm, &it.client, "refund", None, None, None);
        realm_clients_with_client_uuid_scope_mappings_get(&it.realm, &it.client);
        realm_clients_with_client_uuid_scope_mappings_clients_with_client_get(&it.realm, &it.client, &it.client);
        realm_clients_with_client_uuid_scope_mappings_clients_with_client_available_get(&it.realm, &it.client, &it.client);
        realm_clients_with_client_uuid_scope_mappings_clients_with_client_composite_get(&it.realm, &it.client, &it.client, None);
        realm_clients_with_client_uuid_scope_mappings_realm_get(&it.realm, &it.client);
        realm_clients_with_client_uuid_scope_mappings_realm_available_get(&it.realm, &it.client);
        realm_clients_with_client_uuid_scope_mappings_realm_composite_get(&it.realm, &it.client, None);
        realm_clients_with_client_uuid_service_account_user_get(&it.realm, &it.client);
        realm_clients_with_client_uuid_session_count_get(&it.realm, &it.client);
        realm_clients_with_client_uuid_test_nodes_available_get(&it.realm, &it.client);
        realm_clients_with_client_uuid_user_sessions_get(&it.realm, &it.client, None, None);
        realm_groups_with_group_id_role_mappings_clients_with_client_id_get(&it.realm, &it.group, &it.client);
        realm_groups_with_group_id_role_mappings_clients_with_client_id_available_get(&it.realm, &it.group, &it.client);
        realm_groups_with_group_id_role_mappings_clients_with_client_id_composite_get(&it.realm, &it.group, &it.client, None);
        realm_roles_by_id_with_role_id_composites_clients_with_client_uuid_get(&it.realm, &it.client, &it.role);
        realm_users_with_user_id_offline_sessions_with_client_uuid_get(&it.realm, &it.user, &it.client);
        realm_users_with_user_id_role_mappings_clients_with_client_id_get(&it.realm, &it.user, &it.client);
        realm_users_with_user_id_role_mappings_clients_with_client_id_available_get(&it.realm, &it.user, &it.client);
        realm_users_with_user_id_role_mappings_clients_with_client_id_composite_get(&it.realm, &it.user, &it.client, None);
    }
}
