//! Clients that got tokens in exchange for another's, and leave the online session when one of that client's is revoked.
//!
//! As in Keycloak, clients are remembered and not tokens: a session does not grow with each exchange. The notes are the
//! user session's, for a login replaces those of a client. Each says when the heir's part began, and so does not hold
//! for a later one.

use keyraft_model::ClientUuid;

use crate::{
    command::{Outcome, RevokeGrant, RevokedToken},
    handle::Sid,
    machine::{
        State,
        change::{Change, Decision},
    },
    maps::{
        clients, revocations,
        user_sessions::{self, Missing},
    },
    session::{Kind, UserSession},
};

fn name(giver: &ClientUuid, heir: &ClientUuid) -> String {
    format!("exchanged {giver} {heir}")
}

fn is_heir(session: &UserSession, giver: &ClientUuid, heir: &ClientUuid) -> bool {
    let noted = session.notes.get(&name(giver, heir)).and_then(|began| began.parse().ok());
    session.clients.get(heir).is_some_and(|held| noted == Some(held.started.0))
}

impl UserSession {
    /// Name and value of the note that `heir` exchanged a token of `giver`; `None` where none is needed.
    pub fn heir_note(&self, giver: &ClientUuid, heir: &ClientUuid) -> Option<(String, String)> {
        let held = self.clients.get(heir)?;
        let is_news = self.kind == Kind::Online && !is_heir(self, giver, heir);
        is_news.then(|| (name(giver, heir), held.started.0.to_string()))
    }
}

/// The heirs of a client, and theirs after them.
fn all<'a>(session: &'a UserSession, giver: &'a ClientUuid) -> Vec<&'a ClientUuid> {
    let (mut found, mut givers) = (Vec::new(), vec![giver]);
    while let Some(giver) = givers.pop() {
        for client in session.clients.keys() {
            if !found.contains(&client) && is_heir(session, giver, client) {
                found.push(client);
                givers.push(client);
            }
        }
    }
    found
}

/// Decides `RevokeGrant`. Heirs are looked for here: one that joined a moment ago is among them.
pub(crate) fn revoke(state: &State, revoke: &RevokeGrant) -> Decision {
    revoke_loaded(state, revoke).unwrap_or_else(|missing| missing.or(Outcome::NoSession))
}

fn revoke_loaded(state: &State, revoke: &RevokeGrant) -> Result<Decision, Missing> {
    let RevokeGrant { sid, client, token } = revoke;
    let find = |kind| match user_sessions::to_change(state, sid, kind) {
        Err(Missing::Gone) => Ok(None),
        found => found.map(Some),
    };
    let done = Outcome::Done { now: state.clock };
    let mut decision = match token {
        RevokedToken::Access(realm, jti, lifespan) => revocations::revoke(state, realm, jti, *lifespan),
        RevokedToken::Refresh(kind) => match find(*kind)?.filter(|(_, its)| its.clients.contains_key(client))
        {
            None => Decision::only(Outcome::NoSession),
            Some(_) if *kind == Kind::Online => Decision::only(done),
            Some((sid, offline)) => Decision::with(done, clients::without(sid, &offline, client, true)),
        },
    };
    if let Some((sid, online)) = find(Kind::Online)? {
        let is_refresh = matches!(token, RevokedToken::Refresh(_));
        let mut leaving = all(&online, client);
        leaving.extend((is_refresh && decision.outcome != Outcome::NoSession).then_some(client));
        decision.changes.extend(without(sid, &online, &leaving, is_refresh));
    }
    Ok(decision)
}

/// As [`clients::without`] for several; `None` where none of them has a part.
fn without(sid: Sid, session: &UserSession, leaving: &[&ClientUuid], or_session: bool) -> Option<Change> {
    let one = leaving.iter().find(|client| session.clients.contains_key(**client))?;
    let mut rest = session.clone();
    rest.clients.retain(|client, _| !leaving.contains(&client));
    Some(clients::without(sid, &rest, one, or_session))
}
