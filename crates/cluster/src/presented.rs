//! Inspects an authorization code before it is redeemed. This decides nothing; only a command redeems a code.

use keyraft_model::{RealmId, UserId};

use crate::{
    Cluster, Error,
    command::HandleHash,
    machine::record::{Code, CodeState},
    maps::{codes, user_sessions},
    session::{SessionKind, SessionNotes, UserSession},
};

/// The state of a presented authorization code.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum PresentedCode {
    /// It was never issued, has expired or was invalidated, so redeeming it would change nothing.
    Unknown,
    /// It was already redeemed, or its session does not exist.
    Spent,
    /// The client session that it was issued for has ended, while its user session goes on.
    Revoked,
    /// It was issued with these values, and this node has seen no use of it.
    Fresh {
        /// The user's realm.
        realm: RealmId,
        /// The user who signed in.
        user: UserId,
        /// The parameters of the authorization request.
        notes: SessionNotes,
        /// The notes of the user session.
        session_notes: SessionNotes,
    },
}

impl Cluster {
    /// Looks up a code by its session ID and SHA-256.
    ///
    /// A code's parameters never change, and a node with a read lease knows every revocation. So such a node
    /// need not ask the leader if it has the code. Only "unknown" must be confirmed, because it may lag behind.
    ///
    /// # Errors
    /// As [`Cluster::find`].
    pub async fn presented(&self, sid: &str, hash: &HandleHash) -> Result<PresentedCode, Error> {
        let knows_revocations = self.leased_view().is_some();
        let mut presented = self.presented_here(sid, hash);
        if presented == PresentedCode::Unknown || !knows_revocations {
            // Taking a view waits until this node has applied everything that is committed.
            self.view().await?;
            presented = self.presented_here(sid, hash);
        }
        if presented == PresentedCode::Spent {
            // The code may only look spent because its session was evicted. `find` loads the session.
            self.find(sid, SessionKind::Online, None).await?;
            presented = self.presented_here(sid, hash);
        }
        Ok(presented)
    }

    fn presented_here(&self, sid: &str, hash: &HandleHash) -> PresentedCode {
        let state = self.shared().read();
        let Some(code) = codes::find(&state, sid, hash) else { return PresentedCode::Unknown };
        match (&code.state, user_sessions::live(&state, code.sid, SessionKind::Online, state.clock)) {
            (CodeState::Burnt, _) => PresentedCode::Unknown,
            (CodeState::Fresh { .. }, Some(session)) if !has_client_session_of(code, &session) => {
                PresentedCode::Revoked
            }
            (CodeState::Fresh { notes, .. }, Some(session)) => PresentedCode::Fresh {
                realm: session.realm,
                user: session.user,
                notes: notes.clone(),
                session_notes: session.notes,
            },
            (CodeState::Fresh { .. }, None) | (CodeState::Redeemed { .. }, _) => PresentedCode::Spent,
        }
    }
}

/// Whether the session still has the client session that a code was issued for.
///
/// The command that issues a code also starts or renews that client session, so one that started later is another.
fn has_client_session_of(code: &Code, session: &UserSession) -> bool {
    session.clients.get(&code.client).is_some_and(|client_session| client_session.started <= code.issued)
}
