//! Reads of the live objects in the maps, as of the moment the view was taken or later.
//!
//! A view holds no copy and no lock: each call reads the current state, which is never older than the view. Expired and
//! ended objects are omitted, whether or not they have been dropped yet. Lists and counts are in `view/lists.rs`, and
//! database status is in `view/stored.rs`.
//!
//! Expiry times are compared with the view's own time. The log's clock moves only with an entry, so it is up
//! to half a second behind on a quiet cluster. The exception is the markers of used single-use values, which
//! expire by the log's clock, as they do for the commands that create them.
//!
//! A read lease lets a node read its own state for a short time without asking the leader. The epoch
//! increases each time the cluster loses its disks.

pub(crate) mod lists;
mod stored;

use std::{ops::Deref, sync::Arc};

use keyraft_model::{ClientUuid, RealmId, UnixMs, UserId};

use crate::{
    command::{
        CommandOutcome, DeviceRequest, HandleHash, LeaseState, LoginFailures, LogoutNotification, OnceKey,
        PendingKind, PollOutcome,
    },
    handle::Sid,
    maps::{
        device_codes, leases, login_failures, outbox, pending, pushed_requests, revocations, single_use,
        user_sessions,
    },
    session::{SessionKind, UserSession},
    shared::Shared,
};

/// A linearizable read; see [`crate::Cluster::view`].
#[derive(Clone)]
pub struct ClusterView(SessionView);

/// The part of the state that may be read under a lease; see [`crate::Cluster::leased_view`].
///
/// A command after which one of these reads rejects something that it accepted before must be listed in
/// `command/endings.rs`. The leader then waits for the holders of leases before it answers that command.
#[derive(Clone)]
pub struct SessionView {
    shared: Arc<Shared>,
    now: UnixMs,
    is_leased: bool,
}

/// The result of a session lookup.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Found {
    /// The session is live.
    Live(Arc<UserSession>),
    /// The session does not exist.
    Absent,
    /// The session is not in memory but may be in the database, so its row must be read.
    NotLoaded,
}

keyraft_model::redacted_debug!(ClusterView);
keyraft_model::redacted_debug!(SessionView: now, is_leased);

impl Deref for ClusterView {
    type Target = SessionView;

    fn deref(&self) -> &SessionView {
        &self.0
    }
}

impl From<ClusterView> for SessionView {
    fn from(view: ClusterView) -> Self {
        view.0
    }
}

impl SessionView {
    pub(crate) fn new(shared: Arc<Shared>, is_leased: bool) -> Self {
        let clock = shared.read().clock;
        let now = shared.time.now().max(clock);
        Self { shared, now, is_leased }
    }

    /// Whether the view rests on a read lease.
    ///
    /// It may then lack a session that has just started, so it must not be the reason for a refusal.
    pub fn is_leased(&self) -> bool {
        self.is_leased
    }

    /// Returns the cluster's epoch.
    pub fn epoch(&self) -> u64 {
        self.shared.read().epoch.number
    }

    /// Returns the start of the epoch; `None` in the first. Single-use values issued up to then are rejected, and
    /// access tokens issued up to then are inactive.
    pub fn epoch_began(&self) -> Option<UnixMs> {
        self.shared.read().epoch.began
    }

    /// Returns the cluster's time when the view was taken, which is used for `iat`, `exp` and all other comparisons.
    pub fn now(&self) -> UnixMs {
        self.now
    }

    /// Returns a live session with its live clients. Also returns `None` if the session may be only in the database;
    /// see [`SessionView::find`].
    pub fn session(&self, sid: &str, kind: SessionKind) -> Option<Arc<UserSession>> {
        user_sessions::live(&self.shared.read(), Sid::parse(sid)?, kind, self.now).map(Arc::new)
    }

    /// Like [`SessionView::session`] for an ID whose slot bits, which name a shard of the state, are unknown.
    ///
    /// It costs one lookup in each slot.
    pub fn session_in_any_slot(&self, sid: &str, kind: SessionKind) -> Option<Arc<UserSession>> {
        let mut sids = Sid::parse(sid)?.in_every_slot();
        let state = self.shared.read();
        sids.find_map(|sid| user_sessions::live(&state, sid, kind, self.now)).map(Arc::new)
    }

    /// Looks up a live session, distinguishing a certain absence from a session that is not loaded.
    pub fn find(&self, sid: &str, kind: SessionKind) -> Found {
        let Some(sid) = Sid::parse(sid) else { return Found::Absent };
        match user_sessions::find(&self.shared.read(), sid, kind, self.now) {
            Ok(session) => Found::Live(Arc::new(session)),
            Err(user_sessions::Missing::Gone) => Found::Absent,
            Err(user_sessions::Missing::NotLoaded(_)) => Found::NotLoaded,
        }
    }

    /// Whether an access token was revoked.
    pub fn is_revoked(&self, realm: &RealmId, jti: &str) -> bool {
        revocations::is_revoked(&self.shared.read(), realm, jti, self.now)
    }
}

impl ClusterView {
    pub(crate) fn new(shared: Arc<Shared>) -> Self {
        let is_leased = false;
        Self(SessionView::new(shared, is_leased))
    }

    /// Whether this user's login in progress was already completed, which makes its form stale.
    pub fn is_login_taken(&self, realm: &RealmId, user: &UserId, id: &str) -> bool {
        single_use::is_login_taken(&self.shared.read(), realm, user, id)
    }

    /// Whether a login in progress whose first credential was verified at this time has been ended, for example by a
    /// logout of all the user's sessions.
    pub fn is_authentication_void(&self, realm: &RealmId, user: &UserId, proven: UnixMs) -> bool {
        user_sessions::is_authentication_void(&self.shared.read(), realm, user, proven)
    }

    /// Whether the access that a user gave a client at this time has been ended, by a revocation of their consent
    /// or in one of the ways of [`Self::is_authentication_void`].
    pub fn is_client_access_void(
        &self,
        realm: &RealmId,
        user: &UserId,
        client: &ClientUuid,
        given: UnixMs,
    ) -> bool {
        let state = self.shared.read();
        user_sessions::is_authentication_void(&state, realm, user, given)
            || state.fences.ends_client_at_user(realm, user, client, SessionKind::Online, given)
    }

    /// Whether a single-use value was consumed.
    pub fn is_taken(&self, key: &OnceKey) -> bool {
        single_use::is_key_taken(&self.shared.read(), key)
    }

    /// Returns a user's current login failures, if any.
    pub fn failures(&self, realm: &RealmId, user: &UserId) -> Option<LoginFailures> {
        login_failures::current(&self.shared.read(), realm, user, self.now).map(|failures| failures.value)
    }

    /// Returns the users of a realm for whom login failures are recorded, which may have lapsed.
    pub fn users_with_failures(&self, realm: &RealmId) -> Vec<UserId> {
        login_failures::users(&self.shared.read(), realm)
    }

    /// Returns data stored for a login in progress.
    pub fn pending(&self, realm: &RealmId, id: &str, kind: PendingKind) -> Option<Vec<u8>> {
        pending::peek(&self.shared.read(), realm, id, kind, self.now).map(<[u8]>::to_vec)
    }

    /// Returns the device authorization request for a user code while it is pending.
    pub fn device_request(&self, realm: &RealmId, user_code: &HandleHash) -> Option<DeviceRequest> {
        device_codes::request(&self.shared.read(), realm, user_code, self.now)
    }

    /// Returns the response that a device's poll would get, without consuming anything.
    pub fn device_answer(&self, slot: u16, device_code: &HandleHash, client: &ClientUuid) -> PollOutcome {
        let decision = device_codes::poll_at(&self.shared.read(), slot, device_code, client, self.now);
        if let CommandOutcome::Polled(polled) = decision.outcome { polled } else { PollOutcome::Unknown }
    }

    /// Returns this client's pushed request and the time at which it was stored, without consuming it.
    pub fn pushed_request(
        &self,
        realm: &RealmId,
        handle: &str,
        client: &ClientUuid,
    ) -> Option<(Vec<u8>, UnixMs)> {
        let state = self.shared.read();
        let pushed = pushed_requests::peek(&state, realm, handle, client, self.now)?;
        Some((pushed.value.clone(), pushed.issued))
    }

    /// Returns the current lease on a job.
    pub fn lease(&self, job: &str) -> Option<LeaseState> {
        leases::current(&self.shared.read(), job, self.now)
    }

    /// Returns at most `max` logout notifications that are due, oldest first.
    pub fn notifications_due(&self, max: usize) -> Vec<LogoutNotification> {
        outbox::due(&self.shared.read(), self.now).take(max).map(|entry| entry.notification.clone()).collect()
    }
}
