//! The admin roles of a realm, and the privileges that follow from them.

mod permission;
mod principal;
pub(crate) mod privileges;

use std::{collections::HashMap, sync::Arc};

use keyraft_model::{ClientUuid, RealmId, RoleId};

use self::privileges::{Privilege, Recent};
pub use self::{
    permission::{AdminRole, AdminRoles, Permission},
    principal::Principal,
    privileges::Privileges,
};
use crate::RealmView;

/// The realm whose administrators may administer every realm.
pub const MASTER: &str = "master";

/// The client that holds the admin roles for its own realm.
pub const REALM_MANAGEMENT: &str = "realm-management";

/// The admin roles of one version of a realm. In `master` they cover every realm.
#[derive(Debug)]
pub struct Management {
    /// The management client for each administered realm.
    pub(crate) clients: Vec<(RealmId, ClientUuid)>,
    /// The privilege of each admin role.
    pub(crate) admin_roles: Arc<HashMap<RoleId, Privilege>>,
    pub(crate) recent: Recent,
}

/// The privilege of each admin role of `realm`, given its management clients.
pub(crate) fn admin_roles(
    realm: &RealmView,
    clients: &[(RealmId, ClientUuid)],
) -> HashMap<RoleId, Privilege> {
    let mut roles = HashMap::new();
    for (administered, client) in clients {
        for role in realm.roles.of(Some(client)) {
            if let Some(admin) = AdminRole::from_name(&role.name) {
                roles.insert(role.id.clone(), Privilege::Over(administered.clone(), admin));
            }
        }
    }
    if realm.name == MASTER {
        for (name, privilege) in [("admin", Privilege::Everything), ("create-realm", Privilege::CreateRealm)]
        {
            roles.extend(realm.roles.find_by_name(None, name).map(|role| (role.id.clone(), privilege)));
        }
    }
    roles
}
