//! `urn:ietf:params:oauth:grant-type:device_code` (RFC 8628 section 3.4): a device polls for the user's decision.
//!
//! The Raft command of a poll delivers the user's decision only once, so a failure after it would cost the
//! device its approval. The decision is therefore first read from this node's state and evaluated there. The
//! command is sent only afterwards.

use futures::future::BoxFuture;
use keyraft_cluster::{
    PresentedCode,
    command::PollOutcome,
    session::{SessionKind, SessionNotes, UserSession},
};
use keyraft_core::{
    ClientView,
    auth::{
        admission::{AdmissionEvidence, AdmissionPath},
        sessions::SessionStart,
    },
};
use keyraft_crypto::digest;
use keyraft_model::{Attributes, EventType, UnixMs};
use keyraft_realm::client_policies::PolicyEvent;
use keyraft_wire::oauth::{pkce, token_request::GrantType};

use super::{Grant, GrantContext, GrantError, PolicyEvents, permit::Permit};
use crate::{
    client_policies::PolicyCheck,
    device::{self, DeviceCode},
    notes,
    token::{TokenError, event::GrantEvents},
    tokens::issue::{Authorization, TokenSet},
};

pub(super) struct DeviceCodeGrant;

impl Grant for DeviceCodeGrant {
    fn event_type(&self) -> EventType {
        EventType::Oauth2DeviceCodeToToken
    }

    fn policy_events(&self) -> PolicyEvents {
        PolicyEvents {
            before: None,
            redeemed: Some(PolicyEvent::DeviceGrant),
            response: Some(PolicyEvent::PasswordOrDeviceResponse),
        }
    }

    fn is_openid(&self, _: &GrantContext<'_>) -> bool {
        // The scope is stored with the device's request, and is not known before it is redeemed.
        false
    }

    fn describe_tokens(
        &self,
        _: &GrantEvents<'_>,
        _: &ClientView,
        tokens: &TokenSet,
        details: &mut Attributes,
    ) {
        if let Some(sid) = tokens.sid() {
            details.insert("code_id".to_owned(), sid.to_owned());
        }
    }

    fn redeem<'a>(
        &'a self,
        cx: GrantContext<'a>,
        _: &'a mut PolicyCheck<'_>,
    ) -> BoxFuture<'a, Result<Authorization, TokenError>> {
        Box::pin(async move { Ok(redeem(cx).await?) })
    }
}

/// Redeems the grant.
async fn redeem(cx: GrantContext<'_>) -> Result<Authorization, GrantError> {
    let client = &cx.client.settings;
    if !device::is_allowed(client) {
        return Err(GrantError::DeviceGrantOff);
    }

    let code = cx.params.standard("device_code").ok_or(GrantError::DeviceCodeMissing)?;
    let code = DeviceCode::parse(code).ok_or(GrantError::DeviceCodeNotValid)?;
    let sessions = &cx.oidc.core.sessions;
    let view = sessions.view().await?;
    if code.expires <= view.now() {
        return Err(GrantError::DeviceCodeExpired);
    }

    // Checked before the poll, which delivers a decision only once, so that a wrong verifier does not consume it.
    check_verifier(code.challenge, cx.params.standard("code_verifier"))?;

    // Evaluate this node's copy of the decision first, which consumes nothing.
    let preview = match evaluate(&cx, view.device_answer(code.slot, &code.hash, &client.id)).await {
        Ok(approval) => Some(approval),
        // A forged code must not cost a Raft log entry, and an outage must not cost the device its approval.
        Err(
            error @ (GrantError::DeviceCodeNotValid
            | GrantError::DeviceCodeOfOtherClient
            | GrantError::Failure(_)),
        ) => return Err(error),
        // For every other result, such as "pending" or a refused user, the poll is still sent. It enforces
        // the polling interval, and its result is the one that counts.
        Err(_) => None,
    };

    let approval = if let Some(approval) = preview
        && let Some(offline) = approval.permit.offline.clone()
    {
        // An offline token is due. One command consumes the approval and starts the offline session.
        match sessions.poll_offline(code.slot, code.hash, &client.id, offline).await? {
            Some(SessionStart::Started { session, now }) => Approval { session: *session, now, ..approval },
            Some(_) => return Err(GrantError::NoSession),
            None => return Err(GrantError::DeviceCodeNotValid),
        }
    } else {
        // The result of the poll is evaluated again, because it may differ from the preview.
        let polled = sessions.poll_device(code.slot, code.hash, &client.id).await?;
        evaluate(&cx, polled).await?
    };

    let Approval { permit, session, now, nonce } = approval;
    permit.authorize(&cx, GrantType::DeviceCode, session, now, nonce).await
}

/// The result of a user's approval.
struct Approval {
    permit: Permit,
    session: UserSession,
    now: UnixMs,
    nonce: Option<String>,
}

/// Evaluates the result of a poll, without writing anything.
async fn evaluate(cx: &GrantContext<'_>, polled: PollOutcome) -> Result<Approval, GrantError> {
    let (sid, user, scope, notes, now) = match polled {
        PollOutcome::Approved { sid, user, scope, notes, now } => (sid, user, scope, notes, now),
        PollOutcome::Unknown => return Err(GrantError::DeviceCodeNotValid),
        PollOutcome::OtherClient => return Err(GrantError::DeviceCodeOfOtherClient),
        PollOutcome::Pending => return Err(GrantError::DevicePending),
        PollOutcome::SlowDown => return Err(GrantError::DeviceTooFast),
        PollOutcome::Denied => return Err(GrantError::DeviceDenied),
    };

    let session = cx.oidc.core.sessions.find_internal(&cx.req.realm, &sid, SessionKind::Online).await?;
    let session = session.filter(|session| session.user == user).ok_or(GrantError::NoSession)?;
    let nonce = notes.get(notes::NONCE).cloned();

    // Admission refuses a login that was revoked after the approval.
    let approved_at = approval_time(cx, &session, &notes).await?;
    let evidence = AdmissionEvidence::of_token(&session, approved_at);
    let user = cx.admit(AdmissionPath::DeviceGrant, &user, evidence).await?;
    let permit = Permit::of(cx, user, scope).await?;
    Ok(Approval { permit, session: (*session).clone(), now, nonce })
}

/// Returns the time at which the user approved the request with these notes.
///
/// # Errors
/// [`GrantError::NoSession`] if the client session of the approval has ended, even if a later login has started
/// another.
async fn approval_time(
    cx: &GrantContext<'_>,
    session: &UserSession,
    request: &SessionNotes,
) -> Result<UnixMs, GrantError> {
    let client_session = session.clients.get(&cx.client.settings.id).ok_or(GrantError::NoSession)?;
    // There is no receipt if a node of release 0.3.0 has handled the request or the approval. The request's
    // time then stands in for the approval's. If that is missing too, the client session's last use does.
    let estimate = notes::issued(request, client_session.last_use);
    let Some(receipt) = device::receipt::hash_of_request(request) else { return Ok(estimate) };

    match cx.oidc.core.sessions.presented(&session.sid, &receipt).await? {
        PresentedCode::Fresh { notes, .. } => Ok(notes::issued(&notes, estimate)),
        PresentedCode::Revoked | PresentedCode::Spent => Err(GrantError::NoSession),
        PresentedCode::Unknown => Ok(estimate),
    }
}

/// Checks the PKCE verifier against the challenge that the device code carries.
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
