//! Lists and counts of sessions.

use std::{collections::BTreeSet, sync::Arc};

use keyraft_model::{ClientUuid, RealmId, UserId};

use super::ClusterView;
use crate::{
    handle::SLOTS,
    machine::State,
    maps::user_sessions,
    session::{SessionKind, UserSession},
};

impl ClusterView {
    /// Returns all live sessions of a user.
    pub fn sessions_of_user(
        &self,
        realm: &RealmId,
        user: &UserId,
        kind: SessionKind,
    ) -> Vec<Arc<UserSession>> {
        let state = self.shared.read();
        user_sessions::of_user(&state, realm, user, kind, self.now).map(Arc::new).collect()
    }

    /// Returns all live sessions that include a client. Prefer [`ClusterView::page_of_client`] if there may be many.
    pub fn sessions_of_client(
        &self,
        realm: &RealmId,
        client: &ClientUuid,
        kind: SessionKind,
    ) -> Vec<Arc<UserSession>> {
        self.page_of_client(realm, client, kind, 0, usize::MAX)
    }

    /// Returns `max` live sessions that include a client, starting at `first`, in a stable order.
    pub fn page_of_client(
        &self,
        realm: &RealmId,
        client: &ClientUuid,
        kind: SessionKind,
        first: usize,
        max: usize,
    ) -> Vec<Arc<UserSession>> {
        let state = self.shared.read();
        let numbers = state.names.find(realm.as_str()).zip(state.names.find(client.as_str()));
        let Some((of_realm, of_client)) = numbers else { return Vec::new() };
        let keys = (0..SLOTS).flat_map(|slot| state.slot(slot).sessions_of_client(of_realm, of_client));
        keys.filter(|key| key.1 == kind)
            .filter_map(|(sid, _)| user_sessions::live(&state, sid, kind, self.now))
            .filter(|session| session.clients.contains_key(client))
            .skip(first)
            .take(max)
            .map(Arc::new)
            .collect()
    }

    /// Returns `max` live sessions of a realm, starting at `first`, in a stable order.
    pub fn page_of_realm(
        &self,
        realm: &RealmId,
        kind: SessionKind,
        first: usize,
        max: usize,
    ) -> Vec<Arc<UserSession>> {
        let state = self.shared.read();
        self.of_realm(&state, realm, kind).skip(first).take(max).map(Arc::new).collect()
    }

    /// Returns all live sessions of a realm. Prefer [`ClusterView::page_of_realm`] if there may be many.
    pub fn sessions_of_realm(&self, realm: &RealmId, kind: SessionKind) -> Vec<Arc<UserSession>> {
        self.page_of_realm(realm, kind, 0, usize::MAX)
    }

    fn of_realm<'a>(
        &self,
        state: &'a State,
        realm: &RealmId,
        kind: SessionKind,
    ) -> impl Iterator<Item = UserSession> + use<'a> {
        let now = self.now;
        let number = state.names.find(realm.as_str());
        number
            .into_iter()
            .flat_map(move |realm| (0..SLOTS).flat_map(move |slot| state.slot(slot).sessions_of_realm(realm)))
            .filter(move |key| key.1 == kind)
            .filter_map(move |(sid, kind)| user_sessions::live(state, sid, kind, now))
    }

    /// The users of a realm who have a live session in memory, each once. The state is locked for one slot at a time.
    pub fn signed_in_users(&self, realm: &RealmId) -> impl Iterator<Item = UserId> {
        let has_sessions = {
            let state = self.shared.read();
            let count = |number, kind| state.counters.of_realm(number, kind);
            let number = state.names.find(realm.as_str());
            number.is_some_and(|number| {
                count(number, SessionKind::Online) + count(number, SessionKind::Offline) > 0
            })
        };
        (0..if has_sessions { SLOTS } else { 0 }).flat_map(move |slot| {
            let state = self.shared.read();
            let number = state.names.find(realm.as_str());
            let keys = number.into_iter().flat_map(|number| state.slot(slot).sessions_of_realm(number));
            let sessions = keys.filter_map(|(sid, kind)| user_sessions::live(&state, sid, kind, self.now));
            sessions.map(|session| session.user).collect::<BTreeSet<_>>()
        })
    }

    /// Counts the live sessions of a user.
    pub fn count_of_user(&self, realm: &RealmId, user: &UserId, kind: SessionKind) -> usize {
        self.sessions_of_user(realm, user, kind).len()
    }

    /// Counts the sessions that include a client.
    ///
    /// Uses counters, so it is cheap but may include sessions that have just expired. While a fence in the realm is
    /// being swept, the sessions themselves are counted.
    pub fn count_of_client(&self, realm: &RealmId, client: &ClientUuid, kind: SessionKind) -> u64 {
        let state = self.shared.read();
        if state.fences.is_sweeping(realm) {
            drop(state);
            return self.sessions_of_client(realm, client, kind).len() as u64;
        }
        let numbers = state.names.find(realm.as_str()).zip(state.names.find(client.as_str()));
        numbers.map_or(0, |(realm, client)| state.counters.of_client(realm, client, kind))
    }

    /// Counts the sessions of a realm, with the same accuracy as [`ClusterView::count_of_client`].
    pub fn count_of_realm(&self, realm: &RealmId, kind: SessionKind) -> u64 {
        let state = self.shared.read();
        if state.fences.is_sweeping(realm) {
            return self.of_realm(&state, realm, kind).count() as u64;
        }
        state.names.find(realm.as_str()).map_or(0, |realm| state.counters.of_realm(realm, kind))
    }

    /// Returns the online and offline session counts of every client of a realm that has sessions.
    pub fn client_session_stats(&self, realm: &RealmId) -> Vec<(ClientUuid, u64, u64)> {
        let mut clients: Vec<ClientUuid> = {
            let state = self.shared.read();
            let Some(number) = state.names.find(realm.as_str()) else { return Vec::new() };
            let numbers = state.counters.clients_of_realm(number);
            numbers.map(|(client, _)| state.names.text(client).into()).collect()
        };
        clients.sort_unstable();
        let exact = |client: &ClientUuid, kind| self.count_of_client(realm, client, kind);
        clients
            .into_iter()
            .map(|client| {
                let online = exact(&client, SessionKind::Online);
                let offline = exact(&client, SessionKind::Offline);
                (client, online, offline)
            })
            .filter(|(_, online, offline)| online + offline > 0)
            .collect()
    }
}
