//! Finds a session by the id that applications know, and that id by the internal one.

use std::sync::Arc;

use keyraft_cluster::{
    ClusterView, SessionView,
    command::SessionUse,
    handle,
    session::{InternalSid, SessionKind, UserSession},
};
use keyraft_macros::boxed_future;
use keyraft_model::{RealmId, UserId};
use keyraft_store::migrated_sessions;

use super::ids::{self, public_sid};
use crate::{Core, Error, RealmView, auth::sessions::Sessions};

/// A session as a request names it.
#[derive(Clone, Copy, Debug)]
pub struct NamedSession<'a> {
    /// Its public or internal id.
    pub sid: &'a str,
    /// The id of its probable user. It only shortens the search.
    pub user: Option<&'a str>,
    /// Whether the credential is one that only a migrated session accepts.
    pub must_be_migrated: bool,
}

impl<'a> From<&'a str> for NamedSession<'a> {
    fn from(sid: &'a str) -> Self {
        Self { sid, user: None, must_be_migrated: false }
    }
}

impl<'a> From<&'a InternalSid> for NamedSession<'a> {
    fn from(sid: &'a InternalSid) -> Self {
        sid.expose().into()
    }
}

impl NamedSession<'_> {
    /// Whether the session may be stored under another id.
    fn may_be_renamed(&self, realm: &RealmView) -> bool {
        realm.is_migrated() && ids::is_keycloak_sid(self.sid) && !ids::has_mark(self.sid)
    }

    fn derived_sid(&self, realm: &RealmView) -> Option<String> {
        let user = self.user.filter(|_| self.may_be_renamed(realm))?;
        Some(ids::internal_sid(&realm.id, &UserId::from(user), self.sid))
    }

    fn accepts(&self, session: &UserSession) -> bool {
        !self.must_be_migrated || (ids::is_migrated(&session.sid) && public_sid(session).as_str() == self.sid)
    }
}

/// Returns the live session if a view has it under its own id, or under the one that follows from its user.
pub(in crate::auth) fn in_memory(
    view: &SessionView,
    realm: &RealmView,
    named: NamedSession<'_>,
    kind: SessionKind,
) -> Option<Arc<UserSession>> {
    let found = view.session(named.sid, kind).or_else(|| view.session(&named.derived_sid(realm)?, kind));
    found.filter(|session| named.accepts(session))
}

/// Returns the live session from memory or the database, with the view that contains it.
pub(in crate::auth) async fn find(
    sessions: &Sessions,
    realm: &RealmView,
    named: NamedSession<'_>,
    kind: SessionKind,
    used: Option<&SessionUse>,
) -> Result<(ClusterView, Option<Arc<UserSession>>), Error> {
    let (view, found) = if named.may_be_renamed(realm) {
        search(sessions, realm, named, kind, used).await?
    } else {
        sessions.cluster.find(named.sid, kind, used).await?
    };
    Ok((view, found.filter(|session| named.accepts(session))))
}

/// Tries the ids in an order that reads the lookup table only after every other way has failed.
#[boxed_future]
async fn search(
    sessions: &Sessions,
    realm: &RealmView,
    named: NamedSession<'_>,
    kind: SessionKind,
    used: Option<&SessionUse>,
) -> Result<(ClusterView, Option<Arc<UserSession>>), Error> {
    let view = sessions.view().await?;
    let cluster = &sessions.cluster;
    if let Some(session) = in_memory(&view, realm, named, kind) {
        return Ok((view, Some(session)));
    }
    // The online and the offline session share their ids.
    let other = if kind == SessionKind::Online { SessionKind::Offline } else { SessionKind::Online };
    if let Some(twin) = in_memory(&view, realm, named, other) {
        return Ok(cluster.find(twin.sid.expose(), kind, used).await?);
    }
    // An id outside the slot of its user is not one of ours.
    let slot = handle::slot_of_sid(named.sid);
    if let Some(sid) = named.derived_sid(realm).filter(|sid| handle::slot_of_sid(sid) != slot)
        && let found @ (_, Some(_)) = cluster.find(&sid, kind, used).await?
    {
        return Ok(found);
    }
    if let Some(session) = view.session_in_any_slot(&ids::in_slot(&realm.id, 0, named.sid), kind) {
        return Ok((view, Some(session)));
    }
    let own = cluster.find(named.sid, kind, used).await?;
    if let (None, Some(store)) = (&own.1, &sessions.store)
        && let Some(sid) = migrated_sessions::find_sid(store, &realm.id, named.sid).await?
    {
        return Ok(cluster.find(&sid, kind, used).await?);
    }
    Ok(own)
}

impl Core {
    /// Like [`public_sid`] for the internal id of an online session in this node's memory. Any other id stays as it is.
    pub fn public_sid_in_memory(&self, sid: &InternalSid) -> String {
        if ids::is_migrated(sid)
            && let Some(session) = self.cluster.local_view().session(sid.expose(), SessionKind::Online)
        {
            return public_sid(&session).to_string();
        }
        sid.expose().to_owned()
    }

    /// Like [`public_sid`] for the internal id of a session that ended up to a day ago.
    ///
    /// # Errors
    /// [`Error::Unavailable`], only for a migrated session.
    pub async fn public_sid_of_ended(&self, realm: &RealmId, sid: &InternalSid) -> Result<String, Error> {
        if ids::is_migrated(sid)
            && let Some(public) =
                migrated_sessions::find_keycloak_sid(&self.store, realm, sid.expose()).await?
        {
            return Ok(public);
        }
        Ok(sid.expose().to_owned())
    }
}
