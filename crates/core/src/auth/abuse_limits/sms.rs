//! Limits the codes that are sent by SMS, against SMS pumping and the flooding of a phone.

use std::net::IpAddr;

use keyraft_crypto::{encoding, seal::KeyPurpose};

use super::{Action, Request, counters::Counter, settings::Limit};
use crate::{Core, Error, RealmView, auth::challenge::ChallengeRecipient};

/// The final digits that select a number's counter. Gateways accept several spellings of the start, such as `+44 07…`.
const COUNTED_DIGITS: usize = 8;

/// The reason for sending a code. Each has counters of its own, so that enrolling a victim's number, or many numbers,
/// keeps nobody from signing in.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SmsPurpose {
    /// The user signs in with their verified number.
    SignIn,
    /// The user verifies a number that they have typed.
    VerifyNumber,
}

impl SmsPurpose {
    /// Its name in events and hook calls.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::SignIn => "sign-in",
            Self::VerifyNumber => "verify-number",
        }
    }
}

impl Core {
    /// Counts an SMS, and returns whether it may be sent. A refusal emits an event.
    pub async fn may_send_sms(
        &self,
        realm: &RealmView,
        purpose: SmsPurpose,
        to: ChallengeRecipient<'_>,
        ip: IpAddr,
    ) -> Result<bool, Error> {
        let request = Request { action: Action::Sms(purpose), realm, ip, user: Some(to.user) };
        let of = |limit| Counter::of(request, limit);
        let of_number = of(Limit::NumberSms).map(|mut counter| {
            let digits = &to.address.as_bytes()[to.address.len().saturating_sub(COUNTED_DIGITS)..];
            // Keeps phone numbers out of the Raft log.
            let keys = self.keys.derive(KeyPurpose::SmsCounter, realm.id.as_str());
            counter.name.push_str(&encoding::base64url(&keys.keyed_hash(digits)));
            counter
        });
        let counters: Vec<_> = [of(Limit::UserSms), of_number, of(Limit::AddressSms), of(Limit::RealmSms)]
            .into_iter()
            .flatten()
            .collect();
        self.count_or_report(request, &counters).await
    }
}
