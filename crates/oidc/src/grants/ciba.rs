//! `urn:openid:params:grant-type:ciba` (CIBA Core section 10.1): a client redeems a request that the user has approved.
//!
//! The `auth_req_id` is a sealed `Ticket`, and the user's decision is stored like that of a device grant. A
//! poll reads the decision without consuming it. Only after the user has passed the checks for signing in
//! (admission) is the approval consumed and a session started.

use axum::response::{IntoResponse as _, Response};
use futures::future::BoxFuture;
use keyraft_cluster::{
    command::{HandleHash, NewClientSession, OnceKey, OnceKind, PollOutcome, StartSession},
    handle,
    session::{SessionKind, SessionNotes},
};
use keyraft_core::{
    ClientView, Error, UserRecord,
    auth::{
        admission::{self, AdmissionEvidence, AdmissionPath, Admitted},
        sessions::{SessionStart, new_limits},
    },
};
use keyraft_model::{Attributes, DurationMs, EventError, EventType, ScopeId, UnixMs};
use keyraft_realm::{ciba::CibaPolicy, client_policies::PolicyEvent, features::Features, limits};
use keyraft_wire::oauth::{
    ErrorCode, Params,
    token_request::{GrantType, ParseError},
};

use super::{Grant, GrantContext, GrantError};
use crate::{
    Oidc, acr,
    ciba::{ACR_NOTE, Ticket},
    client_policies::PolicyCheck,
    notes,
    realm_request::RealmRequest,
    token::{TokenError, event::GrantEvents},
    tokens::{
        GrantedScopes,
        issue::{Authorization, TokenSet, uses_refresh_tokens},
    },
};

/// A failure to redeem an `auth_req_id`. The messages are sent to the client.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[expect(missing_docs, reason = "the messages document the variants")]
pub enum CibaGrantError {
    #[error("Client not allowed OIDC CIBA Grant")]
    Off,
    #[error("Missing parameter: auth_req_id")]
    Missing,
    #[error("Invalid Auth Req ID")]
    Malformed,
    #[error("Invalid auth_req_id")]
    Unknown,
    #[error("unauthorized client")]
    OtherClient,
    #[error("authentication timed out")]
    Expired,
    #[error("too early to access")]
    TooFast,
    #[error("not authorized")]
    Denied,
    #[error("The authorization request is still pending as the end-user hasn't yet been authenticated.")]
    Pending,
    #[error("The authentication channel did not report the client's minimum ACR value")]
    Level,
}

impl CibaGrantError {
    /// Returns the OAuth error code.
    pub(crate) const fn code(self) -> ErrorCode {
        match self {
            Self::Missing => ErrorCode::InvalidRequest,
            Self::Off | Self::Malformed | Self::Unknown | Self::OtherClient => ErrorCode::InvalidGrant,
            Self::Expired => ErrorCode::ExpiredToken,
            Self::TooFast => ErrorCode::SlowDown,
            Self::Denied | Self::Level => ErrorCode::AccessDenied,
            Self::Pending => ErrorCode::AuthorizationPending,
        }
    }

    /// Returns the event's `error`; `None` where Keycloak emits no event.
    pub(crate) const fn event_error(self) -> Option<EventError> {
        match self {
            Self::Off => Some(EventError::NotAllowed),
            Self::Missing => Some(EventError::InvalidCode),
            Self::OtherClient => Some(EventError::InvalidOauth2DeviceCode),
            Self::Level => Some(EventError::AccessDenied),
            Self::Malformed
            | Self::Unknown
            | Self::Expired
            | Self::TooFast
            | Self::Denied
            | Self::Pending => None,
        }
    }
}

pub(super) struct CibaGrant;

impl Grant for CibaGrant {
    fn event_type(&self) -> EventType {
        EventType::AuthreqidToToken
    }

    fn is_offered(&self, features: Features) -> bool {
        features.ciba
    }

    fn is_openid(&self, _: &GrantContext<'_>) -> bool {
        // The scope is in the `auth_req_id`, which has not been opened yet.
        false
    }

    fn describe_tokens(
        &self,
        _: &GrantEvents<'_>,
        _: &ClientView,
        tokens: &TokenSet,
        details: &mut Attributes,
    ) {
        details.insert("consent".to_owned(), "consent_granted".to_owned());
        details.insert("username".to_owned(), tokens.made.username.clone());
        if let Some(sid) = tokens.sid() {
            details.insert("code_id".to_owned(), sid.to_owned());
        }
    }

    fn before_client<'a>(
        &'a self,
        oidc: &'a Oidc,
        _: &'a RealmRequest,
        _: &'a Params,
    ) -> BoxFuture<'a, Option<Response>> {
        Box::pin(async move {
            if oidc.core.features().ciba {
                return None;
            }
            Some(TokenError::from(ParseError::GrantTypeUnsupported).error_response().into_response())
        })
    }

    fn redeem<'a>(
        &'a self,
        cx: GrantContext<'a>,
        check: &'a mut PolicyCheck<'_>,
    ) -> BoxFuture<'a, Result<Authorization, TokenError>> {
        Box::pin(redeem(cx, check))
    }
}

/// Redeems the grant, always with a new session.
async fn redeem(cx: GrantContext<'_>, check: &mut PolicyCheck<'_>) -> Result<Authorization, TokenError> {
    let ticket = open_ticket(&cx).map_err(GrantError::from)?;

    check.run(PolicyEvent::BackchannelGrant, Some(&ticket.scope)).map_err(|violation| {
        // Keycloak answers `invalid_grant` to every violation here. A violation about the client's
        // authentication has no counterpart in Keycloak, which checks no client assertion at this point, so
        // that one keeps its own code, `invalid_client`.
        let is_client_error = violation.error == EventError::InvalidClient;
        let code = if is_client_error { ErrorCode::InvalidClient } else { ErrorCode::InvalidGrant };
        TokenError::Policy(code, violation)
    })?;

    Ok(sign_in(cx, &ticket).await?)
}

/// Opens the request's `auth_req_id`, if the client may use CIBA and the ticket is its own.
fn open_ticket(cx: &GrantContext<'_>) -> Result<Ticket, CibaGrantError> {
    let realm = &cx.req.realm;
    let client = &cx.client.settings;
    if !CibaPolicy::of(&realm.settings, client).is_enabled || client.public_client {
        return Err(CibaGrantError::Off);
    }

    let auth_req_id = cx.params.get("auth_req_id").ok_or(CibaGrantError::Missing)?;
    let ticket = Ticket::open(&cx.oidc.core, &realm.id, auth_req_id).ok_or(CibaGrantError::Malformed)?;
    if ticket.client == client.id { Ok(ticket) } else { Err(CibaGrantError::OtherClient) }
}

/// The user's approval of a request.
struct Approval {
    /// The facts that the authentication channel reported.
    notes: SessionNotes,
    /// The cluster's time when the approval was read.
    now: UnixMs,
}

/// Reads the user's approval without consuming it.
async fn read_approval(cx: &GrantContext<'_>, ticket: &Ticket) -> Result<Approval, GrantError> {
    let sessions = &cx.oidc.core.sessions;
    let key = ticket.poll_key();
    let view = sessions.view().await?;
    if ticket.expires <= view.now() {
        return Err(CibaGrantError::Expired.into());
    }

    let error = match view.device_answer(ticket.slot, &key, &ticket.client) {
        PollOutcome::Approved { user, notes, .. } if user == ticket.user => {
            return Ok(Approval { notes, now: view.now() });
        }
        PollOutcome::Approved { .. } | PollOutcome::Unknown | PollOutcome::OtherClient => {
            CibaGrantError::Unknown
        }
        PollOutcome::Denied => CibaGrantError::Denied,
        // A poll must be recorded, to enforce the polling interval. The `PollDevice` command would do that,
        // but would also consume a decision that arrives in the meantime, before its user has been admitted.
        // The poll is therefore recorded under a single-use key instead.
        PollOutcome::Pending | PollOutcome::SlowDown => {
            if is_polling_allowed(cx, key).await? {
                CibaGrantError::Pending
            } else {
                CibaGrantError::TooFast
            }
        }
    };
    Err(error.into())
}

/// Whether the polling interval has passed since the last poll that was allowed.
async fn is_polling_allowed(cx: &GrantContext<'_>, id: HandleHash) -> Result<bool, Error> {
    let interval = CibaPolicy::of(&cx.req.realm.settings, &cx.client.settings).interval;
    if interval == 0 {
        return Ok(true);
    }

    let realm = cx.req.realm.id.clone();
    let owner = cx.client.settings.id.to_string();
    // A single-use key that expires after the interval can be taken once per interval. It shares its kind
    // with client assertions, but no `jti` has this hash; see `Ticket::poll_key`.
    let key = OnceKey { kind: OnceKind::ClientAssertion, realm, owner, id };
    cx.oidc.core.sessions.take_once(key, DurationMs::from_secs(interval)).await
}

/// Admits the user who approved the request, consumes the approval and starts a session.
async fn sign_in(cx: GrantContext<'_>, ticket: &Ticket) -> Result<Authorization, GrantError> {
    let Approval { notes: reported, now } = read_approval(&cx, ticket).await?;
    cx.about.get_or_init(|| ticket.user.clone());

    let settings = &cx.req.realm.settings;
    let client = &cx.client.settings;
    let (reached, acr) = acr::of_backchannel(settings, client, reported.get(ACR_NOTE).map(String::as_str));
    let evidence = AdmissionEvidence {
        issued: Some(notes::issued(&reported, now)),
        level: Some(admission::AuthenticationLevel { reached, required: acr::minimum(settings, client) }),
        // A level above 1 counts as a second factor.
        second_factor: (reached > 1).into(),
        ..AdmissionEvidence::default()
    };
    let login = super::GrantLogin { credentials: &[], scope: Some(&ticket.scope) };
    let user = cx.admit_login(AdmissionPath::CibaGrant, &ticket.user, evidence, login).await?;

    // Reading a user from a directory can create groups and roles, so the realm may have to be read again.
    let reloaded = cx.request_for(&user).await?;
    let cx = GrantContext { req: reloaded.as_deref().unwrap_or(cx.req), ..cx };
    let core = &cx.oidc.core;
    let realm = &cx.req.realm;
    let client = &cx.client.settings;

    let scopes = GrantedScopes::of(realm, cx.client, Some(&ticket.scope));
    let asks_for_offline = scopes.is_offline();
    let scopes = scopes.permitted(realm, &user);
    if asks_for_offline && !scopes.is_offline() {
        return Err(GrantError::OfflineNotAllowed);
    }

    // This command consumes the approval, which makes an `auth_req_id` single-use in the cluster.
    let polled = core.sessions.poll_device(ticket.slot, ticket.poll_key(), &client.id).await?;
    if !matches!(polled, PollOutcome::Approved { .. }) {
        return Err(CibaGrantError::Unknown.into());
    }

    if client.consent_required {
        store_consent(&cx, &user, &scopes, now).await?;
    }

    let scope = scopes.all();
    let kind = if scopes.is_offline() && uses_refresh_tokens(cx.client) {
        SessionKind::Offline
    } else {
        SessionKind::Online
    };
    let start = new_session(&cx, &user, scope.clone(), acr, kind, now);
    // The user has authenticated on their own device, and has presented no credential to this server.
    // `start_unauthenticated` therefore starts the session without clearing their login failures.
    let (session, now) = match core.sessions.start_unauthenticated(&user, start, kind).await? {
        SessionStart::Started { session, now } => (*session, now),
        other => return Err(Error::Internal(format!("failed to start a new session: {other:?}")).into()),
    };
    Ok(Authorization::new(GrantType::Ciba, user, scope, Some(session), now))
}

/// Stores the approval as the user's consent to the granted scopes.
async fn store_consent(
    cx: &GrantContext<'_>,
    user: &Admitted,
    scopes: &GrantedScopes<'_>,
    now: UnixMs,
) -> Result<(), GrantError> {
    let core = &cx.oidc.core;
    let realm = &cx.req.realm;
    let client = &cx.client.settings;

    let items = scopes.consent_items(realm, client, user);
    let ids: Vec<ScopeId> = items.iter().map(|item| ScopeId::from(&*item.stored_id())).collect();
    core.grant_consent(&realm.id, &user.account.id, &client.id, &ids, now).await?;
    // A consented scope may also offer a delegation. This login came through no identity provider.
    let provider = None;
    core.grant_delegation(realm, cx.client, user, &items, provider, cx.req.ip()).await?;
    Ok(())
}

fn new_session(
    cx: &GrantContext<'_>,
    user: &UserRecord,
    scope: String,
    acr: String,
    kind: SessionKind,
    now: UnixMs,
) -> StartSession {
    let realm = &cx.req.realm;
    let client = &cx.client.settings;
    StartSession {
        sid: handle::new_sid(&realm.id, &user.account.id),
        realm: realm.id.clone(),
        user: user.account.id.clone(),
        limits: new_limits(realm, kind, /* remembered */ false),
        remember_me: false,
        ip_address: cx.req.ip(),
        notes: [("AUTH_TIME".to_owned(), now.secs().to_string())].into_iter().collect(),
        client: Some(NewClientSession {
            client: client.id.clone(),
            limits: limits::of_client_session(&realm.settings, client, kind),
            scope,
            redirect_uri: None,
            notes: [(notes::ACR.to_owned(), acr)].into_iter().collect(),
        }),
        code: None,
        login: None,
    }
}
