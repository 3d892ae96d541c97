//! Lists a realm's entities for the admin API. Pages are read from the database, never from a cache.

mod filtered;
mod visible;

use std::collections::HashSet;

use keyraft_model::{Client, ClientUuid, RealmId, User, UserId, credential_type};
pub use keyraft_store::realm_lists::RealmSummary;
use keyraft_store::{RealmParts, clients, credentials, realm_lists, realm_parts, realms, users};

use super::{Administration, users::UserQuery};
use crate::{
    Error, RealmView,
    identity::actor::{Actor, Resource},
    realm::{admin_roles::Permission, federation, group_index::Groups},
};
pub(crate) fn values<T>(found: Vec<keyraft_store::Versioned<T>>) -> Vec<T> {
    found.into_iter().map(|found| found.value).collect()
}

/// A realm with no parts but its default role and its default groups with their ancestors.
fn only_defaults(parts: RealmParts) -> RealmParts {
    let RealmParts { realm, ver, roles, groups, .. } = parts;
    let tree = Groups::new(groups);
    let groups = realm.default_groups.iter().flat_map(|id| tree.with_ancestors(id)).cloned().collect();
    let roles = roles.into_iter().filter(|role| role.id == realm.default_role).collect();
    RealmParts { realm, ver, roles, groups, ..RealmParts::default() }
}

impl Administration<'_> {
    /// The realms that the actor administers, by name, in non-empty pages for [`Self::list_realm_settings`].
    ///
    /// # Errors
    /// [`Error::Unavailable`].
    pub async fn list_realms(&self, actor: &Actor) -> Result<Vec<Vec<RealmSummary>>, Error> {
        /// The number of realms whose settings are read at a time.
        const PAGE: usize = 50;
        // Pages are cut before filtering, because the settings are read by a range of names.
        let administered = |page: &[RealmSummary]| -> Vec<_> {
            page.iter().filter(|realm| actor.has_in(&realm.id, Permission::AnyAdmin)).cloned().collect()
        };
        let all = self.list_realm_summaries().await?;
        Ok(all.chunks(PAGE).map(administered).filter(|page| !page.is_empty()).collect())
    }

    /// Views of the realms on a page whose settings the actor may view, without those deleted since they were listed.
    ///
    /// A view is only guaranteed to have the realm's settings, default role and default groups. None is cached.
    ///
    /// # Errors
    /// [`Error::Unavailable`].
    pub async fn list_realm_settings(
        &self,
        actor: &Actor,
        page: &[RealmSummary],
    ) -> Result<Vec<RealmView>, Error> {
        let listed: Vec<_> =
            page.iter().filter(|realm| actor.has_in(&realm.id, Permission::ViewRealm)).collect();
        let (Some(first), Some(last)) = (listed.first(), listed.last()) else { return Ok(Vec::new()) };
        let mut found = realm_lists::settings(&self.store, &first.realm, &last.realm).await?;
        let mut views = Vec::with_capacity(listed.len());
        for RealmSummary { id, .. } in listed {
            let is_enough = |parts: &RealmParts| {
                parts.realm.default_groups.is_empty()
                    && parts.roles.iter().any(|role| role.id == parts.realm.default_role)
            };
            let parts = match found.remove(id).filter(is_enough) {
                Some(parts) => Some(parts),
                None => realm_parts::load(&self.store, id).await?.map(only_defaults),
            };
            views.extend(parts.map(RealmView::of));
        }
        Ok(views)
    }

    /// The names of all realms, in their order.
    ///
    /// # Errors
    /// [`Error::Unavailable`].
    pub async fn list_realm_names(&self) -> Result<Vec<String>, Error> {
        Ok(realms::names(&self.store).await?.into_iter().map(|(_, name)| name).collect())
    }

    /// Lists a page of the matching users whom the caller may view, by username.
    ///
    /// # Errors
    /// [`Error::Denied`], [`Error::Unavailable`].
    pub async fn list_users(
        &self,
        actor: &Actor,
        realm: &RealmView,
        query: &UserQuery,
        first: i64,
        max: Option<i64>,
    ) -> Result<Vec<User>, Error> {
        actor.require(realm, Permission::QueryUsers, Resource::AllUsers)?;
        let Some(query) = &actor.restrict(realm, query) else { return Ok(Vec::new()) };
        let max = max.unwrap_or(i64::MAX);
        if federation::has_providers(realm) {
            return Box::pin(self.list_with_directories(realm, query, first, max)).await;
        }
        Ok(values(users::search::search(&self.store, &realm.id, query, first, max).await?))
    }

    /// Counts the matching users whom the caller may view.
    ///
    /// # Errors
    /// [`Error::Denied`], [`Error::Unavailable`].
    pub async fn count_users(
        &self,
        actor: &Actor,
        realm: &RealmView,
        query: &UserQuery,
    ) -> Result<i64, Error> {
        actor.require(realm, Permission::QueryUsers, Resource::AllUsers)?;
        let Some(query) = &actor.restrict(realm, query) else { return Ok(0) };
        let all = users::search::count(&self.store, &realm.id, query).await?;
        Ok((all - self.count_external_users(realm, query).await?).max(0))
    }

    /// Returns the ids of those of `users` who have an OTP credential (Keycloak's `totp`).
    ///
    /// # Errors
    /// [`Error::Denied`], [`Error::Unavailable`].
    pub async fn with_otp(
        &self,
        actor: &Actor,
        realm: &RealmView,
        users: &[User],
    ) -> Result<HashSet<UserId>, Error> {
        let ids: Vec<_> = users.iter().map(|user| &user.id).collect();
        self.require_view_users(actor, realm, &ids).await?;
        Ok(credentials::holders(&self.store, &realm.id, credential_type::OTP, &ids).await?)
    }

    /// Returns a page of clients sorted by `client_id`, optionally only those that contain `search`, ignoring case.
    ///
    /// # Errors
    /// [`Error::Unavailable`].
    pub async fn list_clients(
        &self,
        realm: &RealmView,
        search: Option<&str>,
        first: i64,
        max: Option<i64>,
    ) -> Result<Vec<Client>, Error> {
        Ok(values(clients::list(&self.store, &realm.id, search, first, max).await?))
    }

    /// Returns the clients that every user's list of applications shows (`alwaysDisplayInConsole`).
    ///
    /// # Errors
    /// [`Error::Unavailable`].
    pub async fn always_shown_clients(&self, realm: &RealmId) -> Result<Vec<Client>, Error> {
        Ok(clients::always_shown(&self.store, realm).await?)
    }

    /// Returns the ids of the browser and direct grant flows that clients use as overrides.
    ///
    /// # Errors
    /// [`Error::Unavailable`].
    pub async fn flows_of_clients(&self, realm: &RealmId) -> Result<Vec<String>, Error> {
        Ok(clients::flow_overrides(&self.store, realm).await?)
    }

    /// Returns the `client_id` of each of these clients that still exists.
    ///
    /// # Errors
    /// [`Error::Unavailable`].
    pub async fn client_ids(
        &self,
        realm: &RealmView,
        ids: impl IntoIterator<Item = ClientUuid> + Send,
    ) -> Result<std::collections::HashMap<ClientUuid, String>, Error> {
        let mut names = std::collections::HashMap::new();
        let ids: HashSet<_> = ids.into_iter().collect();
        let to_load: Vec<_> = ids.iter().collect();
        self.preload_clients(&realm.id, &to_load).await;
        for id in ids {
            if let Some(client) = self.client_by_id(realm, &id).await? {
                names.insert(id, client.client.client_id.clone());
            }
        }
        Ok(names)
    }
}
