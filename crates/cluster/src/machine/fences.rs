//! Fences, which end many sessions with a single log entry.
//!
//! A fence ends every session in its scope that started before it. The scope is a realm, a user, a client, or
//! one client of one user.
//!
//! Every read and command checks the fences, so a fence takes effect immediately. A *sweep* then removes the
//! ended objects from memory, a bounded number with each log entry.
//!
//! Setting a fence advances the clock by a millisecond. So everything with a time up to and including the
//! fence's started before it, and no two fences have the same time.
//!
//! If sessions are persisted, a fence has a row in the database too, which ends the sessions that are not in
//! memory. The fence is kept in memory at least until that row is written.

use std::collections::BTreeMap;

use keyraft_model::{ClientUuid, DurationMs, RealmId, UnixMs, UserId};
use serde::{Deserialize, Serialize};

use crate::{
    command::FenceScope,
    handle::Sid,
    row::LogVersion,
    session::{ClientSession, SessionKind, UserSession},
};

/// All fences and their sweeps.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Fences {
    by_scope: BTreeMap<(FenceScope, SessionKind), Fence>,
    /// The keys of `by_scope`, ordered by the time of their fences. No two fences have the same millisecond.
    by_time: BTreeMap<UnixMs, (FenceScope, SessionKind)>,
    /// The progress of each sweep that is not finished yet.
    sweeps: BTreeMap<(FenceScope, SessionKind), Cursor>,
}

/// One fence.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Fence {
    /// Everything that started up to this time is ended.
    pub(crate) at: UnixMs,
    /// The entry that set it.
    pub(crate) version: LogVersion,
    /// Whether its row has yet to be written to the database.
    pub(crate) is_dirty: bool,
}

/// The progress of a sweep.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Cursor {
    /// The slot, a shard of the state, that the sweep works on.
    pub(crate) slot: u16,
    /// The position at which the sweep continues within that slot; `None` at the slot's start.
    ///
    /// It is the key, in the slot's index by user, of the last session that the sweep visited in the scope's
    /// realm. The four bytes are the tag, a short hash, of that session's user.
    pub(crate) after: Option<([u8; 4], SessionKind, Sid)>,
}

impl Fences {
    /// The time for which a fence is kept at least, counted from when it was set.
    ///
    /// A fence also ends logins in progress, which are not in the state and so cannot be swept. This time
    /// exceeds the lifetime of any of them.
    pub(crate) const MEMORY: DurationMs = DurationMs(24 * 3_600_000);

    /// Whether there is none at all.
    pub(crate) fn is_empty(&self) -> bool {
        self.by_scope.is_empty()
    }

    /// Sets a fence and starts its sweep at `slot`; returns the one it replaces.
    pub(crate) fn set(&mut self, key: (FenceScope, SessionKind), fence: Fence, slot: u16) -> Option<Fence> {
        self.sweeps.insert(key.clone(), Cursor { slot, after: None });
        self.by_time.insert(fence.at, key.clone());
        let old = self.by_scope.insert(key, fence);
        if let Some(old) = old {
            self.by_time.remove(&old.at);
        }
        old
    }

    /// Returns the sweep to work on next.
    pub(crate) fn next_sweep(&self) -> Option<((FenceScope, SessionKind), Cursor)> {
        self.sweeps.first_key_value().map(|(key, cursor)| (key.clone(), cursor.clone()))
    }

    /// Records the progress of a sweep; `None` if it is done.
    pub(crate) fn swept(&mut self, key: &(FenceScope, SessionKind), cursor: Option<Cursor>) {
        match cursor {
            Some(cursor) => drop(self.sweeps.insert(key.clone(), cursor)),
            None => drop(self.sweeps.remove(key)),
        }
    }

    /// Returns the time of the oldest fence if it can be removed.
    fn oldest_done(&self, now: UnixMs) -> Option<UnixMs> {
        let (at, key) = self.by_time.first_key_value()?;
        let is_dirty = self.by_scope.get(key).is_some_and(|fence| fence.is_dirty);
        let is_needed = is_dirty || self.sweeps.contains_key(key) || at.plus(Self::MEMORY) > now;
        (!is_needed).then_some(*at)
    }

    /// Removes one fence that is swept, written and old, and returns whether there was one.
    pub(crate) fn forget_one(&mut self, now: UnixMs) -> bool {
        let oldest = self.oldest_done(now).and_then(|at| self.by_time.remove(&at));
        oldest.is_some_and(|key| self.by_scope.remove(&key).is_some())
    }

    /// Whether a fence exists, is swept and written, and concerns one user.
    ///
    /// Fences of realms and clients are few, so they are never evicted.
    pub(crate) fn is_evictable(&self, key: &(FenceScope, SessionKind)) -> bool {
        let (scope, _) = key;
        let is_written = self.by_scope.get(key).is_some_and(|fence| !fence.is_dirty);
        scope.user().is_some() && is_written && !self.sweeps.contains_key(key)
    }

    /// Iterates over the keys of the fences, oldest first.
    pub(crate) fn oldest_first(&self) -> impl Iterator<Item = &(FenceScope, SessionKind)> {
        self.by_time.values()
    }

    /// Removes a fence whose sweep is done, and returns it.
    pub(crate) fn remove(&mut self, key: &(FenceScope, SessionKind)) -> Option<Fence> {
        let fence = self.by_scope.remove(key)?;
        self.by_time.remove(&fence.at);
        Some(fence)
    }

    /// Removes the fences of a realm with their sweeps, and returns them.
    pub(crate) fn remove_of_realm(&mut self, realm: &RealmId) -> Vec<((FenceScope, SessionKind), Fence)> {
        let of_realm = self.iter().filter(|((scope, _), _)| scope.realm() == realm);
        let removed: Vec<_> = of_realm.map(|(key, fence)| (key.clone(), *fence)).collect();
        for (key, fence) in &removed {
            self.by_scope.remove(key);
            self.by_time.remove(&fence.at);
            self.sweeps.remove(key);
        }
        removed
    }

    /// Whether the oldest fence is swept, written and old, so that [`Self::forget_one`] would remove it.
    pub(crate) fn is_due(&self, now: UnixMs) -> bool {
        self.oldest_done(now).is_some()
    }

    /// Whether the maps may still hold sessions of this realm and kind that a fence has ended.
    ///
    /// A fence that names a client counts only if that client is `client`.
    pub(crate) fn is_sweeping(
        &self,
        realm: &RealmId,
        kind: SessionKind,
        client: Option<&ClientUuid>,
    ) -> bool {
        self.sweeps.keys().any(|(scope, swept)| {
            let concerns_client = scope.client().is_none() || scope.client() == client;
            scope.realm() == realm && *swept == kind && concerns_client
        })
    }

    /// Whether a fence ends this user session.
    pub(crate) fn ends_session(&self, session: &UserSession) -> bool {
        self.ends_user(&session.realm, &session.user, session.kind, session.started)
    }

    /// Whether a fence on the user or their realm ends something that started at `began`.
    pub(crate) fn ends_user(&self, realm: &RealmId, user: &UserId, kind: SessionKind, began: UnixMs) -> bool {
        // This only saves building the keys below, which clones their ids.
        if self.is_empty() {
            return false;
        }

        self.ends(FenceScope::Realm(realm.clone()), kind, began)
            || self.ends(FenceScope::User(realm.clone(), user.clone()), kind, began)
    }

    /// Whether a fence on its client ends this client session.
    pub(crate) fn ends_client(
        &self,
        session: &UserSession,
        client: &ClientUuid,
        client_session: &ClientSession,
    ) -> bool {
        self.ends_client_at_user(&session.realm, &session.user, client, session.kind, client_session.started)
    }

    /// Whether a fence on the client ends something of this user that started at `began`.
    pub(crate) fn ends_client_at_user(
        &self,
        realm: &RealmId,
        user: &UserId,
        client: &ClientUuid,
        kind: SessionKind,
        began: UnixMs,
    ) -> bool {
        if self.is_empty() {
            return false;
        }

        self.ends(FenceScope::Client(realm.clone(), client.clone()), kind, began)
            || self.ends(FenceScope::ClientAtUser(realm.clone(), user.clone(), client.clone()), kind, began)
    }

    fn ends(&self, scope: FenceScope, kind: SessionKind, began: UnixMs) -> bool {
        self.by_scope.get(&(scope, kind)).is_some_and(|fence| began <= fence.at)
    }

    /// Returns a fence.
    pub(crate) fn get(&self, key: &(FenceScope, SessionKind)) -> Option<&Fence> {
        self.by_scope.get(key)
    }

    /// Returns a fence for updating its row status.
    pub(crate) fn get_mut(&mut self, key: &(FenceScope, SessionKind)) -> Option<&mut Fence> {
        self.by_scope.get_mut(key)
    }

    /// Iterates over all fences.
    pub(crate) fn iter(&self) -> impl Iterator<Item = (&(FenceScope, SessionKind), &Fence)> {
        self.by_scope.iter()
    }
}

impl FenceScope {
    /// Returns the realm of the scope.
    pub fn realm(&self) -> &RealmId {
        match self {
            Self::Realm(realm)
            | Self::User(realm, _)
            | Self::Client(realm, _)
            | Self::ClientAtUser(realm, _, _) => realm,
        }
    }

    /// Returns the user of the scope, if it has one.
    pub fn user(&self) -> Option<&UserId> {
        match self {
            Self::User(_, user) | Self::ClientAtUser(_, user, _) => Some(user),
            Self::Realm(_) | Self::Client(..) => None,
        }
    }

    /// Returns the client of the scope, if it has one.
    pub fn client(&self) -> Option<&ClientUuid> {
        match self {
            Self::Client(_, client) | Self::ClientAtUser(_, _, client) => Some(client),
            Self::Realm(_) | Self::User(..) => None,
        }
    }
}
