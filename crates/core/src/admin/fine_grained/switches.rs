//! Reads and switches the permissions of version 1: the `management/permissions` endpoints.
#![allow(unused, clippy::todo, clippy::pedantic, reason = "SEAM")]

use keyraft_model::{ClientUuid, GroupId, PolicyId, ResourceId, RoleId};

use crate::{Core, Error, RealmView, admin::actor::Actor};

/// Something that has permissions of version 1.
#[derive(Clone, Copy, Debug)]
pub enum Protected<'a> {
    /// All users.
    Users,
    /// A group.
    Group(&'a GroupId),
    /// A client.
    Client(&'a ClientUuid),
    /// A realm role or client role.
    Role(&'a RoleId),
    /// The identity provider with that alias.
    IdentityProvider(&'a str),
}

/// The permissions of something that has them switched on: Keycloak's `ManagementPermissionReference`.
#[derive(Clone, Debug)]
pub struct ManagementPermissions {
    /// The client whose resource server holds them: `realm-management`, or `master-realm`.
    pub client: ClientUuid,
    /// The resource.
    pub resource: ResourceId,
    /// The permission for each scope, in Keycloak's order.
    pub scope_permissions: Vec<(&'static str, PolicyId)>,
}

impl Core {
    /// Returns the permissions of version 1; `None` if they are switched off.
    ///
    /// # Errors
    /// [`Error::Denied`]; [`Error::NotFound`], also if the server does not run version 1.
    pub async fn management_permissions(
        &self,
        actor: &Actor,
        realm: &RealmView,
        protected: Protected<'_>,
    ) -> Result<Option<ManagementPermissions>, Error> {
        todo!()
    }

    /// Creates or deletes the permissions of version 1, and returns them.
    ///
    /// # Errors
    /// [`Error::Denied`]; [`Error::NotFound`], also if the server does not run version 1.
    pub async fn switch_management_permissions(
        &self,
        actor: &Actor,
        realm: &RealmView,
        protected: Protected<'_>,
        is_enabled: bool,
    ) -> Result<Option<ManagementPermissions>, Error> {
        todo!()
    }
}
