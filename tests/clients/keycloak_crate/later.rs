//! Reads of organizations and workflows, each into the type that the crate has for the answer.

use keycloak::KeycloakAdmin;

use super::{Entities, ReadResults, reads};

/// Runs all of these reads.
pub(super) async fn all(admin: &KeycloakAdmin, it: &Entities, found: &mut ReadResults) {
    reads! { admin, found;
        realm_client_types_get(&it.realm);
        realm_organizations_get(&it.realm, None, None, None, None, None, None, None);
        realm_organizations_count_get(&it.realm, None, None, None, None);
        realm_organizations_members_with_member_id_organizations_get(&it.realm, &it.user, None);
        realm_organizations_with_org_id_get(&it.realm, &it.organization);
        realm_organizations_with_org_id_groups_get(&it.realm, &it.organization, None, None, None, None, None, None, None, None);
        realm_organizations_with_org_id_groups_group_by_path_with_path_get(&it.realm, &it.organization, "north", None, None);
        realm_organizations_with_org_id_groups_with_group_id_get(&it.realm, &it.organization, &it.team, None);
        realm_organizations_with_org_id_groups_with_group_id_children_get(&it.realm, &it.organization, &it.team, None, None, None, None, None);
        realm_organizations_with_org_id_groups_with_group_id_members_get(&it.realm, &it.organization, &it.team, None, None, None);
        realm_organizations_with_org_id_groups_with_group_id_role_mappings_get(&it.realm, &it.organization, &it.team);
        realm_organizations_with_org_id_groups_with_group_id_role_mappings_clients_with_client_id_get(&it.realm, &it.organization, &it.team, &it.client);
        realm_organizations_with_org_id_groups_with_group_id_role_mappings_clients_with_client_id_available_get(&it.realm, &it.organization, &it.team, &it.client);
        realm_organizations_with_org_id_groups_with_group_id_role_mappings_clients_with_client_id_composite_get(&it.realm, &it.organization, &it.team, &it.client, None);
        realm_organizations_with_org_id_groups_with_group_id_role_mappings_realm_get(&it.realm, &it.organization, &it.team);
        realm_organizations_with_org_id_groups_with_group_id_role_mappings_realm_available_get(&it.realm, &it.organization, &it.team);
        realm_organizations_with_org_id_groups_with_group_id_role_mappings_realm_composite_get(&it.realm, &it.organization, &it.team, None);
        realm_organizations_with_org_id_identity_providers_get(&it.realm, &it.organization);
        realm_organizations_with_org_id_identity_providers_with_alias_get(&it.realm, &it.organization, "elsewhere");
        realm_organizations_with_org_id_identity_providers_with_alias_groups_get(&it.realm, &it.organization, "elsewhere", None, None, None, None, None, None, None);
        realm_organizations_with_org_id_invitations_get(&it.realm, &it.organization, None, None, None, None, None, None, None);
        realm_organizations_with_org_id_invitations_with_id_get(&it.realm, &it.organization, "none");
        realm_organizations_with_org_id_members_get(&it.realm, &it.organization, None, None, None, None, None, None);
        realm_organizations_with_org_id_members_count_get(&it.realm, &it.organization);
        realm_organizations_with_org_id_members_with_member_id_get(&it.realm, &it.organization, &it.user);
        realm_organizations_with_org_id_members_with_member_id_groups_get(&it.realm, &it.organization, &it.user, None, None, None, None);
        realm_organizations_with_org_id_members_with_member_id_organizations_get(&it.realm, &it.organization, &it.user, None);
        realm_workflows_get(&it.realm, None, None, None, None);
        realm_workflows_scheduled_with_resource_id_get(&it.realm, "none");
        realm_workflows_with_id_get(&it.realm, "none", None);
    }
}
