//! `authorization_code` (RFC 6749 section 4.1.3, RFC 7636 section 4.5).
//!
//! One Raft command checks and consumes the code, so two nodes can never both redeem it. A failed attempt by
//! an authenticated client invalidates the code; a request that fails earlier does not.
//!
//! The user and the scope are checked before that command, so that it can also start an offline session. The
//! result of that check is a `Permit`.

use futures::future::BoxFuture;
use keyraft_cluster::{
    PresentedCode,
    command::{RedeemCode, RedemptionOutcome},
    session::SessionNotes,
};
use keyraft_core::{
    ClientView,
    auth::admission::{AdmissionEvidence, AdmissionPath},
};
use keyraft_crypto::digest;
use keyraft_model::{Attributes, EventType, RealmId, UserId};
use keyraft_realm::client_policies::PolicyEvent;
use keyraft_wire::oauth::redirect_uri::escape_query;
use keyraft_wire::oauth::{pkce, token_request::GrantType};

use super::{Grant, GrantContext, GrantError, PolicyEvents, permit::Permit};
use crate::{
    client_policies::PolicyCheck,
    code::Code,
    notes, resource,
    token::{TokenError, event::GrantEvents},
    tokens::issue::{Authorization, TokenSet},
};

pub(super) struct AuthorizationCodeGrant;

impl Grant for AuthorizationCodeGrant {
    fn event_type(&self) -> EventType {
        EventType::CodeToToken
    }

    fn policy_events(&self) -> PolicyEvents {
        PolicyEvents {
            before: Some(PolicyEvent::PreCodeGrant),
            redeemed: Some(PolicyEvent::CodeGrant),
            response: Some(PolicyEvent::TokenResponse),
        }
    }

    fn is_openid(&self, _: &GrantContext<'_>) -> bool {
        // The scope is stored with the code, and is not known before the code is redeemed.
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
    let code = cx.params.standard("code").ok_or(GrantError::CodeMissing)?;
    let code = Code::parse(code).ok_or(GrantError::CodeNotValid)?;

    let verifier = cx.params.standard("code_verifier");
    let is_verifier_malformed = verifier.is_some_and(|verifier| !pkce::is_well_formed(verifier));
    let command = RedeemCode {
        hash: code.hash(),
        sid: code.sid.clone(),
        client: cx.client.settings.id.clone(),
        redirect_uri: cx.params.standard("redirect_uri").map(|uri| escape_query(uri).into_owned()),
        // A malformed verifier is not refused here. It matches nothing, and so invalidates the code like any
        // other wrong one. Only its error message differs, below.
        verifier: verifier.map(|verifier| digest::sha256(verifier.as_bytes())),
    };

    let prechecked = precheck(&cx, &command).await?;
    // If the permit includes offline access, the same command starts the offline session.
    let offline = match &prechecked {
        Some(Ok(permit)) => permit.offline.clone(),
        Some(Err(_)) | None => None,
    };

    let outcome = cx.oidc.core.sessions.redeem(command, offline).await?;
    let (session, notes, now) = match outcome {
        RedemptionOutcome::Redeemed { session, notes, now, .. } => (session, notes, now),
        RedemptionOutcome::Unknown | RedemptionOutcome::Reused { .. } => {
            return Err(GrantError::CodeNotValid);
        }
        RedemptionOutcome::OtherClient => return Err(GrantError::CodeOfOtherClient),
        RedemptionOutcome::RedirectMismatch => return Err(GrantError::RedirectUri),
        RedemptionOutcome::VerifierMissing => return Err(GrantError::VerifierMissing),
        RedemptionOutcome::VerifierUnexpected => return Err(GrantError::VerifierUnexpected),
        RedemptionOutcome::VerifierMismatch if is_verifier_malformed => {
            return Err(GrantError::VerifierMalformed);
        }
        RedemptionOutcome::VerifierMismatch => return Err(GrantError::VerifierMismatch),
        RedemptionOutcome::SessionEnded => return Err(GrantError::NoSession),
    };

    // The command has redeemed the code, so a denial of the precheck is reported now. If the precheck took
    // the code for spent, it has checked nothing, and the same checks run here.
    let permit = match prechecked {
        Some(permit) => permit?,
        None => permit(&cx, &session.realm, &session.user, &notes, &session.notes).await?,
    };

    let nonce = notes.get(notes::NONCE).cloned();
    let resource = resource::continued(&cx, notes.get(notes::RESOURCE).map(String::as_str))?;
    let mut authorization = permit.authorize(&cx, GrantType::AuthorizationCode, session, now, nonce).await?;
    authorization.restrictions.resource = resource;
    Ok(authorization)
}

/// Checks the code's user and scope before the command that consumes it.
///
/// - `None`: the code looks spent, so there is nothing to check. The command still runs, and decides.
/// - `Some(Ok(permit))`: the user may have the tokens.
/// - `Some(Err(denial))`: the user may not. The caller reports that only after the command, which must still
///   invalidate the code, and whose own error takes precedence.
///
/// # Errors
/// Fails at once for a forged code, which must not cost a Raft log entry, and in an outage, which must not
/// cost the client its code. It also fails for a code whose client session has ended: the command would accept
/// that code if a later login has started another.
async fn precheck(
    cx: &GrantContext<'_>,
    code: &RedeemCode,
) -> Result<Option<Result<Permit, GrantError>>, GrantError> {
    match cx.oidc.core.sessions.presented(&code.sid, &code.hash).await? {
        PresentedCode::Unknown | PresentedCode::Revoked => Err(GrantError::CodeNotValid),
        PresentedCode::Spent => Ok(None),
        PresentedCode::Fresh { realm, user, notes, session_notes } => {
            match permit(cx, &realm, &user, &notes, &session_notes).await {
                Err(failure @ GrantError::Failure(_)) => Err(failure),
                verdict => Ok(Some(verdict)),
            }
        }
    }
}

/// Returns the permit for a code of this realm and user, with these notes.
async fn permit(
    cx: &GrantContext<'_>,
    realm: &RealmId,
    user: &UserId,
    notes: &SessionNotes,
    session_notes: &SessionNotes,
) -> Result<Permit, GrantError> {
    if *realm != cx.req.realm.id {
        return Err(GrantError::CodeNotValid);
    }
    if !cx.client.settings.standard_flow_enabled {
        return Err(GrantError::StandardFlowOff);
    }

    // A code that is bound to a `DPoP` key needs a proof of that key.
    match (notes.get(notes::KEY), cx.key) {
        (Some(_), None) => return Err(GrantError::CodeWithoutProof),
        (Some(bound), Some(proven)) if bound != proven => return Err(GrantError::CodeOfOtherKey),
        _ => {}
    }

    // The request may only repeat the code's resource. `redeem` makes the same call to obtain the resource,
    // but only after the command, which may start an offline session. A mismatch must be found before that.
    resource::continued(cx, notes.get(notes::RESOURCE).map(String::as_str))?;

    let evidence = AdmissionEvidence::of_code(session_notes, notes, notes::issued(notes, cx.req.origin.at));
    let user = cx.admit(AdmissionPath::CodeGrant, user, evidence).await?;
    Permit::of(cx, user, notes.get(notes::SCOPE).cloned().unwrap_or_default()).await
}
