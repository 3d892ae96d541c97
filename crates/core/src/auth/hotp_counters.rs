//! Reads and advances HOTP counters (RFC 4226), for which only the database is authoritative. See
//! `docs/internals/decisions/0034-hotp-counter-in-the-database.md`.
//!
//! Advancing a counter is not published to the Raft log, so the counter in a cached credential may be stale.

use keyraft_crypto::otp::{Otp, OtpKind};
use keyraft_macros::boxed_future;
use keyraft_model::{Credential, CredentialId, RealmId, UserId, credential_type};
use keyraft_store::credentials;

use crate::{Core, Error, auth::webauthn_keys};

impl Core {
    /// As [`Core::credentials`], with current HOTP and WebAuthn counters.
    pub async fn credentials_with_counters(
        &self,
        realm: &RealmId,
        user: &UserId,
    ) -> Result<Vec<Credential>, Error> {
        let held = self.credentials(realm, user).await?;
        if held
            .iter()
            .all(|credential| as_hotp(credential).is_none() && !webauthn_keys::has_counter(credential))
        {
            return Ok(held);
        }
        let listed = credentials::list(&self.store, realm, user).await?;
        Ok(listed.into_iter().map(|found| found.value).collect())
    }

    /// Advances a counter past an OTP and returns the counter value that matched, or `None` if the OTP is wrong or was
    /// used.
    #[boxed_future]
    pub(crate) async fn consume_hotp(
        &self,
        realm: &RealmId,
        user: &UserId,
        id: &CredentialId,
        code: &str,
        window: u32,
    ) -> Result<Option<u64>, Error> {
        let spend = |held: &Credential| if held.id == *id { advance_past(held, code, window) } else { None };
        // A wrong OTP opens no transaction.
        if self.credentials_with_counters(realm, user).await?.iter().all(|held| spend(held).is_none()) {
            return Ok(None);
        }
        self.write(async |tx| {
            for held in credentials::list(&tx, realm, user).await? {
                // Compare again with the row that is replaced: another login may have advanced the counter.
                if let Some((count, moved)) = spend(&held.value) {
                    credentials::update_without_invalidation(&tx, realm, user, &moved, held.ver).await?;
                    return Ok(Some(count));
                }
            }
            Ok::<_, Error>(None)
        })
        .await
    }

    /// Whether an OTP is one of those that a credential's counter has passed last, up to the size of its window.
    #[boxed_future]
    pub(crate) async fn is_just_used_hotp(
        &self,
        realm: &RealmId,
        user: &UserId,
        id: &CredentialId,
        code: &str,
        window: u32,
    ) -> Result<bool, Error> {
        let held = self.credentials_with_counters(realm, user).await?;
        let Some(mut otp) = held.iter().find(|held| held.id == *id).and_then(as_hotp) else {
            return Ok(false);
        };

        let next = otp.parameters().counter;
        otp.set_counter(next.saturating_sub(u64::from(window) + 1));
        Ok(otp.matched_counter(code, window).is_some_and(|count| count < next))
    }
}

fn as_hotp(credential: &Credential) -> Option<Otp> {
    let otp = Otp::from_keycloak(&credential.credential_data, &credential.secret_data).ok()?;
    (credential.kind == credential_type::OTP && otp.parameters().sub_type == OtpKind::Hotp).then_some(otp)
}

/// Returns the counter value that matches an OTP, and the credential with its counter advanced past it.
fn advance_past(credential: &Credential, code: &str, window: u32) -> Option<(u64, Credential)> {
    let mut otp = as_hotp(credential)?;
    let count = otp.matched_counter(code, window)?;
    otp.set_counter(count.checked_add(1)?);
    Some((count, Credential { credential_data: otp.credential_data(), ..credential.clone() }))
}
