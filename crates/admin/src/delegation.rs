//! Admits callers whom a fine-grained permission allows what their admin roles do not.

use keyraft_core::{
    RealmView,
    identity::actor::{Actor, AdminResource, EntityCollection, PermissionTarget},
};
use keyraft_gateway::Gateway;
use keyraft_macros::boxed_future;
use keyraft_model::RoleId;
use keyraft_realm::admin_roles::Permission;

use crate::{
    error::Error,
    routes::{Parameters, Route},
};

/// Whether a grant gives the route's permission on the entity in its path.
#[boxed_future]
pub(crate) async fn admits(
    gateway: &Gateway,
    realm: &RealmView,
    actor: &Actor,
    route: &Route,
    parameters: &Parameters,
) -> Result<bool, Error> {
    let Some(pattern) = route.path.strip_prefix("~/").filter(|_| actor.has_grants()) else {
        return Ok(false);
    };
    let value = |name: &str| parameters.get(name).map_or("", String::as_str);
    let (permission, target) = match pattern {
        "ui-ext/brute-force-user" => {
            (Permission::QueryUsers, PermissionTarget::Fixed(EntityCollection::Users))
        }
        "ui-ext/available-roles/{kind}/{id}" | "ui-ext/effective-roles/{kind}/{id}" => {
            let (view, _, target) = role_holder(value("kind"), value("id"));
            (view, target)
        }
        "ui-ext/role-mappings/{kind}/{id}" => {
            let role = realm.roles.find(&RoleId::from(value("id")));
            return Ok(role.is_some_and(|role| actor.may_view_role(realm, role)));
        }
        "ui-ext/role-mapping-delete/{type}/{id}" => {
            let (_, change, target) = role_holder(value("type"), value("id"));
            (change, target)
        }
        // Each row of a job checks its own user.
        _ if pattern.starts_with("user-jobs") => {
            (Permission::QueryUsers, PermissionTarget::Fixed(EntityCollection::Users))
        }
        _ => (route.permission, PermissionTarget::of(pattern, value)),
    };
    let PermissionTarget::User(id) = &target else {
        return Ok(actor.may(realm, permission, target.resource(None)));
    };
    let record = gateway.user(realm, id).await?;
    Ok(actor.may(
        realm,
        permission,
        record.as_deref().map_or(AdminResource::AllUsers, AdminResource::UserRecord),
    ))
}

/// The permissions to read and to change the roles of a holder that a `ui-ext` path names, and that holder.
fn role_holder(kind: &str, id: &str) -> (Permission, Permission, PermissionTarget) {
    use Permission as P;
    match kind {
        "users" => (P::ViewUsers, P::MapRoles, PermissionTarget::User(id.into())),
        "groups" => (P::ViewGroups, P::MapRoles, PermissionTarget::Group(id.into())),
        "clients" => (P::ViewClients, P::ManageClients, PermissionTarget::Client(id.into())),
        "clientScopes" => {
            (P::ViewClients, P::ManageClients, PermissionTarget::Fixed(EntityCollection::Clients))
        }
        _ => (P::ViewRealm, P::ManageRealm, PermissionTarget::Fixed(EntityCollection::Realm)),
    }
}
