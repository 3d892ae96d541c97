//! Fine-grained admin permissions: what policies grant an administrator beyond their admin roles.
#![allow(unused, clippy::todo, clippy::pedantic, reason = "SEAM")]

mod check;
mod editors;
pub mod schema;
mod switches;
mod trial;

pub use self::check::{
    Check, ClientAction, GroupAction, Listing, OrganizationAction, RoleAction, UserAction, Visible,
};
pub use self::switches::{ManagementPermissions, Protected};
use crate::{
    ClientView, Core, Error, RealmView, UserRecord,
    admin::actor::{AdminRoles, Principal},
};

/// The policies that apply to one administrator in one realm, in either version.
#[derive(Clone, Debug)]
pub struct Grants {}

impl Grants {
    /// Whether an administrator with these roles passes the check, by a role or by a permission: the `can…` methods of
    /// Keycloak's evaluators. An evaluation that fails denies.
    pub fn allows(&self, realm: &RealmView, roles: AdminRoles, check: Check<'_>) -> bool {
        todo!()
    }

    /// Returns the entities that a list shows. It agrees with [`Self::allows`] for the action `View`.
    pub fn visible(&self, realm: &RealmView, roles: AdminRoles, listing: Listing) -> Visible {
        todo!()
    }
}

impl Core {
    /// Whether version 2 is in use in a realm.
    pub fn admin_permissions_enabled(&self, realm: &keyraft_model::Realm) -> bool {
        self.features().admin_permissions == Some(crate::features::AdminPermissions::V2)
            && realm.extra.get(schema::SWITCH_FIELD).and_then(serde_json::Value::as_bool) == Some(true)
    }

    /// Returns an administrator's grants in `target`; `None` if no fine-grained permission can apply there.
    pub(crate) async fn grants(
        &self,
        principal: &Principal,
        target: &RealmView,
    ) -> Result<Option<Grants>, Error> {
        todo!()
    }

    /// Whether `client` has the `token-exchange` permission of `target`: Keycloak's `ClientPermissions.canExchangeTo`.
    pub async fn may_exchange_to_client(
        &self,
        realm: &RealmView,
        client: &ClientView,
        target: &ClientView,
    ) -> Result<bool, Error> {
        todo!()
    }

    /// Whether `client` has the `token-exchange` permission of an identity provider.
    pub async fn may_exchange_with_provider(
        &self,
        realm: &RealmView,
        client: &ClientView,
        alias: &str,
    ) -> Result<bool, Error> {
        todo!()
    }

    /// Whether `user` may be impersonated in a token exchange through `client`, by `impersonator` or else by the client
    /// itself: Keycloak's `canImpersonate(user, client)` and `canClientImpersonate`. A user with admin permissions that
    /// the impersonator lacks may not.
    pub async fn may_impersonate_by_exchange(
        &self,
        realm: &RealmView,
        impersonator: Option<&Principal>,
        client: &ClientView,
        user: &UserRecord,
    ) -> Result<bool, Error> {
        todo!()
    }
}
