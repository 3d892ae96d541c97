//! Continues a chain of rotating refresh tokens whose latest rotations were lost with the Raft log.
//!
//! A stored chain names only the tokens that may come next. To tell a later token from a spent one, the `jti` of a
//! rotated token begins with its *position*: a time on the log's clock that grows along the chain and lies within the
//! epoch that issued it.

use keyraft_cluster::{
    command::{RotateRefresh, RotationOutcome},
    session::ClientSession,
};
use keyraft_crypto::random;
use keyraft_model::UnixMs;

use super::Sessions;
use crate::{Error, auth::migrated};

/// The highest position that fits into the first 48 bits of a UUID.
const POSITION_MAX: i64 = (1 << 48) - 1;

/// A verified refresh token, and what the cluster knows of its chain.
#[derive(Clone, Copy, Debug)]
pub struct ChainedToken<'a> {
    /// The id of its chain.
    pub reuse_id: &'a str,
    /// Its id.
    pub jti: &'a str,
    /// Its `iat`.
    pub issued: UnixMs,
    /// Its client session.
    pub held: &'a ClientSession,
    /// The start of the current epoch; `None` in the first.
    pub epoch_began: Option<UnixMs>,
}

impl<'a> ChainedToken<'a> {
    /// Returns the id under which its chain knows the token: its `jti`, unless Keycloak issued it.
    pub fn id_in_chain(&self) -> &'a str {
        let chain = self.held.chains.get(self.reuse_id).filter(|_| self.overtaken().is_none());
        chain.and_then(|chain| migrated::placeholder_for(chain, self.jti, self.issued)).unwrap_or(self.jti)
    }

    /// Whether using the token would be a replay, given `max_reuse` allowed uses after the first.
    pub fn is_spent(&self, max_reuse: u32) -> bool {
        self.held.chains.get(self.reuse_id).is_some_and(|chain| !chain.admits(self.id_in_chain(), max_reuse))
            && self.overtaken().is_none()
    }

    /// Whether the chain has reached this token and admits it. If not, the token is spent, or `held` lacks the rotation
    /// that issued it.
    pub fn is_expected(&self, max_reuse: u32) -> bool {
        match self.held.chains.get(self.reuse_id) {
            Some(chain) => chain.admits(self.id_in_chain(), max_reuse),
            // The first token of a chain has no position.
            None => position(self.jti).is_none(),
        }
    }

    /// Returns a `jti` for the token that replaces this one: a UUID of version 8 (RFC 9562 section 5.8).
    pub fn next_jti(&self) -> String {
        let newest = self.held.chains.get(self.reuse_id).and_then(|chain| newest_position(&chain.issued));
        let passed = newest.max(self.epoch_began).map_or(0, |time| time.0 + 1);
        jti_at(passed.max(self.held.last_use.0))
    }

    /// Returns a token that the chain expects, if a lost log issued this one after it.
    fn overtaken(&self) -> Option<&String> {
        let began = self.epoch_began.filter(|began| self.issued <= *began)?;
        let chain = self.held.chains.get(self.reuse_id).filter(|chain| !chain.admits(self.jti, u32::MAX))?;
        // Prevents replay: a token that the stored chain has passed is not later, and a rotation in this epoch moves
        // both the newest position and the last use beyond `began`.
        let is_later = match (position(self.jti), newest_position(&chain.issued)) {
            (Some(own), Some(newest)) => newest < own && own <= began,
            // Earlier releases issued random ids. The times are equal once this token has proved the last use.
            _ => self.held.last_use <= self.issued,
        };
        chain.issued.last().filter(|_| is_later && !migrated::awaits_keycloak_token(chain))
    }
}

impl Sessions {
    /// As [`Sessions::rotate`], after advancing the chain to `token` if the rotations that led to it were lost.
    ///
    /// # Errors
    /// As [`Sessions::rotate`].
    pub async fn rotate_from(
        &self,
        token: ChainedToken<'_>,
        rotate: RotateRefresh,
    ) -> Result<RotationOutcome, Error> {
        if let Some(expected) = token.overtaken() {
            // Prevents replay by a race: the expected token can be spent once, so only one request advances the chain.
            let presented = expected.clone();
            let next = token.jti.to_owned();
            let lost = RotateRefresh { presented, next, max_reuse: 0, ..rotate.clone() };
            match self.rotate(lost).await? {
                RotationOutcome::Rotated { .. } => {}
                refusal => return Ok(refusal),
            }
        }
        self.rotate(rotate).await
    }
}

fn jti_at(position: i64) -> String {
    let position = position.clamp(0, POSITION_MAX);
    format!("{:08x}-{:04x}-8{}", position >> 16, position & 0xffff, &random::uuid()[15..])
}

fn position(jti: &str) -> Option<UnixMs> {
    let high = u32::from_str_radix(jti.get(..8)?, 16).ok()?;
    let low = u16::from_str_radix(jti.get(9..13)?, 16).ok()?;
    (jti.get(13..15)? == "-8").then_some(UnixMs((i64::from(high) << 16) | i64::from(low)))
}

/// Returns the highest position; `None` unless every token has one.
fn newest_position(issued: &[String]) -> Option<UnixMs> {
    issued.iter().try_fold(UnixMs(0), |newest, jti| Some(newest.max(position(jti)?)))
}

#[cfg(test)]
mod tests {
    use keyraft_cluster::session::{RefreshChain, SessionNotes, SessionTimeouts};

    use super::*;

    const BEGAN: Option<UnixMs> = Some(UnixMs(9_000));

    fn expecting(jti: String, last_use: i64) -> ClientSession {
        let expires = UnixMs(i64::MAX);
        let chain = RefreshChain { jti: "used".to_owned(), uses: 1, issued: vec![jti], expires };
        ClientSession {
            started: UnixMs(0),
            last_use: UnixMs(last_use),
            expires,
            limits: SessionTimeouts::default(),
            scope: String::new(),
            redirect_uri: None,
            notes: SessionNotes::default(),
            chains: [("chain".to_owned(), chain)].into_iter().collect(),
        }
    }

    #[test]
    fn only_a_later_token_of_a_lost_epoch_overtakes_its_chain() {
        let old = random::uuid;
        let table = [
            ("later in the same second", jti_at(2_100), 2_500, jti_at(2_101), 2_000, BEGAN, false),
            ("another chain was used since", jti_at(2_100), 9_500, jti_at(3_000), 3_000, BEGAN, false),
            ("spent before the backup", jti_at(2_100), 2_500, jti_at(2_099), 2_000, BEGAN, true),
            ("a discarded sibling", jti_at(2_100), 2_500, jti_at(2_100), 2_000, BEGAN, true),
            ("rotated in this epoch", jti_at(9_001), 9_500, jti_at(8_000), 8_000, BEGAN, true),
            ("issued in this epoch", jti_at(2_100), 2_500, jti_at(9_001), 9_000, BEGAN, true),
            ("no log was lost", jti_at(2_100), 2_500, jti_at(3_000), 3_000, None, true),
            ("the last used token", jti_at(2_000), 2_000, "used".to_owned(), 2_000, BEGAN, true),
            ("random id, later", old(), 2_500, old(), 3_000, BEGAN, false),
            ("random id, its use is recorded", old(), 3_000, old(), 3_000, BEGAN, false),
            ("random id, spent", old(), 2_500, old(), 2_000, BEGAN, true),
            ("spent after a rollback", old(), 2_500, jti_at(2_100), 2_000, BEGAN, true),
            ("an earlier release rotated in this epoch", old(), 9_001, jti_at(8_000), 9_000, BEGAN, true),
        ];
        for (case, expected, last_use, jti, issued, epoch_began, is_spent) in table {
            let held = &expecting(expected, last_use);
            let issued = UnixMs(issued);
            let token = ChainedToken { reuse_id: "chain", jti: &jti, issued, held, epoch_began };
            assert_eq!(token.is_spent(0), is_spent, "{case}");
        }
    }

    #[test]
    fn positions_grow_along_a_chain_and_across_epochs() {
        let today = 1_800_000_000_000;
        for (last_use, epoch_began, next) in
            [(2_000, None, 2_001), (2_500, BEGAN, 9_001), (today, BEGAN, today)]
        {
            let held = &expecting(jti_at(2_000), last_use);
            let jti =
                ChainedToken { reuse_id: "chain", jti: "", issued: UnixMs(0), held, epoch_began }.next_jti();
            assert_eq!((jti.len(), position(&jti)), (36, Some(UnixMs(next))));
        }
    }
}
