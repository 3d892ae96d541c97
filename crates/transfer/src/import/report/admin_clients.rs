//! Reports the service accounts that a realm's new admin protections shut out of the admin API.

use keyraft_core::{RealmView, UserRecord};
use keyraft_model::Role;
use keyraft_realm::{admin_protections::SCOPE, admin_roles::MASTER, authz};

use crate::realm_data::RealmData;

/// Adds a line for each client whose service account has an admin role, and that lacks the scope.
pub(super) fn refused(data: &RealmData, unbuilt: &mut Vec<String>) {
    let realm = RealmView::of(data.parts.clone());
    let client = |id: &keyraft_model::ClientUuid| {
        data.clients.iter().map(|entry| &entry.client).find(|client| client.id == *id)
    };
    let is_admin_role = |role: &Role| {
        let owner = data.clients.iter().find(|entry| role.client.as_ref() == Some(&entry.client.id));
        owner.map(|entry| entry.client.client_id.as_str()).is_some_and(|name| {
            if realm.name == MASTER { name.ends_with("-realm") } else { name == "realm-management" }
        })
    };
    let scope = realm.scope_by_name(SCOPE).map(|scope| &scope.id);
    for account in &data.users {
        let Some(client) = account.user.service_account_client.as_ref().and_then(client) else { continue };
        let record = UserRecord {
            roles: account.roles.clone(),
            groups: account.groups.clone(),
            ..UserRecord::default()
        };
        if client.enabled
            && client.default_client_scopes.iter().all(|id| Some(id) != scope)
            && authz::held_roles(&realm, &record).into_iter().any(is_admin_role)
        {
            unbuilt.push(format!(
                "client {:?}: its service account has admin roles, and the admin API requires the client scope {SCOPE}",
                client.client_id
            ));
        }
    }
}
