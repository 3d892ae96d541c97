//! `refresh_token` (RFC 6749 section 6).
//!
//! A refresh token is a signed JWT that names its session. Each refresh verifies it and checks the session,
//! the user and the consent again.
//!
//! If used refresh tokens are revoked, tokens rotate: they form a chain in the client session, and a Raft
//! command spends the presented token and records its successor. A client with scripts or hooks spends the
//! token only after the new tokens are built; see `PendingRotation`.
//!
//! A new "epoch" begins when the cluster has lost its Raft log, and with it the record of spent tokens. A
//! token from before that loss cannot be looked up in its chain like a later one, so the functions that
//! relate a token to its chain are given the start of the current epoch.

use std::sync::Arc;

use futures::future::BoxFuture;
use keyraft_cluster::{
    SessionView,
    command::{RotateRefresh, RotationOutcome, SessionUse},
    session::{SessionKind, UserSession},
};
use keyraft_core::{
    ClientView,
    auth::admission::{AdmissionEvidence, AdmissionPath, Admitted},
    services::external_mappers::MapperSource,
};
use keyraft_crypto::{jose, random};
use keyraft_macros::boxed_future;
use keyraft_model::{Attributes, DurationMs, EventType, UnixMs};
use keyraft_realm::{client_policies::PolicyEvent, limits};
use keyraft_wire::oauth::{scope, token_request::GrantType};

use super::{Grant, GrantContext, GrantError, PolicyEvents, permit::check_consent};
use crate::{
    client_policies::PolicyCheck,
    live, resource,
    token::{TokenError, event::GrantEvents},
    tokens::{
        GrantedScopes, Restrictions,
        issue::{Authorization, Rotated, TokenSet},
        verify::{self, Invalid, Token},
    },
};

pub(super) struct RefreshTokenGrant;

impl Grant for RefreshTokenGrant {
    fn event_type(&self) -> EventType {
        EventType::RefreshToken
    }

    fn policy_events(&self) -> PolicyEvents {
        PolicyEvents {
            before: Some(PolicyEvent::Refresh),
            redeemed: None,
            response: Some(PolicyEvent::RefreshResponse),
        }
    }

    fn checks_certificate(&self) -> bool {
        true
    }

    fn is_openid(&self, cx: &GrantContext<'_>) -> bool {
        let token = cx.params.get("refresh_token").and_then(|token| jose::decode_unverified(token).ok());
        token.is_some_and(|token| {
            scope::is_openid(token.claims.get("scope").and_then(serde_json::Value::as_str))
        })
    }

    fn describe_tokens(
        &self,
        events: &GrantEvents<'_>,
        _: &ClientView,
        tokens: &TokenSet,
        details: &mut Attributes,
    ) {
        // In this event, `refresh_token_id` is the presented token. The new token's id gets another name.
        if let Some(id) = details.shift_remove("refresh_token_id") {
            details.insert("updated_refresh_token_id".to_owned(), id);
        }
        details.extend(events.of_refresh_token());
        details.insert("access_token_expiration_time".to_owned(), tokens.expires_in().to_string());
    }

    fn describe_error(
        &self,
        events: &GrantEvents<'_>,
        _: Option<&ClientView>,
        error: &TokenError,
        details: &mut Attributes,
    ) {
        if matches!(error, TokenError::Grant(GrantError::NoSession)) {
            details.extend(events.of_refresh_token());
            details.insert("reason".to_owned(), error.to_string());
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
///
/// A `scope` parameter narrows this response, except for an offline token. The new refresh token keeps the
/// full scope.
async fn redeem(cx: GrantContext<'_>) -> Result<Authorization, GrantError> {
    let realm = &cx.req.realm;
    let client = &cx.client.settings;
    let presented = cx.params.standard("refresh_token").ok_or(GrantError::RefreshTokenMissing)?;
    let requested_scope = cx.params.standard("scope");
    // This only rejects a scope that the client may not request.
    GrantedScopes::request(realm, cx.client, requested_scope)?;

    let now = cx.oidc.core.now().await?;
    let token = verify(&cx, presented, now)?;
    check_binding(&cx, &token)?;
    let mut restrictions = Restrictions::stated_in(&cx.oidc.core, &token);
    // The request may only repeat the token's resource.
    resource::continued(&cx, restrictions.resource.as_deref())?;

    let kind = if token.is_offline() { SessionKind::Offline } else { SessionKind::Online };
    // `accept` runs the check on this node's own state, and repeats it on a state that the leader has
    // confirmed before it reports a refusal.
    let accepted = cx.oidc.core.sessions.accept(|view| check_session(&cx, view, &token, kind, &restrictions));
    let Continued { session, user, now, epoch_began } = accepted.await?;

    // The user must still be able to grant the token's scope. That includes having been a member of its
    // organizations ever since the token was issued.
    let scope = &*token.scope_in(realm, Some(&session), &client.id);
    let granted = GrantedScopes::of(realm, cx.client, Some(scope));
    if !granted.organizations_have_held(realm, &user, token.issued()) {
        return Err(GrantError::NotInOrganization);
    }
    // A migration from Keycloak may have lost the organization that the user chose. After this error the
    // client starts a login, which needs no password and asks for the organization again.
    if token.has_lost_organization(realm, &session, client, &user.account) {
        return Err(GrantError::NotInOrganization);
    }
    check_consent(&cx, &user, &granted).await?;
    if kind == SessionKind::Offline && !granted.permitted(realm, &user).is_offline() {
        return Err(GrantError::OfflineNotGranted);
    }

    // `touch` records the session's use and stores the realm's current timeouts. A rotation records the use
    // itself, so it needs `touch` only if the timeouts have changed.
    let rotates = allowed_reuses(&cx).is_some();
    if !rotates || !limits::are_current(&realm.settings, Some(client), &session) {
        cx.oidc.core.sessions.touch(realm, &session, Some(client), now).await?;
    }

    // There are three cases. If tokens do not rotate, there is nothing to do. If they do, the rotation
    // usually happens now. For a client with scripts or hooks it is deferred until the new tokens are built,
    // and the new refresh token gets the ids that the deferred rotation will record.
    let pending_rotation = PendingRotation::of(&cx, &token, &session, epoch_began);
    let Refreshed { session, rotation, now } = if rotates && pending_rotation.is_none() {
        rotate(&cx, &token, &session, epoch_began, None).await?
    } else {
        let rotation = pending_rotation.as_ref().map(|pending| pending.next.clone());
        Refreshed { session: Arc::unwrap_or_clone(session), rotation, now }
    };

    // The scope of an offline token is not narrowed, as in Keycloak.
    restrictions.scope = match kind {
        SessionKind::Online => requested_scope.map(str::to_owned),
        SessionKind::Offline => None,
    };
    let scope = restore_openid(&cx, &token, &session, scope);

    Ok(Authorization {
        // A refresh token has a nonce only through the mapper for older adapters, which expect it in every
        // token.
        nonce: token.text("nonce").map(str::to_owned),
        rotation,
        pending_rotation,
        restrictions,
        ..Authorization::new(GrantType::RefreshToken, user, scope, Some(session), now)
    })
}

/// Requires the client certificate or the `DPoP` key that the token is bound to.
fn check_binding(cx: &GrantContext<'_>, token: &Token) -> Result<(), GrantError> {
    crate::mtls::confirm_for(&cx.client.settings, token, &cx.req.origin)?;

    match (token.key(), cx.key) {
        (Some(_), None) => Err(GrantError::RefreshWithoutProof),
        (Some(bound), Some(proven)) if bound != proven => Err(GrantError::RefreshByOtherKey),
        _ => Ok(()),
    }
}

/// Adds `openid` to the scope of a UMA requesting party token (RPT) if the client session has it. Keycloak's
/// refresh token of an RPT omits it.
fn restore_openid(cx: &GrantContext<'_>, token: &Token, session: &UserSession, scope: &str) -> String {
    let is_rpt = token.claims.contains_key("authorization");
    if is_rpt
        && let Some(client_session) = session.clients.get(&cx.client.settings.id)
        && scope::is_openid(Some(&client_session.scope))
        && !scope::is_openid(Some(scope))
    {
        return format!("openid {scope}");
    }
    scope.to_owned()
}

/// Verifies a refresh token, and that it was issued to the requesting client.
fn verify(cx: &GrantContext<'_>, presented: &str, now: UnixMs) -> Result<Arc<Token>, GrantError> {
    let GrantContext { oidc, req, client, .. } = cx;
    let token =
        match oidc.signatures.verify(verify::TokenKind::Refresh, &req.realm, &req.issuer, presented, now) {
            Ok(token) => token,
            Err(Invalid::NotActive) => return Err(GrantError::RefreshTokenExpired),
            Err(Invalid::Signature(_) | Invalid::Type | Invalid::Issuer) => {
                return Err(GrantError::RefreshTokenInvalid);
            }
        };

    if token.text("azp") != Some(&client.settings.client_id) {
        return Err(GrantError::RefreshTokenOfOtherClient);
    }
    Ok(token)
}

/// The session that a refresh token continues, with its admitted user.
struct Continued {
    session: Arc<UserSession>,
    user: Admitted,
    now: UnixMs,
    /// The start of the cluster's epoch; `None` in the first.
    epoch_began: Option<UnixMs>,
}

/// Makes the checks that depend on the session.
async fn check_session(
    cx: &GrantContext<'_>,
    view: SessionView,
    token: &Token,
    kind: SessionKind,
    restrictions: &Restrictions,
) -> Result<Continued, GrantError> {
    let now = view.now();
    let epoch_began = view.epoch_began();

    let session = find_session(cx, &view, token, kind).await?;
    let evidence = AdmissionEvidence::of_token(&session, UnixMs::from_secs(token.issued()));
    let user = cx.admit(AdmissionPath::Refresh, &session.user, evidence).await?;
    check_client_session(cx, &session, token, now)?;
    cx.admit_audiences(restrictions, &user).await?;

    // A leased view is this node's own state, not confirmed by the leader. It may lack the rotation that
    // issued this token. The next token's position in the chain is computed from this view, so an outdated
    // one must not be used. This refusal does not reach the client: it makes `accept` repeat the check with a
    // confirmed view.
    if view.is_leased() && !is_expected_by_chain(cx, token, &session, epoch_began) {
        return Err(GrantError::RefreshTokenStale);
    }
    Ok(Continued { session, user, now, epoch_began })
}

/// Whether the session's chain expects this token. That holds for every token that does not rotate.
fn is_expected_by_chain(
    cx: &GrantContext<'_>,
    token: &Token,
    session: &UserSession,
    epoch_began: Option<UnixMs>,
) -> bool {
    let Some(max_reuse) = allowed_reuses(cx) else { return true };
    let Some(client_session) = session.clients.get(&cx.client.settings.id) else { return false };

    live::chained(token, client_session, epoch_began).is_some_and(|chained| chained.is_expected(max_reuse))
}

/// Returns the session that the token names.
async fn find_session(
    cx: &GrantContext<'_>,
    view: &SessionView,
    token: &Token,
    kind: SessionKind,
) -> Result<Arc<UserSession>, GrantError> {
    let sid = token.session().ok_or(GrantError::RefreshTokenInvalid)?;
    let used = SessionUse { client: cx.client.settings.id.clone(), at: UnixMs::from_secs(token.issued()) };

    let session = cx.oidc.core.sessions.find_used_from(view, &cx.req.realm, sid, kind, used).await?;
    session.ok_or(match kind {
        SessionKind::Online => GrantError::NoSession,
        SessionKind::Offline => GrantError::NoOfflineSession,
    })
}

/// Requires a client session that predates the token. Otherwise a token from before a logout would be revived by the
/// next login in the same browser session.
fn check_client_session(
    cx: &GrantContext<'_>,
    session: &UserSession,
    token: &Token,
    now: UnixMs,
) -> Result<(), GrantError> {
    let client = &cx.client.settings;
    let Some(client_session) = session.clients.get(&client.id) else {
        // An offline session without any client counts as ended.
        let has_ended = session.kind == SessionKind::Offline && session.clients.is_empty();
        return Err(if has_ended { GrantError::NoOfflineSession } else { GrantError::NoClientSession });
    };

    let is_alive = now < limits::client_session_end(&cx.req.realm.settings, client, session, client_session);
    if is_alive && token.is_issued_since(client_session.started) {
        Ok(())
    } else {
        Err(GrantError::NoClientSession)
    }
}

/// A rotation that waits until the tokens are built, so that a failing script or hook does not spend the refresh token.
pub(crate) struct PendingRotation {
    token: Arc<Token>,
    session: Arc<UserSession>,
    epoch_began: Option<UnixMs>,
    next: Rotated,
}

keyraft_model::redacted_debug!(PendingRotation);

impl PendingRotation {
    /// Defers the rotation of a token; `None` if tokens do not rotate or there is no reason to wait.
    fn of(
        cx: &GrantContext<'_>,
        token: &Arc<Token>,
        session: &Arc<UserSession>,
        epoch_began: Option<UnixMs>,
    ) -> Option<Box<Self>> {
        let max_reuse = allowed_reuses(cx)?;
        if !has_script_or_hook(cx) {
            return None;
        }

        // The replay of a spent token is not deferred, because the rotation must end its client session at
        // once.
        let client_session = session.clients.get(&cx.client.settings.id)?;
        let chained = live::chained(token, client_session, epoch_began)?;
        if chained.is_spent(max_reuse) {
            return None;
        }

        let next = Rotated { jti: chained.next_jti(), reuse_id: chained.reuse_id.to_owned() };
        Some(Box::new(Self { token: Arc::clone(token), session: Arc::clone(session), epoch_began, next }))
    }

    /// Spends the refresh token. If two requests race with the same token, the Raft log still admits only
    /// one.
    #[boxed_future]
    pub(crate) async fn record(self, cx: &GrantContext<'_>) -> Result<(), GrantError> {
        rotate(cx, &self.token, &self.session, self.epoch_began, Some(self.next.jti)).await.map(drop)
    }
}

/// Whether a mapper of the client, or of any of its scopes, runs a script or a hook.
fn has_script_or_hook(cx: &GrantContext<'_>) -> bool {
    let realm = &cx.req.realm;
    let client = &cx.client.settings;
    let scopes =
        realm.scopes_of(&client.default_client_scopes).chain(realm.scopes_of(&client.optional_client_scopes));
    let mut mappers = scopes.flat_map(|scope| &scope.protocol_mappers).chain(&client.protocol_mappers);
    mappers.any(|mapper| MapperSource::of(realm, mapper).is_some())
}

/// Returns how often the client may use a refresh token again; `None` if its tokens do not rotate.
fn allowed_reuses(cx: &GrantContext<'_>) -> Option<u32> {
    limits::refresh_token_reuses(&cx.req.realm.settings, &cx.client.settings)
}

/// The session after a refresh.
struct Refreshed {
    session: UserSession,
    /// The ids of the next refresh token; `None` if tokens do not rotate.
    rotation: Option<Rotated>,
    now: UnixMs,
}

/// Spends the token and records its successor in the chain. `next_jti` is the successor's id, if it is
/// already chosen.
async fn rotate(
    cx: &GrantContext<'_>,
    token: &Token,
    session: &UserSession,
    epoch_began: Option<UnixMs>,
    next_jti: Option<String>,
) -> Result<Refreshed, GrantError> {
    let realm = &cx.req.realm.settings;
    let client = &cx.client.settings;
    let client_session = session.clients.get(&client.id).ok_or(GrantError::NoClientSession)?;
    let chained = live::chained(token, client_session, epoch_began).ok_or(GrantError::RefreshTokenInvalid)?;

    let chain_id = chained.reuse_id;
    let presented = chained.id_in_chain();
    let jti = next_jti.unwrap_or_else(|| chained.next_jti());
    let command = RotateRefresh {
        sid: session.sid.clone(),
        kind: session.kind,
        client: client.id.clone(),
        reuse_id: Some(chain_id.to_owned()),
        presented: presented.to_owned(),
        next: jti.clone(),
        // The id for a new chain, if the command has to start one.
        new_reuse_id: random::uuid(),
        max_reuse: allowed_reuses(cx).unwrap_or(0),
        lifespan: chain_lifespan(session, realm),
    };

    match cx.oidc.core.sessions.rotate_from(chained, command).await? {
        RotationOutcome::Rotated { session, reuse_id, now } => {
            Ok(Refreshed { session, rotation: Some(Rotated { jti, reuse_id }), now })
        }
        RotationOutcome::Reused { session } => {
            // The token is stale if the chain has moved on to a later token. Otherwise it was used too often.
            let chain = session
                .clients
                .get(&client.id)
                .and_then(|client_session| client_session.chains.get(chain_id));
            let is_overtaken = chain.is_some_and(|chain| chain.jti != presented);
            Err(if is_overtaken { GrantError::RefreshTokenStale } else { GrantError::RefreshTokenReused })
        }
        RotationOutcome::NoSession => Err(GrantError::NoSession),
        RotationOutcome::NoClient => Err(GrantError::NoClientSession),
    }
}

/// Returns the time for which a chain is remembered: the maximum lifespan of a refresh token.
fn chain_lifespan(session: &UserSession, realm: &keyraft_model::Realm) -> DurationMs {
    match session.kind {
        SessionKind::Online => realm.session_max(session.remember_me),
        // The chain is kept for good: an offline token may never expire, and another chain may keep its
        // session alive.
        SessionKind::Offline => DurationMs(i64::MAX),
    }
}
