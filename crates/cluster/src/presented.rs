//! What can be told of an authorization code before it is redeemed. It decides nothing: only a command redeems.

use keyraft_model::{RealmId, UserId};

use crate::{
    Cluster, Error,
    command::Hash,
    machine::record::CodeState,
    maps::{codes, user_sessions},
    session::{Kind, Notes},
};

/// A code that somebody presents.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Presented {
    /// It was never issued, is over or burnt: redeeming it would change nothing.
    Unknown,
    /// It was redeemed before, or its session is not there.
    Spent,
    /// It was issued so, and this node knows of no use.
    Fresh {
        /// Where its user lives.
        realm: RealmId,
        /// Who signed in.
        user: UserId,
        /// What the authorization request said.
        notes: Notes,
    },
}

impl Cluster {
    /// Looks at the code of that session and SHA-256.
    ///
    /// What a code was issued for never changes, so a node that has it asks nobody. Only "unknown" needs the leader's word.
    ///
    /// # Errors
    /// As [`Cluster::view_of`].
    pub async fn presented(&self, sid: &str, hash: &Hash) -> Result<Presented, Error> {
        let mut presented = self.presented_here(sid, hash);
        if presented == Presented::Unknown {
            self.view().await?;
            presented = self.presented_here(sid, hash);
        }
        if presented == Presented::Spent {
            // Its session may have been evicted.
            self.view_of(sid, Kind::Online).await?;
            presented = self.presented_here(sid, hash);
        }
        Ok(presented)
    }

    fn presented_here(&self, sid: &str, hash: &Hash) -> Presented {
        let state = self.shared().read();
        let Some(code) = codes::find(&state, sid, hash) else { return Presented::Unknown };
        match (&code.state, user_sessions::live(&state, code.sid, Kind::Online, state.clock)) {
            (CodeState::Burnt, _) => Presented::Unknown,
            (CodeState::Fresh { notes, .. }, Some(session)) => {
                Presented::Fresh { realm: session.realm, user: session.user, notes: notes.clone() }
            }
            (CodeState::Fresh { .. }, None) | (CodeState::Redeemed { .. }, _) => Presented::Spent,
        }
    }
}
