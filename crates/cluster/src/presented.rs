//! Inspects an authorization code before it is redeemed. This decides nothing; only a command redeems a code.

use keyraft_model::{RealmId, UserId};

use crate::{
    Cluster, Error,
    command::HandleHash,
    machine::record::CodeState,
    maps::{codes, user_sessions},
    session::{SessionKind, SessionNotes},
};

/// The state of a presented authorization code.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum PresentedCode {
    /// It was never issued, has expired or was invalidated, so redeeming it would change nothing.
    Unknown,
    /// It was already redeemed, or its session does not exist.
    Spent,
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
    /// A code's parameters never change, so a node that has the code needs no read round. Only "unknown" must be
    /// confirmed with the leader.
    ///
    /// # Errors
    /// As [`Cluster::find`].
    pub async fn presented(&self, sid: &str, hash: &HandleHash) -> Result<PresentedCode, Error> {
        let mut presented = self.presented_here(sid, hash);
        if presented == PresentedCode::Unknown {
            self.view().await?;
            presented = self.presented_here(sid, hash);
        }
        if presented == PresentedCode::Spent {
            // Its session may have been evicted.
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
