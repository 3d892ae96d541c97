//! The admin roles that grant each permission.
//!
//! The tables follow the responses of Keycloak 26 to users with a single role, and the manual where Keyraft has
//! operations of its own.

use super::{AdminRole, AdminRoles, Permission};

/// The roles of Keycloak's client `realm-management`.
const ROLE_NAMES: [&str; 22] = [
    "create-client",
    "impersonation",
    "manage-authorization",
    "manage-clients",
    "manage-events",
    "manage-identity-providers",
    "manage-organizations",
    "manage-realm",
    "manage-users",
    "query-clients",
    "query-groups",
    "query-organizations",
    "query-realms",
    "query-users",
    "realm-admin",
    "view-authorization",
    "view-clients",
    "view-events",
    "view-identity-providers",
    "view-organizations",
    "view-realm",
    "view-users",
];

const VIEW_REALM: &[&str] = &["view-realm", "manage-realm"];
const VIEW_USERS: &[&str] = &["view-users", "manage-users"];
const QUERY_USERS: &[&str] = &["query-users", "view-users", "manage-users"];
const MANAGE_USERS: &[&str] = &["manage-users"];
const VIEW_CLIENTS: &[&str] = &["view-clients", "manage-clients"];
const VIEW_EVENTS: &[&str] = &["view-events", "manage-events"];
const VIEW_PROVIDERS: &[&str] = &["view-identity-providers", "manage-identity-providers"];
const MANAGE_PROVIDERS: &[&str] = &["manage-identity-providers"];
const VIEW_ORGANIZATIONS: &[&str] = &["view-organizations", "manage-organizations", "manage-realm"];
const QUERY_ORGANIZATIONS: &[&str] =
    &["query-organizations", "view-organizations", "manage-organizations", "manage-realm"];
const MANAGE_ORGANIZATIONS: &[&str] = &["manage-organizations", "manage-realm"];

/// The permissions for which any one of the roles suffices. `realm-admin` gets the others through its composites.
const NEEDS_ONE_ROLE: &[(Permission, &[&str])] = &[
    (Permission::RealmAdmin, &["realm-admin"]),
    (Permission::ViewRealm, VIEW_REALM),
    (Permission::ManageRealm, &["manage-realm"]),
    (Permission::ListRoles, &["view-realm", "manage-realm", "manage-identity-providers"]),
    (Permission::ViewFlows, &["view-realm", "manage-realm", "view-clients", "query-clients"]),
    (Permission::ViewRequiredActions, &["view-realm", "manage-realm", "view-users", "query-users"]),
    (Permission::ViewProfile, &["view-realm", "manage-realm", "view-users", "query-users", "manage-users"]),
    (Permission::ManageBrandingImages, &["manage-realm", "manage-clients"]),
    (Permission::ViewUsers, VIEW_USERS),
    (Permission::QueryUsers, QUERY_USERS),
    (Permission::ManageUsers, MANAGE_USERS),
    (Permission::CreateUsers, MANAGE_USERS),
    (Permission::ResetPassword, MANAGE_USERS),
    (Permission::UnlockUser, MANAGE_USERS),
    (Permission::SendResetLink, MANAGE_USERS),
    (Permission::RemoveSecondFactor, MANAGE_USERS),
    (Permission::MapRoles, MANAGE_USERS),
    (Permission::ManageGroupMembership, MANAGE_USERS),
    (Permission::ManageGroupMembers, MANAGE_USERS),
    (Permission::SyncUsers, &["manage-users", "manage-realm"]),
    (Permission::Impersonate, &["impersonation"]),
    (Permission::ViewGroups, VIEW_USERS),
    (Permission::QueryGroups, &["query-groups", "view-users", "manage-users"]),
    (Permission::ViewClients, VIEW_CLIENTS),
    (Permission::QueryClients, &["query-clients", "view-clients", "manage-clients"]),
    (Permission::ManageClients, &["manage-clients"]),
    (Permission::ConfigureClients, &["manage-clients"]),
    (Permission::ViewEvents, VIEW_EVENTS),
    (Permission::ViewRefusals, VIEW_EVENTS),
    (Permission::ManageEvents, &["manage-events"]),
    (Permission::ViewIdentityProviders, VIEW_PROVIDERS),
    (Permission::ManageIdentityProviders, MANAGE_PROVIDERS),
    (Permission::ViewOrganizations, VIEW_ORGANIZATIONS),
    (Permission::QueryOrganizations, QUERY_ORGANIZATIONS),
    (Permission::ManageOrganizations, MANAGE_ORGANIZATIONS),
    (Permission::ViewAuthorization, &["view-authorization", "manage-authorization"]),
    (Permission::ManageAuthorization, &["manage-authorization"]),
    (
        Permission::ViewResourceServer,
        &["view-authorization", "manage-authorization", "view-clients", "manage-clients"],
    ),
    (Permission::ManageResourceServer, &["manage-authorization", "manage-clients"]),
];

/// The permissions that span two kinds of entity, and need a role from each list.
const NEEDS_TWO_ROLES: &[(Permission, &[&str], &[&str])] = &[
    (Permission::ViewRoleMembers, VIEW_REALM, VIEW_USERS),
    (Permission::ViewClientRoleMembers, VIEW_CLIENTS, VIEW_USERS),
    (Permission::QueryMembers, VIEW_ORGANIZATIONS, QUERY_USERS),
    (Permission::ViewMembers, VIEW_ORGANIZATIONS, VIEW_USERS),
    (Permission::ManageMembers, MANAGE_ORGANIZATIONS, MANAGE_USERS),
    (Permission::ViewMemberships, QUERY_ORGANIZATIONS, VIEW_USERS),
    (Permission::ViewOrganizationIdentityProviders, VIEW_ORGANIZATIONS, VIEW_PROVIDERS),
    (Permission::ManageOrganizationIdentityProviders, MANAGE_ORGANIZATIONS, MANAGE_PROVIDERS),
];

fn roles(names: &[&str]) -> AdminRoles {
    names.iter().map(|name| AdminRole::from_name(name).unwrap()).collect()
}

fn all_roles_except(excluded: &[&str]) -> AdminRoles {
    AdminRole::ALL.into_iter().filter(|role| !excluded.contains(&role.name())).collect()
}

#[test]
fn admin_roles_are_known_only_by_their_keycloak_names() {
    let mut names = AdminRole::ALL.map(AdminRole::name);
    names.sort_unstable();

    assert_eq!(names, ROLE_NAMES);
    for name in ROLE_NAMES {
        assert_eq!(AdminRole::from_name(name).map(AdminRole::name), Some(name));
    }
    for other in ["", "admin", "create-realm", "Manage-Users", "manage-users "] {
        assert_eq!(AdminRole::from_name(other), None, "{other:?}");
    }
}

#[test]
fn admin_role_that_is_granted_twice_is_held_and_brings_no_other() {
    for role in AdminRole::ALL {
        let collected: AdminRoles = [role, role].into_iter().collect();
        let mut inserted = AdminRoles::default();
        inserted.insert(role);
        inserted.insert(role);

        assert_eq!(collected.iter().collect::<Vec<_>>(), [role]);
        assert_eq!(inserted, collected, "{role:?}");
    }
}

#[test]
fn permission_is_granted_by_each_of_its_roles_and_by_no_other() {
    for &(permission, granting) in NEEDS_ONE_ROLE {
        for name in granting {
            assert!(permission.allows(roles(&[name])), "{permission:?} with {name}");
        }

        assert!(!permission.allows(all_roles_except(granting)), "{permission:?} with all other roles");
        assert!(!permission.allows(AdminRoles::default()), "{permission:?} without a role");
    }
}

#[test]
fn permission_over_two_kinds_of_entity_needs_a_role_for_each() {
    for &(permission, firsts, seconds) in NEEDS_TWO_ROLES {
        for first in firsts {
            for second in seconds {
                assert!(permission.allows(roles(&[first, second])), "{permission:?} with {first}, {second}");
            }
        }

        for missing in [firsts, seconds] {
            assert!(!permission.allows(all_roles_except(missing)), "{permission:?} without {missing:?}");
        }
    }
}

#[test]
fn every_admin_role_but_impersonation_makes_an_administrator() {
    for name in ROLE_NAMES {
        assert_eq!(Permission::AnyAdmin.allows(roles(&[name])), name != "impersonation", "{name}");
    }

    assert!(Permission::AnyAdmin.allows(roles(&["impersonation", "query-users"])));
    assert!(!Permission::AnyAdmin.allows(AdminRoles::default()));
}

#[test]
fn operation_that_checks_the_caller_itself_needs_no_admin_role() {
    assert!(Permission::CheckedByHandler.allows(AdminRoles::default()));
}

#[test]
fn admin_roles_are_complete_only_if_none_but_realm_admin_is_missing() {
    for missing in ROLE_NAMES {
        assert_eq!(all_roles_except(&[missing]).is_complete(), missing == "realm-admin", "{missing}");
    }
}
