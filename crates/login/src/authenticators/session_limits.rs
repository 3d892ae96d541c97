//! `user-session-limits`: limits a user's online sessions, per realm and per client.
//!
//! Keycloak acts when the step is reached. Keyraft refuses when the flow has succeeded, and ends old sessions after the
//! new one has started, so a login that fails later ends none.

use std::sync::Arc;

use keyraft_cluster::session::{InternalSid, SessionKind, UserSession};
use keyraft_core::{Core, Error, auth::migrated::public_sid};
use keyraft_model::{
    ClientUuid, Event, EventType, HasSettings as _, RealmId, UnixMs, UserId, setting::flow_config,
};

use super::Authenticate;
use crate::flow::{Context, FlowFailure, Outcome, tree::NodeId};

/// The configuration of one `user-session-limits` step.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SessionLimits {
    per_realm: Option<usize>,
    per_client: Option<usize>,
    ends_oldest: bool,
    message: Option<String>,
}

pub(super) struct UserSessionLimits;

impl Authenticate for UserSessionLimits {
    fn authenticate(&self, node: NodeId, context: &mut Context<'_>) -> Result<Outcome, FlowFailure> {
        let config = context.config(node);
        let broken = || FlowFailure::Broken(context.tree.nodes[node].name.to_owned());
        let limit = |setting| {
            let number: i64 = config.checked(setting).map_err(|_| broken())?;
            Ok::<_, FlowFailure>(usize::try_from(number).ok().filter(|limit| *limit > 0))
        };
        config.0.ok_or_else(broken)?;
        let limits = SessionLimits {
            per_realm: limit(flow_config::USER_REALM_LIMIT)?,
            per_client: limit(flow_config::USER_CLIENT_LIMIT)?,
            ends_oldest: config.get(flow_config::BEHAVIOR.key) == Some("Terminate oldest session"),
            message: config.filled(flow_config::ERROR_MESSAGE.key).map(str::to_owned),
        };
        // Keycloak ignores a limiter that comes before the user is known. Here it applies all the same.
        context.completion.session_limits.push(limits);
        Ok(Outcome::Success)
    }
}

/// A login to which session limits apply.
#[derive(Clone, Copy, Debug)]
pub struct LimitedLogin<'a> {
    /// The limits that the flow passed.
    pub limits: &'a [SessionLimits],
    /// The realm.
    pub realm: &'a RealmId,
    /// The user.
    pub user: &'a UserId,
    /// The client.
    pub client: &'a ClientUuid,
    /// The existing session that the login continues.
    pub joined: Option<&'a UserSession>,
}

impl LimitedLogin<'_> {
    /// Returns the failure for a reached limit that denies new sessions.
    pub async fn denial(&self, core: &Core) -> Result<Option<FlowFailure>, Error> {
        let others = self.other_sessions(core, false, None).await?;
        Ok(self.denial_among(&others))
    }

    /// Checks the limits again after the login has entered `session` at `now`, and undoes that if concurrent logins came first.
    pub async fn late_denial(
        &self,
        core: &Core,
        session: &UserSession,
        now: UnixMs,
    ) -> Result<Option<FlowFailure>, Error> {
        if self.limits.iter().all(|limits| limits.ends_oldest) {
            return Ok(None);
        }
        core.sessions.await_contemporaries(session).await?;
        let mut earlier = self.other_sessions(core, false, Some(&session.sid)).await?;
        earlier.retain(|other| {
            (other.clients.get(self.client).map_or(other.started, |held| held.started), &other.sid)
                < (now, &session.sid)
        });
        let denial = self.denial_among(&earlier);
        if denial.is_some() {
            core.sessions.end_client(&session.sid, session.kind, self.client, self.joined.is_none()).await?;
        }
        Ok(denial)
    }

    fn denial_among(&self, others: &[Arc<UserSession>]) -> Option<FlowFailure> {
        let reached =
            self.limits.iter().find(|limits| !limits.ends_oldest && !self.excess(limits, others).is_empty());
        reached.map(|limits| FlowFailure::TooManySessions(limits.message.clone()))
    }

    /// The sessions to end now that the session `sid` has started.
    pub async fn displaced(
        &self,
        core: &Core,
        sid: &InternalSid,
    ) -> Result<Vec<(InternalSid, SessionKind)>, Error> {
        let mut others = self.other_sessions(core, true, Some(sid)).await?;
        let mut displaced = Vec::new();
        for limits in self.limits.iter().filter(|limits| limits.ends_oldest) {
            let excess = self.excess(limits, &others);
            others.retain(|session| !excess.contains(&session.sid));
            displaced.extend(excess.into_iter().map(|sid| (sid, SessionKind::Online)));
        }
        Ok(displaced)
    }

    /// The `LOGOUT` event of a displaced session.
    pub fn logout_event(&self, session: &UserSession, client_id: &str, ip_address: String) -> Event {
        Event {
            kind: EventType::Logout.into(),
            realm_id: self.realm.clone(),
            client_id: Some(client_id.to_owned()),
            user_id: Some(self.user.to_string()),
            session_id: Some(public_sid(session).to_string()),
            ip_address: Some(ip_address),
            ..Event::default()
        }
    }

    /// The user's other sessions, least recently used first. They are read only if a limit of that behaviour exists.
    async fn other_sessions(
        &self,
        core: &Core,
        ends_oldest: bool,
        own: Option<&InternalSid>,
    ) -> Result<Vec<Arc<UserSession>>, Error> {
        if !self.limits.iter().any(|limits| limits.ends_oldest == ends_oldest) {
            return Ok(Vec::new());
        }
        let mut sessions = core.sessions.of_user(self.realm, self.user, &[SessionKind::Online]).await?;
        sessions.retain(|session| Some(&session.sid) != own);
        sessions.sort_by_key(|session| (session.last_use, session.started));
        Ok(sessions)
    }

    /// The ids of the oldest sessions that must end for this login to stay within the limits.
    fn excess(&self, limits: &SessionLimits, others: &[Arc<UserSession>]) -> Vec<InternalSid> {
        let has_client = |session: &UserSession| session.clients.get(self.client).is_some();
        let oldest = |mut sids: Vec<InternalSid>, limit: Option<usize>| {
            sids.truncate(limit.map_or(0, |limit| (sids.len() + 1).saturating_sub(limit)));
            sids
        };
        let of_client =
            others.iter().filter(|session| has_client(session)).map(|session| session.sid.clone());
        let mut excess =
            oldest(of_client.collect(), limits.per_client.filter(|_| !self.joined.is_some_and(has_client)));
        let rest =
            others.iter().map(|session| session.sid.clone()).filter(|sid| !excess.contains(sid)).collect();
        excess.extend(oldest(rest, limits.per_realm.filter(|_| self.joined.is_none())));
        excess
    }
}
