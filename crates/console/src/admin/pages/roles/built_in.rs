//! Describes the roles that every realm starts with.

use keyraft_realm::admin_roles::AdminRole;

/// Returns the text for a message key such as `role_view-users`, or an empty one.
pub(super) fn description(key: &str) -> &'static str {
    match key.strip_prefix("role_").unwrap_or_default() {
        "admin" => "Administers every realm.",
        "create-realm" => "Creates realms, and administers those.",
        "default-roles" => "Holds the roles that every new user gets.",
        "offline-access" => "Lets applications get offline tokens.",
        name => AdminRole::from_name(name).map_or("", of_admin_role),
    }
}

fn of_admin_role(role: AdminRole) -> &'static str {
    match role {
        AdminRole::RealmAdmin => "Has every admin role of the realm.",
        AdminRole::CreateClient => "Creates clients through client registration.",
        AdminRole::Impersonation => "Signs in as other users.",
        AdminRole::ManageAuthorization => "Changes the resources, policies and permissions of clients.",
        AdminRole::ManageClients => "Creates, changes and deletes clients and client scopes.",
        AdminRole::ManageEvents => "Changes event settings and webhooks, and clears events.",
        AdminRole::ManageIdentityProviders => "Adds, changes and deletes identity providers.",
        AdminRole::ManageOrganizations => "Creates, changes and deletes organizations.",
        AdminRole::ManageRealm => "Changes the realm's settings, keys, flows, roles and user federation.",
        AdminRole::ManageUsers => "Creates, changes and deletes users and groups, and resets passwords.",
        AdminRole::QueryClients => "Searches clients, but needs another permission to see them.",
        AdminRole::QueryGroups => "Searches groups, but needs another permission to open them.",
        AdminRole::QueryOrganizations => "Searches organizations, but needs another permission to see them.",
        AdminRole::QueryRealms => "Sees the realm in the list of realms.",
        AdminRole::QueryUsers => "Searches users, but needs another permission to see them.",
        AdminRole::ViewAuthorization => "Sees the resources, policies and permissions of clients.",
        AdminRole::ViewClients => "Sees clients and client scopes.",
        AdminRole::ViewEvents => "Sees user events, admin events and webhooks.",
        AdminRole::ViewIdentityProviders => "Sees identity providers.",
        AdminRole::ViewOrganizations => "Sees organizations.",
        AdminRole::ViewRealm => "Sees the realm's settings, flows and roles.",
        AdminRole::ViewUsers => "Sees users and groups.",
    }
}
