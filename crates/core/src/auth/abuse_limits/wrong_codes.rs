//! Limits the wrong codes from emails and SMS that are entered for one user.
//!
//! Wrong codes are counted as failed logins are (`logins`), but per user, so that new tabs, resends and further IP
//! addresses bring no further guesses.

use std::net::IpAddr;

use keyraft_cluster::ClusterView;
use keyraft_model::UserId;

use super::{Action, Request, counters::Counter, note_refusal, settings::Limit};
use crate::{
    Core, Error,
    auth::{
        attempts,
        challenge::{ChallengeChannel, LoginChallenge},
    },
};

impl Core {
    /// Whether the user's codes are refused without being checked.
    pub(crate) fn has_too_many_wrong_codes(
        challenge: &LoginChallenge<'_>,
        user: &UserId,
        ip: IpAddr,
        view: &ClusterView,
    ) -> bool {
        let is_full = wrong_codes(challenge, user, ip).is_some_and(|counter| counter.is_full(view));
        if is_full {
            note_refusal(limit_of(challenge));
        }
        is_full
    }

    /// Counts a wrong code, and returns whether the limit still allows the result to be disclosed.
    pub(crate) async fn may_disclose_code_check(
        &self,
        challenge: &LoginChallenge<'_>,
        user: &UserId,
        ip: IpAddr,
        is_correct: bool,
    ) -> Result<bool, Error> {
        let Some(counter) = wrong_codes(challenge, user, ip) else {
            // A wrong code takes equally long with the limit off, because that of an unknown username does.
            return attempts::simulate_command(&self.sessions).await.map(|()| true);
        };
        let view = self.sessions.view().await?;
        if is_correct {
            return Ok(!self.abuse_counters.is_full_in_turn(&view, &counter).await);
        }
        self.abuse_counters.count(&self.sessions, &view, &counter).await
    }
}

fn wrong_codes(challenge: &LoginChallenge<'_>, user: &UserId, ip: IpAddr) -> Option<Counter> {
    Counter::of(
        Request { action: Action::Login, realm: challenge.realm, ip, user: Some(user) },
        limit_of(challenge),
    )
}

fn limit_of(challenge: &LoginChallenge<'_>) -> Limit {
    match challenge.channel {
        ChallengeChannel::Email => Limit::WrongEmailCodes,
        ChallengeChannel::Sms => Limit::WrongSmsCodes,
    }
}
