//! Lists and counts sessions for administrators, and for users on their own account.

use std::sync::Arc;

use keyraft_cluster::{
    backing::SessionOwner,
    session::{Kind, UserSession},
};
use keyraft_model::{ClientUuid, UserId};

use crate::{
    Core, Error, RealmView,
    admin::actor::{Actor, Permission, Resource},
};

impl Core {
    /// Lists a user's sessions of these kinds.
    ///
    /// # Errors
    /// [`Error::Denied`], [`Error::Unavailable`].
    pub async fn list_user_sessions(
        &self,
        actor: &Actor,
        realm: &RealmView,
        user: &UserId,
        kinds: &[Kind],
    ) -> Result<Vec<Arc<UserSession>>, Error> {
        actor.require_or_self(realm, Permission::ViewUsers, user)?;
        self.sessions.of_user(&realm.id, user, kinds).await
    }

    /// Lists a page (offset and size) of a client's sessions.
    ///
    /// # Errors
    /// [`Error::Denied`], [`Error::Unavailable`].
    pub async fn list_client_sessions(
        &self,
        actor: &Actor,
        realm: &RealmView,
        client: &ClientUuid,
        kind: Kind,
        page: (usize, usize),
    ) -> Result<Vec<Arc<UserSession>>, Error> {
        actor.require(realm, Permission::ViewClients, Resource::Client(client))?;
        self.sessions.page(&SessionOwner::Client(realm.id.clone(), client.clone()), kind, page).await
    }

    /// Lists a page (offset and size) of a realm's sessions, optionally only those of one client.
    ///
    /// # Errors
    /// [`Error::Denied`], [`Error::Unavailable`].
    pub async fn list_realm_sessions(
        &self,
        actor: &Actor,
        realm: &RealmView,
        client: Option<&ClientUuid>,
        kind: Kind,
        page: (usize, usize),
    ) -> Result<Vec<Arc<UserSession>>, Error> {
        actor.require(realm, Permission::ViewRealm, Resource::Realm)?;
        let id = realm.id.clone();
        let whose = match client {
            Some(client) => SessionOwner::Client(id, client.clone()),
            None => SessionOwner::Realm(id),
        };
        self.sessions.page(&whose, kind, page).await
    }

    /// Counts a client's sessions.
    ///
    /// # Errors
    /// [`Error::Denied`], [`Error::Unavailable`].
    pub async fn count_client_sessions(
        &self,
        actor: &Actor,
        realm: &RealmView,
        client: &ClientUuid,
        kind: Kind,
    ) -> Result<u64, Error> {
        actor.require(realm, Permission::ViewClients, Resource::Client(client))?;
        self.sessions.count_of_client(&realm.id, client, kind).await
    }

    /// Lists the clients that have sessions, each with its numbers of online and offline sessions.
    ///
    /// # Errors
    /// [`Error::Denied`], [`Error::Unavailable`].
    pub async fn client_session_stats(
        &self,
        actor: &Actor,
        realm: &RealmView,
    ) -> Result<Vec<(ClientUuid, u64, u64)>, Error> {
        actor.require(realm, Permission::ViewRealm, Resource::Realm)?;
        self.sessions.client_session_stats(&realm.id).await
    }
}
