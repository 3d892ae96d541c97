//! `urn:ietf:params:oauth:grant-type:device_code` (RFC 8628 section 3.4): a device asks whether its person has decided.

use keyraft_cluster::command::Polled;
use keyraft_cluster::session::Kind;
use keyraft_crypto::digest;
use keyraft_wire::oauth::{pkce, token_request::GrantType};

use super::{GrantError, Redemption, permit::Permit};
use crate::device::{self, DeviceCode};
use crate::notes;
use crate::tokens::issue::Authorization;

/// Redeems it.
///
/// # Errors
///
/// See [`GrantError`].
pub async fn redeem(request: Redemption<'_>) -> Result<Authorization, GrantError> {
    let (realm, client) = (&request.asked.realm, &request.client.client);
    if !device::is_allowed(client) {
        return Err(GrantError::DeviceGrantOff);
    }
    let code = request.params.standard("device_code").ok_or(GrantError::DeviceCodeMissing)?;
    let code = DeviceCode::parse(code).ok_or(GrantError::DeviceCodeNotValid)?;
    let sessions = &request.oidc.core.sessions;
    if code.expires <= sessions.view().await?.now() {
        return Err(GrantError::DeviceCodeExpired);
    }
    // Before the cluster is asked, which tells a decision once: a try without the proof takes nothing away.
    check_verifier(code.challenge, request.params.standard("code_verifier"))?;
    let (sid, user, scope, notes, now) = match sessions.poll_device(code.slot, code.hash, &client.id).await? {
        Polled::Approved { sid, user, scope, notes, now } => (sid, user, scope, notes, now),
        Polled::Unknown => return Err(GrantError::DeviceCodeNotValid),
        Polled::OtherClient => return Err(GrantError::DeviceCodeOfOtherClient),
        Polled::Pending => return Err(GrantError::DevicePending),
        Polled::SlowDown => return Err(GrantError::DeviceTooFast),
        Polled::Denied => return Err(GrantError::DeviceDenied),
    };
    let session = sessions.find(realm, &sid, Kind::Online).await?;
    let session = session.filter(|session| session.user == user).ok_or(GrantError::NoSession)?;
    let nonce = notes.get(notes::NONCE).cloned();
    let permit = Permit::of(&request, &session.user, scope).await?;
    permit.authorize(&request, GrantType::DeviceCode, ((*session).clone(), now), nonce).await
}

fn check_verifier(challenge: Option<[u8; 32]>, verifier: Option<&str>) -> Result<(), GrantError> {
    match (challenge, verifier) {
        (None, None) => Ok(()),
        (None, Some(_)) => Err(GrantError::VerifierUnexpected),
        (Some(_), None) => Err(GrantError::VerifierMissing),
        (Some(_), Some(verifier)) if !pkce::is_well_formed(verifier) => Err(GrantError::VerifierMalformed),
        (Some(challenge), Some(verifier)) if digest::sha256(verifier.as_bytes()) == challenge => Ok(()),
        (Some(_), Some(_)) => Err(GrantError::VerifierMismatch),
    }
}
